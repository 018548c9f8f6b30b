/* The memory meter: a command under any limit is done whole or not at all, and alike everywhere. */
#include "db/machine/memory/entry_undo.h"
#include "db/machine/memory/long_entry.h"
#include "db/machine/notify.h"
#include "unit/db/rows.h"

#define ELEMENTS   120
#define LIMIT_LOW  500
#define LIMIT_HIGH 4000000

/* clang-format off */
static const char *const LINES[] = {
    "COPY list to REPLACE", "COPY hash to REPLACE", "COPY zset to REPLACE",
    "COPY stream to REPLACE", "SUNIONSTORE to set odd", "SUNIONSTORE to set list",
    "SDIFFSTORE to set odd", "SDIFFSTORE to odd set", "SINTERSTORE to set odd",
    "ZUNIONSTORE to 2 zset set", "ZINTERSTORE to 2 zset odd", "ZDIFFSTORE to 2 zset odd",
    "ZRANGESTORE to zset 0 -1", "SORT set ALPHA GET # GET # STORE to", "SORT list ALPHA",
    "GEOSEARCHSTORE to zset FROMLONLAT 0 0 BYRADIUS 30000 km", "LREM list 0 e1", "LPOP list 100",
    "LMOVE list to LEFT LEFT", "LMPOP 1 list LEFT COUNT 50", "LINSERT list AFTER e1 x",
    "LSET list 50 x", "LTRIM list 9 -9", "SPOP set 60", "SMOVE set odd m2", "HDEL hash f1 f50 f99",
    "HEXPIRE hash 100 FIELDS 3 f1 f50 f99", "HGETDEL hash FIELDS 2 f3 f70", "HINCRBY hash f1 1",
    "ZPOPMIN zset 70", "ZREMRANGEBYRANK zset 3 100", "ZADD zset 500 m1 0 m99",
    "XREADGROUP GROUP g c STREAMS stream >", "XAUTOCLAIM stream g d 0 0", "XTRIM stream MAXLEN 3",
    "XCLAIM stream g d 0 1-1 90-1 FORCE", "XGROUP DELCONSUMER stream g c", "XACK stream g 1-1",
    "XDEL stream 5-1", "SETBIT bits 900000 1", "BITOP NOT to bits", "RENAME hash to",
    "XTRIM stream MAXLEN 3 DELREF", "XTRIM stream MAXLEN 3 ACKED", "BITOP OR bits bits none",
    "XACKDEL stream g ACKED IDS 2 1-1 30-1", "XDELEX stream DELREF IDS 2 1-1 90-1", "DEL zset to"};
static const char *const READS[] = {
    "LRANGE list 0 -1", "HGETALL hash", "SMEMBERS set", "SRANDMEMBER set -300", "SUNION set odd",
    "ZRANGE zset 0 -1", "ZINTERCARD 2 zset odd LIMIT 500", "ZUNION 2 zset set", "ZSCAN zset 0",
    "XRANGE stream - +", "XINFO STREAM stream FULL", "XPENDING stream g", "XREAD STREAMS stream 0",
    "DUMP stream", "DUMP hash", "DUMP zset", "GET bits", "LPOS list e1 COUNT 0", "HSCAN hash 0",
    "HRANDFIELD hash 50 WITHVALUES", "XINFO CONSUMERS stream g"};
/* clang-format on */
static const char *const KEYS[] = {"to", "list", "set", "odd", "hash", "zset", "stream", "bits"};

static void open_filled(struct bench *b)
{
    bench_open(b);
    b->follows_version_3 = true;
    b->machine.purge_max = 2; /* Tiny pages. */
    bench_use_trees(b);
    for (int i = 0; i < ELEMENTS; i++) {
        (void)line_format(b, "RPUSH list e%d", i % 3);
        (void)line_format(b, "SADD set m%d", i);
        (void)line_format(b, "SADD odd m%d", 2 * i + 1);
        (void)line_format(b, "HSET hash f%d %d", i, i);
        (void)line_format(b, "ZADD zset %d m%d", i, i);
        (void)line_format(b, "XADD stream %d-1 f v", i);
    }
    (void)line_run(b, "XGROUP CREATE stream g 0");
    (void)line_run(b, "XREADGROUP GROUP g c COUNT 40 STREAMS stream >");
    (void)line_run(b, "SETBIT bits 90000 1");
    (void)line_run(b, "RPUSH to old");
}

/* A replica in the state of `origin`, which then applies a limit. */
static void open_limited(struct bench *b, const struct bench *origin, int64_t limit)
{
    *b = (struct bench){.engine = memory_engine_branch(origin->engine),
                        .index = origin->index,
                        .ms = origin->ms,
                        .follows_version_3 = true,
                        .bitmap_size_max = BITMAP_SIZE_MAX};
    REQUIRE(machine_init(&b->machine, b->engine, 1) == Q_OK);
    b->machine.purge_max = 2;
    (void)write_one(b, (struct request){.op = OP_MEMORY_LIMIT, .a = limit});
}

static bool is_refused(const struct bench *b)
{
    return reply_is_error(buf_bytes(&b->reply), "TOOBIG");
}

/* The last reply, and what clients see of all keys. */
static struct buf outcome_of(struct bench *b)
{
    struct buf all = {0};
    buf_append(&all, buf_bytes(&b->reply));
    for (size_t i = 0; i < sizeof KEYS / sizeof *KEYS; i++) {
        buf_append(&all, line_format(b, "DUMP %s", KEYS[i]).bytes);
    }
    return all;
}

static void expect_nothing_done(struct bench *b, const struct bench *origin, int64_t limit)
{
    struct bench idle;
    open_limited(&idle, origin, limit);
    (void)write_one(&idle, (struct request){.op = OP_TICK});
    REQUIRE(machine_hash(&b->machine) == machine_hash(&idle.machine));
    bench_close(&idle);
}

/* False if no limit was high enough. */
static bool try_all_limits(const struct bench *origin, const char *line)
{
    struct bench b;
    open_limited(&b, origin, 0);
    (void)line_run(&b, line);
    struct buf wanted = outcome_of(&b);
    bench_close(&b);
    size_t done = 0;
    for (int64_t limit = LIMIT_LOW; limit < LIMIT_HIGH && done < 3; limit += limit / 2) {
        open_limited(&b, origin, limit);
        (void)line_run(&b, line);
        if (is_refused(&b)) {
            expect_nothing_done(&b, origin, limit);
        } else {
            struct buf got = outcome_of(&b);
            REQUIRE(bytes_equal(buf_bytes(&got), buf_bytes(&wanted)));
            buf_deinit(&got);
            done++;
        }
        bench_close(&b);
    }
    buf_deinit(&wanted);
    return done == 3;
}

TEST(under_any_limit_a_write_has_its_usual_result_or_leaves_no_trace)
{
    struct bench origin;
    open_filled(&origin);
    for (size_t i = 0; i < sizeof LINES / sizeof *LINES; i++) {
        EXPECT(try_all_limits(&origin, LINES[i]));
    }
    bench_close(&origin);
}

TEST(under_any_limit_a_read_has_its_usual_reply_or_is_refused)
{
    struct bench b;
    open_filled(&b);
    for (size_t i = 0; i < sizeof READS / sizeof *READS; i++) {
        (void)line_run(&b, READS[i]);
        struct buf wanted = buf_take_spare(&b.reply);
        struct command_memory memory = {.limit = LIMIT_LOW};
        b.machine.meter.node = &memory;
        for ((void)line_run(&b, READS[i]); is_refused(&b); (void)line_run(&b, READS[i])) {
            memory.limit += memory.limit / 8;
            REQUIRE(memory.limit < LIMIT_HIGH);
        }
        EXPECT(memory.limit > LIMIT_LOW && bytes_equal(buf_bytes(&b.reply), buf_bytes(&wanted)));
        b.machine.meter.node = NULL;
        buf_deinit(&wanted);
    }
    bench_close(&b);
}

TEST(replicas_with_other_budgets_and_other_batches_agree)
{
    struct bench origin;
    open_filled(&origin);
    struct command_memory memory = {.limit = LIMIT_LOW, .ceiling = LIMIT_HIGH};
    for (int64_t limit = 8000; limit < 400000; limit += limit / 4) {
        struct bench single;
        struct bench batched;
        open_limited(&single, &origin, limit);
        open_limited(&batched, &origin, limit);
        batched.machine.meter.node = &memory;
        for (size_t i = 0; i < sizeof LINES / sizeof *LINES; i++) {
            struct line line;
            REQUIRE(line_parse(&single, LINES[i], &line));
            line.request.follows_version_3 = true;
            (void)write_one(&single, line.request);
            (void)apply(&batched, &line.request);
            EXPECT(bytes_equal(buf_bytes(&single.reply), buf_bytes(&batched.reply)));
        }
        REQUIRE(machine_commit(&batched.machine) == Q_OK);
        EXPECT(machine_hash(&single.machine) == machine_hash(&batched.machine));
        bench_close(&single);
        bench_close(&batched);
    }
    bench_close(&origin);
}

TEST(a_start_deletes_the_pages_of_a_copy_that_a_crash_has_interrupted)
{
    struct bench origin;
    struct bench b;
    open_filled(&origin);
    open_limited(&b, &origin, 100000);
    const uint64_t before = machine_hash(&b.machine);
    struct line line;
    REQUIRE(line_parse(&b, "COPY zset new", &line));
    EXPECT(apply(&b, &line.request).integer == 1);
    EXPECT(machine_hash(&b.machine) != before);
    struct machine_shared shared = {0};
    struct machine restarted;
    list_init(&shared.tables);
    REQUIRE(machine_recover(&restarted, b.engine, 1, &shared) == Q_OK);
    EXPECT(machine_hash(&restarted) == before && restarted.meta.layout.memory_limit == 100000);
    machine_deinit(&restarted);
    bench_close(&b);
    bench_close(&origin);
}

static bool always(void *context)
{
    (void)context;
    return true;
}

/* Applies the line, and reads all keys at each suspension. Returns their number, at most `most`. */
static size_t apply_in_slices(
    struct bench *b, struct long_entry *run, const char *text, hlc_time hlc, size_t most)
{
    buf_clear(&b->reply);
    struct buf before = outcome_of(b);
    struct line line;
    REQUIRE(line_parse(b, text, &line));
    line.request.follows_version_3 = true;
    uint8_t room[512];
    struct writer w = writer_of(room, sizeof room);
    request_encode(&line.request, &w);
    const struct raft_entry entry = {.term = b->machine.meta.applied_term,
                                     .hlc = hlc,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(room, writer_size(&w))};
    size_t count = 0;
    for (; count < most && long_entry_apply(run, &b->machine, &entry, &b->reply) == Q_EAGAIN;
         count++) {
        buf_clear(&b->reply);
        struct buf seen = outcome_of(b);
        REQUIRE(bytes_equal(buf_bytes(&seen), buf_bytes(&before)) &&
                b->machine.meta.applied_index == b->index);
        buf_deinit(&seen);
    }
    buf_deinit(&before);
    return count;
}

TEST(a_suspended_entry_is_invisible_and_ends_as_usual_or_is_cancelled_without_a_write)
{
    static const char *const STORES[] = {"COPY list to REPLACE", "COPY zset to REPLACE",
                                         "SUNIONSTORE to set odd"};
    struct bench origin;
    open_filled(&origin);
    struct long_entry *run = long_entry_new(always, NULL);
    for (size_t i = 0; i < sizeof STORES / sizeof *STORES; i++) {
        struct bench whole;
        struct bench b;
        open_limited(&whole, &origin, 300000);
        open_limited(&b, &origin, 300000);
        (void)line_run(&whole, STORES[i]);
        const hlc_time hlc = whole.machine.meta.shard_time;
        REQUIRE(apply_in_slices(&b, run, STORES[i], hlc, 2) == 2);
        struct machine with_pages = {.engine = b.engine, .group = 1};
        const uint64_t suspended = machine_hash(&with_pages);
        EXPECT(suspended != machine_hash(&b.machine));
        machine_deinit(&b.machine);
        REQUIRE(machine_init(&b.machine, b.engine, 1) == Q_OK);
        b.machine.purge_max = 2;
        EXPECT(long_entry_machine(run) == NULL && machine_hash(&b.machine) == suspended);
        EXPECT(apply_in_slices(&b, run, STORES[i], hlc, SIZE_MAX) > 2);
        (void)notifications_take(&b.machine);
        REQUIRE(machine_commit(&b.machine) == Q_OK);
        EXPECT(machine_hash(&b.machine) == machine_hash(&whole.machine));
        bench_close(&whole);
        bench_close(&b);
    }
    long_entry_free(run);
    bench_close(&origin);
}

TEST(flushdb_keeps_the_limit)
{
    struct bench b;
    open_filled(&b);
    (void)write_one(&b, (struct request){.op = OP_MEMORY_LIMIT, .a = 5000});
    EXPECT(line_says(&b, RESP2, "FLUSHDB", "+OK"));
    EXPECT(b.machine.meta.layout.memory_limit == 5000);
    bench_close(&b);
}

static void sync_nothing(void *unused)
{
    (void)unused;
}

/* Applies the entry with a ledger that is always short. Returns the number of waits. */
static size_t apply_after_waits(struct bench *b, const struct raft_entry *entry)
{
    struct memory_ledger ledger;
    ledger_open(&ledger, 1, LIMIT_LOW, (struct ledger_host){.sync = sync_nothing});
    struct command_memory memory = {.limit = LIMIT_HIGH, .ledger = &ledger};
    const uint64_t before = machine_hash(&b->machine);
    size_t waits = 0;
    b->machine.meter.node = &memory;
    buf_clear(&b->reply);
    while (machine_try_apply(&b->machine, b->index + 1, entry, &b->reply) == METER_WAITS) {
        REQUIRE(machine_commit(&b->machine) == Q_OK && machine_hash(&b->machine) == before);
        REQUIRE(++waits < 20);
        ledger_tick(&ledger, ledger.tick_at_ms);
    }
    b->machine.meter.node = NULL;
    REQUIRE(machine_commit(&b->machine) == Q_OK);
    return waits;
}

static bool is_same_after_waits(const struct bench *origin, const char *text, int64_t limit)
{
    struct bench direct;
    struct bench b;
    open_limited(&direct, origin, limit);
    open_limited(&b, origin, limit);
    struct line line;
    REQUIRE(line_parse(&direct, text, &line));
    line.request.follows_version_3 = true;
    direct.ms += 10000; /* The entry also purges a key. */
    (void)write_one(&direct, line.request);
    uint8_t room[512];
    struct writer w = writer_of(room, sizeof room);
    request_encode(&line.request, &w);
    const struct raft_entry entry = {.term = direct.machine.meta.applied_term,
                                     .hlc = direct.machine.meta.shard_time,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(room, writer_size(&w))};
    REQUIRE(apply_after_waits(&b, &entry) > 0 || is_refused(&b));
    const bool is_same = bytes_equal(buf_bytes(&b.reply), buf_bytes(&direct.reply)) &&
                         machine_hash(&b.machine) == machine_hash(&direct.machine);
    bench_close(&direct);
    bench_close(&b);
    return is_same;
}

TEST(an_entry_that_waits_for_memory_leaves_no_trace_and_then_has_its_usual_result)
{
    struct bench origin;
    open_filled(&origin);
    (void)line_run(&origin, "SET brief v PX 5000");
    for (size_t i = 0; i < sizeof LINES / sizeof *LINES; i++) {
        EXPECT(is_same_after_waits(&origin, LINES[i], 30000));
        EXPECT(is_same_after_waits(&origin, LINES[i], 300000));
    }
    bench_close(&origin);
}

/* The ledger has so little room that the entry needs a grant. */
TEST(a_spilling_entry_lets_a_compaction_run_between_two_spills)
{
    struct bench origin;
    struct bench whole;
    struct bench b;
    open_filled(&origin);
    open_limited(&whole, &origin, 100000);
    open_limited(&b, &origin, 100000);
    EXPECT(line_says(&whole, RESP2, "COPY zset to REPLACE", ":1"));
    struct line line;
    REQUIRE(line_parse(&b, "COPY zset to REPLACE", &line));
    line.request.follows_version_3 = true;
    uint8_t room[512];
    struct writer w = writer_of(room, sizeof room);
    request_encode(&line.request, &w);
    const struct raft_entry entry = {.term = b.machine.meta.applied_term,
                                     .hlc = whole.machine.meta.shard_time,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(room, writer_size(&w))};
    struct memory_ledger ledger;
    ledger_open(&ledger, LIMIT_HIGH, LIMIT_LOW, (struct ledger_host){.sync = sync_nothing});
    struct command_memory memory = {.limit = LIMIT_HIGH, .ledger = &ledger};
    b.machine.meter.node = &memory;
    struct long_entry *run = long_entry_new(always, NULL);
    size_t compactions = 0;
    while (long_entry_apply(run, &b.machine, &entry, &b.reply) == Q_EAGAIN) {
        ledger.compaction_wanted = LIMIT_HIGH;
        ledger_tick(&ledger, ledger.tick_at_ms);
        if (ledger.claim_count > 0 && ledger.compaction_wanted <= ledger.terms.start_max) {
            REQUIRE(!ledger.claims[0].is_granted && ++compactions < 1000);
            ledger.compaction_wanted = 0;
            ledger_tick(&ledger, ledger.tick_at_ms);
        }
    }
    EXPECT(compactions >= 2);
    b.machine.meter.node = NULL;
    (void)notifications_take(&b.machine);
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    EXPECT(machine_hash(&b.machine) == machine_hash(&whole.machine));
    bench_close(&whole);
    bench_close(&b);
    long_entry_free(run);
    bench_close(&origin);
}

TEST_MAIN(CASE(a_spilling_entry_lets_a_compaction_run_between_two_spills),
          CASE(under_any_limit_a_write_has_its_usual_result_or_leaves_no_trace),
          CASE(under_any_limit_a_read_has_its_usual_reply_or_is_refused),
          CASE(replicas_with_other_budgets_and_other_batches_agree),
          CASE(a_start_deletes_the_pages_of_a_copy_that_a_crash_has_interrupted),
          CASE(a_suspended_entry_is_invisible_and_ends_as_usual_or_is_cancelled_without_a_write),
          CASE(flushdb_keeps_the_limit),
          CASE(an_entry_that_waits_for_memory_leaves_no_trace_and_then_has_its_usual_result))
