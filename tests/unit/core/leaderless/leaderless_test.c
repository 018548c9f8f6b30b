/* core/leaderless/leaderless: one replica, its log and its peers, step by step. */
#include "core/leaderless/leaderless.h"
#include "harness/test.h"

#define WALL  UINT64_C(1000000)
#define SLOTS 8

/* Replica of node and origin 1; 2 and 3 are its peers. */
struct fixture {
    struct leaderless replica;
    struct origin_clock clock;
    struct origin_operation rings[3][SLOTS];
};

static struct holders holders_of_three(void)
{
    struct holders holders = {.map_version = 1, .count = 3};
    for (uint32_t i = 0; i < 3; i++) {
        holders.members[i] = (struct holder){.node = i + 1, .origin = i + 1, .is_now = true};
    }
    return holders;
}

static void start(struct fixture *fixture)
{
    origin_clock_init(&fixture->clock, 0, ORIGIN_CLOCK_DRIFT_MS);
    leaderless_init(&fixture->replica, 1);
    for (origin_id origin = 1; origin <= 3; origin++) {
        struct origin_stream *stream = leaderless_add_origin(&fixture->replica, origin, 0);
        REQUIRE(stream != NULL);
        (void)origin_stream_grow(stream, fixture->rings[origin - 1], SLOTS);
    }
    leaderless_recovered(&fixture->replica, &fixture->clock, 1, 0);
    const struct holders holders = holders_of_three();
    leaderless_set_peers(&fixture->replica, &holders, 1);
}

static hlc_time has(const struct fixture *fixture, origin_id origin)
{
    return vector_time(&fixture->replica.applied, origin);
}

static void write_at(struct fixture *fixture, hlc_time hlc)
{
    const struct origin_operation operation = {.hlc = hlc};
    leaderless_write(&fixture->replica, &operation);
}

/* A stretch of origin 2 with `count` operations, at prev + 1 and so on. */
static enum leaderless_taken take(
    struct fixture *fixture, hlc_time prev, size_t count, hlc_time until, size_t *out_new)
{
    struct origin_operation operations[SLOTS + 1];
    for (size_t i = 0; i < count; i++) {
        operations[i] = (struct origin_operation){.hlc = prev + 1 + i};
    }
    const struct origin_range range = {.origin = 2, .prev = prev, .until = until, .count = count};
    REQUIRE(origin_range_is_valid(&range, operations));
    const enum leaderless_taken taken =
        leaderless_take(&fixture->replica, &fixture->clock, WALL, &range, operations, out_new);
    leaderless_check(&fixture->replica);
    return taken;
}

TEST(an_own_write_counts_and_leaves_when_it_is_durable)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    leaderless_reported(&fixture.replica, 2, 0, 0);
    write_at(&fixture, 10);
    EXPECT(has(&fixture, 1) == 0);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    leaderless_heartbeat(&fixture.replica, 12); /* Would say that nothing was written at 10. */
    EXPECT(has(&fixture, 1) == 0);
    leaderless_applied(&fixture.replica, (struct dot){10, 1});
    EXPECT(has(&fixture, 1) == 10);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.origin == 1 && range.prev == 0 && range.until == 10 && range.count == 1);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    leaderless_heartbeat(&fixture.replica, 12);
    EXPECT(has(&fixture, 1) == 12);
}

TEST(a_stretch_is_taken_without_a_gap_and_once)
{
    struct fixture fixture;
    start(&fixture);
    size_t new = 9;
    EXPECT(take(&fixture, 10, 2, 12, &new) == LEADERLESS_GAP);
    EXPECT(take(&fixture, 0, 2, 5, &new) == LEADERLESS_TAKEN && new == 0);
    EXPECT(has(&fixture, 2) == 0); /* Nothing is durable. */
    EXPECT(take(&fixture, 0, 2, 5, &new) == LEADERLESS_KNOWN);
    leaderless_applied(&fixture.replica, (struct dot){1, 2});
    EXPECT(has(&fixture, 2) == 1);
    leaderless_applied(&fixture.replica, (struct dot){2, 2});
    EXPECT(has(&fixture, 2) == 5); /* With the beat behind it. */
    /* Part of it is known. */
    EXPECT(take(&fixture, 0, 7, 7, &new) == LEADERLESS_TAKEN && new == 5);
    EXPECT(take(&fixture, 7, 0, 9, &new) == LEADERLESS_TAKEN);
    EXPECT(has(&fixture, 2) == 5); /* A beat does not pass what is under way. */
    leaderless_applied(&fixture.replica, (struct dot){6, 2});
    leaderless_applied(&fixture.replica, (struct dot){7, 2});
    EXPECT(has(&fixture, 2) == 9);
}

TEST(what_cannot_be_taken_now_is_refused_with_the_reason)
{
    struct fixture fixture;
    start(&fixture);
    size_t new = 0;
    const hlc_time future = hlc_from_ms(WALL + ORIGIN_CLOCK_DRIFT_MS + 1);
    EXPECT(take(&fixture, 0, 1, future, &new) == LEADERLESS_AHEAD);
    EXPECT(has(&fixture, 2) == 0 && fixture.clock.hlc.last < future);
    EXPECT(take(&fixture, 0, SLOTS + 1, SLOTS + 1, &new) == LEADERLESS_FULL);
    EXPECT(take(&fixture, 0, SLOTS, SLOTS, &new) == LEADERLESS_TAKEN);
    const struct origin_range stranger = {.origin = 4, .until = 5};
    EXPECT(leaderless_take(&fixture.replica, &fixture.clock, WALL, &stranger, NULL, &new) ==
           LEADERLESS_UNKNOWN_ORIGIN);
}

TEST(what_a_peer_lost_is_sent_again)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    write_at(&fixture, 10);
    leaderless_applied(&fixture.replica, (struct dot){10, 1});
    /* Where it is, nobody knows before it has reported. */
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    leaderless_reported(&fixture.replica, 2, 3, 0);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    const uint64_t later = LEADERLESS_RESEND_MS;
    EXPECT(leaderless_push(&fixture.replica, 0, later - 1, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    EXPECT(leaderless_push(&fixture.replica, 0, later, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.until == 10 && range.count == 1);
    leaderless_reported(&fixture.replica, 2, 10, later);
    leaderless_reported(&fixture.replica, 2, 3, later); /* A late report. */
    EXPECT(leaderless_push(&fixture.replica, 0, 10 * later, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
}

TEST(a_silent_peer_is_sent_a_window_and_no_more)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    leaderless_reported(&fixture.replica, 2, 0, 0);
    for (hlc_time time = 1; time <= LEADERLESS_WINDOW; time++) {
        leaderless_heartbeat(&fixture.replica, time);
        EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    }
    leaderless_heartbeat(&fixture.replica, LEADERLESS_WINDOW + 1);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    leaderless_reported(&fixture.replica, 2, 1, 0);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
}

TEST(another_origins_stream_is_passed_on_as_far_as_it_is_here)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    size_t new = 0;
    EXPECT(leaderless_relay(&fixture.replica, 4, 0, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
    EXPECT(take(&fixture, 0, 2, 2, &new) == LEADERLESS_TAKEN);
    leaderless_applied(&fixture.replica, (struct dot){1, 2});
    EXPECT(leaderless_relay(&fixture.replica, 2, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.origin == 2 && range.until == 1 && range.count == 1);
    EXPECT(leaderless_relay(&fixture.replica, 2, 1, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
}

TEST(streams_keep_what_somebody_lacks_within_their_size)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    leaderless_reported(&fixture.replica, 2, 0, 0);
    for (hlc_time time = 1; time <= 4; time++) {
        write_at(&fixture, time);
        leaderless_applied(&fixture.replica, (struct dot){time, 1});
    }
    write_at(&fixture, 5); /* Not applied: never trimmed. */
    leaderless_trim(&fixture.replica, 2, 3 * (size_t)ORIGIN_OPERATION_OVERHEAD);
    const struct origin_stream *stream = leaderless_stream(&fixture.replica, 1);
    EXPECT(stream->count == 3 && stream->start == 2);
    EXPECT(leaderless_push(&fixture.replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    leaderless_trim(&fixture.replica, 2, 0);
    EXPECT(stream->count == 1 && stream->start == 4);
    EXPECT(leaderless_push(&fixture.replica, 0, LEADERLESS_RESEND_MS, 1000, &range) ==
           ORIGIN_LOOKUP_GONE);
    leaderless_check(&fixture.replica);
}

TEST(a_stable_beat_that_a_peer_has_forgotten_is_sent_again)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range = {0};
    write_at(&fixture, 1);
    leaderless_applied(&fixture.replica, (struct dot){1, 1});
    leaderless_heartbeat(&fixture.replica, 5);
    leaderless_reported(&fixture.replica, 2, 5, 0);
    for (uint64_t i = 0; i < LEADERLESS_RESET_REPORTS; i++) {
        leaderless_reported(&fixture.replica, 2, 1,
                            i * LEADERLESS_RESET_MS / (LEADERLESS_RESET_REPORTS - 1));
        leaderless_trim(&fixture.replica, 5, SIZE_MAX);
    }
    EXPECT(leaderless_push(&fixture.replica, 0, LEADERLESS_RESET_MS, 1000, &range) ==
           ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 1 && range.until == 5 && range.count == 0);
}

TEST(after_a_start_the_replica_knows_what_was_durable_and_what_was_stable)
{
    struct fixture fixture;
    start(&fixture);
    leaderless_init(&fixture.replica, 1);
    for (origin_id origin = 1; origin <= 3; origin++) {
        struct origin_stream *stream = leaderless_add_origin(&fixture.replica, origin, 4);
        EXPECT(stream != NULL);
        (void)origin_stream_grow(stream, fixture.rings[origin - 1], SLOTS);
    }
    const struct origin_operation operation = {.hlc = 9};
    leaderless_recover(&fixture.replica, 1, &operation);
    leaderless_recover(&fixture.replica, 2, &operation);
    origin_clock_init(&fixture.clock, 100, ORIGIN_CLOCK_DRIFT_MS);
    leaderless_recovered(&fixture.replica, &fixture.clock, 1, 7);
    leaderless_check(&fixture.replica);
    EXPECT(has(&fixture, 1) == 100); /* Nothing was written above, and all below is here. */
    EXPECT(has(&fixture, 2) == 9 && has(&fixture, 3) == 7);
    const struct holders holders = holders_of_three();
    EXPECT(leaderless_low(&fixture.replica, &holders) == 7);
}

TEST(after_a_start_own_writes_win_over_all_that_is_here)
{
    struct fixture fixture;
    start(&fixture);
    const hlc_time ceiling = hlc_from_ms(WALL);
    const struct origin_operation operation = {.hlc = ceiling + 50};
    leaderless_recover(&fixture.replica, 2, &operation);
    origin_clock_init(&fixture.clock, ceiling, ORIGIN_CLOCK_DRIFT_MS);
    leaderless_recovered(&fixture.replica, &fixture.clock, 1, 0);
    const uint64_t wall = WALL; /* As early as it may stamp. */
    origin_clock_reserved(&fixture.clock, origin_clock_reserve(&fixture.clock, wall));
    hlc_time time = 0;
    EXPECT(origin_clock_stamp(&fixture.clock, wall, 0, &time) == 0 && time == ceiling + 51);
}

TEST(replicas_that_remain_are_sent_what_follows)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    struct leaderless *replica = &fixture.replica;
    leaderless_reported(replica, 2, 1, 0);
    leaderless_reported(replica, 3, 5, 0);
    leaderless_heartbeat(replica, 9);
    struct holders holders = holders_of_three();
    holders.members[1].node = 4; /* In the place of 2. */
    leaderless_set_peers(replica, &holders, 1);
    EXPECT(replica->peer_count == 2 && replica->peers[0].node == 4 && replica->peers[1].has == 5);
    EXPECT(leaderless_push(replica, 0, 0, 1000, &range) == ORIGIN_LOOKUP_NOTHING); /* Not heard. */
    EXPECT(leaderless_push(replica, 1, 0, 1000, &range) == ORIGIN_LOOKUP_RANGE);
}

TEST(a_write_that_others_have_is_waited_for_by_its_origin_alone)
{
    struct fixture fixture;
    start(&fixture);
    struct leaderless *replica = &fixture.replica;
    const uint64_t late = LEADERLESS_OVERDUE_MS;
    size_t new = 0;
    EXPECT(!leaderless_is_overdue(replica, (struct dot){9, 3}, 0));
    /* Another one that writes all the time, and is always a little behind, hides nothing. */
    for (hlc_time time = 1; time <= SLOTS; time++) {
        EXPECT(!leaderless_is_overdue(replica, (struct dot){time, 2}, time));
        EXPECT(take(&fixture, time - 1, 1, time, &new) == LEADERLESS_TAKEN);
    }
    EXPECT(!leaderless_is_overdue(replica, (struct dot){SLOTS, 2}, late));
    EXPECT(!leaderless_is_overdue(replica, (struct dot){10, 3}, late - 1));
    EXPECT(leaderless_is_overdue(replica, (struct dot){11, 3}, late));
}

TEST(there_is_room_for_so_many_origins)
{
    struct leaderless replica;
    leaderless_init(&replica, 1);
    for (origin_id origin = 1; origin <= VECTOR_MAX; origin++) {
        EXPECT(leaderless_add_origin(&replica, origin, 0) != NULL);
    }
    EXPECT(leaderless_add_origin(&replica, VECTOR_MAX + 1, 0) == NULL);
}

TEST(the_own_stream_begins_after_the_writes_of_an_earlier_replica_on_this_node)
{
    struct fixture fixture;
    start(&fixture);
    struct origin_range range;
    leaderless_heartbeat(&fixture.replica, 30);
    leaderless_jump(&fixture.replica,
                    &(struct vector){.floor = 5, .count = 1, .entries = {{20, 1}}});
    EXPECT(leaderless_relay(&fixture.replica, 1, 19, 1000, &range) == ORIGIN_LOOKUP_GONE);
    /* A later transfer knows only of beats. */
    leaderless_jump(&fixture.replica, &(struct vector){.count = 1, .entries = {{25, 1}}});
    REQUIRE(leaderless_relay(&fixture.replica, 1, 20, 1000, &range) == ORIGIN_LOOKUP_RANGE);
    EXPECT(range.prev == 20 && range.until == 30);
    leaderless_check(&fixture.replica);
}

TEST(the_floor_is_not_relayed_as_a_heartbeat_of_an_origin_that_was_added_later)
{
    struct fixture fixture;
    struct origin_range range;
    start(&fixture);
    leaderless_jump(&fixture.replica, &(struct vector){.floor = 50});
    REQUIRE(leaderless_add_origin(&fixture.replica, 9, 0) != NULL);
    EXPECT(leaderless_relay(&fixture.replica, 9, 20, 1000, &range) == ORIGIN_LOOKUP_GONE);
    EXPECT(leaderless_relay(&fixture.replica, 9, 50, 1000, &range) == ORIGIN_LOOKUP_NOTHING);
}
