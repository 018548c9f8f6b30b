/* Checks that a node which hears its leader grants no vote or pre-vote to another node. */
#include "sim/check/checks.h"

void check_loyal(struct oracle *oracle, const struct raft *raft, size_t outbox_before)
{
    for (size_t i = outbox_before; i < raft->outbox_count; i++) {
        const struct raft_message *reply = &raft->outbox[i];
        const bool is_vote =
            reply->kind == RAFT_MSG_VOTE_REPLY || reply->kind == RAFT_MSG_PRE_VOTE_REPLY;
        if (is_vote && !reply->reject) {
            oracle_report(oracle, "loyal",
                          "node %u, which hears its leader, helps node %u to be elected in term "
                          "%llu",
                          raft->config.self, reply->to, (unsigned long long)reply->term);
        }
    }
}
