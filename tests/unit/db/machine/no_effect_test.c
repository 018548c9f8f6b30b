/* db/machine/no_effect: the test agrees with applying the write, and leaves the state alone. */
#include "base/prng.h"
#include "db/machine/no_effect.h"
#include "unit/db/eviction/cache_bench.h"
#include "unit/db/line.h"

#include <stdio.h>

static const struct slice_plan AMPLE = {.fixed_steps = 1000000};

static struct buf said;

static bool finds_no_effect(struct bench *bench, struct request write)
{
    write.follows_version_3 = bench->follows_version_3;
    write.follows_version_4 = bench->follows_version_4;
    const hlc_time stamp = (bench->ms << HLC_COUNTER_BITS) + bench->index + 1;
    const uint64_t hash = machine_hash(&bench->machine);
    uint8_t meta[sizeof bench->machine.meta];
    memcpy(meta, &bench->machine.meta, sizeof meta);
    buf_clear(&said);
    const bool is_found = request_may_lack_effect(&write) &&
                          machine_finds_no_effect(&bench->machine, &write, stamp, &AMPLE, &said);
    REQUIRE(machine_hash(&bench->machine) == hash && bench->machine.overlay.operation_count == 0);
    REQUIRE(bytes_equal(bytes_of(meta, sizeof meta), bytes_of(&bench->machine.meta, sizeof meta)));
    return is_found;
}

static bool lacks_effect(struct bench *bench, const char *text)
{
    struct line line;
    REQUIRE(line_parse(bench, text, &line));
    return finds_no_effect(bench, line.request);
}

static void open_filled(struct bench *bench)
{
    static const char *const LINES[] = {
        "set s v",    "set t v ex 100", "rpush l a b",    "hset h f v g w",
        "sadd e a b", "zadd z 1 a 2 b", "xadd x 1-1 f v", "xgroup create x g $",
    };
    bench_open(bench);
    bench->follows_version_3 = bench->follows_version_4 = true;
    bench_use_trees(bench);
    for (size_t i = 0; i < sizeof LINES / sizeof *LINES; i++) {
        (void)line_run(bench, LINES[i]);
    }
}

static void close_bench(struct bench *bench)
{
    bench_close(bench);
    buf_deinit(&said);
}

static const char *const WITHOUT_EFFECT[] = {
    "set s w nx",
    "set no w xx",
    "set s w ifeq x",
    "set s w nx get",
    "msetnx no 1 s 2",
    "hsetnx h f x",
    "lpushx no a",
    "renamenx s t",
    "zadd z nx 5 a",
    "zadd z gt 0 a",
    "msetex 1 s w nx",
    "hsetex h fnx fields 1 f x",
    "rpop no",
    "lpop no 3",
    "spop no",
    "zpopmin no",
    "blpop no other 0",
    "lmove no l left left",
    "lmpop 1 no left",
    "del no other",
    "getdel no",
    "delifeq s x",
    "hdel h no",
    "srem e no",
    "zrem z no",
    "lrem l 0 no",
    "zremrangebyscore z 5 9",
    "xack x g 1-1",
    "xdel x 9-9",
    "expire no 10",
    "expire t 50 gt",
    "expire t 500 nx",
    "persist s",
    "getex s",
    "hpersist h fields 1 f",
    "hexpire h 10 fields 1 no",
    "hdel s wrong-type",
};

static const char *const WITH_EFFECT[] = {
    "set s v",        "set s v xx",    "set no v nx",     "set s v ifeq v",
    "hsetnx h new v", "rpop l",        "blpop no l 0",    "del no s",
    "srem e no a",    "zadd z xx 9 a", "expire t 500 gt", "expire t 100",
    "persist t",      "ltrim l 0 0",   "zpopmin z",       "hexpire h 10 fields 1 f",
    "incr n",         "flushdb",       "q.holdexpiry",    "rpush l c",
};

#define COUNT(array) (sizeof(array) / sizeof *(array))

TEST(conditional_writes_pops_removals_and_changes_of_expiry_are_told_apart)
{
    struct bench bench;
    open_filled(&bench);
    for (size_t i = 0; i < COUNT(WITHOUT_EFFECT) + COUNT(WITH_EFFECT); i++) {
        const bool is_wanted = i < COUNT(WITHOUT_EFFECT);
        const char *text = is_wanted ? WITHOUT_EFFECT[i] : WITH_EFFECT[i - COUNT(WITHOUT_EFFECT)];
        const bool is_found = lacks_effect(&bench, text);
        if (is_found != is_wanted) {
            print_message("%s\n", text);
        }
        EXPECT(is_found == is_wanted);
    }
    close_bench(&bench);
}

/* Whether all changes of the machine's batch come from expiry. */
static bool has_only_expired(struct machine *machine)
{
    struct machine_change change;
    for (size_t at = 0; machine_next_change(machine, &at, &change);) {
        if (change.op != OP_TICK && change.op != OP_EXPIRE_FIELDS) {
            return false;
        }
    }
    return true;
}

TEST(a_write_that_passes_the_test_has_that_reply_and_no_change_when_it_is_applied)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct bench bench;
        open_filled(&bench);
        for (size_t i = 0; i < 100; i++) {
            const char *text = prng_below(&prng, 4) > 0
                                   ? WITHOUT_EFFECT[prng_below(&prng, COUNT(WITHOUT_EFFECT))]
                                   : WITH_EFFECT[prng_below(&prng, COUNT(WITH_EFFECT))];
            bench.ms += prng_below(&prng, 4000);
            struct line line;
            REQUIRE(line_parse(&bench, text, &line));
            line.request.follows_version_3 = line.request.follows_version_4 = true;
            const bool is_found = finds_no_effect(&bench, line.request);
            (void)apply(&bench, &line.request);
            EXPECT(!is_found || bytes_equal(buf_bytes(&said), buf_bytes(&bench.reply)));
            EXPECT(!is_found || has_only_expired(&bench.machine));
            REQUIRE(machine_commit(&bench.machine) == Q_OK);
        }
        close_bench(&bench);
    }
}

TEST(meeting_an_overdue_key_or_field_is_an_effect)
{
    struct bench bench;
    open_filled(&bench);
    (void)line_run(&bench, "hexpire h 100 fields 1 f");
    EXPECT(lacks_effect(&bench, "set t w nx") && lacks_effect(&bench, "hdel h no"));
    bench.ms += 100000;
    EXPECT(!lacks_effect(&bench, "set t w xx") && !lacks_effect(&bench, "del t"));
    EXPECT(!lacks_effect(&bench, "hdel h f"));
    EXPECT(lacks_effect(&bench, "set s w nx"));
    close_bench(&bench);
}

/* `lines` ends with NULL. `watched` is the version with which the key `s` is watched; 0 = none. */
static struct request transaction_of(struct bench *bench, uint64_t watched, const char **lines)
{
    static uint8_t memory[4096];
    struct writer w = writer_of(memory, sizeof memory);
    struct bytes *args = bench->machine.args;
    struct request exec = {.op = OP_EXEC, .a = watched != 0, .args = args};
    struct bytes parts[8] = {T("s"), T("s"), bytes_of(memory, 8)};
    write_u64(&w, watched);
    exec.arg_count = watched != 0 ? 3 : 1;
    for (; *lines != NULL; lines++) {
        struct line line;
        REQUIRE(line_parse(bench, *lines, &line));
        const size_t start = writer_size(&w);
        request_encode(&line.request, &w);
        parts[exec.arg_count++] = bytes_of(memory + start, writer_size(&w) - start);
    }
    memcpy(args, parts, sizeof parts);
    return exec;
}

static bool transaction_lacks_effect(struct bench *bench, uint64_t watched, const char **lines)
{
    return finds_no_effect(bench, transaction_of(bench, watched, lines));
}

#define LINES(...) ((const char *[]){__VA_ARGS__, NULL})

TEST(a_transaction_lacks_effect_if_all_its_commands_do_or_its_watch_fails)
{
    struct bench bench;
    open_filled(&bench);
    EXPECT(transaction_lacks_effect(&bench, 0, LINES("get s", "hget h f")));
    EXPECT(transaction_lacks_effect(&bench, 0, LINES("hget h no", "hdel h no", "rpop no")));
    EXPECT(!transaction_lacks_effect(&bench, 0, LINES("hdel h no", "hdel h f")));
    EXPECT(!transaction_lacks_effect(&bench, 0, LINES("set no v", "del no")));
    EXPECT(!transaction_lacks_effect(&bench, 0, LINES("get s", "publish channel text")));
    EXPECT(!transaction_lacks_effect(&bench, (uint64_t)VERSION_ANY, LINES("set s w")));
    EXPECT(transaction_lacks_effect(&bench, 7, LINES("set s w")));
    EXPECT(buf_size(&said) > 0 && buf_bytes(&said).data[0] == REPLY_NIL);
    close_bench(&bench);
}

TEST(the_test_of_a_write_with_an_effect_is_cheap)
{
    struct bench bench;
    open_filled(&bench);
    for (int i = 0; i < 20000; i++) {
        char text[40];
        (void)snprintf(text, sizeof text, "rpush l %d", i);
        (void)line_run(&bench, text);
    }
    const uint64_t rows = bench.machine.rows_read;
    EXPECT(!lacks_effect(&bench, "rpop l") && bench.machine.rows_read == rows + 1);
    EXPECT(!transaction_lacks_effect(&bench, 0, LINES("lrange l 0 -1", "del l")));
    EXPECT(bench.machine.rows_read == rows + 2);
    EXPECT(!lacks_effect(&bench, "lrem l 0 19999") && bench.machine.rows_read < rows + 64);
    close_bench(&bench);
}

TEST(a_transaction_that_publishes_is_not_run_by_the_test)
{
    struct bench bench;
    open_filled(&bench);
    const uint64_t rows = bench.machine.rows_read;
    EXPECT(!transaction_lacks_effect(&bench, 0, LINES("lrange l 0 -1", "publish c m")));
    EXPECT(!transaction_lacks_effect(&bench, 0, LINES("lrange l 0 -1", "spublish c m")));
    EXPECT(bench.machine.rows_read == rows);
    close_bench(&bench);
}

static void count_conflict(void *context, group_id group, struct bytes key, bool is_in_entry)
{
    (void)group;
    (void)key;
    (void)is_in_entry;
    (*(int *)context)++;
}

TEST(a_conflict_counts_once_if_the_write_passes_the_test_and_is_else_left_to_its_entry)
{
    struct bench bench;
    open_filled(&bench);
    int count = 0;
    const struct key_history history = {.context = &count, .note_conflict = count_conflict};
    bench.machine.history = &history;
    EXPECT(transaction_lacks_effect(&bench, 7, LINES("set s w")) && count == 1);

    count = 0;
    struct request batch = transaction_of(&bench, 7, LINES("set s w"));
    batch.flags |= REQUEST_ALL_OR_NONE;
    EXPECT(!finds_no_effect(&bench, batch) && count == 0);

    count = 0;
    const struct bytes args[] = {T("s"), T("w")};
    const struct request set = {
        .op = OP_SET, .flags = REQUEST_IF_VERSION, .b = 7, .args = args, .arg_count = 2};
    EXPECT(finds_no_effect(&bench, set) && count == 1);
    close_bench(&bench);
}

static int64_t idle_seconds(struct bench *bench)
{
    struct line line;
    REQUIRE(line_parse(bench, "object idletime k", &line));
    return read_one(bench, line.request).integer;
}

TEST(only_a_write_that_passes_the_test_counts_as_an_access)
{
    struct cache cache;
    cache_open(&cache, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    (void)line_run(&cache.bench, "set k v");
    const int64_t fresh = idle_seconds(&cache.bench);
    cache.bench.ms += 7500;
    EXPECT(!lacks_effect(&cache.bench, "set k w xx") && idle_seconds(&cache.bench) == fresh + 7);
    EXPECT(lacks_effect(&cache.bench, "set k w nx") && idle_seconds(&cache.bench) == fresh);
    cache_close(&cache);
    buf_deinit(&said);
}
