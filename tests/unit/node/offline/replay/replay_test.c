/* Replays of two short logs: every pair of their prefixes, in both orders, in memory and spilled.
 */
#include "base/backup/record.h"
#include "core/cluster/slot.h"
#include "core/hlc/hlc.h"
#include "db/cross_shard/messages.h"
#include "db/map_buf.h"
#include "harness/cluster_maps.h"
#include "node/offline/replay/queue.h"
#include "node/offline/replay/replay.h"
#include "unit/db/bench.h"

#define ENTRIES_MAX 8
#define GROUPS      4

/* Of the groups from 0 on. */
struct logs {
    struct raft_entry entries[GROUPS][ENTRIES_MAX];
    uint8_t payloads[GROUPS][ENTRIES_MAX][1024];
    size_t counts[GROUPS];
    keyspace_id wanted;
};

static const struct attempt_id ATTEMPT = {7, 1};

static void append(struct logs *logs, group_id group, uint64_t ms, struct request request)
{
    const size_t at = logs->counts[group]++;
    struct writer w = writer_of(logs->payloads[group][at], sizeof logs->payloads[group][at]);
    request.flags |= REQUEST_USE_TREES;
    request_encode(&request, &w);
    REQUIRE(!w.failed);
    logs->entries[group][at] =
        (struct raft_entry){1, hlc_from_ms(ms), RAFT_ENTRY_COMMAND,
                            bytes_of(logs->payloads[group][at], writer_size(&w))};
}

static void set(struct logs *logs, group_id group, uint64_t ms, const char *key, const char *value)
{
    append(logs, group, ms, (struct request){.op = OP_SET, ARGS(T(key), T(value))});
}

/* `plan` gets that of a reshard from one shard to `next_count`, unless it is NULL. */
static struct logs *logs_new(struct buf *plan, uint16_t next_count)
{
    struct logs *logs = heap_alloc(sizeof *logs);
    struct cluster_map *map = heap_alloc(sizeof *map);
    struct buf encoded = {0};
    maps_init(map, 1, 0, 2, 1);
    (void)maps_add_keyspace(map, maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1), NULL); /* Group 3. */
    map_append(&encoded, map, 0);
    append(logs, 0, 1, (struct request){.op = OP_MAP_FOUND, ARGS(buf_bytes(&encoded))});
    if (plan != NULL) {
        migration_plan(plan, map,
                       &(struct cluster_keyspace){.placement = CLUSTER_PLACEMENT_SLOTS,
                                                  .first_count = 1,
                                                  .shard_count = 1,
                                                  .next_count = next_count,
                                                  .reshard = map->version});
    }
    buf_deinit(&encoded);
    heap_free(map);
    return logs;
}

static int collect(void *records, struct bytes page)
{
    buf_append(records, page);
    return Q_OK;
}

/* Whether the values of all keys, in the order of the shards, spell `expected`. */
static bool exports(struct replay *replay, const char *expected)
{
    struct buf records = {0};
    struct buf values = {0};
    REQUIRE(replay_export(replay, 1, collect, &records) == Q_OK);
    REQUIRE(replay_export(replay, 2, collect, &records) == Q_OK);
    for (struct record_reader reader = {0}; buf_size(&records) > 0;) {
        struct record record;
        size_t size = 0;
        REQUIRE(record_read(&reader, buf_bytes(&records), &record, &size) == Q_OK);
        buf_append(&values, record.value);
        buf_trim(&records, size);
    }
    const bool is_same = bytes_equal(buf_bytes(&values), T(expected));
    buf_deinit(&records);
    buf_deinit(&values);
    return is_same;
}

static bool gives(const struct logs *logs, uint64_t until_ms, const char *expected)
{
    bool is_same = true;
    for (size_t variant = 0; variant < 4; variant++) {
        struct engine *engine = memory_engine_new();
        struct replay *replay =
            replay_new(&(struct replay_options){.engine = engine,
                                                .until_ms = until_ms,
                                                .keyspace = logs->wanted,
                                                .queue_size_max = variant < 2 ? 0 : SIZE_MAX});
        for (group_id turn = 0; turn < GROUPS; turn++) {
            const group_id group = variant % 2 == 0 ? turn : GROUPS - 1 - turn;
            for (size_t i = 0; i < logs->counts[group]; i++) {
                REQUIRE(replay_add(replay, group, i + 1, &logs->entries[group][i]) == Q_OK);
            }
        }
        is_same = replay_finish(replay) == Q_OK && exports(replay, expected) && is_same;
        replay_free(replay);
        engine->ops->close(engine);
    }
    return is_same;
}

/* ---- transactions ---- */

static void lock(struct logs *logs, group_id group, uint64_t ms)
{
    struct buf head = {0};
    lock_head_write(&head, &(struct lock_head){.id = ATTEMPT, .age = 7, .home = 1, .round = 1});
    append(logs, group, ms,
           (struct request){.op = OP_LOCK, ARGS(buf_bytes(&head), bytes_of("\1\0\0\0k", 5))});
    buf_deinit(&head);
}

/* Sets k to "t" in both shards, and then to "x" and "y". Each log begins at its own time. */
static struct logs *transaction_logs(uint64_t home_ms, uint64_t other_ms)
{
    struct logs *logs = logs_new(NULL, 0);
    struct buf head = {0};
    struct buf list = {0};
    struct buf writes = {0};
    key_change_write(&list, &(struct key_change){.key = T("k"),
                                                 .row = bytes_of("S\0\0\0\0\0\0\0\0\0t", 11),
                                                 .op = OP_SET});
    write_set_write(&writes, &(struct write_set){.changes = buf_bytes(&list)});
    buf_clear(&list);
    buf_append_uint(&list, 1, 8);
    delivery_write(&list, &(struct delivery){2, hlc_from_ms(other_ms), buf_bytes(&writes)});
    lock(logs, 1, home_ms);
    lock(logs, 2, other_ms);
    attempt_id_write(&head, ATTEMPT);
    buf_append_uint(&head, hlc_from_ms(home_ms), 8);
    append(logs, 1, home_ms + 1,
           (struct request){.op = OP_DECIDE,
                            ARGS(buf_bytes(&head), buf_bytes(&writes), buf_bytes(&list))});
    buf_chop_to(&head, sizeof ATTEMPT);
    append(logs, 1, home_ms + 2, (struct request){.op = OP_FORGET, ARGS(buf_bytes(&head))});
    buf_append_uint(&head, hlc_from_ms(other_ms), 8);
    append(logs, 2, other_ms + 1,
           (struct request){.op = OP_COMMIT, ARGS(buf_bytes(&head), buf_bytes(&writes))});
    set(logs, 1, home_ms + 3, "k", "x");
    set(logs, 2, other_ms + 2, "k", "y");
    buf_deinit(&head);
    buf_deinit(&list);
    buf_deinit(&writes);
    return logs;
}

TEST(a_transaction_is_whole_wherever_the_logs_end)
{
    static const char *const EXPECTED[5][4] = {{"", "", "", ""},
                                               {"", "", "", ""},
                                               {"", "tt", "tt", "ty"},
                                               {"", "tt", "tt", "ty"},
                                               {"", "tt", "xt", "xy"}};
    struct logs *logs = transaction_logs(10, 10);
    for (logs->counts[1] = 0; logs->counts[1] < 5; logs->counts[1]++) {
        for (logs->counts[2] = 0; logs->counts[2] < 4; logs->counts[2]++) {
            EXPECT(gives(logs, REPLAY_ALL_TIMES, EXPECTED[logs->counts[1]][logs->counts[2]]));
        }
    }
    heap_free(logs);
}

TEST(a_late_decision_of_an_aborted_group_does_not_wait_for_a_shard_that_is_gone)
{
    struct logs *logs = logs_new(NULL, 0);
    struct buf head = {0};
    struct buf list = {0};
    attempt_id_write(&head, ATTEMPT);
    append(logs, 1, 10, (struct request){.op = OP_ABORT, ARGS(buf_bytes(&head))});
    buf_append_uint(&head, 0, 8);
    buf_append_uint(&list, 1, 8);
    delivery_write(&list, &(struct delivery){.group = GROUPS, .stamp = hlc_from_ms(5)});
    append(logs, 1, 11,
           (struct request){.op = OP_DECIDE_COMMANDS,
                            ARGS(buf_bytes(&head), T(""), buf_bytes(&list))});
    set(logs, 1, 12, "k", "x");
    EXPECT(gives(logs, REPLAY_ALL_TIMES, "x"));
    buf_deinit(&head);
    buf_deinit(&list);
    heap_free(logs);
}

TEST(a_transaction_is_whole_whichever_clock_is_ahead)
{
    struct logs *logs = transaction_logs(10, 500);
    EXPECT(gives(logs, 499, "") && gives(logs, 500, "tt") && gives(logs, 501, "xt"));
    heap_free(logs);
    logs = transaction_logs(500, 10);
    EXPECT(gives(logs, 500, "") && gives(logs, 501, "ty") && gives(logs, 503, "xy"));
    heap_free(logs);
}

/* FLUSHALL between two writes in each shard of the first keyspace, which alone is replayed. */
static struct logs *flush_logs(group_id home)
{
    struct logs *logs = logs_new(NULL, 0);
    struct buf head = {0};
    struct buf writes = {0};
    struct buf deliveries = {0};
    logs->wanted = 1;
    write_set_write(&writes, &(struct write_set){.flags = WRITES_FLUSH});
    buf_append_uint(&deliveries, 2, 8);
    delivery_write(&deliveries, &(struct delivery){2, hlc_from_ms(11), buf_bytes(&writes)});
    delivery_write(&deliveries, &(struct delivery){3, hlc_from_ms(11), buf_bytes(&writes)});
    for (group_id group = 1; group < GROUPS; group++) {
        set(logs, group, 10, "k", "a");
        buf_clear(&head);
        lock_head_write(
            &head,
            &(struct lock_head){
                .id = ATTEMPT, .map_version = 2, .home = home, .round = 1, .scope = LOCK_SHARD});
        append(logs, group, 11, (struct request){.op = OP_LOCK, ARGS(buf_bytes(&head), T(""))});
        buf_chop_to(&head, sizeof ATTEMPT);
        buf_append_uint(&head, hlc_from_ms(11), 8);
        struct request outcome = {
            .op = group == home ? OP_DECIDE : OP_COMMIT,
            ARGS(buf_bytes(&head), buf_bytes(&writes), buf_bytes(&deliveries))};
        outcome.arg_count -= group != home;
        append(logs, group, 10 + 10 * group, outcome);
        set(logs, group, 50, "k", "b");
    }
    buf_deinit(&head);
    buf_deinit(&writes);
    buf_deinit(&deliveries);
    return logs;
}

TEST(a_flush_of_all_keyspaces_is_whole_in_a_replay_of_one)
{
    struct logs *logs = flush_logs(1);
    EXPECT(gives(logs, 19, "aa") && gives(logs, 20, "") && gives(logs, 50, "bb"));
    heap_free(logs);
    logs = flush_logs(3);
    EXPECT(gives(logs, 29, "aa") && gives(logs, 30, "") && gives(logs, 50, "bb"));
    heap_free(logs);
}

/* ---- reshards and clocks ---- */

TEST(a_moving_key_is_in_one_shard_wherever_the_logs_end)
{
    static const char *const EXPECTED[5][3] = {
        {"", "", ""}, {"a", "a", "a"}, {"b", "b", "b"}, {"b", "b", "c"}, {"b", "b", "c"}};
    struct buf plan = {0};
    struct buf rows = {0};
    struct logs *logs = logs_new(&plan, 2);
    const int64_t frozen = (int64_t)SLOT_COUNT << 16;
    set(logs, 1, 10, "foo", "a"); /* Its slot is in the upper half. */
    set(logs, 1, 11, "foo", "b");
    append(logs, 1, 12, (struct request){.op = OP_HAND_OVER, .b = frozen, ARGS(buf_bytes(&plan))});
    append(logs, 1, 14,
           (struct request){.op = OP_HAND_OVER, .b = frozen | SLOT_COUNT, ARGS(buf_bytes(&plan))});
    uint8_t head[MIGRATION_HEAD_SIZE];
    struct writer w = writer_of(head, sizeof head);
    migration_head_write(&w,
                         &(struct migration_head){.index = 1, .end = SLOT_COUNT, .is_last = true});
    struct storage_key key;
    storage_key_of(&key, 1, T("foo"));
    buf_append_sized(&rows, bytes_of(key.data + 4, key.size - 4));
    buf_append_sized(&rows, bytes_of("S\0\0\0\0\0\0\0\0\0b", 11));
    append(logs, 2, 13,
           (struct request){.op = OP_TAKE,
                            ARGS(buf_bytes(&plan), bytes_of(head, sizeof head), buf_bytes(&rows))});
    set(logs, 2, 14, "foo", "c");
    for (logs->counts[1] = 0; logs->counts[1] < 5; logs->counts[1]++) {
        for (logs->counts[2] = 0; logs->counts[2] < 3; logs->counts[2]++) {
            EXPECT(gives(logs, REPLAY_ALL_TIMES, EXPECTED[logs->counts[1]][logs->counts[2]]));
        }
    }
    buf_deinit(&plan);
    buf_deinit(&rows);
    heap_free(logs);
}

TEST(a_cancelled_reshard_takes_no_keys_away)
{
    struct buf plan = {0};
    struct logs *logs = logs_new(&plan, 16); /* The map no longer has most of these shards. */
    append(logs, 1, 10, (struct request){.op = OP_HAND_OVER, ARGS(buf_bytes(&plan))});
    set(logs, 1, 11, "foo", "a");
    set(logs, 1, 12, "bar", "a");
    EXPECT(gives(logs, REPLAY_ALL_TIMES, "aa"));
    buf_deinit(&plan);
    heap_free(logs);
}

TEST(writes_under_a_clock_that_was_ahead_count_from_its_rewind)
{
    struct logs *logs = logs_new(NULL, 0);
    set(logs, 1, 10, "k", "a");
    set(logs, 1, 9000, "k", "b");
    append(logs, 1, 9001, (struct request){.op = OP_CLOCK, .a = 20});
    set(logs, 1, 9011, "k", "c");
    EXPECT(gives(logs, 19, "a") && gives(logs, 20, "b") && gives(logs, 29, "b"));
    EXPECT(gives(logs, 30, "c"));
    heap_free(logs);
}

TEST(spilled_entries_of_any_size_come_back_and_leave_no_rows)
{
    static const size_t SIZES[] = {0, 65518, 65519, 65520, 200000};
    struct engine *engine = memory_engine_new();
    struct replay_queue queue = replay_queue_of(engine, 1, 1);
    struct buf data = {0};
    struct buf room = {0};
    while (buf_size(&data) < SIZES[4]) {
        buf_append_uint(&data, buf_size(&data), 4);
    }
    for (size_t i = 0; i < 10; i++) {
        replay_queue_append(
            &queue, &(struct raft_entry){.hlc = i, .payload = bytes_of(data.data, SIZES[i % 5])});
        REQUIRE(i != 6 || replay_queue_spill(&queue) == Q_OK);
    }
    for (size_t i = 0; i < 10; i++) {
        struct raft_entry entry = {0};
        REQUIRE(replay_queue_peek(&queue, &room, &entry) == Q_OK);
        EXPECT(entry.hlc == i && bytes_equal(entry.payload, bytes_of(data.data, SIZES[i % 5])));
        REQUIRE(replay_queue_trim(&queue) == Q_OK);
    }
    struct engine_iterator *rows = engine->ops->iterator_new(engine, NULL, T(""), T(""));
    EXPECT(replay_queue_is_empty(&queue) && !engine->ops->iterator_next(rows));
    engine->ops->iterator_free(rows);
    engine->ops->close(engine);
    buf_deinit(&data);
    buf_deinit(&room);
}

/* ---- errors ---- */

static bool is_refused(raft_index index, struct raft_entry entry, const char *error)
{
    struct logs *logs = logs_new(NULL, 0);
    struct engine *engine = memory_engine_new();
    struct replay *replay = replay_new(&(struct replay_options){.engine = engine, .until_ms = 9});
    REQUIRE(replay_add(replay, 0, 1, &logs->entries[0][0]) == Q_OK);
    REQUIRE(replay_add(replay, 0, 1, &logs->entries[0][0]) == Q_OK);
    entry.kind = RAFT_ENTRY_COMMAND;
    entry.payload = T("\xff\xff\xff");
    const bool is_named =
        replay_add(replay, 0, index, &entry) != Q_OK && strstr(replay_error(replay), error) != NULL;
    replay_free(replay);
    engine->ops->close(engine);
    heap_free(logs);
    return is_named;
}

TEST(a_missing_misplaced_or_unknown_entry_is_named)
{
    const struct raft_entry later = {.hlc = hlc_from_ms(2)};
    EXPECT(is_refused(3, later, "entry 2 of shard 0 is missing"));
    EXPECT(is_refused(2, (struct raft_entry){.hlc = 1}, "entry 2 of shard 0 is older"));
    EXPECT(is_refused(2, later, "entry 2 of shard 0 cannot be decoded"));
}
