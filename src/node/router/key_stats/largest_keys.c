/* Searches for the largest keys on a node. The search runs only while a client asks for them.
 *
 * It measures the keys that are already ranked and those that were written most, and then scans all
 * keys of the node's replicas. So a growing key is found at once, and an old one eventually. The
 * search pins no state: each step opens a new iterator.
 */
#include "base/array.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/types/type.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/request/router_state.h"

#define WANTED_MS  60000
#define REFRESH_MS 2000
#define STEP_MS    2
#define STEP_KEYS  10000
#define PAUSE_MS   8
/* While the node has other work, the search gets 1/TIME_SHARE of the time. It may save up for
 * BURST_MS of work. */
#define TIME_SHARE ((uint64_t)200)
#define BURST_MS   1000
/* Number of elements from which a collection's size is estimated, as in MEMORY USAGE. */
#define SIZE_SAMPLES 5

struct largest_keys {
    struct key_ranking ranking; /* Its keys are owned. */
    struct buf candidates;      /* Still to be measured: keyspace u32, key with a size u32. */
    struct buf cursor;          /* The next storage key of the scan; empty = the shard's first. */
    struct buf reply;           /* Scratch. */
    group_id group;             /* The scan is at this shard, or before the next higher one. */
    bool is_scanning;
    uint64_t scan_ms; /* Time spent on the current scan. */
    uint64_t wanted_until_ms;
    uint64_t refresh_at_ms;
    uint64_t scan_at_ms;
    uint64_t step_at_ms;
    uint64_t paid_until_ms; /* From this time on, the work so far is within TIME_SHARE. */
    uint64_t activity;      /* Changes with each request and each write of the node. */
};

static uint64_t read_clock(const struct router *router)
{
    return router->ctx->env->monotonic_ms(router->ctx->env->context);
}

/* ---- the ranking ---- */

static void unlist_key(struct key_ranking *ranking, size_t place)
{
    heap_free((void *)(uintptr_t)ranking->keys[place].key.data);
    ARRAY_REMOVE(ranking->keys, ranking->count, place, 1);
}

static bool is_large_enough(const struct key_ranking *ranking, uint64_t bytes)
{
    return bytes > (ranking->count == TOP_KEYS_MAX ? ranking->keys[TOP_KEYS_MAX - 1].amount : 0);
}

/* Replaces what the ranking says of the key. An amount of 0 removes it. */
static void record_key(struct key_ranking *ranking, struct ranked_key key)
{
    for (size_t i = 0; i < ranking->count; i++) {
        if (ranking->keys[i].keyspace == key.keyspace &&
            bytes_equal(ranking->keys[i].key, key.key)) {
            unlist_key(ranking, i);
            break;
        }
    }
    if (!is_large_enough(ranking, key.amount)) {
        return;
    }
    if (ranking->count == TOP_KEYS_MAX) {
        unlist_key(ranking, TOP_KEYS_MAX - 1);
    }
    key.key.data = memcpy(heap_alloc_raw(key.key.size + 1), key.key.data, key.key.size);
    key_ranking_insert(ranking, &key);
}

/* ---- measuring ---- */

static bool has_data(const struct router *router, group_id group)
{
    const struct replica *replica = groups_replica(router->groups, group);
    return replica != NULL ? group != CLUSTER_GROUP_ROOT && replica_is_usable(replica)
                           : groups_leaderless(router->groups, group) != NULL;
}

/* Returns 0 if the key is gone or cannot be read; a client's read will report such an error. */
static uint64_t estimate_collection(struct router *router,
                                    struct replica *replica,
                                    struct bytes key)
{
    struct buf *reply = &router->key_stats->largest->reply;
    const struct request request = {
        .op = OP_MEMORY, .level = LEVEL_LOCAL, .a = SIZE_SAMPLES, .args = &key, .arg_count = 1};
    buf_clear(reply);
    (void)machine_read(&replica->machine, &request, reply);
    struct reader r = reader_of(buf_bytes(reply));
    struct reply_item item;
    return reply_read(&r, &item) && item.kind == REPLY_INTEGER ? (uint64_t)item.integer : 0;
}

/* Fills in the key's size and type from its row. A leaderless deletion is a row that has expired.
 */
static void measure_key(struct router *router,
                        group_id group,
                        struct bytes row,
                        struct ranked_key *key)
{
    const struct env *env = router->ctx->env;
    struct reader r = reader_of(row);
    struct value_header header;
    value_header_read(&r, &header);
    if (r.failed || (header.expires_ms != 0 && header.expires_ms <= env->wall_ms(env->context))) {
        return;
    }
    struct replica *replica = groups_replica(router->groups, group);
    const bool has_more_rows = value_is_tree(header.type) || value_has_elements(header.type);
    key->type = type_of(header.type)->name;
    key->amount = replica != NULL && has_more_rows ? estimate_collection(router, replica, key->key)
                                                   : key->key.size + row.size;
}

static void measure_candidate(struct router *router, struct largest_keys *largest)
{
    struct node_context *ctx = router->ctx;
    struct reader r = reader_of(buf_bytes(&largest->candidates));
    struct ranked_key key = {.keyspace = read_u32(&r)};
    key.key = read_sized(&r);
    const group_id group = view_placement(&ctx->view, key.keyspace) != NULL
                               ? node_group_of_key(ctx, key.keyspace, key.key)
                               : CLUSTER_GROUP_ROOT;
    struct storage_key row;
    struct engine_value value;
    storage_key_of(&row, group, key.key);
    if (has_data(router, group) &&
        engine_get(ctx->engine, storage_key_bytes(&row), &value) == Q_OK) {
        measure_key(router, group, value.bytes, &key);
        engine_value_release(ctx->engine, &value);
    }
    record_key(&largest->ranking, key);
    buf_trim(&largest->candidates, buf_size(&largest->candidates) - reader_left(&r));
}

static void add_candidates(struct largest_keys *largest, const struct key_ranking *ranking)
{
    for (size_t i = 0; i < ranking->count; i++) {
        buf_append_uint(&largest->candidates, ranking->keys[i].keyspace, 4);
        buf_append_sized(&largest->candidates, ranking->keys[i].key);
    }
}

/* ---- the scan ---- */

/* The lowest shard from `from` on that has data here; NULL = none. */
static const struct cluster_shard *next_shard(const struct router *router, group_id from)
{
    const struct cluster_map *map = router->ctx->view.map;
    const struct cluster_shard *next = NULL;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->group >= from && (next == NULL || shard->group < next->group) &&
            has_data(router, shard->group)) {
            next = shard;
        }
    }
    return next;
}

/* Scans a shard until `until_ms`. Returns true at the end of the shard. */
static bool scan_shard(struct router *router, const struct cluster_shard *shard, uint64_t until_ms)
{
    struct largest_keys *largest = router->key_stats->largest;
    struct engine *engine = router->ctx->engine;
    struct storage_key bound;
    if (shard->group != largest->group || buf_size(&largest->cursor) == 0) {
        storage_key_space(&bound, shard->group, SPACE_KEY);
        buf_clear(&largest->cursor);
        buf_append(&largest->cursor, storage_key_bytes(&bound));
    }
    storage_key_space(&bound, shard->group, SPACE_ELEMENT);
    struct engine_iterator *rows = engine->ops->iterator_new(
        engine, NULL, buf_bytes(&largest->cursor), storage_key_bytes(&bound));
    buf_clear(&largest->cursor);
    for (size_t count = 1; engine->ops->iterator_next(rows); count++) {
        struct ranked_key key = {.keyspace = shard->keyspace};
        uint64_t place = 0;
        if (storage_key_split(engine->ops->iterator_key(rows), &place, &key.key)) {
            measure_key(router, shard->group, engine->ops->iterator_value(rows), &key);
        }
        if (is_large_enough(&largest->ranking, key.amount)) {
            record_key(&largest->ranking, key);
        }
        if (count == STEP_KEYS || read_clock(router) >= until_ms) {
            buf_append(&largest->cursor, engine->ops->iterator_key(rows));
            buf_append_uint(&largest->cursor, 0, 1);
            break;
        }
    }
    node_check_read(router->ctx, engine->ops->iterator_error(rows));
    engine->ops->iterator_free(rows);
    const bool is_done = buf_size(&largest->cursor) == 0;
    largest->group = shard->group + is_done;
    return is_done;
}

static void advance_search(struct router *router, struct largest_keys *largest, uint64_t until_ms)
{
    bool goes_on = true;
    while (goes_on && buf_size(&largest->candidates) > 0) {
        measure_candidate(router, largest);
        goes_on = read_clock(router) < until_ms;
        largest->refresh_at_ms = until_ms + REFRESH_MS;
    }
    /* The scan advances in every step, however slow the candidates are. */
    for (goes_on = true; goes_on && largest->is_scanning;) {
        const struct cluster_shard *shard = next_shard(router, largest->group);
        largest->is_scanning = shard != NULL;
        largest->scan_at_ms = until_ms + REFRESH_MS + largest->scan_ms * TIME_SHARE;
        goes_on =
            shard != NULL && scan_shard(router, shard, until_ms) && read_clock(router) < until_ms;
    }
}

/* Estimates the scan's progress by shards, and within one shard by the cursor's position. */
static uint32_t scanned_percent(const struct router *router, const struct largest_keys *largest)
{
    if (!largest->is_scanning) {
        return buf_size(&largest->candidates) > 0 ? 99 : 100;
    }
    const struct cluster_map *map = router->ctx->view.map;
    uint64_t place = 0;
    struct bytes key;
    uint64_t sum = storage_key_split(buf_bytes(&largest->cursor), &place, &key)
                       ? place / (KEY_PLACE_END / 99)
                       : 0;
    uint64_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (has_data(router, map->shards[i].group)) {
            count++;
            sum += map->shards[i].group < largest->group ? 99 : 0;
        }
    }
    return count > 0 && sum / count < 99 ? (uint32_t)(sum / count) : 99;
}

/* ---- public functions ---- */

void largest_keys_free(struct largest_keys *largest)
{
    if (largest == NULL) {
        return;
    }
    while (largest->ranking.count > 0) {
        unlist_key(&largest->ranking, 0);
    }
    buf_deinit(&largest->candidates);
    buf_deinit(&largest->cursor);
    buf_deinit(&largest->reply);
    heap_free(largest);
}

void largest_keys_ask(struct router *router, struct top_keys *out)
{
    struct key_stats *stats = router->key_stats;
    const uint64_t now_ms = router->ctx->now_ms;
    if (stats->largest == NULL) {
        stats->largest = heap_alloc(sizeof *stats->largest);
    }
    struct largest_keys *largest = stats->largest;
    largest->wanted_until_ms = now_ms + WANTED_MS;
    if (now_ms >= largest->refresh_at_ms && buf_size(&largest->candidates) == 0) {
        struct key_ranking written;
        key_sketch_rank(&stats->most_written, 1, now_ms, &written);
        add_candidates(largest, &largest->ranking);
        add_candidates(largest, &written);
    }
    if (now_ms >= largest->scan_at_ms && !largest->is_scanning) {
        largest->is_scanning = true;
        largest->group = CLUSTER_GROUP_ROOT;
        largest->scan_ms = 0;
    }
    out->largest = largest->ranking;
    out->scanned_percent = scanned_percent(router, largest);
}

void largest_keys_turn(struct router *router)
{
    struct largest_keys *largest = router->key_stats->largest;
    if (router->ctx->now_ms < largest_keys_deadline(router)) {
        return;
    }
    const uint64_t began_ms = read_clock(router);
    const uint64_t activity = router->last_request_id + wal_appended(router->ctx->wal);
    const bool is_idle = activity == largest->activity;
    largest->activity = activity;
    largest->step_at_ms = began_ms + PAUSE_MS;
    if (!is_idle && largest->paid_until_ms > began_ms + BURST_MS * TIME_SHARE) {
        return;
    }
    advance_search(router, largest, began_ms + STEP_MS);
    const uint64_t took_ms = read_clock(router) - began_ms;
    largest->scan_ms += took_ms;
    largest->step_at_ms += took_ms;
    if (!is_idle) {
        largest->paid_until_ms = max_u64(largest->paid_until_ms, began_ms) + took_ms * TIME_SHARE;
    }
}

uint64_t largest_keys_deadline(const struct router *router)
{
    const struct largest_keys *largest = router->key_stats->largest;
    const bool has_work = largest != NULL && router->ctx->now_ms < largest->wanted_until_ms &&
                          (largest->is_scanning || buf_size(&largest->candidates) > 0);
    return has_work ? largest->step_at_ms : UINT64_MAX;
}
