/* Trees under commands on whole keys; the key count; flushing a shard. */
#include "unit/db/collection/rows.h"
#include "unit/db/line.h"

#include <stdio.h>

static bool says(struct bench *b, const char *line, const char *reply)
{
    return line_says(b, RESP2, line, reply);
}

static bool counts(struct bench *b, uint64_t keys, uint64_t expiring)
{
    uint64_t found_keys = 0;
    uint64_t found_expiring = 0;
    return machine_count_keys(&b->machine, &found_keys, &found_expiring) && found_keys == keys &&
           found_expiring == expiring;
}

static void run_numbered(struct bench *b, const char *command, int number, const char *rest)
{
    char line[64];
    (void)snprintf(line, sizeof line, "%s k%d%s", command, number, rest);
    (void)line_run(b, line);
}

/* Of a request that is applied and committed. */
static size_t rows_touched(struct bench *b, struct request request)
{
    const uint64_t before = b->machine.rows_read;
    (void)apply(b, &request);
    const size_t rows = b->machine.overlay.operation_count + b->machine.rows_read - before;
    REQUIRE(machine_commit(&b->machine) == Q_OK);
    return rows;
}

TEST(removing_a_large_collection_leaves_its_pages_to_bounded_entries)
{
    const struct request removals[] = {
        {.op = OP_DEL, ARGS(T("k"))},
        {.op = OP_SET, ARGS(T("k"), T("v"))},
        {.op = OP_MSET, ARGS(T("k"), T("v"))},
        {.op = OP_RENAME, ARGS(T("other"), T("k"))},
        {.op = OP_TICK},
    };
    for (size_t i = 0; i < sizeof removals / sizeof removals[0]; i++) {
        struct bench b;
        bench_open(&b);
        bench_use_trees(&b);
        fill_tree(&b, "k", 20000);
        EXPECT(says(&b, "SET other v", "+OK") && says(&b, "PEXPIRE k 10", ":1"));
        b.ms += removals[i].op == OP_TICK ? 10 : 0;
        EXPECT(rows_touched(&b, removals[i]) < SWEEP_PER_ENTRY + 20);
        EXPECT(rows_of_space(&b, SPACE_PAGE) > 250);
        b.machine.purge_max = 50; /* Twice in each entry. */
        EXPECT(maintain_fully(&b) == 3 && rows_of_space(&b, SPACE_PAGE) == 0);
        EXPECT(counts(&b, rows_of_space(&b, SPACE_KEY), 0));
        bench_close(&b);
    }
}

TEST(rename_moves_only_the_row_of_the_key)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    fill_tree(&b, "k", 20000);
    EXPECT(says(&b, "PEXPIRE k 5000", ":1"));
    EXPECT(rows_touched(&b, (struct request){.op = OP_RENAME, ARGS(T("k"), T("far"))}) < 10);
    EXPECT(!machine_needs_maintenance(&b.machine) && holds_numbers(&b, "far", 20000));
    EXPECT(says(&b, "EXISTS k", ":0") && says(&b, "PTTL far", ":5000") && counts(&b, 1, 1));
    const int64_t usage = read_one(&b, (struct request){.op = OP_MEMORY, ARGS(T("far"))}).integer;
    EXPECT(usage > INT64_C(20000) * 8 && usage < INT64_C(20000) * 16);
    bench_close(&b);
}

TEST(old_collections_that_expire_together_cost_one_entry_few_rows)
{
    struct bench b;
    bench_open(&b);
    struct bytes args[201];
    for (uint8_t i = 0; i < 60; i++) {
        for (size_t k = 0; k < 201; k++) {
            args[k] = bytes_of(&i, 1);
        }
        (void)write_one(&b, (struct request){.op = OP_RPUSH, .args = args, .arg_count = 201});
        (void)write_one(&b, (struct request){.op = OP_EXPIRE, .a = 5, ARGS(args[0])});
    }
    b.ms += 5;
    EXPECT(rows_touched(&b, (struct request){.op = OP_TICK}) < 2500);
    EXPECT(rows_of_space(&b, SPACE_KEY) == 0 && rows_of_space(&b, SPACE_ELEMENT) == 0);
    bench_close(&b);
}

TEST(keys_of_an_upgraded_shard_are_counted_while_they_change)
{
    struct bench b;
    bench_open(&b);
    b.machine.purge_max = 3;
    for (int i = 0; i < 100; i++) {
        run_numbered(&b, "SET", i, i % 4 == 0 ? " v PX 20" : " v");
    }
    EXPECT(!counts(&b, 100, 25) && !machine_needs_maintenance(&b.machine));
    bench_use_trees(&b);
    for (int i = 0; machine_needs_maintenance(&b.machine); i++) {
        EXPECT(!counts(&b, rows_of_space(&b, SPACE_KEY), b.machine.meta.expiring_count));
        run_numbered(&b, "DEL", i * 7 % 100, "");
        run_numbered(&b, "SET", 90 + i, " w");
        b.ms++;
        (void)write_one(&b, (struct request){.op = OP_MAINTAIN});
    }
    EXPECT(counts(&b, rows_of_space(&b, SPACE_KEY), 0));
    machine_deinit(&b.machine);
    REQUIRE(machine_init(&b.machine, b.engine, 1) == Q_OK);
    EXPECT(counts(&b, rows_of_space(&b, SPACE_KEY), 0));
    bench_close(&b);
}

TEST(expired_keys_do_not_count_before_they_are_purged)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    for (int i = 0; i < 50; i++) {
        run_numbered(&b, "SET", i, i < 40 ? " v PX 5" : " v PX 500");
    }
    b.ms += 5;
    EXPECT(says(&b, "MSET a 1 a 2", "+OK") && rows_of_space(&b, SPACE_KEY) > 11);
    EXPECT(counts(&b, 11, 10));
    bench_close(&b);
}

static void flush_now(struct bench *b)
{
    buf_clear(&b->reply);
    REQUIRE(machine_flush(&b->machine, NULL, &b->reply) == Q_OK);
    REQUIRE(reply_prints(b, RESP2, NULL, "+OK"));
}

TEST(a_flush_empties_the_shard_at_once_and_can_be_undone)
{
    struct bench b;
    bench_open(&b);
    EXPECT(says(&b, "RPUSH old a b", ":2") && says(&b, "SET s v PX 500", "+OK"));
    fill_tree(&b, "k", 5000);
    (void)apply(&b, &(struct request){.op = OP_SET, ARGS(T("pending"), T("v"))});
    const struct shard_meta meta = b.machine.meta;
    const size_t operations = b.machine.overlay.operation_count;
    flush_now(&b);
    EXPECT(b.machine.overlay.operation_count == operations + 2 && machine_has_flushed(&b.machine));
    EXPECT(holds_numbers(&b, "k", 0) && holds_numbers(&b, "pending", 0));
    b.machine.meta = meta;
    overlay_rewind(&b.machine.overlay, operations);
    EXPECT(holds_numbers(&b, "k", 5000) && !machine_has_flushed(&b.machine));
    flush_now(&b);
    fill_tree(&b, "s", 3);
    EXPECT(holds_numbers(&b, "s", 3) && counts(&b, 1, 0) && rows_of_space(&b, SPACE_KEY) == 1);
    for (enum space space = SPACE_ELEMENT; space < SPACE_END; space++) {
        EXPECT(rows_of_space(&b, space) == 0);
    }
    bench_close(&b);
}

TEST(keys_of_any_size_are_found_and_counted_once)
{
    static const uint8_t name[KEY_SIZE_MAX] = {'k'};
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    for (size_t size = 0; size <= KEY_SIZE_MAX; size += size < 512 ? 1 : size) {
        const struct bytes key = bytes_of(name, size);
        for (size_t i = 0; i < 2; i++) {
            EXPECT(rows_touched(&b, (struct request){.op = OP_SET, ARGS(key, T("v"))}) == 2);
            EXPECT(counts(&b, 1, 0));
        }
        EXPECT(rows_touched(&b, (struct request){.op = OP_DEL, ARGS(key)}) == 2);
        EXPECT(counts(&b, 0, 0) && rows_of_space(&b, SPACE_KEY) == 0);
    }
    bench_close(&b);
}
