/* HRANDFIELD, and with it the way of a command that travels as its arguments. */
#include "unit/db/line.h"

/* How often each of the fields a to e came; each value is its field in upper case. */
static size_t count_picks(struct bench *bench, const char *text, size_t counts[5])
{
    (void)line_run(bench, text);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item head;
    struct reply_item name;
    struct reply_item value;
    memset(counts, 0, 5 * sizeof *counts);
    REQUIRE(reply_read(&r, &head));
    for (int64_t i = 0; i < head.integer; i++) {
        REQUIRE(reply_read(&r, &name) && name.bytes.size == 1);
        REQUIRE(name.bytes.data[0] >= 'a' && name.bytes.data[0] <= 'e');
        counts[name.bytes.data[0] - 'a']++;
        if (head.kind == REPLY_PAIRS) {
            REQUIRE(reply_read(&r, &value));
            REQUIRE(value.bytes.data[0] - 'A' == name.bytes.data[0] - 'a');
        }
    }
    REQUIRE(reader_is_done(&r));
    return (size_t)head.integer;
}

TEST(a_positive_count_gives_different_fields_and_a_negative_one_repeats)
{
    struct bench bench;
    size_t counts[5];
    size_t seen[5] = {0};
    bench_open(&bench);
    EXPECT(line_says(&bench, RESP2, "HSET h a A b B c C d D e E", ":5"));
    for (int seed = 0; seed < 200; seed++) {
        bench.ms++;
        EXPECT(count_picks(&bench, "HRANDFIELD h 3 WITHVALUES", counts) == 3);
        for (size_t i = 0; i < 5; i++) {
            EXPECT(counts[i] <= 1);
            seen[i] += counts[i];
        }
    }
    EXPECT(count_picks(&bench, "HRANDFIELD h 9", counts) == 5);
    for (size_t i = 0; i < 5; i++) {
        EXPECT(counts[i] == 1 && seen[i] > 0);
    }
    EXPECT(count_picks(&bench, "HRANDFIELD h -9 withvalues", counts) == 9);
    EXPECT(count_picks(&bench, "HRANDFIELD h -10000", counts) == 10000);
    EXPECT(line_says(&bench, RESP2, "HRANDFIELD h -10001",
                     "-ERR at most 10000 fields can be had at a time that may repeat"));
    bench_close(&bench);
}

TEST(replies_have_the_types_of_redis)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_says(&bench, RESP2, "HRANDFIELD h", "$-1"));
    EXPECT(line_says(&bench, RESP3, "HRANDFIELD h -2 WITHVALUES", "*0"));
    EXPECT(line_says(&bench, RESP2, "HSET h f v", ":1"));
    EXPECT(line_says(&bench, RESP2, "HRANDFIELD h", "$1 f"));
    EXPECT(line_says(&bench, RESP2, "HRANDFIELD h 0", "*0"));
    EXPECT(line_says(&bench, RESP3, "HRANDFIELD h -2", "*2 $1 f $1 f"));
    EXPECT(line_says(&bench, RESP2, "HRANDFIELD h 2 WITHVALUES", "*2 $1 f $1 v"));
    EXPECT(line_says(&bench, RESP3, "HRANDFIELD h 2 WITHVALUES", "*1 *2 $1 f $1 v"));
    EXPECT(line_says(&bench, RESP2, "SET h v", "+OK"));
    EXPECT(line_says(&bench, RESP2, "HRANDFIELD h 0",
                     "-WRONGTYPE Operation against a key holding the wrong kind of value"));
    bench_close(&bench);
}

TEST(bad_arguments_are_refused_before_they_are_sent)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_is_refused(&bench, "HRANDFIELD h x y",
                           "-ERR value is not an integer or out of range"));
    EXPECT(line_is_refused(&bench, "HRANDFIELD h 1 y", "-ERR syntax error"));
    EXPECT(line_is_refused(&bench, "HRANDFIELD h 1 WITHVALUES y", "-ERR syntax error"));
    EXPECT(line_is_refused(&bench, "HRANDFIELD h 4611686018427387904 WITHVALUES",
                           "-ERR value is out of range"));
    bench_close(&bench);
}

TEST(the_entry_has_a_two_byte_number_and_one_encoding)
{
    static struct bytes args[REQUEST_ARGS_MAX];
    static const uint8_t wanted[] = {0x80, 0x80, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 'h'};
    uint8_t memory[sizeof wanted];
    const struct request request = {.op = command_rows[CMD_HRANDFIELD].op, ARGS(T("h"))};
    struct request back;
    struct writer w = writer_of(memory, sizeof memory);
    request_encode(&request, &w);
    EXPECT(request_encoded_size(&request) == sizeof wanted &&
           memcmp(memory, wanted, sizeof wanted) == 0);
    EXPECT(request_decode(bytes_of(memory, sizeof memory), &back, args) == Q_OK &&
           back.op == command_rows[CMD_HRANDFIELD].op);
    memory[1] = OP_GET;
    EXPECT(request_decode(bytes_of(memory, sizeof memory), &back, args) == Q_EPROTO);
    memory[0] = 0xff;
    EXPECT(request_decode(bytes_of(memory, sizeof memory), &back, args) == Q_EPROTO);
    static const uint8_t no_key[] = {0x80, 0x80, 0, 0, 0, 0, 0, 0, 0};
    EXPECT(request_decode(bytes_of(no_key, sizeof no_key), &back, args) == Q_EPROTO);
}

TEST(a_transaction_that_holds_it_needs_cluster_version_2_and_sees_its_own_writes)
{
    static const char *const texts[] = {"HSET h f v", "HRANDFIELD h -1 WITHVALUES"};
    struct bench bench;
    uint8_t memory[2][64];
    struct bytes args[3] = {T("h")};
    enum op op = OP_NOTHING;
    bench_open(&bench);
    for (size_t i = 0; i < 2; i++) {
        struct line line;
        struct writer w = writer_of(memory[i], sizeof memory[i]);
        REQUIRE(line_parse(&bench, texts[i], &line));
        request_encode(&line.request, &w);
        args[1 + i] = bytes_of(memory[i], writer_size(&w));
    }
    struct request exec = {.op = OP_EXEC, .args = args, .arg_count = 2};
    EXPECT(request_cluster_version(&exec, &op) == CLUSTER_VERSION_1);
    exec.arg_count = 3;
    EXPECT(request_cluster_version(&exec, &op) == CLUSTER_VERSION_2 &&
           op == command_rows[CMD_HRANDFIELD].op);
    (void)write_one(&bench, exec);
    EXPECT(reply_prints(&bench, RESP3, NULL, "*2 :1 *1 *2 $1 f $1 v"));
    bench_close(&bench);
}
