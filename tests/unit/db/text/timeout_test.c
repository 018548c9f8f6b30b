/* Timeouts of blocking commands, and BLPOP and BRPOP where they cannot wait. */
#include "db/text/timeout.h"
#include "unit/db/line.h"

static uint64_t ms_of(const char *seconds)
{
    struct buf error = {0};
    uint64_t ms = 0;
    REQUIRE(parse_timeout(bytes_of_text(seconds), &ms, &error));
    buf_deinit(&error);
    return ms;
}

TEST(seconds_are_rounded_up_to_a_millisecond)
{
    EXPECT(ms_of("0") == 0);
    EXPECT(ms_of("0.0001") == 1);
    EXPECT(ms_of("0.25") == 250);
    EXPECT(ms_of("1e3") == 1000000);
}

TEST(a_bad_timeout_is_refused_before_it_is_sent)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_is_refused(&bench, "BLPOP a x", "-ERR timeout is not a float or out of range"));
    EXPECT(line_is_refused(&bench, "BLPOP a -1", "-ERR timeout is negative"));
    EXPECT(line_is_refused(&bench, "BRPOP a inf", "-ERR timeout is out of range"));
    bench_close(&bench);
}

TEST(the_first_list_with_an_element_is_popped)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(line_says(&bench, RESP2, "BLPOP a b 0", "*-1"));
    EXPECT(line_says(&bench, RESP2, "RPUSH b x y z", ":3"));
    EXPECT(line_says(&bench, RESP2, "RPUSH c w", ":1"));
    EXPECT(line_says(&bench, RESP2, "BLPOP a b c 0", "*2 $1 b $1 x"));
    EXPECT(line_says(&bench, RESP2, "BRPOP a b c 0", "*2 $1 b $1 z"));
    EXPECT(line_says(&bench, RESP2, "SET a text", "+OK"));
    EXPECT(line_says(&bench, RESP2, "BLPOP a b 0",
                     "-WRONGTYPE Operation against a key holding the wrong kind of value"));
    EXPECT(line_says(&bench, RESP2, "BLPOP b a 0", "*2 $1 b $1 y"));
    bench_close(&bench);
}
