/* The memory meter: a command under any limit is done whole or not at all, and alike everywhere. */
#include "db/machine/memory/entry_undo.h"
#include "db/machine/memory/long_entry.h"
#include "db/machine/notify.h"
#include "unit/db/machine/filled.h"

#define LIMIT_LOW  500
#define LIMIT_HIGH 4000000

static bool is_refused(const struct bench *b)
{
    return reply_is_error(buf_bytes(&b->reply), "TOOBIG");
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

static const struct slice_plan IN_ONE_SLICE = {.fixed_steps = UINT32_MAX};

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
    static uint8_t room[512]; /* A suspended entry borrows it. */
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
    struct long_entry *run = long_entry_new(IN_ONE_SLICE, always, NULL);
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

/* When an entry is cancelled, the engine may already hold a snapshot that has its pages. */
TEST(an_entry_that_is_cancelled_at_the_end_of_a_time_slice_writes_nothing)
{
    static const char *const STORES[] = {"COPY list to REPLACE", "SUNIONSTORE to set odd",
                                         "ZRANGESTORE to zset 0 -1"};
    struct bench origin;
    open_filled(&origin);
    struct long_entry *run = long_entry_new((struct slice_plan){.fixed_steps = 2000}, never, NULL);
    size_t spilled_count = 0;
    for (size_t i = 0; i < sizeof STORES / sizeof *STORES; i++) {
        bool is_suspended = true;
        for (size_t slices = 1; is_suspended; slices += 1 + slices / 2) {
            struct bench b;
            open_limited(&b, &origin, 300000);
            const hlc_time hlc = b.machine.meta.shard_time + 1;
            is_suspended = apply_in_slices(&b, run, STORES[i], hlc, slices) == slices;
            struct machine with_pages = {.engine = b.engine, .group = 1};
            const uint64_t before = machine_hash(&with_pages);
            spilled_count += is_suspended && before != machine_hash(&b.machine);
            if (!is_suspended) {
                (void)notifications_take(&b.machine);
            }
            machine_deinit(&b.machine);
            REQUIRE(machine_init(&b.machine, b.engine, 1) == Q_OK);
            EXPECT(machine_hash(&b.machine) == before);
            bench_close(&b);
        }
    }
    EXPECT(spilled_count >= sizeof STORES / sizeof *STORES);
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
    while (machine_try_apply(&b->machine, b->index + 1, entry, NULL, &b->reply) == METER_WAITS) {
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

TEST(a_read_of_a_large_flat_or_chunked_string_waits_for_memory_before_it_copies_it)
{
    static const char *const LARGE_READS[] = {"GET flat", "GET bits", "GETRANGE bits 1 -2",
                                              "DUMP bits"};
    struct bench b;
    bench_open(&b);
    (void)line_run(&b, "SETBIT flat 8000000 1");
    bench_use_trees(&b);
    (void)line_run(&b, "SETBIT bits 8000000 1");
    for (size_t i = 0; i < sizeof LARGE_READS / sizeof *LARGE_READS; i++) {
        struct memory_ledger ledger;
        ledger_open(&ledger, 1, LIMIT_LOW, (struct ledger_host){.sync = sync_nothing});
        ledger.room = 100000;
        struct command_memory memory = {.limit = LIMIT_HIGH, .ledger = &ledger};
        struct line line;
        uint64_t due_ms = 0;
        REQUIRE(line_parse(&b, LARGE_READS[i], &line));
        buf_deinit(&b.reply);
        b.machine.meter.node = &memory;
        b.machine.meter.claim = ledger_claim_of(CLAIM_READ, 1);
        EXPECT(machine_read_at(&b.machine, &line.request, 0, &b.reply, &due_ms) == METER_WAITS);
        EXPECT(b.reply.capacity < ledger.room && ledger.claims[0].bytes >= 2000000);
        b.machine.meter.node = NULL;
    }
    bench_close(&b);
}

static uint64_t held_at_claim;

static void note_held(void *context)
{
    const struct machine *machine = context;
    held_at_claim = max_u64(held_at_claim, machine->overlay.bytes + machine->meter.scratch);
}

TEST(a_write_to_a_large_flat_string_waits_for_memory_before_it_copies_it)
{
    static const char *const WRITES[] = {"EXPIRE flat 100", "RENAME flat new"};
    struct bench b;
    bench_open(&b);
    (void)line_run(&b, "SETBIT flat 8000000 1");
    bench_use_trees(&b);
    const uint64_t before = machine_hash(&b.machine);
    for (size_t i = 0; i < sizeof WRITES / sizeof *WRITES; i++) {
        struct memory_ledger ledger;
        ledger_open(&ledger, 1, 400000,
                    (struct ledger_host){.context = &b.machine, .sync = note_held});
        struct command_memory memory = {.limit = LIMIT_HIGH, .ledger = &ledger};
        struct line line;
        REQUIRE(line_parse(&b, WRITES[i], &line));
        uint8_t room[512];
        struct writer w = writer_of(room, sizeof room);
        request_encode(&line.request, &w);
        const struct raft_entry entry = {.term = 1,
                                         .hlc = b.machine.meta.shard_time + 1,
                                         .kind = RAFT_ENTRY_COMMAND,
                                         .payload = bytes_of(room, writer_size(&w))};
        held_at_claim = 0;
        b.machine.meter.node = &memory;
        EXPECT(machine_try_apply(&b.machine, b.index + 1, &entry, NULL, &b.reply) == METER_WAITS);
        EXPECT(held_at_claim < ledger.room);
        b.machine.meter.node = NULL;
        REQUIRE(machine_commit(&b.machine) == Q_OK && machine_hash(&b.machine) == before);
    }
    bench_close(&b);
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
    struct long_entry *run = long_entry_new(IN_ONE_SLICE, always, NULL);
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
