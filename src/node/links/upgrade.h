/* Supports rolling upgrades: nodes announce the cluster version that they support, and a finalized
 * cluster refuses peers that do not support its version.
 *
 * DESIGN While its cluster is below the version that it supports, a node announces that version to
 * every peer once a second (PEER_VERSION). An announcement is valid for one run of its sender, so
 * restarting with an older release withdraws it.
 *
 * Every message header states the version at which its sender knows the cluster to be finalized.
 * The receiver raises the version of its data directory before it reads the body, and states the
 * version itself from then on. So no newer format reaches a program or a directory that could
 * misread it, although the map that enables the new formats (node_has_version) arrives later.
 *
 * docs/decisions/0039-cluster-versions.md has the alternatives.
 */
#ifndef Q_NODE_LINKS_UPGRADE_H
#define Q_NODE_LINKS_UPGRADE_H

#include "base/os/buf.h"
#include "core/cluster/change/change.h"
#include "node/context/facts.h"
#include "node/links/peer_message.h"

#define UPGRADE_ANNOUNCE_EVERY_MS 1000
/* Finalizing needs an announcement this recent: a silent node may have been rolled back. */
#define UPGRADE_ANNOUNCEMENT_VALID_MS 3500
/* A refused peer is told the cluster version at most this often. */
#define UPGRADE_TELL_EVERY_MS 100

/* ---- for operators ---- */

/* The version at which this node's map says the cluster is finalized; 0 while it has no map. */
uint16_t node_cluster_version(const struct node_context *ctx);
/* The newest cluster version that a member supports, this node included. Returns 0 if its running
 * process has announced none, or if an upgrade is pending and the announcement is not recent. */
uint16_t node_supported_version(const struct links *links, node_id id);
/* Makes the command that finalizes the cluster at the version that this node supports. False when
 * some members have not announced it: a sentence that names them is appended to `why`. The node
 * must have a map. */
bool node_finalize_command(const struct links *links,
                           struct cluster_command *out_command,
                           struct buf *why);

/* ---- for the node ---- */

/* Reads the version of the data directory. Q_OK or Q_EIO. */
int upgrade_start(struct links *links, char *error, size_t error_size);
#define UPGRADE_WRITE_FAILED "writing the file VERSION of the data directory failed"
/* Raises the version of the data directory to that of the map, and at least to
 * CLUSTER_VERSION_MIN. Sets ctx->has_old_map. Call it before anything is stored or sent under a new
 * map. Returns Q_OK, Q_EIO or Q_ENOSPC. */
int upgrade_follow_map(struct links *links);
/* Sends the announcements that are due. */
void upgrade_turn(struct links *links);
uint64_t upgrade_deadline(const struct links *links);

/* Returns peer_header.cluster_version for an outgoing message. */
uint16_t upgrade_header_version(const struct links *links, enum peer_message_type type);
/* Call for every message from a member, before its body (`r`) is used. Records announcements.
 * Returns false if the message must be dropped. May stop the node. */
bool upgrade_admits(struct links *links,
                    node_id from,
                    const struct peer_header *header,
                    struct reader *r);
/* The lowest cluster version that a node must support to be let in. */
uint16_t upgrade_required_version(const struct links *links);

#endif
