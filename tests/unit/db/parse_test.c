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

TEST(the_options_of_version_7_are_refused_before_it_and_accepted_from_it_on)
{
    static const char *const rows[][2] = {
        {"SET a x IFDEQ 0", "IFDEQ or IFDNE"},
        {"DELEX a IFDNE 0", "IFDEQ or IFDNE"},
        {"BITOP ONE a b", "ONE"},
        {"BITOP DIFF a b c", "DIFF"},
        {"BITOP DIFF1 a b c", "DIFF1"},
        {"BITOP ANDOR a b c", "ANDOR"},
        {"ZUNION 1 z AGGREGATE COUNT", "AGGREGATE COUNT"},
        {"ZINTERSTORE y 1 z AGGREGATE COUNT", "AGGREGATE COUNT"},
        {"GEOSEARCH z BYPOLYGON 3 0 0 0 5 4 0", "BYPOLYGON"},
        {"GEOSEARCHSTORE y z BYPOLYGON 3 0 0 0 5 4 0", "BYPOLYGON"},
        {"XREADGROUP GROUP g c CLAIM 0 STREAMS s >", "CLAIM"},
    };
    static const char *const look_alikes[] = {"SET IFDEQ IFDEQ IFEQ IFDEQ", "BITOP OR DIFF ONE",
                                              "ZUNION 2 AGGREGATE COUNT",
                                              "GEOSEARCH z FROMMEMBER BYPOLYGON BYRADIUS 1 m",
                                              "XREADGROUP GROUP CLAIM 1 STREAMS CLAIM 1"};
    struct bench bench;
    struct line line;
    bench_open(&bench);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char error[128];
        (void)snprintf(error, sizeof error,
                       "-ERR %s needs cluster version 7: run `quorate upgrade finalize` first",
                       rows[i][1]);
        bench.cluster_version = CLUSTER_VERSION_7;
        EXPECT(line_parse(&bench, rows[i][0], &line));
        bench.cluster_version = CLUSTER_VERSION_6;
        EXPECT(line_is_refused(&bench, rows[i][0], error));
    }
    for (size_t i = 0; i < sizeof look_alikes / sizeof *look_alikes; i++) {
        EXPECT(line_parse(&bench, look_alikes[i], &line));
    }
    bench_close(&bench);
}
