/* core/leaderless/rounds/write_round: when a write is acknowledged, and what is said otherwise. */
#include "base/err.h"
#include "core/leaderless/rounds/write_round.h"
#include "harness/test.h"

#define DEADLINE 1000

static struct holders live_holders(size_t live)
{
    struct holders holders = {.map_version = 1, .count = 3};
    for (uint32_t i = 0; i < 3; i++) {
        holders.members[i] =
            (struct holder){.node = i + 1, .origin = i + 1, .is_now = true, .is_live = i < live};
    }
    return holders;
}

/* A quorum write that was stamped at 50. */
static struct write_round begun(const struct holders *holders)
{
    struct write_round round;
    REQUIRE(write_round_begin(&round, LEADERLESS_QUORUM, holders, 0, DEADLINE) == Q_OK);
    write_round_stamped(&round, (struct dot){50, 1});
    return round;
}

static void confirm(struct write_round *round, node_id node, hlc_time hlc)
{
    const struct write_confirm confirm = {.node = node, .map_version = 1, .dot = {hlc, 1}};
    write_round_confirmed(round, &confirm);
}

TEST(too_few_live_replicas_refuse_a_write_before_it_is_made)
{
    struct write_round round;
    const struct holders one = live_holders(1);
    const struct holders two = live_holders(2);
    EXPECT(write_round_begin(&round, LEADERLESS_CAUSAL, &one, 0, DEADLINE) == Q_OK);
    EXPECT(write_round_begin(&round, LEADERLESS_QUORUM, &one, 0, DEADLINE) == Q_EUNAVAILABLE);
    EXPECT(write_round_begin(&round, LEADERLESS_QUORUM, &two, 0, DEADLINE) == Q_OK);
    EXPECT(write_round_begin(&round, LEADERLESS_ALL, &two, 0, DEADLINE) == Q_EUNAVAILABLE);
}

TEST(a_quorum_write_is_done_when_a_majority_has_it)
{
    const struct holders holders = live_holders(3);
    struct write_round round = begun(&holders);
    confirm(&round, 1, 50);
    confirm(&round, 1, 50); /* Twice the same. */
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_WAITS);
    confirm(&round, 9, 50); /* No replica. */
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_WAITS);
    confirm(&round, 3, 50);
    EXPECT(write_round_has(&round, 3) && !write_round_has(&round, 2));
    EXPECT(write_round_decide(&round, &holders, DEADLINE) == WRITE_DONE);
}

TEST(at_the_deadline_the_outcome_is_unknown)
{
    const struct holders holders = live_holders(3);
    struct write_round round = begun(&holders);
    confirm(&round, 1, 50);
    EXPECT(write_round_decide(&round, &holders, DEADLINE - 1) == WRITE_WAITS);
    EXPECT(write_round_decide(&round, &holders, DEADLINE) == WRITE_UNKNOWN);
}

TEST(a_confirmation_of_another_write_does_not_count)
{
    const struct holders holders = live_holders(3);
    struct write_round round = begun(&holders);
    confirm(&round, 1, 50);
    confirm(&round, 2, 49);
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_WAITS);
}

TEST(a_quorum_is_counted_by_the_newest_map)
{
    const struct holders holders = live_holders(3);
    struct write_round round = begun(&holders);
    confirm(&round, 1, 50);
    const struct write_confirm newer = {.node = 2, .map_version = 2, .dot = {50, 1}};
    write_round_confirmed(&round, &newer);
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_NEEDS_MAP);
    EXPECT(write_round_decide(&round, &holders, DEADLINE) == WRITE_UNKNOWN);
    struct holders next = live_holders(3); /* 4 has taken the place of 1. */
    next.map_version = 2;
    next.members[0].node = 4;
    EXPECT(write_round_decide(&round, &next, 0) == WRITE_WAITS);
    confirm(&round, 4, 50);
    EXPECT(write_round_decide(&round, &next, 0) == WRITE_DONE);
}

TEST(replicas_are_asked_again_and_one_needs_nobody_else)
{
    const struct holders holders = live_holders(3);
    struct write_round round = begun(&holders);
    EXPECT(write_round_is_due(&round, 10) && !write_round_is_due(&round, 10));
    EXPECT(!write_round_is_due(&round, 10 + WRITE_ROUND_RETRY_MS - 1));
    EXPECT(write_round_is_due(&round, 10 + WRITE_ROUND_RETRY_MS));
    EXPECT(write_round_begin(&round, LEADERLESS_ONE, &holders, 0, DEADLINE) == Q_OK);
    write_round_stamped(&round, (struct dot){50, 1});
    EXPECT(!write_round_is_due(&round, 10));
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_WAITS); /* Not durable here. */
    confirm(&round, 1, 50);
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_DONE);
}

TEST(a_coordinator_that_has_left_asks_the_replicas)
{
    static const enum leaderless_level LEVELS[] = {LEADERLESS_ONE, LEADERLESS_CAUSAL};
    for (size_t i = 0; i < 2; i++) {
        struct holders holders = live_holders(3);
        struct write_round round;
        REQUIRE(write_round_begin(&round, LEVELS[i], &holders, 0, DEADLINE) == Q_OK);
        write_round_stamped(&round, (struct dot){50, 1});
        holders.members[0].is_now = false;
        confirm(&round, 1, 50);
        EXPECT(write_round_decide(&round, &holders, 10) == WRITE_WAITS);
        EXPECT(write_round_is_due(&round, 10));
        confirm(&round, 2, 50);
        EXPECT(write_round_decide(&round, &holders, 10) == WRITE_DONE);
    }
}

TEST(more_replicas_than_there_can_be_confirm_nothing)
{
    const struct holders holders = live_holders(3);
    struct write_round round = begun(&holders);
    for (node_id node = 11; node <= 11 + REPLICAS_MAX; node++) {
        confirm(&round, node, 50);
    }
    EXPECT(round.confirmed_count == REPLICAS_MAX && !write_round_has(&round, 11 + REPLICAS_MAX));
    EXPECT(write_round_decide(&round, &holders, 0) == WRITE_WAITS);
}
