/* The private state of a node's links to its peers. */
#ifndef Q_NODE_LINKS_PRIVATE_H
#define Q_NODE_LINKS_PRIVATE_H

#include "node/links/cluster_clock.h"
#include "node/links/nonmembers.h"
#include "node/links/peers.h"

struct upgrade {
    /* The data directory's version. The cluster is known, from the map or from a peer's header, to
     * be finalized at least at this version. */
    uint16_t version;
    uint64_t announce_at_ms;
};

struct links {
    struct node_context *ctx; /* Borrowed. */
    struct links_events events;

    struct peer **peers; /* Owned: sorted by id, without this node. */
    size_t peer_count;
    uint64_t peers_version; /* Counts changes of the peers and the nonmembers. */
    struct nonmembers nonmembers;
    struct cluster_clock clock;
    struct upgrade upgrade;
    struct pieces *pieces;         /* Owned. */
    struct broadcasts *broadcasts; /* Owned. */
    bool is_stopping;
};

#endif
