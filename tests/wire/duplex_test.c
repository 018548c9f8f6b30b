/* wire/duplex: which connection a frame takes, and that frames stay in order across both. */
#include "base/prng.h"
#include "harness/test.h"
#include "wire/duplex.h"

#define SMALL      100
#define LANE_COUNT 4096

/* Node 2 may return its frames on the connection of node 1. */
struct pair {
    struct duplex low;
    struct duplex high;
    uint64_t now_ms;
    bool is_control;
};

static struct frame stamp(struct duplex *duplex, node_id from)
{
    struct frame frame = {.from = from, .to = 3 - from};
    duplex_stamp(duplex, &frame);
    return frame;
}

static void low_sends(struct pair *pair)
{
    const struct frame frame = stamp(&pair->low, 1);
    REQUIRE(!duplex_choose(&pair->low, pair->is_control, SMALL, pair->now_ms));
    duplex_note(&pair->high, &frame, pair->now_ms);
}

/* True: it was returned. */
static bool high_sends(struct pair *pair, size_t size, bool arrives)
{
    const struct frame frame = stamp(&pair->high, 2);
    const bool is_returned = duplex_choose(&pair->high, pair->is_control, size, pair->now_ms);
    if (arrives) {
        duplex_note(&pair->low, &frame, pair->now_ms);
    }
    return is_returned;
}

static bool answers(struct pair *pair)
{
    low_sends(pair);
    return high_sends(pair, SMALL, true);
}

static struct pair talking(bool is_control)
{
    struct pair pair = {.now_ms = 1, .is_control = is_control};
    REQUIRE(!answers(&pair) && answers(&pair));
    return pair;
}

TEST(a_peer_gets_numbers_only_while_it_shows_that_it_reads_them)
{
    struct pair pair = {0};
    duplex_note(&pair.high, &(struct frame){.from = 1, .to = 2}, 0);
    EXPECT(stamp(&pair.high, 2).number == 0 && !high_sends(&pair, SMALL, false));
    low_sends(&pair);
    EXPECT(stamp(&pair.high, 2).number != 0);
    duplex_reset(&pair.high);
    EXPECT(stamp(&pair.high, 2).number == 0);
}

TEST(late_and_large_writes_take_the_own_connection)
{
    struct pair pair = talking(false);
    low_sends(&pair);
    pair.now_ms += DUPLEX_ANSWER_MS;
    EXPECT(!high_sends(&pair, SMALL, true));
    low_sends(&pair);
    EXPECT(high_sends(&pair, DUPLEX_SIZE_MAX, true));
    low_sends(&pair);
    EXPECT(!high_sends(&pair, DUPLEX_SIZE_MAX + 1, true));
}

TEST(a_fault_of_the_own_connection_is_not_hidden)
{
    struct pair pair = talking(true);
    pair.now_ms += DUPLEX_PROOF_MS - 1;
    EXPECT(answers(&pair));
    for (int i = 0; i < 1000; i++) {
        pair.now_ms += 10;
        low_sends(&pair);
        EXPECT(!high_sends(&pair, SMALL, false));
    }
}

TEST(only_control_frames_leave_a_connection_that_has_not_delivered)
{
    for (int is_control = 0; is_control <= 1; is_control++) {
        struct pair pair = talking(is_control);
        low_sends(&pair);
        EXPECT(high_sends(&pair, SMALL, false) && duplex_has_returned_frames(&pair.high));
        pair.now_ms += DUPLEX_CONTROL_WAIT_MS - 1;
        low_sends(&pair);
        EXPECT(high_sends(&pair, SMALL, false));
        pair.now_ms++;
        EXPECT(high_sends(&pair, SMALL, true) == !is_control);
        EXPECT(answers(&pair) == !is_control);
        pair.now_ms += DUPLEX_AVOID_MS;
        EXPECT(!answers(&pair) && answers(&pair));
    }
}

TEST(frames_keep_their_connection_however_many_are_unacknowledged)
{
    struct pair pair = talking(false);
    low_sends(&pair);
    struct frame last_numbered = {0};
    for (int i = 0; i < 2 * UINT16_MAX + 2; i++) {
        const struct frame frame = stamp(&pair.high, 2);
        last_numbered = frame.number != 0 ? frame : last_numbered;
        REQUIRE(duplex_choose(&pair.high, false, SMALL, pair.now_ms++));
    }
    duplex_note(&pair.low, &last_numbered, pair.now_ms);
    duplex_note(&pair.low, &(struct frame){.flags = FRAME_SHARES, .from = 2, .to = 1}, pair.now_ms);
    EXPECT(answers(&pair) && duplex_has_returned_frames(&pair.high));
    low_sends(&pair);
    EXPECT(!duplex_has_returned_frames(&pair.high));
}

/* One direction of a connection. */
struct lane {
    struct frame frames[LANE_COUNT];
    size_t first;
    size_t end;
};

static void put(struct lane *lane, struct frame frame)
{
    REQUIRE(lane->end - lane->first < LANE_COUNT);
    lane->frames[lane->end++ % LANE_COUNT] = frame;
}

TEST(data_frames_arrive_in_order_whatever_the_delays_and_past_the_last_number)
{
    static struct lane lanes[3]; /* Of node 2: its own and the returned one. Then that of node 1. */
    struct pair pair = {0};
    struct prng prng;
    prng_init(&prng, 1);
    uint64_t sent = 0;
    uint64_t arrived = 0;
    size_t switches = 0;
    while (sent < 3 * (uint64_t)UINT16_MAX) {
        pair.now_ms += prng_below(&prng, 8);
        const uint64_t step = prng_below(&prng, 11);
        struct lane *lane = &lanes[step % 3];
        if (step == 9) {
            struct frame frame = stamp(&pair.high, 2);
            frame.cluster_id = sent++;
            const bool was_returning = pair.high.is_returning;
            const size_t size = (size_t)prng_below(&prng, DUPLEX_SIZE_MAX * 3 / 2);
            put(&lanes[duplex_choose(&pair.high, false, size, pair.now_ms)], frame);
            switches += was_returning != pair.high.is_returning;
        } else if (step == 10) {
            put(&lanes[2], stamp(&pair.low, 1));
        } else if (lane->first < lane->end) {
            const struct frame *frame = &lane->frames[lane->first++ % LANE_COUNT];
            duplex_note(frame->to == 1 ? &pair.low : &pair.high, frame, pair.now_ms);
            REQUIRE(frame->to == 2 || frame->cluster_id == arrived);
            arrived += frame->to == 1;
        }
    }
    EXPECT(switches > 1000 && arrived + LANE_COUNT > sent);
}

static struct frame numbered(uint16_t number)
{
    return (struct frame){.from = 2, .to = 1, .flags = FRAME_SHARES, .number = number};
}

static bool accepts(struct duplex *duplex, uint16_t number)
{
    const struct frame frame = numbered(number);
    return duplex_accept_returned(duplex, true, &frame, 1);
}

static bool stalls(struct duplex *duplex, uint16_t number, uint64_t connection)
{
    const struct frame frame = numbered(number);
    const bool is_stalled = duplex_detect_stall(duplex, &frame, connection);
    duplex_note(duplex, &frame, 1);
    return is_stalled;
}

TEST(an_overtaken_control_frame_is_dropped_also_past_the_last_number)
{
    struct duplex low = {0};
    EXPECT(accepts(&low, UINT16_MAX));
    EXPECT(accepts(&low, 1));
    EXPECT(!stalls(&low, 3, 1));
    EXPECT(!accepts(&low, 2));
    EXPECT(accepts(&low, 4));
}

TEST(two_gaps_on_one_connection_without_a_returned_frame_are_a_stall)
{
    struct duplex low = {0};
    EXPECT(!stalls(&low, 1, 1));
    EXPECT(!stalls(&low, 3, 1));
    EXPECT(!stalls(&low, 5, 2));
    EXPECT(!stalls(&low, 7, 2));
    EXPECT(accepts(&low, 8));
    EXPECT(!stalls(&low, 10, 2));
    EXPECT(stalls(&low, 12, 2));
}
