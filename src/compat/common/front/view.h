/* The membership list ("view") for dialects whose clients know each node by its client address,
 * HOST:PORT. The node's peer address has the same host and a port 10,000 higher, or 10,000 lower if
 * that would exceed 65,535. */
#ifndef Q_COMPAT_COMMON_FRONT_VIEW_H
#define Q_COMPAT_COMMON_FRONT_VIEW_H

#include "node/node.h"

#define VIEW_PORT_OFFSET 10000U

/* Derives the peer address from a client address. Returns false if `client` is not HOST:PORT. */
bool view_peer_address(struct bytes client, char out[NODE_ADDRESS_SIZE_MAX]);
/* Writes a member's client address: the one that it advertises, or else one derived from its peer
 * address. */
void view_client_address(const struct control *control,
                         const struct cluster_node *member,
                         char out[NODE_ADDRESS_SIZE_MAX]);
/* Returns the member in the view with that client address, or NULL. */
const struct cluster_node *view_find(const struct node_context *ctx, struct bytes client);
/* Returns whether the member is in the view: joining or normal, and not being removed. */
bool view_has(const struct cluster_node *member);

#define VIEW_REASON_SIZE_MAX 1536
/* Clients compare the whole answer that contains this text, so no details may be appended. */
#define VIEW_NO_QUORUM "no quorum for view changes"
#define VIEW_COPYING   "this node is still copying its keys; stop no other replica yet"
#define VIEW_NO_WRITES "writes are refused"
#define VIEW_SPLIT_BRAIN                                                                           \
    "split brain: these nodes founded a new cluster while a member of the older one was away. To " \
    "return to the older cluster, stop all nodes of this one and start them on empty data "        \
    "directories. To choose, restart this node with --http HOST:PORT and run quorate split-brain " \
    "status --url HOST:PORT"

/* Writes `text` to `out`, followed by the addresses of any members that cannot be reached. */
void view_name_silent(const struct node *node, const char *text, char out[VIEW_REASON_SIZE_MAX]);
/* Describes what the node waits for: joining a cluster, the members needed for a rebuild of the
 * cluster map, or the end of a split brain. `out` is empty if the node waits for nothing. Returns
 * true if it waits for a rebuild. */
bool view_explain_wait(const struct node *node, char out[VIEW_REASON_SIZE_MAX]);

#endif
