/* Tells the network layer which connections a node wants, and to which addresses. */
#ifndef Q_NODE_LINKS_LINKS_H
#define Q_NODE_LINKS_LINKS_H

#include "base/ids.h"
#include "node/links/peer_health.h"
#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

/* Peer address of a member (host:port), this one included; NULL when there is no such node. */
const char *node_address(const struct links *links, node_id id);
/* Returns a counter that changes whenever a link is added, is removed, or gets another address. */
uint64_t links_peers_version(const struct links *links);

/* A connection that the node wants to have. */
struct node_link {
    node_id id;          /* A member's id, or an id from LINK_NONMEMBER_FIRST on. */
    const char *address; /* host:port; borrowed until the peers change. */
    bool connected;      /* As last reported by node_peer_changed. */
};

/* The links by index, in order of id: all other members, and any nonmembers. They change only
 * together with links_peers_version. */
size_t node_link_count(const struct links *links);
void node_link_at(const struct links *links, size_t place, struct node_link *out_link);

#endif
