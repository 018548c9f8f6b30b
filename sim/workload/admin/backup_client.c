#include "sim/workload/admin/backup_client.h"

#include "base/err.h"
#include "base/hash.h"
#include "core/cluster/slot.h"
#include "core/hlc/hlc.h"
#include "db/machine/keys.h"
#include "db/machine/versions.h"
#include "db/types/dump.h"
#include "db/types/string/chunks.h"
#include "node/groups/groups.h"
#include "node/leaderless/time/time_lead.h"
#include "node/raft/replica.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

/* Between two pages, and before the first: clients write meanwhile. */
#define PAUSE_MEAN_US (300 * MILLISECOND)

static void wake_later(struct copier *copier, uint64_t mean_us)
{
    struct world *world = copier->world;
    events_push(&world->events,
                (struct event){.at_us = world->now_us + draw_exponential(&copier->prng, mean_us),
                               .kind = EVENT_COPIER});
}

void copier_init(struct copier *copier, struct world *world)
{
    *copier = (struct copier){.world = world};
    prng_init(&copier->prng,
              hash_bytes_seeded(bytes_of_text("copier at work"), world->options.seed));
    if (world->options.copier_every_us > 0) {
        wake_later(copier, world->options.copier_every_us);
    }
}

void copier_deinit(struct copier *copier)
{
    buf_deinit(&copier->bytes);
}

/* ---- the state at the index ---- */

static uint64_t digest_of_head(const struct record *record)
{
    uint8_t head[RECORD_HEAD_SIZE_MAX];
    struct writer w = writer_of(head, sizeof head);
    record_write_head(&w, record);
    return record_digest_head(bytes_of(head, writer_size(&w)));
}

/* The digest of a list's elements, one by one; false when the engine does not have them. */
static bool add_elements(struct engine *engine,
                         group_id group,
                         struct bytes key,
                         struct reader contents,
                         uint64_t *digest)
{
    const uint64_t count = read_u64(&contents);
    const uint64_t head = read_u64(&contents);
    for (uint64_t i = 0; i < count; i++) {
        struct storage_key place;
        struct engine_value value;
        storage_key_element(&place, group, key, head + i);
        if (engine_get(engine, storage_key_bytes(&place), &value) != Q_OK) {
            return false;
        }
        *digest = record_digest_value(*digest, value.bytes);
        engine_value_release(engine, &value);
    }
    return !contents.failed;
}

/* The same of the fields of a hash or a set, by a walk. */
static bool add_fields(struct engine *engine,
                       group_id group,
                       const struct record *record,
                       uint64_t *digest)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_element(&from, group, record->key, 0);
    storage_key_element(&to, group, record->key, UINT64_MAX);
    struct engine_iterator *iterator =
        engine->ops->iterator_new(engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    uint64_t left = record->count;
    bool is_whole = true;
    while (is_whole && engine->ops->iterator_next(iterator)) {
        struct reader row = reader_of(engine->ops->iterator_value(iterator));
        while (reader_left(&row) > 0 && !row.failed) {
            *digest = record_digest_value(*digest, read_sized(&row));
            const struct bytes value = read_sized(&row);
            *digest = record->kind == RECORD_HASH ? record_digest_value(*digest, value) : *digest;
            left -= record->kind == RECORD_HASH ? 2 : 1;
        }
        is_whole = !row.failed;
    }
    engine->ops->iterator_free(iterator);
    return is_whole && left == 0;
}

/* A collection that is a tree. */
static bool add_tree(struct copier *copier,
                     struct engine *engine,
                     const struct type *type,
                     struct record *record,
                     struct bytes contents)
{
    struct collection collection;
    collection_open_stored(&collection, engine, NULL, copier->opening.cut.group, contents);
    struct dump dump = dump_begin(&collection, type, copier->opening.cut.time_ms);
    record->kind = dump.kind;
    record->count = dump.count;
    uint64_t digest = digest_of_head(record);
    struct buf scratch = {0};
    for (uint64_t left = record->count; left > 0;) {
        struct bytes value;
        if (dump_next(&dump, &scratch, &value)) {
            digest = record_digest_value(digest, value);
            left--;
        }
    }
    if (dump.kind == RECORD_STRING) {
        collection.err =
            chunks_read_stored(engine, NULL, copier->opening.cut.group, contents, &scratch);
        digest = record_digest_value(digest, buf_bytes(&scratch));
    }
    buf_deinit(&scratch);
    copier->keys++;
    copier->digest += digest;
    return collection_close(&collection) == Q_OK;
}

/* A value that merges. */
static bool add_merged(struct copier *copier, struct record *record, struct reader contents)
{
    char number[24];
    struct cells cells;
    struct cells_view view;
    stored_skip_head(&contents);
    if (!cells_read(read_bytes(&contents, reader_left(&contents)), &cells)) {
        return false;
    }
    const struct node_cut *cut = &copier->opening.cut;
    const hlc_time now = hlc_from_ms(cut->time_ms + cut->lead_ms);
    cells_view(&cells, now, &view);
    if (view.kind == CELLS_NOTHING) {
        return true;
    }
    struct cells_parts parts = cells_parts_of(&cells, &view, now);
    const bool has_parts = view.kind != CELLS_STRING || view.sibling_count > 1;
    record->kind = view.kind == CELLS_SET    ? RECORD_SET
                   : view.kind == CELLS_HASH ? RECORD_HASH
                   : has_parts               ? RECORD_SIBLINGS
                                             : RECORD_STRING;
    record->count = parts.count;
    record->expires_ms = leaderless_time_to_real(hlc_to_ms(view.expires), cut->lead_ms);
    uint64_t digest = digest_of_head(record);
    if (!has_parts) {
        digest = record_digest_value(digest, cells_text(&view, number));
    }
    struct bytes part;
    for (uint64_t seen = 1; has_parts && cells_parts_next(&parts, &part); seen++) {
        /* A backup adds a counter's increments to its newest sibling. */
        const bool is_shown = view.kind == CELLS_STRING && seen == view.sibling_count;
        digest = record_digest_value(digest, is_shown ? cells_text(&view, number) : part);
    }
    copier->keys++;
    copier->digest += digest;
    return true;
}

/* NULL unless the cut that was just taken is of a shard that knows of the reshard. */
static const struct handover *handover_of_cut(const struct copier *copier)
{
    const struct cut_opening *opening = &copier->opening;
    if (opening->reshard == 0 || opening->cut.reshard != opening->reshard) {
        return NULL;
    }
    return &groups_replica(copier->world->hosts[copier->host].node->groups, opening->group)
                ->machine.handover;
}

/* Whether a stored key belongs to the cut, by the two placements and the sources' progress. */
static bool belongs_to_cut(const struct copier *copier, struct bytes key)
{
    const struct handover *handover = handover_of_cut(copier);
    const bool is_target = copier->opening.passed != NULL;
    if (handover == NULL) {
        return !is_target;
    }
    const size_t from = placement_index_of_key(&handover->tables->before, key);
    const size_t to = placement_index_of_key(&handover->tables->after, key);
    const bool has_moved = from != to && slot_of_key(key) < copier->passed[from];
    return is_target ? has_moved && to == handover->index : !has_moved && from == handover->index;
}

/* One key of the state. */
static bool add_key(struct copier *copier, struct engine *engine, struct bytes row, struct bytes at)
{
    const struct node_cut *cut = &copier->opening.cut;
    struct reader contents = reader_of(row);
    struct value_header header;
    struct record record = {.kind = RECORD_STRING};
    uint64_t place = 0;
    value_header_read(&contents, &header);
    if (contents.failed || !storage_key_split(at, &place, &record.key)) {
        return false;
    }
    if ((header.expires_ms != 0 && header.expires_ms <= cut->time_ms + cut->lead_ms) ||
        !belongs_to_cut(copier, record.key)) {
        return true;
    }
    if (value_is_merged(header.type)) {
        return add_merged(copier, &record, contents);
    }
    record.expires_ms = leaderless_time_to_real(
        key_own_expiry(header.expires_ms, &header.field_times), cut->lead_ms);
    if (value_is_tree(header.type)) {
        return add_tree(copier, engine, type_of(header.type), &record,
                        read_bytes(&contents, reader_left(&contents)));
    }
    if (value_has_elements(header.type)) {
        struct reader count = contents;
        record.kind = (enum record_kind)header.type;
        record.count = read_u64(&count) * (header.type == VALUE_HASH ? 2 : 1);
    }
    uint64_t digest = digest_of_head(&record);
    bool is_whole = true;
    if (header.type == VALUE_LIST) {
        is_whole = add_elements(engine, cut->group, record.key, contents, &digest);
    } else if (value_has_elements(header.type)) {
        is_whole = add_fields(engine, cut->group, &record, &digest);
    } else {
        if (world_is_leaderless(copier->world, cut->group)) {
            stored_skip_head(&contents);
        }
        digest = record_digest_value(digest, read_bytes(&contents, reader_left(&contents)));
    }
    copier->keys++;
    copier->digest += digest;
    return is_whole;
}

static bool add_key_in_ranges(struct copier *copier,
                              struct engine *engine,
                              struct bytes value,
                              struct bytes storage_key)
{
    uint64_t place = 0;
    struct bytes key;
    if (copier->range_count == 0 || !storage_key_split(storage_key, &place, &key)) {
        return add_key(copier, engine, value, storage_key);
    }
    for (size_t i = 0; i < copier->range_count; i++) {
        if (copier->ranges[i].from <= place && place < copier->ranges[i].to) {
            const uint64_t before = copier->digest;
            const bool is_whole = add_key(copier, engine, value, storage_key);
            copier->range_digests[i] += (uint32_t)(copier->digest - before);
            return is_whole;
        }
    }
    return true;
}

/* Goes over the engine as it is now. False when it cannot be read. */
static bool sum_state(struct copier *copier, struct engine *engine)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, copier->opening.cut.group, SPACE_KEY);
    storage_key_space(&to, copier->opening.cut.group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        engine->ops->iterator_new(engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    bool is_whole = true;
    copier->keys = 0;
    copier->digest = 0;
    while (is_whole && engine->ops->iterator_next(iterator)) {
        is_whole = add_key_in_ranges(copier, engine, engine->ops->iterator_value(iterator),
                                     engine->ops->iterator_key(iterator));
    }
    is_whole = is_whole && engine->ops->iterator_error(iterator) == Q_OK;
    engine->ops->iterator_free(iterator);
    return is_whole;
}

/* ---- opening ---- */

static void choose_run(struct copier *copier)
{
    struct prng prng;
    prng_init(&prng, copier->world->options.seed + copier->cuts);
    copier->range_count = prng_chance(&prng, 1, 2) ? COPIER_RANGES : 0;
    copier->content =
        copier->range_count > 0 && prng_chance(&prng, 1, 2) ? CUT_DIGESTS : CUT_RECORDS;
    for (size_t i = 0; i < copier->range_count; i++) {
        const uint64_t width = PLACE_END / COPIER_RANGES;
        const uint64_t gap = prng_chance(&prng, 1, 2) ? prng_below(&prng, width) : 0;
        copier->ranges[i] = (struct place_range){.from = i * width + gap, .to = (i + 1) * width};
        copier->range_digests[i] = 0;
    }
}

/* The cut was taken in this very moment. */
static void on_opened(struct cut_opening *opening)
{
    struct copier *copier = opening->owner;
    struct world *world = copier->world;
    struct host *host = &world->hosts[copier->host];
    copier->state = COPIER_IDLE;
    world_trace(world, "copier: a cut of group %u at node %u: %s, entry %llu", opening->group,
                copier->host, err_text(opening->result), (unsigned long long)opening->cut.index);
    const struct handover *handover = opening->result == Q_OK ? handover_of_cut(copier) : NULL;
    if (handover != NULL && opening->passed == NULL) {
        copier->passed[handover->index] = opening->cut.passed;
    }
    choose_run(copier);
    if (opening->result != Q_OK || host->is_damaged || !sum_state(copier, host->engine)) {
        return;
    }
    copier->cuts++;
    copier->state = COPIER_HOLDING;
    copier->page.number = 0;
    if (opening->cut.index < copier->least) {
        violation_report(&world->violation, "cut",
                         "node %u gave a cut of group %u as of entry %llu, when %llu had been "
                         "committed before it was asked",
                         copier->host, opening->group, (unsigned long long)opening->cut.index,
                         (unsigned long long)copier->least);
    }
}

/* Mostly one that believes that it leads the group, whether it does or not. */
static node_id pick_host(struct copier *copier, group_id group)
{
    const struct world *world = copier->world;
    node_id id = NODE_NONE;
    for (int tries = 0; tries < 10; tries++) {
        id = (node_id)prng_between(&copier->prng, 1, world->options.node_count);
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return id;
}

/* As `quorate backup` does, by the newest map. */
static void ask_for_share(struct copier *copier)
{
    const struct cluster_map *map = copier->world->maps.map;
    const struct cluster_shard *shard = cluster_map_shard(map, copier->opening.group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    if (keyspace == NULL || keyspace->engine != CLUSTER_ENGINE_RAFT || keyspace->next_count == 0) {
        return;
    }
    if (copier->reshard != keyspace->reshard) {
        copier->reshard = keyspace->reshard;
        memset(copier->passed, 0, sizeof copier->passed);
    }
    copier->opening.reshard = keyspace->reshard;
    if (shard->index >= keyspace->shard_count ||
        (shard->index < keyspace->next_count && prng_chance(&copier->prng, 1, 3))) {
        copier->opening.passed = copier->passed;
        copier->opening.passed_count = keyspace->shard_count;
    }
}

static void open_cut(struct copier *copier)
{
    struct world *world = copier->world;
    const group_id group = (group_id)prng_between(&copier->prng, GROUP_FIRST, world->group_end - 1);
    const node_id id = pick_host(copier, group);
    struct host *host = &world->hosts[id];
    if (!host_has_booted(host) || host_is_paused(host) || host->is_damaged) {
        return;
    }
    copier->host = id;
    copier->incarnation = host->incarnation;
    copier->least = world->oracles[group].committed_last;
    copier->state = COPIER_OPENING;
    copier->opening = (struct cut_opening){.group = group, .done = on_opened, .owner = copier};
    ask_for_share(copier);
    node_cut_open(host->node->control, &copier->opening);
    host_touch(host);
}

/* ---- reading ---- */

/* True when there is nothing more to come. */
static bool take_records(struct copier *copier)
{
    struct world *world = copier->world;
    for (;;) {
        struct record record;
        size_t size = 0;
        const int result = record_read(&copier->reader, buf_bytes(&copier->bytes), &record, &size);
        if (result == Q_EAGAIN) {
            return false;
        }
        if (result != Q_OK) {
            violation_report(&world->violation, "cut", "a page of node %u holds no records",
                             copier->host);
            return true;
        }
        buf_trim(&copier->bytes, size);
        if (record.kind == RECORD_END) {
            break;
        }
    }
    copier->read++;
    if (copier->reader.keys != copier->keys || copier->reader.digest != copier->digest) {
        violation_report(
            &world->violation, "cut",
            "the cut of group %u that node %u has taken at entry %llu shows %llu keys "
            "with digest %llx, the state had %llu with %llx",
            copier->opening.group, copier->host, (unsigned long long)copier->opening.cut.index,
            (unsigned long long)copier->reader.keys, (unsigned long long)copier->reader.digest,
            (unsigned long long)copier->keys, (unsigned long long)copier->digest);
    }
    return true;
}

/* Likewise. */
static bool take_digests(struct copier *copier)
{
    if (buf_size(&copier->bytes) < COPIER_RANGES * PLACE_RANGE_DIGEST_SIZE + RECORD_END_SIZE) {
        return false;
    }
    struct reader r = reader_of(buf_bytes(&copier->bytes));
    bool is_same = true;
    for (size_t i = 0; i < COPIER_RANGES; i++) {
        is_same = is_same && read_u32(&r) == copier->range_digests[i];
    }
    copier->read++;
    if (!is_same || read_u8(&r) != RECORD_END || read_u64(&r) != copier->keys ||
        read_u64(&r) != copier->digest) {
        violation_report(
            &copier->world->violation, "cut",
            "the range digests of group %u from node %u are not those of the state at entry %llu",
            copier->opening.group, copier->host, (unsigned long long)copier->opening.cut.index);
    }
    return true;
}

static void on_page(struct cut_page *page)
{
    struct copier *copier = page->owner;
    copier->state = COPIER_IDLE;
    if (page->result != Q_OK) {
        world_trace(copier->world, "copier: page %llu of node %u: %s",
                    (unsigned long long)page->number, copier->host, err_text(page->result));
        return;
    }
    buf_append(&copier->bytes, page->bytes);
    page->number++;
    const bool is_done =
        copier->content == CUT_DIGESTS ? take_digests(copier) : take_records(copier);
    copier->state = is_done ? COPIER_DONE : COPIER_HOLDING;
}

static void read_page(struct copier *copier)
{
    struct world *world = copier->world;
    struct host *host = &world->hosts[copier->host];
    const uint64_t number = copier->page.number;
    if (host->node == NULL || host->incarnation != copier->incarnation) {
        copier->state = COPIER_IDLE; /* Its cuts died with it. */
        return;
    }
    if (host_is_paused(host)) {
        return;
    }
    if (number == 0) {
        buf_clear(&copier->bytes);
        copier->reader = (struct record_reader){0};
    }
    copier->state = COPIER_READING;
    copier->page = (struct cut_page){.cut = copier->opening.cut.id,
                                     .content = copier->content,
                                     .ranges = copier->ranges,
                                     .range_count = copier->range_count,
                                     .slot_to = CUT_SLOT_END,
                                     .number = number,
                                     .done = on_page,
                                     .owner = copier};
    node_cut_read(host->node->control, &copier->page);
    host_touch(host);
}

/* Now and then it forgets to. */
static void close_cut(struct copier *copier)
{
    const struct host *host = &copier->world->hosts[copier->host];
    copier->state = COPIER_IDLE;
    if (host->node != NULL && !host_is_paused(host) && host->incarnation == copier->incarnation &&
        prng_chance(&copier->prng, 3, 4)) {
        (void)node_cut_close(host->node->control, copier->opening.cut.id);
    }
}

void copier_wake(struct copier *copier)
{
    struct world *world = copier->world;
    if (world->phase != PHASE_FIRE) {
        return;
    }
    if (copier->state == COPIER_IDLE) {
        open_cut(copier);
    } else if (copier->state == COPIER_HOLDING && !prng_chance(&copier->prng, 1, 20)) {
        read_page(copier);
    } else if (copier->state == COPIER_HOLDING) {
        copier->state = COPIER_IDLE; /* It has lost interest: the cut is dropped in time. */
    } else if (copier->state == COPIER_DONE) {
        close_cut(copier);
    }
    wake_later(copier,
               copier->state == COPIER_IDLE ? world->options.copier_every_us : PAUSE_MEAN_US);
}
