/* front/session/fair_share: what thousands of connections together may have under way, and who is
 * next. */
#include "front/session/fair_share.h"
#include "harness/test.h"

#define LARGE ((size_t)1024 * 1024)

struct client {
    struct fair_place place;
    unsigned calls;
};

static void wake(struct fair_place *place)
{
    LIST_ITEM(place, struct client, place)->calls++;
}

static const struct expectation UNKNOWN = {.size = FAIR_BULK_MAX / 4};
static const struct expectation KNOWN_LARGE = {.size = FAIR_BULK_MAX / 4, .is_known = true};
static const struct expectation KNOWN_SMALL = {.size = FAIR_BULK_MIN - 1, .is_known = true};

TEST(a_long_pipeline_narrows_as_others_have_commands_in_flight_and_never_stops)
{
    struct fair_share share = {0};
    fair_share_init(&share);
    EXPECT(fair_share_commands(&share) >= 1024);
    size_t before = fair_share_commands(&share);
    for (size_t i = 0; i < 2 * FAIR_COMMANDS_MAX; i++) {
        (void)fair_share_begin(&share, 0);
        EXPECT(fair_share_commands(&share) <= before);
        before = fair_share_commands(&share);
    }
    EXPECT(before == FAIR_COMMANDS_MIN);
    for (size_t i = 0; i < 2 * FAIR_COMMANDS_MAX; i++) {
        fair_share_end(&share, 0);
    }
    EXPECT(fair_share_commands(&share) >= 1024);
}

TEST(large_replies_wait_for_their_turn_and_small_ones_pass_by)
{
    struct fair_share share = {0};
    struct client clients[3] = {0};
    fair_share_init(&share);
    size_t begun = 0;
    for (size_t i = 0; i < 4; i++) {
        EXPECT(fair_share_admits(&share, &clients[0].place, &KNOWN_LARGE));
        begun = fair_share_begin(&share, KNOWN_LARGE.size);
    }
    EXPECT(!fair_share_admits(&share, &clients[1].place, &KNOWN_LARGE));
    EXPECT(!fair_share_admits(&share, &clients[2].place, &KNOWN_LARGE));
    EXPECT(fair_share_admits(&share, &clients[0].place, &KNOWN_SMALL));
    fair_share_call(&share, wake);
    EXPECT(clients[1].calls == 0); /* There is no room yet. */
    fair_share_end(&share, begun);
    fair_share_call(&share, wake);
    EXPECT(clients[1].calls == 1 && clients[2].calls == 0);
    /* A newcomer does not get ahead of those that wait. */
    EXPECT(!fair_share_admits(&share, &clients[0].place, &KNOWN_LARGE));
    EXPECT(fair_share_admits(&share, &clients[1].place, &KNOWN_LARGE));
    (void)fair_share_begin(&share, KNOWN_LARGE.size);
    fair_share_leave(&share, &clients[0].place, wake);
    fair_share_leave(&share, &clients[2].place, wake);
    EXPECT(list_is_empty(&share.memory_ones));
}

/* Without that the queue would stand still: nothing is in flight that would call the next one. */
TEST(who_was_called_and_does_not_go_calls_the_next_one)
{
    struct fair_share share = {0};
    struct client clients[3] = {0};
    fair_share_init(&share);
    const size_t begun = fair_share_begin(&share, FAIR_BULK_MAX);
    for (size_t i = 0; i < 3; i++) {
        EXPECT(!fair_share_admits(&share, &clients[i].place, &UNKNOWN));
    }
    fair_share_end(&share, begun);
    fair_share_call(&share, wake);
    EXPECT(clients[0].calls == 1 && clients[1].calls == 0);
    fair_share_served(&share, &clients[0].place, wake);
    EXPECT(clients[1].calls == 1 && clients[2].calls == 0);
    fair_share_leave(&share, &clients[1].place, wake);
    EXPECT(clients[2].calls == 1);
    fair_share_served(&share, &clients[1].place, wake); /* It was not called again. */
    EXPECT(clients[0].calls == 1 && clients[2].calls == 1);
}

TEST(while_memory_is_short_known_large_replies_wait_and_newcomers_do_not)
{
    struct budget budget;
    struct budget_holder hog = {0};
    struct fair_share share = {.memory = &budget};
    struct client clients[2] = {0};
    fair_share_init(&share);
    budget_init(&budget, 8 * LARGE);
    budget_hold(&budget, &hog, 8 * LARGE, true);
    EXPECT(!fair_share_admits(&share, &clients[0].place, &KNOWN_LARGE));
    EXPECT(fair_share_admits(&share, &clients[1].place, &UNKNOWN));
    EXPECT(fair_share_admits(&share, &clients[1].place, &KNOWN_SMALL));
    fair_share_call(&share, wake);
    EXPECT(clients[0].calls == 0);
    budget_leave(&budget, &hog);
    fair_share_call(&share, wake);
    EXPECT(clients[0].calls == 1 && fair_share_admits(&share, &clients[0].place, &KNOWN_LARGE));
}

TEST(large_writes_wait_for_their_turn_and_hold_up_neither_small_ones_nor_reads)
{
    struct fair_share share = {0};
    struct client clients[3] = {0};
    fair_share_init(&share);
    EXPECT(fair_share_admits_write(&share, &clients[0].place, 2 * FAIR_WRITES_MAX));
    share.writes += FAIR_WRITES_MAX;
    EXPECT(!fair_share_admits_write(&share, &clients[1].place, LARGE));
    EXPECT(!fair_share_admits_write(&share, &clients[2].place, LARGE));
    EXPECT(fair_share_admits_write(&share, &clients[0].place,
                                   fair_share_weigh(&share, FAIR_BULK_MIN - 1, 0, 3)));
    EXPECT(fair_share_admits(&share, &clients[0].place, &UNKNOWN));
    fair_share_call(&share, wake);
    EXPECT(clients[1].calls == 0);
    fair_share_end_write(&share, FAIR_WRITES_MAX);
    fair_share_call(&share, wake);
    EXPECT(clients[1].calls == 1 && clients[2].calls == 0);
    EXPECT(fair_share_admits_write(&share, &clients[1].place, LARGE));
    share.writes += LARGE;
    EXPECT(!fair_share_admits_write(&share, &clients[0].place, LARGE)); /* No overtaking. */
    fair_share_served(&share, &clients[1].place, wake);
    EXPECT(clients[2].calls == 1 && clients[0].calls == 0);
}

TEST(small_writes_count_once_their_connection_has_used_its_allowance)
{
    struct fair_share share = {.writes_max = 100000};
    fair_share_init(&share);
    EXPECT(fair_share_weigh(&share, 10000, 9, 1) == 0);
    EXPECT(fair_share_weigh(&share, 10000, 10, 1) == 10000);
    EXPECT(fair_share_weigh(&share, 10000, 0, 10) == 0);
    EXPECT(fair_share_weigh(&share, 10000, 0, 11) == 10000);
    EXPECT(fair_share_weigh(&share, FAIR_BULK_MIN, 0, 1) == FAIR_BULK_MIN);
}
