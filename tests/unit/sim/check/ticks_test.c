/* sim/check: a tick without a reason and a key that stays are noticed. */
#include "db/request.h"
#include "unit/sim/check/raft_fixture.h"

static void look(struct fixture *fixture, enum raft_role role, uint64_t expiring_before)
{
    fixture->rafts[1].role = role;
    check_ticks(&fixture->oracle, fixture_look(fixture, 1), &fixture->rafts[1], expiring_before);
}

TEST(a_tick_needs_a_key_that_expires)
{
    static const char tick[] = {OP_TICK, 'x', '\0'};
    static const char set[] = {OP_SET, 'x', '\0'};
    struct fixture fixture;
    fixture_setup(&fixture);
    fixture_append(&fixture, 1, 1, set);
    look(&fixture, RAFT_LEADER, 0);
    fixture_append(&fixture, 1, 1, tick);
    look(&fixture, RAFT_LEADER, 1);
    fixture_append(&fixture, 1, 1, tick);
    look(&fixture, RAFT_FOLLOWER, 0); /* It is its leader's. */
    EXPECT(!fixture.violation.found);
    fixture_append(&fixture, 1, 1, tick);
    look(&fixture, RAFT_LEADER, 0);
    EXPECT(fixture_reports(&fixture, "ticks"));
    fixture_teardown(&fixture);
}

static bool stays(uint64_t next_ms, uint64_t clock_ms)
{
    struct violation violation = {0};
    check_expired(&violation, 2, next_ms, clock_ms, 2000);
    return violation.found;
}

TEST(a_key_past_its_time_may_stay_for_a_while)
{
    EXPECT(!stays(UINT64_MAX, 100000));
    EXPECT(!stays(100001, 100000));
    EXPECT(!stays(98000, 100000));
    EXPECT(stays(97999, 100000));
}
