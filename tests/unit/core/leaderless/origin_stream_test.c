/* core/leaderless/origin_stream: what a peer is sent of an origin's operations, and from where it
 * is gone.
 */
#include "core/leaderless/origin_stream.h"
#include "harness/test.h"

#define SLOTS 8
#define MORE  16

static struct origin_operation slots[SLOTS];

static void append(struct origin_stream *stream, hlc_time hlc)
{
    const struct origin_operation operation = {hlc, bytes_of_text("12345678")};
    origin_stream_append(stream, &operation);
}

/* Operations at 10, 20, 30. */
static struct origin_stream three(void)
{
    struct origin_stream stream = {.slots = slots, .capacity = SLOTS};
    append(&stream, 10);
    append(&stream, 20);
    append(&stream, 30);
    return stream;
}

TEST(a_peer_gets_what_follows_what_it_has)
{
    const struct origin_stream stream = three();
    struct origin_range range;
    EXPECT(origin_stream_after(&stream, 0, 35, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 0 && range.until == 35 && range.first == 0 && range.count == 3);
    EXPECT(origin_stream_after(&stream, 10, 35, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 10 && range.first == 1 && range.count == 2);
    /* Between operations: it begins after the last one, or a lost beat would leave a gap. */
    EXPECT(origin_stream_after(&stream, 15, 35, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 10 && range.first == 1 && range.count == 2);
    EXPECT(origin_stream_after(&stream, 30, 35, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 30 && range.until == 35 && range.count == 0); /* A beat. */
    EXPECT(origin_stream_after(&stream, 35, 35, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    EXPECT(origin_stream_after(&stream, 40, 35, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
}

TEST(what_is_not_applied_yet_is_not_sent)
{
    const struct origin_stream stream = three();
    struct origin_range range;
    EXPECT(origin_stream_after(&stream, 10, 20, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.until == 20 && range.count == 1);
}

TEST(a_stretch_is_bounded_by_bytes_or_one_operation)
{
    const struct origin_stream stream = three();
    const size_t one = ORIGIN_OPERATION_OVERHEAD + 8;
    struct origin_range range;
    EXPECT(stream.bytes == 3 * one);
    EXPECT(origin_stream_after(&stream, 0, 35, 2 * one, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.count == 2 && range.until == 20);
    EXPECT(origin_stream_after(&stream, 0, 35, 2 * one - 1, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.count == 1 && range.until == 10);
    EXPECT(origin_stream_after(&stream, 0, 35, 0, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.count == 1);
}

TEST(who_lacks_what_was_trimmed_needs_the_state)
{
    struct origin_stream stream = three();
    struct origin_range range;
    origin_stream_trim(&stream, 9);
    EXPECT(stream.count == 3 && stream.start == 0);
    origin_stream_trim(&stream, 25);
    EXPECT(stream.count == 1 && stream.start == 20);
    EXPECT(origin_stream_after(&stream, 19, 35, 1000, &range) == ORIGIN_LOOKUP_GONE);
    EXPECT(origin_stream_after(&stream, 20, 35, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 20 && range.count == 1);
    origin_stream_trim(&stream, UINT64_MAX);
    EXPECT(stream.count == 0 && stream.start == 30 && stream.bytes == 0);
    EXPECT(origin_stream_after(&stream, 30, 35, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 30 && range.count == 0);
}

TEST(a_full_ring_grows_and_keeps_the_order)
{
    struct origin_stream stream = three();
    origin_stream_trim(&stream, 20);
    for (hlc_time hlc = 40; origin_stream_room(&stream) > 0; hlc += 10) {
        append(&stream, hlc);
    }
    EXPECT(stream.count == SLOTS);
    static struct origin_operation more[MORE];
    EXPECT(origin_stream_grow(&stream, more, MORE) == slots);
    EXPECT(origin_stream_room(&stream) == SLOTS);
    for (size_t i = 0; i < stream.count; i++) {
        EXPECT(origin_stream_at(&stream, i)->hlc == 30 + 10 * i);
    }
}

TEST(times_of_a_stretch_ascend_within_its_ends)
{
    const struct origin_operation operations[] = {{.hlc = 11}, {.hlc = 12}};
    struct origin_range range = {.prev = 10, .until = 12, .count = 2};
    EXPECT(origin_range_is_valid(&range, operations));
    range.until = 11;
    EXPECT(!origin_range_is_valid(&range, operations));
    range = (struct origin_range){.prev = 11, .until = 12, .count = 2};
    EXPECT(!origin_range_is_valid(&range, operations));
    range = (struct origin_range){.prev = 12, .until = 12};
    EXPECT(!origin_range_is_valid(&range, NULL)); /* Says nothing. */
    const struct origin_operation twice[] = {{.hlc = 11}, {.hlc = 11}};
    range = (struct origin_range){.prev = 10, .until = 12, .count = 2};
    EXPECT(!origin_range_is_valid(&range, twice));
}
