/* core/raft/read_index: whom a round asks, and which reads need none. */
#include "core/raft/shortcuts.h"
#include "harness/raft_one.h"

#define LINGER_MS 3

static uint64_t start_round(struct one *one)
{
    uint64_t context = 0;
    REQUIRE(raft_read_index(&one->raft, &context) == Q_OK);
    one_collect(one);
    return context;
}

static bool is_asked(const struct one *one, node_id follower)
{
    return one_sent(one, RAFT_MSG_HEARTBEAT, follower, 0) != NULL;
}

static bool confirms(struct one *one, node_id follower, uint64_t context)
{
    one_receive(one, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT_REPLY,
                                           .from = follower,
                                           .term = one->raft.hard.term,
                                           .context = context});
    one_collect(one);
    return one_effect(one, RAFT_EFFECT_READ) != NULL;
}

/* A leader of three whose last round was confirmed by node 2. */
static void start_reading(struct one *one)
{
    one_start_empty(one, 3);
    one_win_and_settle(one);
    one->raft.config.linger_ms = LINGER_MS;
    const uint64_t context = start_round(one);
    REQUIRE(is_asked(one, 2) && is_asked(one, 3) && confirms(one, 2, context));
}

TEST(rounds_ask_only_the_fastest_majority)
{
    static struct one one;
    start_reading(&one);
    const uint64_t context = start_round(&one);
    EXPECT(is_asked(&one, 2) && !is_asked(&one, 3) && confirms(&one, 2, context));
    one_advance(&one, LINGER_MS);
    EXPECT(confirms(&one, 2, start_round(&one)));
    one_advance(&one, LINGER_MS);
    (void)start_round(&one);
    EXPECT(is_asked(&one, 2) && !is_asked(&one, 3));
}

TEST(the_other_follower_takes_over_when_the_fast_one_is_silent)
{
    static struct one one;
    start_reading(&one);
    const uint64_t context = start_round(&one);
    EXPECT(raft_next_deadline(&one.raft) == one.now_ms + LINGER_MS);
    one_advance(&one, LINGER_MS);
    one_collect(&one);
    EXPECT(is_asked(&one, 3) && raft_next_deadline(&one.raft) > one.now_ms);
    EXPECT(confirms(&one, 3, context));
    EXPECT(confirms(&one, 3, start_round(&one)));
    (void)start_round(&one);
    EXPECT(!is_asked(&one, 2) && is_asked(&one, 3));
}

TEST(a_follower_confirms_its_own_read_where_two_nodes_are_a_majority)
{
    static struct one one;
    raft_index index = 0;
    one_start_empty(&one, 3);
    one_win(&one);
    EXPECT(!raft_read_confirmed_by(&one.raft, 2, one.raft.hard.term, &index));
    one_start_empty(&one, 3);
    one_win_and_settle(&one);
    const raft_term term = one.raft.hard.term;
    EXPECT(raft_read_confirmed_by(&one.raft, 2, term, &index) && index == one.raft.commit_index);
    EXPECT(!raft_read_confirmed_by(&one.raft, 2, term - 1, &index));
    EXPECT(!raft_read_confirmed_by(&one.raft, 2, term + 1, &index));
    EXPECT(!raft_read_confirmed_by(&one.raft, 4, term, &index));
    one_start_empty(&one, 5);
    one_win_and_settle(&one);
    EXPECT(!raft_read_confirmed_by(&one.raft, 2, one.raft.hard.term, &index));
}
