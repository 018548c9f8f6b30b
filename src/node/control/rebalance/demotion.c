#include "node/control/rebalance/demotion.h"

#include "base/err.h"
#include "base/os/log.h"
#include "core/cluster/zones.h"
#include "node/context/context.h"
#include "node/control/health/replica_health.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/links/peers.h"
#include "node/raft/checksum/checksum.h"

/* A replica that ignores this many grants may hold the entry that they name, and needs a grant with
 * a newer entry. */
#define REPEATS_MAX 8
/* A learner is not exchanged for this many maximal election timeouts (its "turn") after its
 * demotion or its last grant. A grant expires after one such timeout at the replica. */
#define TURN_TIMEOUTS 5

/* Only answers after the request count, because a follower may have just died. */
static bool is_current(const struct demotion *demotion,
                       const struct control *control,
                       const struct cluster_shard *shard,
                       const struct raft_progress *progress)
{
    const enum replica_state state = node_replica_health(control, shard, progress->id).state;
    return progress->match_index >= demotion->commit_index &&
           progress->heard_at_ms > demotion->asked_at_ms &&
           (state == REPLICA_CURRENT || state == REPLICA_DISK_LOW);
}

static bool has_current_majority(const struct demotion *demotion,
                                 const struct control *control,
                                 const struct raft *raft,
                                 const struct cluster_shard *shard)
{
    const struct cluster_map *map = control->ctx->view.map;
    const size_t factor = cluster_map_replication(map, cluster_map_keyspace(map, shard->keyspace));
    size_t count = 0;
    for (size_t i = 0; i < raft->configuration.voter_count; i++) {
        const node_id id = raft->configuration.voters[i];
        count += id == control->ctx->self ||
                 (id != demotion->node &&
                  is_current(demotion, control, shard, raft_progress_of(raft, id)));
    }
    return 2 * count > factor && 2 * count > raft->configuration.voter_count;
}

/* Whether a running move would have to wait for the asking voter as a learner. It would not if the
 * target has no majority without full nodes, because the move is then waiting already. */
static bool would_delay_move(const struct demotion *demotion,
                             const struct control *control,
                             const struct raft *raft,
                             const struct cluster_shard *shard)
{
    size_t count = 0;
    for (size_t i = 0; i < shard->target.count; i++) {
        const node_id id = shard->target.nodes[i];
        count += id != demotion->node && node_disk_level(control->groups, id) == DISK_OK;
    }
    return cluster_shard_is_moving(shard) &&
           (raft->configuration.learner_count > 0 || 2 * count > shard->target.count);
}

/* Only one replica at a time may be a learner, because with three voters out of five a commit would
 * be on only two disks. A voter may take the place of a learner whose turn is over. Otherwise two
 * full nodes that are learners of different shards could wait for each other. */
static bool may_be_learner(const struct demotion *demotion,
                           const struct replica *leader,
                           const struct cluster_shard *shard,
                           node_id node)
{
    const struct raft_configuration *now = &leader->raft.configuration;
    const bool may_exchange = now->learner_count == 1 && raft_configuration_has_voter(now, node) &&
                              leader->ctx->now_ms >= demotion->turn_until_ms;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (id != node && !raft_configuration_has_voter(now, id) &&
            !(may_exchange && id == now->learners[0])) {
            return false;
        }
    }
    return true;
}

static void extend_turn(struct demotion *demotion, const struct replica *leader)
{
    const struct node_context *ctx = leader->ctx;
    demotion->turn_term = leader->raft.hard.term;
    demotion->turn_until_ms = ctx->now_ms + (uint64_t)TURN_TIMEOUTS * ctx->options.election_max_ms;
}

/* Whether --span-zones forbids the next voters. The asking node then keeps its replica. */
static bool breaks_span(struct demotion *demotion,
                        const struct replica *leader,
                        const struct cluster_shard *shard,
                        const struct raft_configuration *next)
{
    const struct cluster_map *map = leader->ctx->view.map;
    struct cluster_members voters = {.count = next->voter_count};
    memcpy(voters.nodes, next->voters, next->voter_count * sizeof voters.nodes[0]);
    if (!zones_rule_is_required(map, shard) || !zones_are_spanned(map, &shard->target) ||
        zones_are_spanned(map, &voters)) {
        return false;
    }
    if (demotion->refused_term != leader->raft.hard.term) {
        demotion->refused_term = leader->raft.hard.term;
        log_event(LOG_WARN, "demotion_refused",
                  "group=%u replica=%u reason=\"without it one zone would have the majority, which "
                  "--span-zones forbids: free space on that node, or replace it\"",
                  leader->group, demotion->node);
    }
    demotion->node = NODE_NONE;
    return true;
}

/* Makes the asking node the only learner. Another replica that is a learner votes again. */
static bool demote_replica(struct demotion *demotion,
                           struct replica *leader,
                           const struct cluster_shard *shard)
{
    const node_id node = demotion->node;
    const struct raft_configuration *now = &leader->raft.configuration;
    struct raft_configuration next = {.learners = {node}, .learner_count = 1};
    node_id members[REPLICAS_MAX];
    const size_t count = raft_configuration_members(now, members);
    for (size_t i = 0; i < count; i++) {
        if (members[i] != node && (raft_configuration_has_voter(now, members[i]) ||
                                   cluster_members_have(&shard->replicas, members[i]))) {
            next.voters[next.voter_count++] = members[i];
        }
    }
    raft_index index = 0;
    if (breaks_span(demotion, leader, shard, &next) ||
        replica_change_members(leader, &next, &index) != Q_OK) {
        return false;
    }
    extend_turn(demotion, leader);
    log_event(LOG_WARN, "replica_demoted", "group=%u replica=%u index=%llu", leader->group, node,
              (unsigned long long)index);
    return true;
}

void demotion_send(struct links *links, node_id to, const struct drop_message *message)
{
    uint8_t body[DROP_MESSAGE_SIZE];
    struct writer w = writer_of(body, sizeof body);
    drop_message_write(&w, message);
    links_send(links, to, PEER_DROP, bytes_of(body, writer_size(&w)));
}

static void grant_drop(struct demotion *demotion, struct links *links, const struct raft *raft)
{
    struct drop_message answer = demotion->request;
    answer.index = raft->commit_index;
    demotion->repeats = answer.index == demotion->granted_index ? demotion->repeats + 1 : 0;
    demotion->granted_index = answer.index;
    demotion_send(links, demotion->node, &answer);
    demotion->node = NODE_NONE;
}

void demotion_ask(struct demotion *demotion,
                  struct replica *leader,
                  node_id from,
                  const struct drop_message *request)
{
    const struct raft *raft = &leader->raft;
    const struct cluster_shard *shard = cluster_map_shard(leader->ctx->view.map, leader->group);
    if (raft->role != RAFT_LEADER || raft->hard.term != request->term || shard == NULL ||
        leader->group == CLUSTER_GROUP_ROOT) {
        return;
    }
    if (demotion->turn_term != raft->hard.term) {
        extend_turn(demotion, leader); /* A grant of an earlier leader may still be valid. */
    }
    if (demotion_is_pending(demotion, leader) || !may_be_learner(demotion, leader, shard, from)) {
        return;
    }
    demotion->node = from;
    demotion->request = *request;
    demotion->asked_at_ms = leader->ctx->now_ms;
    demotion->commit_index = raft->commit_index;
    replica_wake(leader);
    replica_touch(leader);
}

bool demotion_is_pending(const struct demotion *demotion, const struct replica *leader)
{
    return demotion->node != NODE_NONE && demotion->request.term == leader->raft.hard.term &&
           leader->ctx->now_ms < demotion->asked_at_ms + leader->ctx->options.election_max_ms;
}

bool demotion_step(struct demotion *demotion, struct control *control, struct replica *leader)
{
    const struct raft *raft = &leader->raft;
    const struct cluster_shard *shard = cluster_map_shard(leader->ctx->view.map, leader->group);
    if (!demotion_is_pending(demotion, leader) ||
        !cluster_members_have(&shard->target, demotion->node) ||
        !raft_configuration_has_member(&raft->configuration, demotion->node) ||
        !may_be_learner(demotion, leader, shard, demotion->node) ||
        !has_current_majority(demotion, control, raft, shard)) {
        return false;
    }
    if (raft_configuration_has_voter(&raft->configuration, demotion->node)) {
        return !would_delay_move(demotion, control, raft, shard) &&
               demote_replica(demotion, leader, shard);
    }
    extend_turn(demotion, leader);
    grant_drop(demotion, control->links, raft);
    if (demotion->repeats >= REPEATS_MAX && raft->log.last_index == raft->commit_index) {
        checksum_propose(leader);
    }
    return false;
}
