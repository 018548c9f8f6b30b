/* Detects a split brain within one cluster id: two groups of nodes whose maps have diverged.
 *
 * When too many members have lost their disks, the survivors may rebuild the cluster map, which
 * keeps the cluster id (core/cluster/epoch.h). A node that missed its removal, and finds empty
 * disks at the addresses of all members that it knows, rebuilds its old map while the cluster goes
 * on elsewhere. The two sides meet only if they come to share an address, or if an operator adds a
 * node of one to the other.
 *
 * Once either map has been rebuilt, a node answers the JOIN of a member that it does not know with
 * its whole map, and sends a JOIN back. So each gets the other's map. A node that finds the maps
 * diverged keeps its own, reports the split brain, and asks the other side's members in turn, which
 * makes them report it too. Neither side can tell which one clients need, so both keep serving.
 * Nothing is stored: the other side contacts a restarted node again.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_MAP_FORK_H
#define Q_NODE_CONTROL_MEMBERSHIP_MAP_FORK_H

#include "core/cluster/genesis.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

#define MAP_FORK_ASK_EVERY_MS 1000
/* How long the split brain is reported after the other side last answered. */
#define MAP_FORK_CONTACT_MS 5000
/* How long this node keeps asking the other side after it last answered. */
#define MAP_FORK_FORGET_MS 600000

/* The error for an operator who adds a node of the other side. */
#define MAP_FORK_REFUSAL                                                                           \
    "split brain: that node has this cluster's id but another cluster map, and may hold data "     \
    "that this side lacks; see quorate split-brain status"

/* Whether the sender's map can have diverged from this node's: one of them has been rebuilt. */
bool map_fork_is_possible(const struct control *control, const struct peer_header *header);
/* Asks the node at `address` for its map, to compare it. If this is called several times within
 * MAP_FORK_ASK_EVERY_MS, only the last address is asked. */
void map_fork_check(struct control *control, const struct cluster_address *address);
/* Handles the body of a PEER_MAP that has this cluster's id. Returns true if that map has diverged
 * from this node's, and must not be adopted. */
bool map_fork_receive(struct control *control,
                      node_id from,
                      const struct peer_header *header,
                      struct bytes encoded);

/* The member of the other side that answered last. Borrowed; NULL = no split brain is reported. */
const struct cluster_address *map_fork_contact(const struct control *control);
/* A split brain is reported, and the other side has a member at that peer address. */
bool map_fork_has_member(const struct control *control, const char *address);

/* The node must have booted. */
void map_fork_tick(struct control *control);
uint64_t map_fork_deadline(const struct control *control);

#endif
