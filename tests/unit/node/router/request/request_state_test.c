/* Properties of the table of a request's legal moves. */
#include "harness/test.h"
#include "node/router/request/request_state.h"

/* The states that moves lead to from `start`, as bits, without passing through `barrier`. */
static uint32_t reachable(enum request_state start, enum request_state barrier)
{
    uint32_t reached = 1U << start;
    for (int round = 0; round < REQUEST_DONE; round++) {
        for (enum request_state from = REQUEST_NEW; from <= REQUEST_DONE; from++) {
            for (enum request_state to = REQUEST_NEW; to <= REQUEST_DONE; to++) {
                const bool is_open = (reached >> from & 1) != 0 && from != barrier;
                reached |= (uint32_t)(is_open && request_move_is_legal(from, to)) << to;
            }
        }
    }
    return reached;
}

TEST(every_state_can_be_reached_and_can_end)
{
    EXPECT(reachable(REQUEST_NEW, REQUEST_DONE) == (2U << REQUEST_DONE) - 1);
    for (enum request_state state = REQUEST_NEW; state <= REQUEST_DONE; state++) {
        EXPECT((reachable(state, REQUEST_DONE) >> REQUEST_DONE & 1) != 0);
    }
}

/* The move to SUBMITTED takes a request out of its lists, and only routing sends it again. */
TEST(a_write_that_was_sent_is_not_sent_again_or_ended_without_being_unlinked)
{
    const uint32_t guarded = 1U << REQUEST_FORWARDED | 1U << REQUEST_PROPOSED | 1U << REQUEST_DONE;
    EXPECT((reachable(REQUEST_FORWARDED, REQUEST_SUBMITTED) & guarded) == 1U << REQUEST_FORWARDED);
    EXPECT((reachable(REQUEST_PROPOSED, REQUEST_SUBMITTED) & guarded) == 1U << REQUEST_PROPOSED);
}
