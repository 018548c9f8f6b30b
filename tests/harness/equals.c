/* Nodes of a cluster of equals; see equals.h. */
#include "harness/equals.h"

#include "harness/test.h"

#define WALL_START_MS   1000000
#define KEEP_STREAM_MAX ((size_t)1 << 20)

void equals_failed(const struct equals *equals, const char *what, const char *file, int line)
{
    (void)fprintf(stderr, "# seed %llu: %s\n", (unsigned long long)equals->seed, what);
    _fail(file, line);
}

uint64_t equals_wall(const struct equals *equals, const struct equals_node *node)
{
    return (uint64_t)((int64_t)(WALL_START_MS + equals->now_ms) + node->skew_ms);
}

static node_id holder_of(const struct equals *equals, size_t shard, size_t copy)
{
    return (node_id)(1 + (shard + copy) % equals->node_count);
}

bool equals_holds(const struct equals *equals, node_id node, size_t shard)
{
    for (size_t i = 0; i < EQUALS_COPIES; i++) {
        if (holder_of(equals, shard, i) == node) {
            return true;
        }
    }
    return false;
}

struct holders equals_holders(const struct equals *equals, node_id viewer, size_t shard)
{
    struct holders holders = {.map_version = 1};
    for (size_t pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < EQUALS_COPIES; i++) {
            const node_id node = holder_of(equals, shard, i);
            if ((node == viewer) != (pass == 0)) {
                continue;
            }
            holders.members[holders.count++] = (struct holder){
                .node = node,
                .origin = node,
                .is_now = true,
                .is_live = equals->nodes[node].is_up && !equals->cut[viewer][node],
            };
        }
    }
    return holders;
}

/* ---- start and crash ---- */

/* The log gives back what was synced; `old` is as of the crash. */
static void recover_shard(struct equals *equals, struct equals_node *node, size_t shard)
{
    const struct leaderless old = node->shards[shard];
    struct leaderless *new = &node->shards[shard];
    leaderless_init(new, (group_id)(shard + 1));
    for (size_t i = 0; i < EQUALS_COPIES; i++) {
        const origin_id origin = holder_of(equals, shard, i);
        const size_t place = vector_place(&old.applied, origin);
        struct origin_stream from = {0};
        if (place < old.applied.count) {
            from = old.origins[place].stream;
        }
        static struct origin_operation kept[EQUALS_RING];
        size_t kept_count = 0;
        for (size_t k = 0; k < from.count; k++) {
            const struct origin_operation *operation = origin_stream_at(&from, k);
            if (operation->hlc <= node->durable[shard][origin]) {
                kept[kept_count++] = *operation;
            }
        }
        struct origin_stream *stream = leaderless_add_origin(new, origin, from.start);
        REQUIRE(stream != NULL);
        (void)origin_stream_grow(stream, equals->rings[node->id][shard][i], EQUALS_RING);
        for (size_t k = 0; k < kept_count; k++) {
            leaderless_recover(new, origin, &kept[k]);
        }
    }
    leaderless_recovered(new, &node->clock, node->id, node->stable_saved);
    const struct holders holders = equals_holders(equals, node->id, shard);
    leaderless_set_peers(new, &holders, node->id);
    leaderless_check(new);
}

void equals_restart(struct equals *equals, node_id id)
{
    struct equals_node *node = &equals->nodes[id];
    node->is_up = true;
    node->beat_at_ms = 0;
    node->report_at_ms = 0;
    origin_clock_init(&node->clock, node->ceiling, ORIGIN_CLOCK_DRIFT_MS);
    node_id everybody[EQUALS_NODES_MAX];
    for (size_t i = 0; i < equals->node_count; i++) {
        everybody[i] = (node_id)(i + 1);
    }
    node->stable = (struct stable){0};
    stable_set_nodes(&node->stable, 1, everybody, equals->node_count);
    stable_adopt(&node->stable, node->stable_saved);
    for (size_t shard = 0; shard < EQUALS_SHARDS; shard++) {
        if (equals_holds(equals, id, shard)) {
            recover_shard(equals, node, shard);
        }
    }
}

void equals_crash(struct equals *equals, node_id id)
{
    struct equals_node *node = &equals->nodes[id];
    node->is_up = false;
    equals->tally.crashes++;
    equals_client_crashed(equals, id);
    equals_sync(equals, id, (size_t)prng_between(&equals->prng, 0, node->record_count));
    for (size_t i = 0; i < node->record_count; i++) {
        const struct equals_record *record = &node->records[i];
        struct equals_write *write = &equals->writes[record->write];
        if (record->kind == EQUALS_RECORD_WRITE && write->version.dot.origin == id) {
            write->is_lost = true;
        }
    }
    node->record_count = 0;
    for (size_t i = equals->packet_count; i > 0; i--) {
        if (equals->packets[i - 1].to == id) { /* Its connections are gone. */
            equals_drop(equals, i - 1);
        }
    }
}

void equals_init(struct equals *equals, size_t nodes, uint64_t seed)
{
    memset(equals->nodes, 0, sizeof equals->nodes);
    memset(equals->cut, 0, sizeof equals->cut);
    memset(equals->clients, 0, sizeof equals->clients);
    memset(equals->known, 0, sizeof equals->known);
    memset(equals->purged, 0, sizeof equals->purged);
    equals->seed = seed;
    prng_init(&equals->prng, seed);
    equals->now_ms = 0;
    equals->delay_max_ms = 20;
    equals->key_count = EQUALS_KEYS;
    equals->node_count = nodes;
    equals->packet_count = 0;
    equals->write_count = 1;
    equals->writes[0] = (struct equals_write){0};
    for (node_id id = 1; id <= nodes; id++) {
        equals->nodes[id].id = id;
        equals_restart(equals, id);
    }
}

/* ---- the log ---- */

void equals_log(struct equals *equals, node_id id, const struct equals_record *record)
{
    struct equals_node *node = &equals->nodes[id];
    EQUALS_CHECK(equals, node->record_count < EQUALS_RECORDS_MAX, "the log is full");
    node->records[node->record_count++] = *record;
}

static void store(struct equals *equals, struct equals_node *node, size_t shard, write_id id)
{
    const struct equals_write *write = &equals->writes[id];
    write_id *key = &node->keys[write->key];
    if (version_replaces(&equals->writes[*key].version, &write->version,
                         &node->shards[shard].applied)) {
        *key = id;
        equals_judge_stored(equals, node->id, write->key);
    }
}

static void apply(struct equals *equals,
                  struct equals_node *node,
                  const struct equals_record *record)
{
    if (record->kind == EQUALS_RECORD_CLOCK) {
        node->ceiling = record->ceiling;
        node->stable_saved = record->stable;
        origin_clock_reserved(&node->clock, record->ceiling);
        return;
    }
    const struct equals_write *write = &equals->writes[record->write];
    const struct dot dot = write->version.dot;
    const size_t shard = write->key % EQUALS_SHARDS;
    store(equals, node, shard, record->write);
    if (record->kind == EQUALS_RECORD_REPAIR) {
        equals_answer(equals, node->id, write->key, false, &record->answer_to);
        return;
    }
    leaderless_applied(&node->shards[shard], dot);
    node->durable[shard][dot.origin] = dot.hlc;
    if (dot.origin == node->id) {
        equals_client_applied(equals, node->id, record->write);
    } else {
        equals_report(equals, node->id, dot.origin, shard);
    }
}

void equals_sync(struct equals *equals, node_id id, size_t count)
{
    struct equals_node *node = &equals->nodes[id];
    for (size_t i = 0; i < count; i++) {
        apply(equals, node, &node->records[i]);
    }
    node->record_count -= count;
    memmove(node->records, node->records + count, node->record_count * sizeof node->records[0]);
}

/* ---- turns ---- */

static void beat(struct equals *equals, struct equals_node *node)
{
    hlc_time time = 0;
    if (origin_clock_stamp(&node->clock, equals_wall(equals, node), 0, &time) != 0) {
        return;
    }
    for (size_t shard = 0; shard < EQUALS_SHARDS; shard++) {
        if (equals_holds(equals, node->id, shard)) {
            leaderless_heartbeat(&node->shards[shard], time);
        }
    }
}

static void purge(struct equals *equals, struct equals_node *node)
{
    for (size_t key = 0; key < EQUALS_KEYS; key++) {
        const write_id write = node->keys[key];
        if (version_may_be_purged(&equals->writes[write].version, node->stable.time, false)) {
            node->keys[key] = 0;
            equals_judge_purged(equals, key, write);
        }
    }
}

static void report_all(struct equals *equals, struct equals_node *node)
{
    struct stable_report report = {.node = node->id, .map_version = 1, .low = UINT64_MAX};
    for (size_t shard = 0; shard < EQUALS_SHARDS; shard++) {
        if (!equals_holds(equals, node->id, shard)) {
            continue;
        }
        const struct holders holders = equals_holders(equals, node->id, shard);
        const hlc_time low = leaderless_low(&node->shards[shard], &holders);
        report.low = low < report.low ? low : report.low;
        for (size_t i = 1; i < holders.count; i++) {
            equals_report(equals, node->id, holders.members[i].node, shard);
        }
        leaderless_trim(&node->shards[shard], node->stable.time, KEEP_STREAM_MAX);
        leaderless_check(&node->shards[shard]);
    }
    stable_reported(&node->stable, &report);
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_STABLE,
        .map_version = 1,
        .low = report.low,
        .stable = node->stable.time,
    };
    for (node_id to = 1; to <= equals->node_count; to++) {
        if (to != node->id) {
            equals_send(equals, node->id, to, 0, &message);
        }
    }
}

void equals_turn(struct equals *equals, node_id id)
{
    struct equals_node *node = &equals->nodes[id];
    if (!node->is_up) {
        return;
    }
    const hlc_time ceiling = origin_clock_reserve(&node->clock, equals_wall(equals, node));
    if (ceiling != 0) {
        const struct equals_record record = {
            .kind = EQUALS_RECORD_CLOCK, .ceiling = ceiling, .stable = node->stable.time};
        equals_log(equals, id, &record);
    }
    if (equals->now_ms >= node->beat_at_ms) {
        node->beat_at_ms = equals->now_ms + 40;
        beat(equals, node);
    }
    if (equals->now_ms >= node->report_at_ms) {
        node->report_at_ms = equals->now_ms + 60;
        report_all(equals, node);
        purge(equals, node);
    }
    for (size_t shard = 0; shard < EQUALS_SHARDS; shard++) {
        if (equals_holds(equals, id, shard)) {
            equals_push(equals, id, shard);
        }
    }
    equals_client_turn(equals, id);
}
