/* The conversion of 0.1.0's collections, against a shard that keeps the old layout. */
#include "base/prng.h"
#include "unit/db/collection/rows.h"
#include "unit/db/line.h"

#include <stdio.h>

#define NAMES 40

enum { OLD, CONVERTED, REPLICA, SHARDS };

struct shards {
    struct bench of[SHARDS];
    struct prng prng;
    size_t follows; /* Commands that were applied while a key was partly converted. */
};

static unsigned draw(struct shards *shards, unsigned end)
{
    return (unsigned)prng_below(&shards->prng, end);
}

/* The replica has other batches, and restarts after each of them. */
static void apply_to_replica(struct shards *shards, const struct request *request)
{
    struct bench *replica = &shards->of[REPLICA];
    (void)apply(replica, request);
    if (draw(shards, 8) == 0) {
        const uint32_t purge_max = replica->machine.purge_max;
        REQUIRE(machine_commit(&replica->machine) == Q_OK);
        machine_deinit(&replica->machine);
        REQUIRE(machine_init(&replica->machine, replica->engine, 1) == Q_OK);
        replica->machine.purge_max = purge_max;
        REQUIRE(machine_hash(&replica->machine) == machine_hash(&shards->of[CONVERTED].machine));
    }
}

static void run(struct shards *shards, const char *text)
{
    struct line line;
    shards->follows += shards->of[CONVERTED].machine.meta.layout.is_converting;
    (void)line_run(&shards->of[OLD], text);
    (void)line_run(&shards->of[CONVERTED], text);
    if (!bytes_equal(buf_bytes(&shards->of[OLD].reply), buf_bytes(&shards->of[CONVERTED].reply))) {
        fail_msg("the replies to %s differ", text);
    }
    REQUIRE(line_parse(&shards->of[REPLICA], text, &line));
    if (op_writes(line.request.op)) {
        apply_to_replica(shards, &line.request);
    }
}

/* `words` are followed by the number, once or twice. */
static void run_with(struct shards *shards, const char *words, unsigned number, bool has_value)
{
    char text[64];
    const int size = snprintf(text, sizeof text, "%s %u", words, number);
    if (has_value) {
        (void)snprintf(text + size, sizeof text - (size_t)size, " v%u", draw(shards, 1000));
    }
    run(shards, text);
}

static void write_something(struct shards *shards)
{
    static const char *const RARE[] = {"DEL l",   "RENAME h h2", "RENAME h2 l", "LTRIM l 9 -9",
                                       "SET s x", "PEXPIRE h 1", "LPOP l 100"};
    static const char *const USUAL[] = {"RPUSH l", "LPUSH l", "SADD s", "SREM s", "HDEL h"};
    const unsigned kind = draw(shards, 100);
    if (kind < 2) {
        run(shards, RARE[draw(shards, sizeof RARE / sizeof RARE[0])]);
    } else if (kind < 55) {
        run_with(shards, USUAL[kind % 5], draw(shards, NAMES), false);
    } else if (kind < 80) {
        run_with(shards, kind % 2 == 0 ? "HSET h" : "LSET l", draw(shards, NAMES), true);
    } else {
        run_with(shards, kind % 2 == 0 ? "LPOP l" : "RPOP l", 1 + draw(shards, 2), false);
    }
}

static void maintain(struct shards *shards)
{
    const struct request request = {.op = OP_MAINTAIN};
    (void)write_one(&shards->of[OLD], (struct request){.op = OP_TICK});
    (void)write_one(&shards->of[CONVERTED], request);
    apply_to_replica(shards, &request);
    for (size_t i = 0; i < SHARDS; i++) {
        shards->of[i].ms++;
    }
}

static void read_all(struct shards *shards)
{
    static const char *const READS[] = {"LRANGE l 0 -1", "HLEN h", "HLEN h2", "SCARD s", "PTTL l"};
    for (size_t i = 0; i < sizeof READS / sizeof READS[0]; i++) {
        run(shards, READS[i]);
    }
    for (unsigned name = 0; name < NAMES; name++) {
        run_with(shards, "HGET h", name, false);
        run_with(shards, "HGET h2", name, false);
        run_with(shards, "SISMEMBER s", name, false);
    }
}

static size_t convert_under_writes(uint64_t seed)
{
    struct shards *shards = heap_alloc(sizeof *shards);
    prng_init(&shards->prng, seed);
    for (size_t i = 0; i < SHARDS; i++) {
        bench_open(&shards->of[i]);
        shards->of[i].machine.purge_max = 2 + (uint32_t)(seed % 3);
    }
    for (unsigned name = 0; name < NAMES; name++) {
        run_with(shards, "RPUSH l", name, false);
        run_with(shards, "HSET h", name, true);
        run_with(shards, "SADD s", name, false);
    }
    run(shards, "EXPIRE l 1000");
    struct bench *converted = &shards->of[CONVERTED];
    do {
        maintain(shards);
        for (unsigned i = draw(shards, 5); i > 0; i--) {
            write_something(shards);
        }
    } while (machine_needs_maintenance(&converted->machine));
    read_all(shards);
    REQUIRE(converted->machine.meta.list_count == 0 &&
            rows_of_space(converted, SPACE_ELEMENT) == 0);
    REQUIRE(converted->machine.meta.layout.key_count == rows_of_space(converted, SPACE_KEY));
    run(shards, "DEL l h h2 s");
    (void)maintain_fully(converted);
    REQUIRE(rows_of_space(converted, SPACE_PAGE) == 0 && rows_of_space(converted, SPACE_WORK) == 0);
    const size_t follows = shards->follows;
    for (size_t i = 0; i < SHARDS; i++) {
        bench_close(&shards->of[i]);
    }
    heap_free(shards);
    return follows;
}

TEST(writes_during_the_conversion_are_kept_and_replicas_agree)
{
    const uint64_t seeds = getenv("QUORATE_LONG") != NULL ? 2000 : 40;
    size_t follows = 0;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        follows += convert_under_writes(seed);
    }
    EXPECT(follows > 20 * seeds);
}

TEST(a_large_list_is_converted_in_bounded_steps_and_clients_see_no_change)
{
    enum { COUNT = 5000 };
    struct bench b;
    bench_open(&b);
    struct bytes *args = heap_alloc((COUNT + 1) * sizeof *args);
    for (size_t i = 0; i <= COUNT; i++) {
        args[i] = T("l");
    }
    (void)write_one(&b, (struct request){.op = OP_RPUSH, .args = args, .arg_count = COUNT + 1});
    heap_free(args);
    const hlc_time version = b.machine.entry_hlc;
    size_t steps = 0;
    for (; b.machine.meta.list_count > 0; steps++) {
        struct machine_change change;
        size_t at = 0;
        (void)apply(&b, &(struct request){.op = OP_MAINTAIN});
        EXPECT(b.machine.overlay.operation_count < 40);
        EXPECT(!machine_next_change(&b.machine, &at, &change));
    }
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    EXPECT(steps == (COUNT + MAINTAIN_ROWS - 1) / MAINTAIN_ROWS);
    EXPECT(line_says(&b, RESP2, "LLEN l", ":5000") && b.machine.met_hlc == version);
    EXPECT(rows_of_space(&b, SPACE_ELEMENT) == 0 && rows_of_space(&b, SPACE_PAGE) > 0);
    bench_close(&b);
}
