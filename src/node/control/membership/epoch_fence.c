#include "node/control/membership/epoch_fence.h"

#include "node/context/context.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/map/map_exchange.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/map_fork.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/replica.h"

/* The replica of group 0, if its term or its log is of an earlier epoch than the map. */
static struct replica *stale_root(const struct control *control)
{
    const raft_term floor = cluster_epoch_term(control->ctx->view.map);
    struct replica *root = floor > 0 ? groups_replica(control->groups, CLUSTER_GROUP_ROOT) : NULL;
    if (root == NULL || replica_is_installing(root)) {
        return NULL;
    }
    const raft_term last_term = raft_log_last_term(&root->raft.log);
    return root->raft.hard.term < floor || (last_term != 0 && last_term < floor) ? root : NULL;
}

bool epoch_fence_holds_raft(const struct control *control)
{
    return policy_promise(control) != NULL || stale_root(control) != NULL ||
           joining_has_forbidden_zone(control->ctx);
}

static bool is_of_raft(enum peer_message_type type)
{
    return type == PEER_RAFT || type == PEER_RAFT_BATCH || type == PEER_SNAPSHOT_CHUNK ||
           type == PEER_SNAPSHOT_ACK || type == PEER_SNAPSHOT_DATA || type == PEER_SNAPSHOT_REPLY;
}

static bool is_fenced(const struct control *control, node_id id)
{
    const struct node_set *promise = policy_promise(control);
    return (promise != NULL && node_set_has(promise, id)) ||
           cluster_node_is_lost(cluster_map_node(control->ctx->view.map, id));
}

/* For a message from this cluster. A refused sender may still fetch the map, from which it learns
 * of the new epoch. */
static bool is_refused(struct control *control,
                       node_id from,
                       const struct peer_header *header,
                       struct reader *r)
{
    const enum peer_message_type type = header->type;
    const bool is_ignored = is_fenced(control, from);
    const bool is_same_epoch =
        cluster_epoch_of(header->map_version) == cluster_epoch_of(control->ctx->view.map->version);
    if (!is_ignored && is_same_epoch) {
        const bool is_strange_map = type == PEER_MAP && links_peer(control->links, from) == NULL;
        /* The sender's newer map may forbid this node's new zone. */
        const bool awaits_map = header->map_version > control->ctx->view.map->version &&
                                joining_leaves_zone(control->ctx);
        if (awaits_map) {
            map_note_peer_version(control, from, header->map_version);
        }
        return is_strange_map ? policy_promise(control) != NULL
                              : is_of_raft(type) && (awaits_map || epoch_fence_holds_raft(control));
    }
    if (type == PEER_MAP_ASK) {
        map_receive_request(control, from, r);
    }
    if (is_ignored ||
        (policy_promise(control) != NULL && links_peer(control->links, from) == NULL)) {
        return true;
    }
    if (type == PEER_MAP) {
        map_receive_answer(control, r);
    }
    map_note_peer_version(control, from, header->map_version);
    return true;
}

bool epoch_fence_refuses(struct control *control,
                         node_id from,
                         uint64_t cluster_id,
                         const struct peer_header *header,
                         struct reader *r)
{
    if (!control->ctx->booted || cluster_id != node_cluster_id(control->ctx) ||
        header->type == PEER_HELLO || header->type == PEER_JOIN || header->type == PEER_WHO) {
        return false;
    }
    if (header->type == PEER_MAP) {
        struct reader map = *r;
        if (map_fork_receive(control, from, header, read_bytes(&map, reader_left(&map)))) {
            return true;
        }
    }
    return is_refused(control, from, header, r);
}

void epoch_fence_turn(struct control *control)
{
    struct replica *root = control->ctx->failure == Q_OK ? stale_root(control) : NULL;
    if (root != NULL) {
        replica_reset(control, root, cluster_epoch_term(control->ctx->view.map));
    }
    const bool holds = epoch_fence_holds_raft(control);
    for (size_t i = 0; i < groups_replica_count(control->groups) && !holds &&
                       (control->membership->was_holding_raft || root != NULL);
         i++) {
        replica_touch(groups_replica_at(control->groups, i));
    }
    control->membership->was_holding_raft = holds;
}
