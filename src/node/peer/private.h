/* The state of the peer subsystem. */
#ifndef Q_NODE_PEER_PRIVATE_H
#define Q_NODE_PEER_PRIVATE_H

#include "node/peer/cluster_clock.h"
#include "node/peer/peers.h"
#include "node/peer/strangers.h"

struct peering {
    struct peer **peers; /* Owned: sorted by id, without this node. */
    size_t peer_count;
    uint64_t peers_version; /* Counts changes of them. */
    struct strangers strangers;
    struct cluster_clock clock;
    struct upgrade *upgrade; /* Owned. */
};

#endif
