/* core/raft/collect: with linger_ms, appends and the leader's save wait to be released. */
#include "core/raft/shortcuts.h"
#include "harness/raft_one.h"

#define LINGER_MS 3

/* A leader of three that has just sent one entry to both followers, and synced it. */
static raft_index start_busy(struct one *one)
{
    one_start_empty(one, 3);
    one_win_and_settle(one);
    one->raft.config.linger_ms = LINGER_MS;
    const raft_index index = one_propose(one, 10);
    raft_send_delayed(&one->raft, 2);
    raft_send_delayed(&one->raft, 3);
    one_collect(one);
    one_persist(one);
    REQUIRE(one_sent(one, RAFT_MSG_APPEND, 2, 0) != NULL);
    REQUIRE(one_sent(one, RAFT_MSG_APPEND, 3, 0) != NULL);
    return index;
}

/* Of the append to a follower in the last collect; -1 = there was none. */
static int entries_to(const struct one *one, node_id to)
{
    const struct raft_effect *sent = one_sent(one, RAFT_MSG_APPEND, to, 0);
    return sent != NULL ? (int)sent->message.entry_count : -1;
}

static bool lingers(const struct one *one, node_id to)
{
    return raft_append_delayed(&one->raft, raft_progress_of(&one->raft, to));
}

TEST(entries_are_neither_sent_nor_saved_until_an_append_is_released)
{
    static struct one one;
    (void)start_busy(&one);
    for (int i = 0; i < 5; i++) {
        (void)one_propose(&one, 10);
        one_collect(&one);
        EXPECT(entries_to(&one, 2) == -1 && entries_to(&one, 3) == -1);
        EXPECT(one_effect(&one, RAFT_EFFECT_SAVE) == NULL);
    }
    EXPECT(!lingers(&one, 1) && lingers(&one, 2) && lingers(&one, 3));
    raft_send_delayed(&one.raft, 2);
    one_collect(&one);
    EXPECT(entries_to(&one, 2) == 5 && entries_to(&one, 3) == -1);
    EXPECT(one_effect(&one, RAFT_EFFECT_SAVE) != NULL);
    EXPECT(!lingers(&one, 2) && lingers(&one, 3));
}

TEST(a_commit_index_alone_lingers_too)
{
    static struct one one;
    one_ack(&one, 2, start_busy(&one));
    one_collect(&one);
    EXPECT(entries_to(&one, 2) == -1 && lingers(&one, 2));
    raft_send_delayed(&one.raft, 2);
    one_collect(&one);
    EXPECT(entries_to(&one, 2) == 0 && !lingers(&one, 2));
}

TEST(one_release_sends_a_backlog_of_several_messages)
{
    static struct one one;
    one_ack(&one, 2, start_busy(&one));
    for (int i = 0; i < 3; i++) {
        (void)one_propose(&one, 900);
    }
    raft_send_delayed(&one.raft, 2);
    one_collect(&one);
    EXPECT(one_sent(&one, RAFT_MSG_APPEND, 2, 2) != NULL);
    (void)one_propose(&one, 10);
    EXPECT(lingers(&one, 2));
}

TEST(a_follower_is_spare_if_its_entries_were_committed_without_it)
{
    static struct one one;
    const raft_index index = start_busy(&one);
    one_ack(&one, 2, index);
    one_ack(&one, 3, index);
    EXPECT(!raft_progress_of(&one.raft, 2)->is_spare && raft_progress_of(&one.raft, 3)->is_spare);
}
