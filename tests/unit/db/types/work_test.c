/* Commands stop at the work limit, and then change nothing. */
#include "db/types/work.h"
#include "unit/db/line.h"

static const char TOO_MUCH[] =
    "-TOOBIG the command would go through too many elements at once; nothing was done";

#define OPERANDS_MAX (WORK_STEPS_VERSION_2 / WORK_OPEN)

/* Runs a command whose arguments are `first` and then `word`, `count` in all. */
static struct reply_item repeat(
    struct bench *bench, enum command_id id, const char *first, const char *word, size_t count)
{
    struct bytes *args = heap_alloc(count * sizeof *args);
    for (size_t i = 0; i < count; i++) {
        args[i] = T(i == 0 ? first : word);
    }
    const struct request request = {.op = command_rows[id].op, .args = args, .arg_count = count};
    const struct reply_item item = (op_writes(request.op) ? write_one : read_one)(bench, request);
    heap_free(args);
    return item;
}

TEST(set_algebra_stops_at_the_limit_and_keeps_the_destination)
{
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    EXPECT(repeat(&bench, CMD_SUNION, "none", "none", OPERANDS_MAX).kind == REPLY_SET);
    EXPECT(repeat(&bench, CMD_SUNION, "none", "none", OPERANDS_MAX + 1).kind == REPLY_ERROR);
    EXPECT(reply_prints(&bench, RESP2, NULL, TOO_MUCH));
    EXPECT(line_says(&bench, RESP2, "SET result kept", "+OK"));
    EXPECT(line_says(&bench, RESP2, "SADD s 0123456789abcdef0123456789abcdef", ":1"));
    static const enum command_id stores[] = {CMD_SUNIONSTORE, CMD_SINTERSTORE};
    for (size_t i = 0; i < sizeof stores / sizeof stores[0]; i++) {
        (void)repeat(&bench, stores[i], "result", "s", OPERANDS_MAX);
        EXPECT(reply_prints(&bench, RESP2, NULL, TOO_MUCH));
        EXPECT(line_says(&bench, RESP2, "GET result", "$4 kept"));
    }
    bench_close(&bench);
}

TEST(a_request_of_version_3_has_the_higher_limit)
{
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    bench.follows_version_3 = true;
    const size_t most = WORK_STEPS_MAX / WORK_OPEN;
    EXPECT(repeat(&bench, CMD_SUNIONSTORE, "to", "none", most + 1).kind == REPLY_INTEGER);
    EXPECT(repeat(&bench, CMD_SUNION, "none", "none", most + 1).kind == REPLY_ERROR);
    EXPECT(reply_prints(
        &bench, RESP2, NULL,
        "-TOOBIG the command would go through too many elements at once (over 2^28 steps of work, "
        "which no setting raises: split it into smaller commands); nothing was done"));
    EXPECT(repeat(&bench, CMD_PFCOUNT, "none", "none", 65536).kind == REPLY_INTEGER);
    EXPECT(repeat(&bench, CMD_PFCOUNT, "none", "none", 65537).kind == REPLY_ERROR);
    bench.follows_version_3 = false;
    EXPECT(repeat(&bench, CMD_SUNIONSTORE, "to", "none", most + 1).kind == REPLY_ERROR);
    EXPECT(repeat(&bench, CMD_PFCOUNT, "none", "none", 4097).kind == REPLY_ERROR);
    bench_close(&bench);
}

TEST(searches_and_copies_count_the_elements_that_they_meet)
{
    static const struct {
        const char *line;
        uint64_t steps;
    } rows[] = {
        {"LPOS l x", (uint64_t)1000 * WORK_READ},
        {"LPOS l a", WORK_READ},
        {"LINSERT l AFTER x y", (uint64_t)1000 * WORK_READ},
        {"LREM l 0 x", (uint64_t)1000 * WORK_READ},
        {"COPY l m", (uint64_t)1000 * WORK_WRITE},
        {"SORT l BY nosort LIMIT 500 1", 24},
        {"LREM l -1 a", WORK_READ + WORK_WRITE},
        {"RPOPLPUSH l m", 0},
    };
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    EXPECT(repeat(&bench, CMD_RPUSH, "l", "a", 1001).integer == 1000);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const uint64_t before = bench.machine.work_steps;
        (void)line_run(&bench, rows[i].line);
        EXPECT(bench.machine.work_steps - before == rows[i].steps);
    }
    bench_close(&bench);
}

TEST(the_commands_of_a_transaction_share_the_limit)
{
    const size_t count = OPERANDS_MAX / 2 + 1;
    struct bytes *keys = heap_alloc(count * sizeof *keys);
    const struct request commands[] = {
        {.op = OP_SET, ARGS(T("k"), T("v"))},
        {.op = command_rows[CMD_SUNION].op, .args = keys, .arg_count = count}};
    struct buf encoded[2] = {0};
    for (size_t i = 0; i < 2; i++) {
        const size_t size = request_encoded_size(&commands[i]);
        struct writer w = writer_of(buf_reserve(&encoded[i], size), size);
        request_encode(&commands[i], &w);
        buf_added(&encoded[i], size);
    }
    const struct bytes args[] = {T("k"), buf_bytes(&encoded[0]), buf_bytes(&encoded[1]),
                                 buf_bytes(&encoded[1])};
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    EXPECT(is_text(write_one(&bench, (struct request){.op = OP_EXEC, .args = args, .arg_count = 4}),
                   "TOOBIG the transaction would go through too many elements; nothing was done"));
    EXPECT(line_says(&bench, RESP2, "EXISTS k", ":0"));
    (void)write_one(&bench, (struct request){.op = OP_EXEC, .args = args, .arg_count = 3});
    EXPECT(line_says(&bench, RESP2, "EXISTS k", ":1"));
    bench_close(&bench);
    buf_deinit(&encoded[0]);
    buf_deinit(&encoded[1]);
    heap_free(keys);
}
