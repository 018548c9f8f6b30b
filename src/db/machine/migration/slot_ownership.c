/* The value: which keys are this shard's. What entries do to it is in migration_apply.c. */
#include "db/machine/migration/slot_ownership.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"

/* ---- tables ---- */

void handover_plan(struct buf *out,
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

static struct handover_tables *compile(struct bytes plan)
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
    struct handover_tables *tables = NULL;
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

struct handover_tables *handover_tables_take(struct list *known, struct bytes plan)
{
    for (struct list *link = known != NULL ? known->next : NULL; link != known; link = link->next) {
        struct handover_tables *tables = LIST_ITEM(link, struct handover_tables, link);
        if (bytes_equal(buf_bytes(&tables->plan), plan)) {
            tables->uses++;
            return tables;
        }
    }
    struct handover_tables *tables = compile(plan);
    if (tables != NULL) {
        tables->uses = 1;
        if (known != NULL) {
            list_append(known, &tables->link);
        }
    }
    return tables;
}

void handover_tables_release(struct handover_tables *tables)
{
    if (tables == NULL || --tables->uses > 0) {
        return;
    }
    list_remove(&tables->link);
    buf_deinit(&tables->plan);
    heap_free(tables->memory);
    heap_free(tables);
}

bool handover_tables_lead_to(const struct handover_tables *tables,
                             const struct cluster_keyspace *keyspace)
{
    const struct prefix_rules *rules = tables->after.prefixes;
    return tables->after.shard_count == keyspace->shard_count &&
           (rules != NULL ? prefix_rules_equal(rules, &keyspace->prefixes)
                          : keyspace->prefixes.size == 0);
}

/* ---- the value ---- */

uint64_t handover_job(const struct handover *handover)
{
    return handover->tables != NULL ? handover->tables->job : 0;
}

bool handover_is_done(const struct handover *handover)
{
    return handover->tables == NULL || handover->index >= handover->tables->before.shard_count ||
           (handover->passed == SLOT_COUNT && handover->cleaned == KEY_PLACE_END);
}

bool handover_is_settled(const struct handover *handover)
{
    const size_t givers = handover->tables != NULL ? handover->tables->before.shard_count : 0;
    for (size_t i = 0; i < givers; i++) {
        if (handover->received[i] < SLOT_COUNT) {
            return false;
        }
    }
    return handover->tables == NULL ||
           (handover->passed == SLOT_COUNT && handover->cleaned == KEY_PLACE_END);
}

bool handover_is_untouched(const struct handover *handover)
{
    const size_t givers = handover->tables != NULL ? handover->tables->before.shard_count : 0;
    bool has_come = false;
    for (size_t i = 0; i < givers; i++) {
        has_come = has_come || handover->received[i] > 0;
    }
    return handover->frozen == 0 && !has_come;
}

void handover_copy(struct handover *to, const struct handover *from)
{
    *to = *from;
    if (from->tables != NULL) {
        const size_t count = from->tables->before.shard_count;
        from->tables->uses++;
        to->received = heap_alloc_raw(count * sizeof *to->received);
        memcpy(to->received, from->received, count * sizeof *to->received);
    }
}

void handover_deinit(struct handover *handover)
{
    handover_tables_release(handover->tables);
    heap_free(handover->received);
    *handover = (struct handover){0};
}

/* Of a slot, whose keys went from shard `before` to `after`, or are to. */
static bool has(const struct handover *handover, uint32_t before, uint32_t after, uint16_t slot)
{
    if (before == after) {
        return before == handover->index;
    }
    return (before == handover->index && slot >= handover->passed) ||
           (after == handover->index && slot < handover->received[before]);
}

bool handover_has(const struct handover *handover, struct bytes key)
{
    const struct handover_tables *tables = handover->tables;
    return tables == NULL || has(handover, placement_index_of_key(&tables->before, key),
                                 placement_index_of_key(&tables->after, key), slot_of_key(key));
}

uint16_t handover_next_leaving(const struct handover *handover, uint16_t slot)
{
    const struct placement *before = &handover->tables->before;
    const struct placement *after = &handover->tables->after;
    if (handover->index >= before->shard_count) {
        return SLOT_COUNT;
    }
    while (handover->tables->has_whole_slots && slot < SLOT_COUNT) {
        const size_t from = placement_place_of(before, slot);
        const size_t to = placement_place_of(after, slot);
        if (before->points[from].index != handover->index) {
            slot = (uint16_t)(placement_range(before, from).last + 1);
        } else if (after->points[to].index == handover->index) {
            slot = (uint16_t)(placement_range(after, to).last + 1);
        } else {
            break;
        }
    }
    return slot;
}

bool handover_has_gone(const struct handover *handover, struct bytes key)
{
    const struct handover_tables *tables = handover->tables;
    return tables != NULL && placement_index_of_key(&tables->before, key) == handover->index &&
           placement_index_of_key(&tables->after, key) != handover->index &&
           slot_of_key(key) < handover->passed;
}

uint16_t handover_run_end(const struct handover *handover, uint16_t slot)
{
    const struct handover_tables *tables = handover->tables;
    if (tables == NULL) {
        return SLOT_COUNT;
    }
    const struct placement *before = &tables->before;
    const struct placement *after = &tables->after;
    Q_CHECK(handover->tables->has_whole_slots);
    size_t i = placement_place_of(before, slot);
    size_t j = placement_place_of(after, slot);
    while (slot < SLOT_COUNT &&
           has(handover, before->points[i].index, after->points[j].index, slot)) {
        slot++;
        i += i + 1 < before->count && before->points[i + 1].start == slot;
        j += j + 1 < after->count && after->points[j + 1].start == slot;
    }
    return slot;
}

void handover_takers(const struct handover *handover, uint16_t from, uint16_t to, bool *out_takes)
{
    const struct placement *after = &handover->tables->after;
    memset(out_takes, 0, after->shard_count * sizeof *out_takes);
    placement_takers(&handover->tables->before, after, handover->index, from, to, out_takes);
    if (handover->index < after->shard_count) {
        out_takes[handover->index] = false;
    }
}

/* ---- what goes with a part ---- */

void handover_head_write(struct writer *w, const struct handover_head *head)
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

bool handover_head_read(struct bytes in, struct handover_head *out_head)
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
