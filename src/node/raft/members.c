/* Proposes changes of a Raft group's membership, and transfers its leadership. */
#include "base/err.h"
#include "base/mark.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/groups/private.h"
#include "node/links/peer_health.h"
#include "node/raft/leadership.h"
#include "node/raft/liveness.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"

int replica_change_members(struct replica *replica,
                           const struct raft_configuration *target,
                           raft_index *out_index)
{
    replica_make_room(replica, 1);
    replica_wake(replica);
    struct payload *payload = payload_new(RAFT_CONFIGURATION_SIZE_MAX);
    struct writer w = writer_of(payload->data, payload->size);
    const hlc_time hlc = shard_clock_stamp(replica);
    raft_index index = 0;
    const int err = raft_propose_configuration(&replica->raft, hlc, target, &w, &index);
    if (err != Q_OK) {
        payload_unref(payload);
        return err;
    }
    payload->size = writer_size(&w);
    replica_touch(replica);
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, payload);
    *out_index = index;
    return Q_OK;
}

static void resign_leadership(struct replica *replica)
{
    struct node_context *ctx = replica->ctx;
    struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER) {
        return;
    }
    const node_id best = follower_best(replica);
    Q_MARK_IF(NODE_NOBODY_TO_RESIGN_TO, best == NODE_NONE && raft->configuration.voter_count > 1);
    if (best != NODE_NONE) {
        (void)raft_transfer(raft, ctx->env->monotonic_ms(ctx->env->context), best);
        replica->has_resigned = true;
        replica_touch(replica);
    }
}

void node_resign(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        resign_leadership(groups->replicas[i]);
    }
}

void node_abstain(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        struct replica *replica = groups->replicas[i];
        const struct raft *raft = &replica->raft;
        if (!raft->abstains || (raft->role != RAFT_LEADER && raft->leader != NODE_NONE)) {
            replica->has_resigned = false;
        }
        replica->raft.abstains = true;
        if (!replica->has_resigned) {
            resign_leadership(replica);
        }
    }
}

bool node_is_resigning(const struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        const struct raft *raft = &groups->replicas[i]->raft;
        if (groups->replicas[i]->has_resigned &&
            (raft->transfer_target != NODE_NONE || raft->leader == NODE_NONE)) {
            return true;
        }
    }
    return false;
}

void node_transfer(struct groups *groups, group_id group, node_id to)
{
    struct replica *replica = groups_replica(groups, group);
    if (replica != NULL && !peer_is_stopping(groups->links, to)) {
        (void)raft_transfer(&replica->raft,
                            groups->ctx->env->monotonic_ms(groups->ctx->env->context), to);
        replica_touch(replica);
    }
}
