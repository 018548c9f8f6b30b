/* Computes which keys a shard owns during and after a reshard. migration_apply.c has the log
 * entries that change that. */
#include "db/machine/migration/slot_ownership.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"

/* ---- placement tables ---- */

void migration_plan(struct buf *out,
                    const struct cluster_map *map,
                    const struct cluster_keyspace *keyspace)
{
    Q_CHECK(keyspace->next_count > 0);
    buf_append_uint(out, keyspace->reshard, 8);
    buf_append_uint(out, (uint64_t)keyspace->placement, 1);
    buf_append_uint(out, keyspace->first_count, 2);
    buf_append_uint(out, keyspace->virtual_nodes, 2);
    buf_append_uint(out, keyspace->shard_count, 2);
    buf_append_uint(out, keyspace->next_count, 2);
    if (placement_has_prefixes(keyspace)) {
        const size_t size = 2 * sizeof keyspace->prefixes;
        struct writer w = writer_of(buf_reserve(out, size), size);
        prefix_rules_write(&w, &keyspace->prefixes);
        prefix_rules_write(&w, &keyspace->next_prefixes);
        buf_added(out, writer_size(&w));
    }
    if (keyspace->placement != CLUSTER_PLACEMENT_RANGES) {
        return;
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id) {
            const struct cluster_split *split = &map->shards[i].split;
            buf_append_uint(out, split->size, 1);
            buf_append(out, bytes_of(split->bytes, split->size));
        }
    }
}

static struct cluster_split *read_splits(struct reader *r, size_t count)
{
    struct cluster_split *splits = heap_alloc(count * sizeof *splits);
    for (size_t i = 0; i < count && !r->failed; i++) {
        const size_t size = read_u8(r);
        const struct bytes bytes = read_bytes(r, size);
        if (bytes.size > CLUSTER_SPLIT_SIZE_MAX) {
            r->failed = true;
            break;
        }
        splits[i].size = (uint8_t)bytes.size;
        if (bytes.size > 0) {
            memcpy(splits[i].bytes, bytes.data, bytes.size);
        }
    }
    return splits;
}

static struct migration_tables *compile_plan(struct bytes plan)
{
    struct reader r = reader_of(plan);
    const uint64_t job = read_u64(&r);
    struct cluster_keyspace before = {.placement = (enum cluster_placement)read_u8(&r)};
    before.first_count = read_u16(&r);
    before.virtual_nodes = read_u16(&r);
    before.shard_count = read_u16(&r);
    struct cluster_keyspace after = before;
    after.shard_count = read_u16(&r);
    if (before.placement == CLUSTER_PLACEMENT_SLOTS && reader_left(&r) > 0) {
        prefix_rules_read(&r, &before.prefixes);
        prefix_rules_read(&r, &after.prefixes);
    }
    if (r.failed || job == 0 || !placement_fits(&before) || !placement_fits(&after)) {
        return NULL;
    }
    const size_t most =
        before.shard_count > after.shard_count ? before.shard_count : after.shard_count;
    const bool has_ranges = before.placement == CLUSTER_PLACEMENT_RANGES;
    struct cluster_split *splits = has_ranges ? read_splits(&r, most) : NULL;
    struct migration_tables *tables = NULL;
    if (reader_is_done(&r)) {
        const size_t first_size = (placement_size(&before) + 15) / 16 * 16;
        tables = heap_alloc(sizeof *tables);
        list_init(&tables->link);
        tables->job = job;
        tables->has_whole_slots =
            placement_has_whole_slots(&before) && placement_has_whole_slots(&after);
        tables->memory = heap_alloc_raw(first_size + placement_size(&after));
        placement_build_alone(&tables->before, &before, splits, tables->memory);
        placement_build_alone(&tables->after, &after, splits,
                              (uint8_t *)tables->memory + first_size);
        buf_append(&tables->plan, plan);
    }
    heap_free(splits);
    return tables;
}

struct migration_tables *migration_tables_take(struct list *known, struct bytes plan)
{
    for (struct list *link = known != NULL ? known->next : NULL; link != known; link = link->next) {
        struct migration_tables *tables = LIST_ITEM(link, struct migration_tables, link);
        if (bytes_equal(buf_bytes(&tables->plan), plan)) {
            tables->uses++;
            return tables;
        }
    }
    struct migration_tables *tables = compile_plan(plan);
    if (tables != NULL) {
        tables->uses = 1;
        if (known != NULL) {
            list_append(known, &tables->link);
        }
    }
    return tables;
}

void migration_tables_release(struct migration_tables *tables)
{
    if (tables == NULL || --tables->uses > 0) {
        return;
    }
    list_remove(&tables->link);
    buf_deinit(&tables->plan);
    heap_free(tables->memory);
    heap_free(tables);
}

bool migration_tables_lead_to(const struct migration_tables *tables,
                              const struct cluster_keyspace *keyspace)
{
    const struct prefix_rules *rules = tables->after.prefixes;
    return tables->after.shard_count == keyspace->shard_count &&
           (rules != NULL ? prefix_rules_equal(rules, &keyspace->prefixes)
                          : keyspace->prefixes.size == 0);
}

/* ---- ownership ---- */

uint64_t migration_job(const struct slot_ownership *ownership)
{
    return ownership->tables != NULL ? ownership->tables->job : 0;
}

bool migration_is_done(const struct slot_ownership *ownership)
{
    return ownership->tables == NULL || ownership->index >= ownership->tables->before.shard_count ||
           (ownership->passed == SLOT_COUNT && ownership->cleaned == KEY_PLACE_END);
}

bool migration_is_settled(const struct slot_ownership *ownership)
{
    const size_t givers = ownership->tables != NULL ? ownership->tables->before.shard_count : 0;
    for (size_t i = 0; i < givers; i++) {
        if (ownership->received[i] < SLOT_COUNT) {
            return false;
        }
    }
    return ownership->tables == NULL ||
           (ownership->passed == SLOT_COUNT && ownership->cleaned == KEY_PLACE_END);
}

bool migration_is_untouched(const struct slot_ownership *ownership)
{
    const size_t givers = ownership->tables != NULL ? ownership->tables->before.shard_count : 0;
    bool has_come = false;
    for (size_t i = 0; i < givers; i++) {
        has_come = has_come || ownership->received[i] > 0;
    }
    return ownership->frozen == 0 && !has_come;
}

void slot_ownership_copy(struct slot_ownership *to, const struct slot_ownership *from)
{
    *to = *from;
    if (from->tables != NULL) {
        const size_t count = from->tables->before.shard_count;
        from->tables->uses++;
        to->received = heap_alloc_raw(count * sizeof *to->received);
        memcpy(to->received, from->received, count * sizeof *to->received);
    }
}

void slot_ownership_deinit(struct slot_ownership *ownership)
{
    migration_tables_release(ownership->tables);
    heap_free(ownership->received);
    *ownership = (struct slot_ownership){0};
}

/* Whether the shard owns the keys of `slot` that the reshard moves from shard `before` to shard
 * `after`. */
static bool owns_slot(const struct slot_ownership *ownership,
                      uint32_t before,
                      uint32_t after,
                      uint16_t slot)
{
    if (before == after) {
        return before == ownership->index;
    }
    return (before == ownership->index && slot >= ownership->passed) ||
           (after == ownership->index && slot < ownership->received[before]);
}

bool slot_ownership_has(const struct slot_ownership *ownership, struct bytes key)
{
    const struct migration_tables *tables = ownership->tables;
    return tables == NULL ||
           owns_slot(ownership, placement_index_of_key(&tables->before, key),
                     placement_index_of_key(&tables->after, key), slot_of_key(key));
}

uint16_t slot_ownership_next_leaving(const struct slot_ownership *ownership, uint16_t slot)
{
    const struct placement *before = &ownership->tables->before;
    const struct placement *after = &ownership->tables->after;
    if (ownership->index >= before->shard_count) {
        return SLOT_COUNT;
    }
    while (ownership->tables->has_whole_slots && slot < SLOT_COUNT) {
        const size_t from = placement_place_of(before, slot);
        const size_t to = placement_place_of(after, slot);
        if (before->points[from].index != ownership->index) {
            slot = (uint16_t)(placement_range(before, from).last + 1);
        } else if (after->points[to].index == ownership->index) {
            slot = (uint16_t)(placement_range(after, to).last + 1);
        } else {
            break;
        }
    }
    return slot;
}

bool slot_ownership_has_gone(const struct slot_ownership *ownership, struct bytes key)
{
    const struct migration_tables *tables = ownership->tables;
    return tables != NULL && placement_index_of_key(&tables->before, key) == ownership->index &&
           placement_index_of_key(&tables->after, key) != ownership->index &&
           slot_of_key(key) < ownership->passed;
}

uint16_t slot_ownership_run_end(const struct slot_ownership *ownership, uint16_t slot)
{
    const struct migration_tables *tables = ownership->tables;
    if (tables == NULL) {
        return SLOT_COUNT;
    }
    const struct placement *before = &tables->before;
    const struct placement *after = &tables->after;
    Q_CHECK(ownership->tables->has_whole_slots);
    size_t i = placement_place_of(before, slot);
    size_t j = placement_place_of(after, slot);
    while (slot < SLOT_COUNT &&
           owns_slot(ownership, before->points[i].index, after->points[j].index, slot)) {
        slot++;
        i += i + 1 < before->count && before->points[i + 1].start == slot;
        j += j + 1 < after->count && after->points[j + 1].start == slot;
    }
    return slot;
}

void migration_takers(const struct slot_ownership *ownership,
                      uint16_t from,
                      uint16_t to,
                      bool *out_takes)
{
    const struct placement *after = &ownership->tables->after;
    memset(out_takes, 0, after->shard_count * sizeof *out_takes);
    placement_takers(&ownership->tables->before, after, ownership->index, from, to, out_takes);
    if (ownership->index < after->shard_count) {
        out_takes[ownership->index] = false;
    }
}

/* ---- the head of a migrated part ---- */

void migration_head_write(struct writer *w, const struct migration_head *head)
{
    write_u16(w, head->index);
    write_u16(w, head->giver);
    write_u16(w, head->end);
    write_u8(w, head->is_last ? 1 : 0);
    write_u64(w, head->id_evicted_ms);
    if (head->evicted.count > 0) {
        id_ranges_write(w, &head->evicted);
    }
}

bool migration_head_read(struct bytes in, struct migration_head *out_head)
{
    struct reader r = reader_of(in);
    out_head->index = read_u16(&r);
    out_head->giver = read_u16(&r);
    out_head->end = read_u16(&r);
    const uint8_t last = read_u8(&r);
    out_head->is_last = last == 1;
    out_head->id_evicted_ms = read_u64(&r);
    out_head->evicted.count = 0;
    if (reader_left(&r) > 0) {
        id_ranges_read(&r, &out_head->evicted);
    }
    return reader_is_done(&r) && last <= 1 && out_head->end <= SLOT_COUNT;
}
