/* The links as the network layer sees them: which connections a node wants, and to whom. */
#ifndef Q_NODE_LINKS_LINKS_H
#define Q_NODE_LINKS_LINKS_H

#include "base/ids.h"
#include "node/links/peer_health.h"
#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

/* Peer address of a member (host:port), this one included; NULL when there is no such node. */
const char *node_address(const struct links *links, node_id id);
/* Changes whenever a node comes, goes, or has another address. */
uint64_t links_peers_version(const struct links *links);

/* A connection that the node wants to have. */
struct node_link {
    node_id id;          /* Of a node, or from LINK_NONMEMBER_FIRST on. */
    const char *address; /* host:port; borrowed until the peers change. */
    bool connected;      /* As far as the node was told (node_peer_changed). */
};

/* By place, in order of id: all other members, and now and then a nonmember. They change only
 * together with links_peers_version. */
size_t node_link_count(const struct links *links);
void node_link_at(const struct links *links, size_t place, struct node_link *out_link);

#endif
