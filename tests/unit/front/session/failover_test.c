/* front/session/failover: when Sentinel announces a new master. */
#include "front/session/failover.h"
#include "harness/test.h"

#define ELECTED_MS 50000
#define SILENCE_MS 4000

static const struct failover AFTER_ELECTION = {.leader_since_ms = ELECTED_MS};

static uint64_t delay_ms(bool is_former_up, uint64_t since_election_ms)
{
    const uint64_t now_ms = ELECTED_MS + since_election_ms;
    const uint64_t at_ms =
        failover_announce_time(&AFTER_ELECTION, is_former_up, SILENCE_MS, now_ms);
    return at_ms > now_ms ? at_ms - now_ms : 0;
}

TEST(the_delay_for_a_hung_master_counts_from_the_election)
{
    EXPECT(delay_ms(true, 300) == FAILOVER_ANNOUNCE_MS - 300);
    EXPECT(delay_ms(true, SILENCE_MS) == 0);
}

TEST(a_dead_master_and_a_change_without_an_election_get_the_whole_delay)
{
    EXPECT(delay_ms(false, 300) == FAILOVER_ANNOUNCE_MS);
    EXPECT(delay_ms(true, SILENCE_MS + FAILOVER_ANNOUNCE_MS) == FAILOVER_ANNOUNCE_MS);
}
