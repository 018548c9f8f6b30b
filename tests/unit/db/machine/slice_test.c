/* Time slices: wherever a command is interrupted or suspended, it ends with its usual result. */
#include "db/machine/memory/entry_undo.h"
#include "db/machine/memory/long_entry.h"
#include "db/machine/notify.h"
#include "unit/db/machine/filled.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))
/* A slice that no command here fills. */
#define STEPS_MANY (1U << 24)
/* A memory limit at which the copy of a collection spills. */
#define SPILLING_LIMIT INT64_C(300000)

static const char *const MORE_LINES[] = {
    "BITOP AND to bits bits",         "SORT list BY nosort GET # STORE to",
    "PFMERGE sketch a b c d e f",     "MSET a 1 b 2 c 3 d 4 e 5",
    "DEL list set zset bits a b c d", "GEORADIUS zset 0 0 30000 km DESC STOREDIST to"};
static const char *const MORE_READS[] = {"BITCOUNT bits",
                                         "BITPOS bits 1",
                                         "SORT_RO list ALPHA",
                                         "SCAN 0 COUNT 100",
                                         "SINTERCARD 2 set odd",
                                         "MGET a b c d e f bits",
                                         "GEOSEARCH zset FROMLONLAT 0 0 BYRADIUS 30000 km ASC"};

/* The entry that follows the bench's last one. It borrows `payload`. */
static struct raft_entry entry_of(struct bench *b,
                                  const char *text,
                                  const char *id,
                                  struct buf *payload)
{
    struct line line;
    REQUIRE(line_parse(b, text, &line));
    line.request.follows_version_3 = true;
    line.request.request_id = T(id);
    line.request.flags |= id[0] != '\0' ? REQUEST_PACK_ID : 0;
    const size_t size = request_encoded_size(&line.request);
    buf_clear(payload);
    struct writer w = writer_of(buf_reserve(payload, size), size);
    request_encode(&line.request, &w);
    buf_added(payload, size);
    return (struct raft_entry){.term = 1,
                               .hlc = (b->ms << HLC_COUNTER_BITS) + b->index + 1,
                               .kind = RAFT_ENTRY_COMMAND,
                               .payload = buf_bytes(payload)};
}

/* Opens a replica whose batch has an entry, and whose next entry has a key to purge. The ids of the
 * two entries are a power of two apart, so that their pages displace each other. */
static void open_in_batch(struct bench *b, const struct bench *origin, int64_t limit)
{
    struct buf payload = {0};
    open_limited(b, origin, limit);
    (void)line_run(b, "SET brief 1 PX 5");
    const struct raft_entry first = entry_of(b, "INCR counter", "1699999995904-first", &payload);
    REQUIRE(machine_apply(&b->machine, ++b->index, &first, &b->reply) == Q_OK);
    b->ms += 10;
    buf_deinit(&payload);
}

/* Appends the keyspace events of the entry that was just applied, and the count of expired keys. */
static void append_events(struct bench *b, struct buf *out)
{
    struct reader events = notifications_take(&b->machine);
    buf_append(out, read_bytes(&events, reader_left(&events)));
    buf_append_uint(out, notifications_expired_count(b->machine.notifications), 8);
}

/* Applies the entry in slices, with reads in between, and appends its reply and its events. Returns
 * the number of suspensions. */
static size_t apply_in_slices(struct bench *b,
                              const struct raft_entry *entry,
                              uint32_t steps,
                              struct buf *reply)
{
    struct long_entry *run = long_entry_new((struct slice_plan){.fixed_steps = steps}, never, NULL);
    buf_clear(&b->reply);
    struct buf before = outcome_of(b);
    size_t count = 0;
    while (long_entry_apply(run, &b->machine, entry, reply) == Q_EAGAIN) {
        if (count++ % 16 == 0) {
            buf_clear(&b->reply);
            struct buf seen = outcome_of(b);
            REQUIRE(bytes_equal(buf_bytes(&seen), buf_bytes(&before)));
            buf_deinit(&seen);
            (void)line_run(b, "LPOS list none");
        }
    }
    append_events(b, reply);
    b->machine.notifications = NULL;
    long_entry_free(run);
    buf_deinit(&before);
    return count;
}

/* Applies the entry as a node does, and appends its reply and its events. Returns the number of
 * interruptions and suspensions. */
static size_t apply_giving_way(struct bench *b,
                               const struct raft_entry *entry,
                               uint32_t steps,
                               struct buf *outcome)
{
    struct notifications *shared = notifications_new();
    b->machine.notifications = shared;
    const struct slice_plan plan = {.fixed_steps = steps};
    const int err =
        machine_try_apply(&b->machine, b->index + 1, entry, steps > 0 ? &plan : NULL, outcome);
    size_t count = 0;
    if (err == SLICE_INTERRUPTED) {
        struct reader left = notifications_take(&b->machine);
        REQUIRE(reader_left(&left) == 0 && notifications_expired_count(shared) == 0);
        b->machine.notifications = NULL;
        REQUIRE(machine_commit(&b->machine) == Q_OK);
        count = 1 + apply_in_slices(b, entry, steps, outcome);
    } else {
        REQUIRE(err == Q_OK);
        append_events(b, outcome);
    }
    b->machine.notifications = NULL;
    notifications_free(shared);
    REQUIRE(machine_commit(&b->machine) == Q_OK);
    return count;
}

/* Tries slices of `steps` and longer ones. Returns the number of interruptions and suspensions. */
static size_t try_write(const struct bench *origin, const char *text, int64_t limit, uint32_t steps)
{
    struct buf payload = {0};
    struct buf wanted = {0};
    struct buf outcome = {0};
    struct bench whole;
    open_in_batch(&whole, origin, limit);
    const struct raft_entry entry = entry_of(&whole, text, "1700000000000-second", &payload);
    REQUIRE(apply_giving_way(&whole, &entry, 0, &wanted) == 0);
    size_t count = 0;
    for (size_t more = 1; more > 0 && steps <= STEPS_MANY; steps *= 3) {
        struct bench b;
        open_in_batch(&b, origin, limit);
        buf_clear(&outcome);
        more = apply_giving_way(&b, &entry, steps, &outcome);
        count += more;
        REQUIRE(bytes_equal(buf_bytes(&outcome), buf_bytes(&wanted)));
        REQUIRE(machine_hash(&b.machine) == machine_hash(&whole.machine));
        bench_close(&b);
    }
    bench_close(&whole);
    buf_deinit(&payload);
    buf_deinit(&wanted);
    buf_deinit(&outcome);
    return count;
}

TEST(an_interrupted_entry_ends_in_slices_with_its_usual_reply_state_and_events)
{
    struct bench origin;
    open_filled(&origin);
    for (size_t i = 0; i < COUNT_OF(LINES) + COUNT_OF(MORE_LINES); i++) {
        const char *line = i < COUNT_OF(LINES) ? LINES[i] : MORE_LINES[i - COUNT_OF(LINES)];
        EXPECT(try_write(&origin, line, i % 2 == 0 ? 0 : 4000000, 70) > 0);
    }
    bench_close(&origin);
}

TEST(a_command_that_stores_a_result_is_interrupted_only_if_the_result_spills)
{
    static const char *const STORES[] = {"COPY list to REPLACE", "COPY zset to REPLACE",
                                         "SUNIONSTORE to set odd", "ZUNIONSTORE to 2 zset set",
                                         "ZRANGESTORE to zset 0 -1"};
    struct bench origin;
    open_filled(&origin);
    for (size_t i = 0; i < COUNT_OF(STORES); i++) {
        EXPECT(try_write(&origin, STORES[i], 0, STEPS_MANY) == 0);
        EXPECT(try_write(&origin, STORES[i], 100 * SPILLING_LIMIT, STEPS_MANY) == 0);
        EXPECT(try_write(&origin, STORES[i], SPILLING_LIMIT, STEPS_MANY) > 0);
    }
    bench_close(&origin);
}

TEST(a_first_try_that_would_spill_writes_nothing_to_the_engine)
{
    struct bench origin;
    struct bench b;
    struct buf payload = {0};
    open_filled(&origin);
    open_limited(&b, &origin, SPILLING_LIMIT);
    const uint64_t before = machine_hash(&b.machine);
    const struct raft_entry copy = entry_of(&b, "COPY zset to REPLACE", "", &payload);
    EXPECT(machine_try_apply(&b.machine, b.index + 1, &copy,
                             &(struct slice_plan){.fixed_steps = STEPS_MANY},
                             &b.reply) == SLICE_INTERRUPTED);
    EXPECT(machine_hash(&b.machine) == before && b.machine.overlay.operation_count == 0);
    buf_deinit(&payload);
    bench_close(&b);
    bench_close(&origin);
}

TEST(an_undone_entry_keeps_the_request_ids_of_its_batch)
{
    struct bench origin;
    struct bench b;
    struct buf payload = {0};
    open_filled(&origin);
    open_in_batch(&b, &origin, 0);
    b.ms -= 10; /* Without a purge, nothing commits the batch before the second entry. */
    const struct raft_entry second =
        entry_of(&b, "LREM list 0 e1", "1699999991808-second", &payload);
    EXPECT(machine_try_apply(&b.machine, b.index + 1, &second,
                             &(struct slice_plan){.fixed_steps = 200},
                             &b.reply) == SLICE_INTERRUPTED);
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    const struct raft_entry again = entry_of(&b, "INCR counter", "1699999995904-first", &payload);
    REQUIRE(machine_apply(&b.machine, ++b.index, &again, &b.reply) == Q_OK);
    EXPECT(reply_prints(&b, RESP2, NULL, ":1"));
    buf_deinit(&payload);
    bench_close(&b);
    bench_close(&origin);
}

TEST(a_del_with_a_request_id_gives_way)
{
    struct bench origin;
    struct bench b;
    struct buf payload = {0};
    open_filled(&origin);
    open_in_batch(&b, &origin, 0);
    b.ms -= 10; /* A purge would give way too. */
    const struct raft_entry del = entry_of(&b, "DEL a b c d e f", "1700000000000-del", &payload);
    EXPECT(machine_try_apply(&b.machine, b.index + 1, &del,
                             &(struct slice_plan){.fixed_steps = 200},
                             &b.reply) == SLICE_INTERRUPTED);
    buf_deinit(&payload);
    bench_close(&b);
    bench_close(&origin);
}

static bool count_slice(void *context)
{
    ++*(size_t *)context;
    return true;
}

TEST(a_read_gives_way_and_is_interrupted_without_a_trace)
{
    struct bench b;
    open_filled(&b);
    for (size_t i = 0; i < COUNT_OF(READS) + COUNT_OF(MORE_READS); i++) {
        const char *line = i < COUNT_OF(READS) ? READS[i] : MORE_READS[i - COUNT_OF(READS)];
        (void)line_run(&b, line);
        struct buf wanted = buf_take_spare(&b.reply);
        size_t count = 0;
        bool is_interrupted = true;
        for (uint32_t steps = 50; is_interrupted; steps += steps / 2) {
            struct slice_plan plan = {.fixed_steps = steps, .context = &count};
            slice_begin(&b.machine.slice, &plan);
            (void)line_run(&b, line);
            is_interrupted = slice_end(&b.machine.slice);
            plan.extend = count_slice;
            slice_begin(&b.machine.slice, &plan);
            (void)line_run(&b, line);
            REQUIRE(!slice_end(&b.machine.slice));
            REQUIRE(bytes_equal(buf_bytes(&b.reply), buf_bytes(&wanted)));
        }
        EXPECT(count > 0);
        buf_deinit(&wanted);
    }
    bench_close(&b);
}

/* A clock that shows the state machine's work. */
struct work_clock {
    const struct machine *machine;
    uint64_t slice_began_ms;
    uint64_t longest_ms;
};

static uint64_t read_work_clock(void *context)
{
    const struct work_clock *clock = context;
    return 1 + clock->machine->rows_read;
}

static bool note_slice(void *context)
{
    struct work_clock *clock = context;
    const uint64_t now_ms = read_work_clock(clock);
    clock->longest_ms = max_u64(clock->longest_ms, now_ms - clock->slice_began_ms);
    clock->slice_began_ms = now_ms;
    return true;
}

static uint64_t read_counter(void *context)
{
    return *(const uint64_t *)context;
}

TEST(one_pause_of_the_process_does_not_interrupt_a_first_try)
{
    uint64_t now_ms = 1;
    const struct slice_plan plan = {
        .clock_ms = read_counter, .clock_context = &now_ms, .ms = FIRST_SLICE_MS};
    struct time_slice slice;
    slice_begin(&slice, &plan);
    slice.op = OP_DEL;
    EXPECT(slice_spend(&slice, SLICE_CHECK_STEPS));
    now_ms += 1000;
    EXPECT(slice_spend(&slice, SLICE_CHECK_STEPS));
    now_ms += SLICE_GRACE_MS;
    EXPECT(slice_spend(&slice, SLICE_CHECK_STEPS));
    now_ms++;
    EXPECT(!slice_spend(&slice, SLICE_CHECK_STEPS) && slice_end(&slice));
}

TEST(a_command_on_a_fiber_gives_way_as_soon_as_its_time_is_up)
{
    uint64_t now_ms = 1;
    const struct slice_plan plan = {
        .clock_ms = read_counter, .clock_context = &now_ms, .ms = LATER_SLICE_MS, .extend = never};
    struct time_slice slice;
    slice_begin(&slice, &plan);
    slice.op = OP_DEL;
    EXPECT(slice_spend(&slice, SLICE_CHECK_STEPS));
    now_ms += LATER_SLICE_MS + 1;
    EXPECT(!slice_spend(&slice, SLICE_CHECK_STEPS));
}

TEST(commands_on_a_dense_bitmap_read_few_chunks_in_each_slice)
{
    static const char *const COMMANDS[] = {"BITCOUNT dense",
                                           "BITPOS dense 0",
                                           "GET dense",
                                           "GETRANGE dense 1 -1",
                                           "BITOP AND both dense sparse",
                                           "COPY dense copy"};
    struct bench b;
    bench_open(&b);
    b.follows_version_3 = true;
    b.bitmap_size_max = BITMAP_SIZE_MAX;
    bench_use_trees(&b);
    (void)line_run(&b, "SETBIT sparse 142606335 1");
    REQUIRE(line_says(&b, RESP2, "BITOP NOT dense sparse", ":17825792"));
    for (size_t i = 0; i < COUNT_OF(COMMANDS); i++) {
        const uint64_t began_ms = 1 + b.machine.rows_read;
        struct work_clock clock = {.machine = &b.machine, .slice_began_ms = began_ms};
        const struct slice_plan plan = {read_work_clock, &clock, 100, 0, note_slice, &clock};
        slice_begin(&b.machine.slice, &plan);
        (void)line_run(&b, COMMANDS[i]);
        EXPECT(!slice_end(&b.machine.slice) && note_slice(&clock));
        EXPECT(clock.slice_began_ms - began_ms > 4000 && clock.longest_ms < 150);
    }
    bench_close(&b);
}
