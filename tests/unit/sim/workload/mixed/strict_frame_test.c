/* The strict RESP parser of the simulator's mixed clients. */
#include "base/err.h"
#include "harness/test.h"
#include "sim/workload/mixed/strict_frame.h"

TEST(a_frame_keeps_its_types_and_each_prefix_of_it_is_incomplete)
{
    static const struct {
        const char *wire;
        const char *text;
        int protocol; /* 0 = either. */
    } FRAMES[] = {{"*3\r\n$1\r\n7\r\n:7\r\n+7\r\n", "*3 $7 :7 +7", 0},
                  {"*2\r\n$-1\r\n*-1\r\n", "*2 _ _", 2},
                  {">2\r\n$0\r\n\r\n_\r\n", ">2 $ _", 3},
                  {"%1\r\n+k\r\n*1\r\n-ERR x\r\n", "%1 +k *1 -ERR x", 3}};
    struct strict_frame frame = {0};
    for (size_t i = 0; i < sizeof FRAMES / sizeof FRAMES[0]; i++) {
        const struct bytes wire = bytes_of_text(FRAMES[i].wire);
        for (size_t size = 0; size < wire.size; size++) {
            EXPECT(strict_frame_read(&frame, bytes_of(wire.data, size)) == Q_EAGAIN);
        }
        REQUIRE(strict_frame_read(&frame, wire) == Q_OK);
        EXPECT(strcmp(frame.text, FRAMES[i].text) == 0 && frame.size == wire.size);
        EXPECT(frame.needs_resp2 == (FRAMES[i].protocol == 2));
        EXPECT(frame.needs_resp3 == (FRAMES[i].protocol == 3));
    }
    buf_deinit(&frame.line);
}

TEST(malformed_frames_and_pushes_inside_replies_are_refused)
{
    static const char *const FRAMES[] = {"*1\r\n>0\r\n", "+a\nb\r\n", "$1\r\nab\r\n", "$-2\r\n",
                                         "%-1\r\n",      ":x\r\n",    "_0\r\n",       "OK\r\n"};
    struct strict_frame frame = {0};
    for (size_t i = 0; i < sizeof FRAMES / sizeof FRAMES[0]; i++) {
        EXPECT(strict_frame_read(&frame, bytes_of_text(FRAMES[i])) == Q_EPROTO);
    }
    buf_deinit(&frame.line);
}

TEST(a_pattern_matches_only_its_types)
{
    uint32_t number = 0;
    EXPECT(strict_frame_is("*1 :42", "*1 :#", &number) && number == 42);
    EXPECT(!strict_frame_is("$42", ":#", NULL) && !strict_frame_is(":", ":#", NULL));
    EXPECT(!strict_frame_is(":4 :2", ":#", NULL) && strict_frame_begins(":4 :2", ":#"));
}
