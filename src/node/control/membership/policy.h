/* Hooks through which the profile of an older system changes how a cluster manages its members.
 *
 * node_options.policy points to the hooks, or is NULL. compat/common/node/policy.h has the only
 * implementation.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_POLICY_H
#define Q_NODE_CONTROL_MEMBERSHIP_POLICY_H

#include "core/cluster/epoch.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

/* The start of policy_waiting_text while members have not answered. Empty nodes are sent this text
 * too. */
#define MAP_REBUILD_WAITS "members have restarted with empty data directories"

/* What happens to a member whose address an empty node claims. */
enum displacement {
    DISPLACEMENT_NONE,    /* The ordinary rules for a replacement apply. */
    DISPLACEMENT_PENDING, /* Its address is being probed. */
    DISPLACEMENT_GRANTED  /* The empty node takes its place at once. */
};

struct node_policy {
    /* Allocates control->policy and loads its files. Q_OK, or an error with its text. */
    int (*start)(struct control *control, char *error, size_t error_size);
    /* Ends all work and frees control->policy. Called after any `start`, also a failed one. */
    void (*stop)(struct control *control);
    /* Once per turn, before Raft's effects are collected. */
    void (*turn)(struct control *control);
    uint64_t (*deadline)(const struct control *control);
    /* Called last in a turn in which the node has failed. */
    void (*failed)(struct control *control);
    /* Handles a PEER_PROBE or PEER_PROBE_ANSWER from any node. */
    void (*receive_probe)(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r);
    /* The members that this node has promised to ignore until it has a newer map; NULL = no
     * promise. */
    const struct node_set *(*promise)(const struct control *control);
    enum displacement (*displacement)(struct control *control, const struct cluster_node *member);
    /* What the policy waits for; empty = nothing. */
    const char *(*waiting_text)(const struct control *control);
};

/* Each calls its hook, if the node has a policy. */
int policy_start(struct control *control, char *error, size_t error_size);
void policy_stop(struct control *control);
void policy_turn(struct control *control);
uint64_t policy_deadline(const struct control *control);
void policy_failed(struct control *control);
void policy_receive_probe(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r);
const struct node_set *policy_promise(const struct control *control);
enum displacement policy_displacement(struct control *control, const struct cluster_node *member);
const char *policy_waiting_text(const struct control *control);

#endif
