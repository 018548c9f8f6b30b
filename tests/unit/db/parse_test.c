/* db/parse: released commands keep their bytes in the log, and get typed replies. */
#include "unit/db/line.h"

static bool encodes_as(struct bench *bench, const char *text, struct bytes wanted)
{
    struct line line;
    uint8_t memory[64];
    struct writer w = writer_of(memory, sizeof memory);
    REQUIRE(line_parse(bench, text, &line));
    request_encode(&line.request, &w);
    return bytes_equal(bytes_of(memory, writer_size(&w)), wanted);
}

#define BYTES(text) bytes_of(text, sizeof(text) - 1)

TEST(released_commands_keep_their_encoding)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(encodes_as(&bench, "SETNX k v", BYTES("\2\0\1\0\2\0\0\0\1\0\0\0k\1\0\0\0v")));
    EXPECT(encodes_as(&bench, "LSET k 3 v",
                      BYTES("\167\0\0\2\3\0\0\0\0\0\0\0\2\0\0\0\1\0\0\0k\1\0\0\0v")));
    EXPECT(encodes_as(&bench, "DECR k",
                      BYTES("\10\0\0\2\377\377\377\377\377\377\377\377\1\0\0\0\1\0\0\0k")));
    bench_close(&bench);
}

TEST(replies_of_released_operations_get_the_type_of_their_command)
{
    static const char *const rows[][3] = {
        {"HMSET h f v", "+OK", "+OK"}, {"HGET h f", "$1 v", "$1 v"},
        {"HGET h none", "$-1", "_"},   {"HGETALL h", "*2 $1 f $1 v", "%1 $1 f $1 v"},
        {"SETNX h v", ":0", ":0"},     {"LPOP none", "$-1", "_"},
        {"LPOP none 2", "*-1", "_"},   {"SMEMBERS none", "*0", "~0"},
        {"SPOP none 1", "*0", "~0"},
    };
    struct bench bench;
    bench_open(&bench);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        EXPECT(line_says(&bench, RESP2, rows[i][0], rows[i][1]));
        EXPECT(line_says(&bench, RESP3, rows[i][0], rows[i][2]));
    }
    EXPECT(line_says(&bench, RESP2, "SET s v", "+OK"));
    EXPECT(line_says(&bench, RESP2, "HMSET s f v",
                     "-WRONGTYPE Operation against a key holding the wrong kind of value"));
    bench_close(&bench);
}

TEST(an_option_of_the_next_version_is_refused_before_it_and_accepted_from_it_on)
{
    struct bench bench;
    struct line line;
    bench_open(&bench);
    bench.cluster_version = CLUSTER_VERSION_MAX - 1;
    REQUIRE(line_parse(&bench, "GET a", &line));
    EXPECT(!parse_needs_version(&line.request, CLUSTER_VERSION_MAX, "NEW", &bench.reply));
    char error[128];
    (void)snprintf(error, sizeof error,
                   "-ERR NEW needs cluster version %d: run `quorate upgrade finalize` first",
                   CLUSTER_VERSION_MAX);
    EXPECT(reply_prints(&bench, RESP2, NULL, error));
    /* A replica, which has not parsed the command, accepts every option. */
    static const uint16_t accepting[] = {CLUSTER_VERSION_MAX, 0};
    for (size_t i = 0; i < 2; i++) {
        bench.cluster_version = accepting[i];
        REQUIRE(line_parse(&bench, "GET a", &line));
        EXPECT(parse_needs_version(&line.request, CLUSTER_VERSION_MAX, "NEW", &bench.reply));
    }
    bench_close(&bench);
}
