/* The scripted peers of a rig (rig.h), and the mail between them and its node. A peer keeps no log
 * or state, and answers just what lets the node found its cluster, follow and lead. */
#ifndef Q_SIM_CRASH_RIG_PEERS_H
#define Q_SIM_CRASH_RIG_PEERS_H

#include "sim/crash/rig.h"

/* What all wall clocks show when the rig's own time is 0. */
#define RIG_WALL_BASE_MS UINT64_C(1700000000000)

struct letter {
    struct list link;
    node_id from;
    node_id to;
    size_t size;
    uint8_t body[];
};

/* Queues a copy of the message as a struct letter. */
void rig_post(struct rig *rig, node_id from, node_id to, struct bytes body);
/* Lets the addressed peer handle a message, unless it is mute. */
void rig_peer_hears(struct rig *rig, const struct letter *letter);
void rig_set_address(char out[NODE_ADDRESS_SIZE_MAX], node_id id);
/* Initializes a peer's boot state, as if its disk held `map` (which may be NULL). */
void rig_boot_peer(struct rig *rig, node_id id, const struct cluster_genesis *map);
/* Lets the peers send the hellos that are due. */
void rig_tick_peers(struct rig *rig);

#endif
