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

/* Mean pause before each page, during which clients write. */
#define PAUSE_MEAN_US (300 * MILLISECOND)

static void wake_later(struct backup_client *backup, uint64_t mean_us)
{
    struct world *world = backup->world;
    events_push(&world->events,
                (struct event){.at_us = world->now_us + draw_exponential(&backup->prng, mean_us),
                               .kind = EVENT_BACKUP});
}

void backup_client_init(struct backup_client *backup, struct world *world)
{
    *backup = (struct backup_client){.world = world};
    prng_init(&backup->prng,
              hash_bytes_seeded(bytes_of_text("copier at work"), world->options.seed));
    if (world->options.copier_every_us > 0) {
        wake_later(backup, world->options.copier_every_us);
    }
}

void backup_client_deinit(struct backup_client *backup)
{
    buf_deinit(&backup->bytes);
}

/* ---- the expected state at the snapshot's index ---- */

static uint64_t digest_of_head(const struct record *record)
{
    uint8_t head[RECORD_HEAD_SIZE_MAX];
    struct writer w = writer_of(head, sizeof head);
    record_write_head(&w, record);
    return record_digest_head(bytes_of(head, writer_size(&w)));
}

/* Adds a list's elements to the digest. Returns false if the engine lacks one. */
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

/* Adds the fields of a hash or a set to the digest, by iterating over their rows. */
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

/* Adds a collection that is stored as a tree. */
static bool add_tree(struct backup_client *backup,
                     struct engine *engine,
                     const struct type *type,
                     struct record *record,
                     struct bytes contents)
{
    struct collection collection;
    collection_open_stored(&collection, engine, NULL, backup->opening.cut.group, contents);
    struct dump dump = dump_begin(&collection, type, backup->opening.cut.time_ms);
    dump.keeps_order = backup->opening.cut.keeps_order;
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
            chunks_read_stored(engine, NULL, backup->opening.cut.group, contents, &scratch);
        digest = record_digest_value(digest, buf_bytes(&scratch));
    }
    buf_deinit(&scratch);
    backup->keys++;
    backup->digest += digest;
    return collection_close(&collection) == Q_OK;
}

/* Adds a CRDT value. */
static bool add_merged(struct backup_client *backup, struct record *record, struct reader contents)
{
    char number[24];
    struct crdt crdt;
    struct crdt_view view;
    stored_skip_head(&contents);
    if (!crdt_read(read_bytes(&contents, reader_left(&contents)), &crdt)) {
        return false;
    }
    const struct node_backup *cut = &backup->opening.cut;
    const hlc_time now = hlc_from_ms(cut->time_ms + cut->lead_ms);
    crdt_view(&crdt, now, &view);
    if (view.kind == CRDT_NOTHING) {
        return true;
    }
    struct crdt_parts parts = crdt_parts_of(&crdt, &view, now);
    const bool has_parts = view.kind != CRDT_STRING || view.sibling_count > 1;
    record->kind = view.kind == CRDT_SET    ? RECORD_SET
                   : view.kind == CRDT_HASH ? RECORD_HASH
                   : has_parts              ? RECORD_SIBLINGS
                                            : RECORD_STRING;
    record->count = parts.count;
    record->expires_ms = leaderless_time_to_real(hlc_to_ms(view.expires), cut->lead_ms);
    uint64_t digest = digest_of_head(record);
    if (!has_parts) {
        digest = record_digest_value(digest, crdt_text(&view, number));
    }
    struct bytes part;
    for (uint64_t seen = 1; has_parts && crdt_parts_next(&parts, &part); seen++) {
        /* A backup adds a counter's increments to its newest sibling. */
        const bool is_shown = view.kind == CRDT_STRING && seen == view.sibling_count;
        digest = record_digest_value(digest, is_shown ? crdt_text(&view, number) : part);
    }
    backup->keys++;
    backup->digest += digest;
    return true;
}

/* Returns the shard's slot ownership if the snapshot just taken is of a shard that knows of the
 * reshard; else NULL. */
static const struct slot_ownership *migration_of_snapshot(const struct backup_client *backup)
{
    const struct backup_opening *opening = &backup->opening;
    if (opening->reshard == 0 || opening->cut.reshard != opening->reshard) {
        return NULL;
    }
    return &groups_replica(backup->world->hosts[backup->host].node->groups, opening->group)
                ->machine.ownership;
}

/* Whether a stored key belongs to the snapshot, according to the old and new placement and the
 * sources' progress. */
static bool belongs_to_snapshot(const struct backup_client *backup, struct bytes key)
{
    const struct slot_ownership *ownership = migration_of_snapshot(backup);
    const bool is_target = backup->opening.passed != NULL;
    if (ownership == NULL) {
        return !is_target;
    }
    const size_t from = placement_index_of_key(&ownership->tables->before, key);
    const size_t to = placement_index_of_key(&ownership->tables->after, key);
    const bool has_moved = from != to && slot_of_key(key) < backup->passed[from];
    return is_target ? has_moved && to == ownership->index : !has_moved && from == ownership->index;
}

/* Adds one key of the state. */
static bool add_key(struct backup_client *backup,
                    struct engine *engine,
                    struct bytes row,
                    struct bytes at)
{
    const struct node_backup *cut = &backup->opening.cut;
    struct reader contents = reader_of(row);
    struct value_header header;
    struct record record = {.kind = RECORD_STRING};
    uint64_t place = 0;
    value_header_read(&contents, &header);
    if (contents.failed || !storage_key_split(at, &place, &record.key)) {
        return false;
    }
    if ((header.expires_ms != 0 && header.expires_ms <= cut->time_ms + cut->lead_ms) ||
        !belongs_to_snapshot(backup, record.key)) {
        return true;
    }
    if (value_is_merged(header.type)) {
        return add_merged(backup, &record, contents);
    }
    record.expires_ms = leaderless_time_to_real(
        key_own_expiry(header.expires_ms, &header.field_times), cut->lead_ms);
    if (value_is_tree(header.type)) {
        return add_tree(backup, engine, type_of(header.type), &record,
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
        if (world_is_leaderless(backup->world, cut->group)) {
            stored_skip_head(&contents);
        }
        digest = record_digest_value(digest, read_bytes(&contents, reader_left(&contents)));
    }
    backup->keys++;
    backup->digest += digest;
    return is_whole;
}

static bool add_key_in_ranges(struct backup_client *backup,
                              struct engine *engine,
                              struct bytes value,
                              struct bytes storage_key)
{
    uint64_t place = 0;
    struct bytes key;
    if (backup->range_count == 0 || !storage_key_split(storage_key, &place, &key)) {
        return add_key(backup, engine, value, storage_key);
    }
    for (size_t i = 0; i < backup->range_count; i++) {
        if (backup->ranges[i].from <= place && place < backup->ranges[i].to) {
            const uint64_t before = backup->digest;
            const bool is_whole = add_key(backup, engine, value, storage_key);
            backup->range_digests[i] += (uint32_t)(backup->digest - before);
            return is_whole;
        }
    }
    return true;
}

/* Computes the expected digests from the engine's current contents. Returns false if the engine
 * cannot be read. */
static bool sum_state(struct backup_client *backup, struct engine *engine)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, backup->opening.cut.group, SPACE_KEY);
    storage_key_space(&to, backup->opening.cut.group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        engine->ops->iterator_new(engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    bool is_whole = true;
    backup->keys = 0;
    backup->digest = 0;
    while (is_whole && engine->ops->iterator_next(iterator)) {
        is_whole = add_key_in_ranges(backup, engine, engine->ops->iterator_value(iterator),
                                     engine->ops->iterator_key(iterator));
    }
    is_whole = is_whole && engine->ops->iterator_error(iterator) == Q_OK;
    engine->ops->iterator_free(iterator);
    return is_whole;
}

/* ---- opening ---- */

static void choose_run(struct backup_client *backup)
{
    struct prng prng;
    prng_init(&prng, backup->world->options.seed + backup->cuts);
    backup->range_count = prng_chance(&prng, 1, 2) ? BACKUP_CLIENT_RANGES : 0;
    backup->content =
        backup->range_count > 0 && prng_chance(&prng, 1, 2) ? BACKUP_DIGESTS : BACKUP_RECORDS;
    for (size_t i = 0; i < backup->range_count; i++) {
        const uint64_t width = PLACE_END / BACKUP_CLIENT_RANGES;
        const uint64_t gap = prng_chance(&prng, 1, 2) ? prng_below(&prng, width) : 0;
        backup->ranges[i] = (struct place_range){.from = i * width + gap, .to = (i + 1) * width};
        backup->range_digests[i] = 0;
    }
}

/* Called at the moment when the snapshot is taken, so the engine still shows its state. */
static void on_opened(struct backup_opening *opening)
{
    struct backup_client *backup = opening->owner;
    struct world *world = backup->world;
    struct host *host = &world->hosts[backup->host];
    backup->state = BACKUP_CLIENT_IDLE;
    world_trace(world, "copier: a cut of group %u at node %u: %s, entry %llu", opening->group,
                backup->host, err_text(opening->result), (unsigned long long)opening->cut.index);
    const struct slot_ownership *ownership =
        opening->result == Q_OK ? migration_of_snapshot(backup) : NULL;
    if (ownership != NULL && opening->passed == NULL) {
        backup->passed[ownership->index] = opening->cut.passed;
    }
    choose_run(backup);
    if (opening->result != Q_OK || host->is_damaged || !sum_state(backup, host->engine)) {
        return;
    }
    backup->cuts++;
    backup->state = BACKUP_CLIENT_HOLDING;
    backup->page.number = 0;
    if (opening->cut.index < backup->least) {
        violation_report(&world->violation, "cut",
                         "node %u gave a cut of group %u as of entry %llu, when %llu had been "
                         "committed before it was asked",
                         backup->host, opening->group, (unsigned long long)opening->cut.index,
                         (unsigned long long)backup->least);
    }
}

/* Returns a node, preferably one that believes that it leads the group, rightly or not. */
static node_id pick_host(struct backup_client *backup, group_id group)
{
    const struct world *world = backup->world;
    node_id id = NODE_NONE;
    for (int tries = 0; tries < 10; tries++) {
        id = (node_id)prng_between(&backup->prng, 1, world->options.node_count);
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return id;
}

/* During a reshard, requests the shard as a source or a target by the newest map, as `quorate
 * backup` does. */
static void ask_for_share(struct backup_client *backup)
{
    const struct cluster_map *map = backup->world->maps.map;
    const struct cluster_shard *shard = cluster_map_shard(map, backup->opening.group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    if (keyspace == NULL || keyspace->engine != CLUSTER_ENGINE_RAFT || keyspace->next_count == 0) {
        return;
    }
    if (backup->reshard != keyspace->reshard) {
        backup->reshard = keyspace->reshard;
        memset(backup->passed, 0, sizeof backup->passed);
    }
    backup->opening.reshard = keyspace->reshard;
    if (shard->index >= keyspace->shard_count ||
        (shard->index < keyspace->next_count && prng_chance(&backup->prng, 1, 3))) {
        backup->opening.passed = backup->passed;
        backup->opening.passed_count = keyspace->shard_count;
    }
}

static void open_snapshot(struct backup_client *backup)
{
    struct world *world = backup->world;
    const group_id group = (group_id)prng_between(&backup->prng, GROUP_FIRST, world->group_end - 1);
    const node_id id = pick_host(backup, group);
    struct host *host = &world->hosts[id];
    if (!host_has_booted(host) || host_is_paused(host) || host->is_damaged) {
        return;
    }
    backup->host = id;
    backup->incarnation = host->incarnation;
    backup->least = world->oracles[group].committed_last;
    backup->state = BACKUP_CLIENT_OPENING;
    backup->opening = (struct backup_opening){.group = group, .done = on_opened, .owner = backup};
    ask_for_share(backup);
    node_backup_open(host->node->control, &backup->opening);
    host_touch(host);
}

/* ---- reading ---- */

/* Parses the received records. Returns true when no more will come. */
static bool take_records(struct backup_client *backup)
{
    struct world *world = backup->world;
    for (;;) {
        struct record record;
        size_t size = 0;
        const int result = record_read(&backup->reader, buf_bytes(&backup->bytes), &record, &size);
        if (result == Q_EAGAIN) {
            return false;
        }
        if (result != Q_OK) {
            violation_report(&world->violation, "cut", "a page of node %u holds no records",
                             backup->host);
            return true;
        }
        buf_trim(&backup->bytes, size);
        if (record.kind == RECORD_END) {
            break;
        }
    }
    backup->read++;
    if (backup->reader.keys != backup->keys || backup->reader.digest != backup->digest) {
        violation_report(
            &world->violation, "cut",
            "the cut of group %u that node %u has taken at entry %llu shows %llu keys "
            "with digest %llx, the state had %llu with %llx",
            backup->opening.group, backup->host, (unsigned long long)backup->opening.cut.index,
            (unsigned long long)backup->reader.keys, (unsigned long long)backup->reader.digest,
            (unsigned long long)backup->keys, (unsigned long long)backup->digest);
    }
    return true;
}

/* Checks the range digests once all have arrived, and then returns true. */
static bool take_digests(struct backup_client *backup)
{
    if (buf_size(&backup->bytes) <
        BACKUP_CLIENT_RANGES * PLACE_RANGE_DIGEST_SIZE + RECORD_END_SIZE) {
        return false;
    }
    struct reader r = reader_of(buf_bytes(&backup->bytes));
    bool is_same = true;
    for (size_t i = 0; i < BACKUP_CLIENT_RANGES; i++) {
        is_same = is_same && read_u32(&r) == backup->range_digests[i];
    }
    backup->read++;
    if (!is_same || read_u8(&r) != RECORD_END || read_u64(&r) != backup->keys ||
        read_u64(&r) != backup->digest) {
        violation_report(
            &backup->world->violation, "cut",
            "the range digests of group %u from node %u are not those of the state at entry %llu",
            backup->opening.group, backup->host, (unsigned long long)backup->opening.cut.index);
    }
    return true;
}

static void on_page(struct backup_page *page)
{
    struct backup_client *backup = page->owner;
    backup->state = BACKUP_CLIENT_IDLE;
    if (page->result != Q_OK) {
        world_trace(backup->world, "copier: page %llu of node %u: %s",
                    (unsigned long long)page->number, backup->host, err_text(page->result));
        return;
    }
    buf_append(&backup->bytes, page->bytes);
    page->number++;
    const bool is_done =
        backup->content == BACKUP_DIGESTS ? take_digests(backup) : take_records(backup);
    backup->state = is_done ? BACKUP_CLIENT_DONE : BACKUP_CLIENT_HOLDING;
}

static void read_page(struct backup_client *backup)
{
    struct world *world = backup->world;
    struct host *host = &world->hosts[backup->host];
    const uint64_t number = backup->page.number;
    if (host->node == NULL || host->incarnation != backup->incarnation) {
        backup->state = BACKUP_CLIENT_IDLE; /* The process took its snapshots along. */
        return;
    }
    if (host_is_paused(host)) {
        return;
    }
    if (number == 0) {
        buf_clear(&backup->bytes);
        backup->reader = (struct record_reader){0};
    }
    backup->state = BACKUP_CLIENT_READING;
    backup->page = (struct backup_page){.cut = backup->opening.cut.id,
                                        .content = backup->content,
                                        .ranges = backup->ranges,
                                        .range_count = backup->range_count,
                                        .slot_to = BACKUP_SLOT_END,
                                        .number = number,
                                        .done = on_page,
                                        .owner = backup};
    node_backup_read(host->node->control, &backup->page);
    host_touch(host);
}

/* Closes the snapshot, but deliberately not always. */
static void close_snapshot(struct backup_client *backup)
{
    const struct host *host = &backup->world->hosts[backup->host];
    backup->state = BACKUP_CLIENT_IDLE;
    if (host->node != NULL && !host_is_paused(host) && host->incarnation == backup->incarnation &&
        prng_chance(&backup->prng, 3, 4)) {
        (void)node_backup_close(host->node->control, backup->opening.cut.id);
    }
}

void backup_client_wake(struct backup_client *backup)
{
    struct world *world = backup->world;
    if (world->phase != PHASE_FIRE) {
        return;
    }
    if (backup->state == BACKUP_CLIENT_IDLE) {
        open_snapshot(backup);
    } else if (backup->state == BACKUP_CLIENT_HOLDING && !prng_chance(&backup->prng, 1, 20)) {
        read_page(backup);
    } else if (backup->state == BACKUP_CLIENT_HOLDING) {
        backup->state = BACKUP_CLIENT_IDLE; /* Abandon the snapshot; it times out. */
    } else if (backup->state == BACKUP_CLIENT_DONE) {
        close_snapshot(backup);
    }
    wake_later(backup, backup->state == BACKUP_CLIENT_IDLE ? world->options.copier_every_us
                                                           : PAUSE_MEAN_US);
}
