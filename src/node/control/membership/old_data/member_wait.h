/* Decides when a member may open a data directory whose cluster is below CLUSTER_VERSION_MIN.
 *
 * DESIGN Opening ends the way back to the old release, and the node's messages then stop peers that
 * still run it. So the member first waits, without a node, until one of these holds:
 * - Every other member has lately shown that it runs this release too. Silence is not consent.
 * - A message's header says that the cluster is at CLUSTER_VERSION_MIN or later: a peer has stopped
 *   waiting, or the previous release has been finalized.
 *
 * A member's stored map may lack newer members, so it leaves the decision to a peer with a newer
 * map. An empty node at a member's address answers for that member, whose directory is gone.
 *
 * While it waits, the member repeats two messages that every release knows or drops, and that state
 * no newer cluster version than its directory has. PEER_VERSION lets the previous release be
 * finalized. PEER_JOIN tells its address, which may have changed, and makes a running cluster tell
 * a removed node so.
 *
 * No I/O. The caller sends the announcements to all addresses that may be a member's.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_OLD_DATA_MEMBER_WAIT_H
#define Q_NODE_CONTROL_MEMBERSHIP_OLD_DATA_MEMBER_WAIT_H

#include "base/os/buf.h"
#include "core/cluster/epoch.h"
#include "node/context/identity.h"
#include "node/links/peer_message.h"

#define MEMBER_WAIT_ANNOUNCE_MS 200
/* How long a message tells which release its sender runs. */
#define MEMBER_WAIT_VALID_MS 2000

/* The members that the operator has said not to wait for. */
struct absent_members {
    bool is_all;
    struct node_set named;
};

struct awaited_member {
    uint64_t new_until_ms; /* Until then it counts as running this release. */
    uint64_t old_until_ms; /* Until then it counts as running an older one. */
    uint64_t map_version;  /* Of its stored map. */
};

struct member_wait {
    /* Set by the caller, who zeroes the rest. */
    const struct cluster_map *map; /* Borrowed: the stored map, which has this member. */
    struct identity identity;
    struct cluster_address address; /* The member's peer address now. */
    uint16_t data_version;          /* Of the directory. */
    struct absent_members absent;

    bool is_upgraded;                                 /* The cluster has gone ahead. */
    struct awaited_member members[CLUSTER_NODES_MAX]; /* Indexed like map->nodes. */
};

/* Parses "", "all", or node numbers with commas between them. False if the text is none of them. */
bool absent_members_parse(struct bytes text, struct absent_members *out_absent);

/* Appends an announcement with its header. `type` is PEER_VERSION or PEER_JOIN. */
void member_wait_announce(const struct member_wait *wait,
                          enum peer_message_type type,
                          struct buf *out);
/* Takes any message from any sender. Returns true if it tells the address of a member. */
bool member_wait_receive(struct member_wait *wait,
                         uint64_t now_ms,
                         node_id from,
                         uint64_t cluster_id,
                         struct bytes message,
                         struct cluster_address *out_address);
/* Whether the directory may be opened. If not, appends the members that it waits for to `why`. */
bool member_wait_is_over(const struct member_wait *wait, uint64_t now_ms, struct buf *why);

#endif
