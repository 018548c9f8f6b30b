/* node/raft/inspect/role_history: which changes are kept. */
#include "harness/test.h"
#include "node/raft/inspect/role_history.h"

TEST(a_state_that_is_noted_twice_keeps_its_first_time)
{
    struct role_history history = {0};
    struct raft raft = {.role = RAFT_CANDIDATE, .hard = {.term = 1}};
    role_history_note(&history, &raft, 10);
    role_history_note(&history, &raft, 20);
    raft.hard.term = 2;
    role_history_note(&history, &raft, 30);
    REQUIRE(role_history_count(&history) == 2);
    EXPECT(role_history_at(&history, 0)->at_ms == 10 && role_history_at(&history, 1)->term == 2);
}

TEST(the_oldest_changes_give_way)
{
    struct role_history history = {0};
    struct raft raft = {0};
    for (raft.hard.term = 1; raft.hard.term <= ROLE_HISTORY_MAX + 3; raft.hard.term++) {
        role_history_note(&history, &raft, 0);
    }
    REQUIRE(role_history_count(&history) == ROLE_HISTORY_MAX);
    for (size_t i = 0; i < ROLE_HISTORY_MAX; i++) {
        EXPECT(role_history_at(&history, i)->term == i + 4);
    }
}
