/* Detects a split brain: two clusters that count the same node as a member.
 *
 * Empty nodes cannot know of a member that is down, so they may found a second cluster. If nodes
 * merely dropped the messages of other clusters, both would take writes unnoticed
 * (docs/internals/boot.md).
 *
 * A member sends a claim, a message which says that the receiver's
 * address belongs to its cluster (core/cluster/boot/claim.h). The claim carries the cluster's age
 * and its verdicts, which are its decisions on whether to yield to other clusters. It is sent over
 * every new connection to a peer, and again each second until it hears that peer. The effect
 * depends on the node at that address:
 * - The expected member takes the cluster's age and its verdicts on other clusters from the claim.
 * - An empty node founds no cluster, and asks to take the member's place.
 * - A node of another cluster answers, so that both sides report the conflict. If the claimant's
 *   cluster is older, all nodes of the newer one refuse writes until the operator keeps one of the
 *   two.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_SPLIT_BRAIN_H
#define Q_NODE_CONTROL_MEMBERSHIP_SPLIT_BRAIN_H

#include "core/cluster/boot/claim.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

#define SPLIT_BRAIN_EVERY_MS 1000
/* Another cluster counts as in contact for this long after it was last heard. */
#define SPLIT_BRAIN_CONTACT_MS 5000
/* A node that must stop first spreads the operator's decision for this long. */
#define SPLIT_BRAIN_FAREWELL_MS 1500
/* An empty node counts as expected back for this long after a member last claimed or probed it. */
#define SPLIT_BRAIN_EXPECTED_MS 3000

struct foreign_status {
    uint64_t cluster_id;
    struct cluster_address member; /* Empty = unknown. */
    enum foreign_verdict verdict;
    bool is_in_contact;
    bool is_twin;      /* It and this cluster were recovered from the same one. */
    bool has_diverged; /* It has this cluster's id, and another map (map_fork.h). It is listed
                          first. */
};

/* The other clusters that are in contact with this node, or keep it from taking writes. Returns
 * their number. */
size_t node_foreign_clusters(const struct control *control,
                             struct foreign_status out[FOREIGN_CLUSTERS_MAX]);
/* The ids of the clusters that a recovery has replaced by this node's. Returns their number. */
size_t node_former_clusters(const struct control *control, uint64_t out[FOREIGN_CLUSTERS_MAX]);
bool node_refuses_writes(const struct node_context *ctx);
/* For a node without a cluster: whether some cluster has recently counted it as a member, so that
 * it is about to rejoin. */
bool node_is_claimed(const struct control *control);
/* Applies the operator's decision which cluster to keep; it binds only this node's cluster. With
 * that cluster's own id, it accepts writes again. With the id of a foreign cluster, all its nodes
 * stop for good, and keep their data. Returns Q_OK, or Q_EINVAL or a disk error with a message. The
 * node must be booted. */
int node_keep_cluster(struct control *control, uint64_t cluster_id, char *error, size_t error_size);

/* Loads the age and the verdicts. Q_OK, or Q_EIO with a text. */
int split_brain_start(struct control *control, char *error, size_t error_size);
/* The node must be booted. */
void split_brain_tick(struct control *control);
uint64_t split_brain_deadline(const struct control *control);
void split_brain_connected(struct control *control, node_id id);
/* A member has claimed or probed this node, which has no cluster. */
void split_brain_note_claimed(struct control *control);
/* Handles a PEER_CLAIM from any sender. */
void split_brain_receive(struct control *control,
                         node_id from,
                         uint64_t cluster_id,
                         struct reader *r);
/* Handles a PEER_RECOVERED (disaster/rejoin_notice.h) from any sender. */
void split_brain_receive_rejoin_notice(struct control *control,
                                       uint64_t cluster_id,
                                       struct reader *r);
/* Call when a message arrives that is meant for a member of another cluster. A member that
 * waits with old data (old_data/member_wait.h) sends no claims, so its messages keep an empty node
 * from founding a cluster. */
void split_brain_infer(struct control *control,
                       uint64_t cluster_id,
                       const struct peer_header *header);

#endif
