/* Who is in the cluster, for dialects whose clients know a node by one address, HOST:PORT, the one
 * that they talk to. The others find that node on the same host, 10,000 ports up, or down where
 * there are none.
 */
#ifndef Q_COMPAT_COMMON_FRONT_VIEW_H
#define Q_COMPAT_COMMON_FRONT_VIEW_H

#include "node/node.h"

#define VIEW_PORT_OFFSET 10000U

/* The peer address of a client's one. False: it is none. */
bool view_peer_address(struct bytes client, char out[NODE_ADDRESS_SIZE_MAX]);
/* Where clients find a member: as it said itself, or else what follows from its peer address. */
void view_client_address(const struct control *control,
                         const struct cluster_node *member,
                         char out[NODE_ADDRESS_SIZE_MAX]);
/* The member that clients find at that address, and that is not on its way out; NULL when there is
 * none. */
const struct cluster_node *view_find(const struct node_context *ctx, struct bytes client);
/* Is it in the view: a member that is to stay? */
bool view_has(const struct cluster_node *member);

#define VIEW_REASON_SIZE_MAX 1536
/* Clients compare the whole answer that has this text, so nothing is added to it. */
#define VIEW_NO_QUORUM "no quorum for view changes"
#define VIEW_COPYING   "this node is still copying its keys; stop no other replica yet"
#define VIEW_NO_WRITES "writes are refused"
#define VIEW_SPLIT_BRAIN                                                                           \
    "split brain: these nodes founded a new cluster while a member of the older one was away. To " \
    "return to the older cluster, stop all nodes of this one and start them on empty data "        \
    "directories. To choose, restart this node with --http HOST:PORT and run quorate split-brain " \
    "status --url HOST:PORT"

/* `text`, followed by the addresses of the members that cannot be reached, if there are any. */
void view_name_silent(const struct node *node, const char *text, char out[VIEW_REASON_SIZE_MAX]);
/* What the node waits for before it is in a cluster, or before the map can be rebuilt, with the
 * members that are missing, or that there is a split brain; empty when it waits for nothing. True:
 * for a rebuild. */
bool view_explain_wait(const struct node *node, char out[VIEW_REASON_SIZE_MAX]);

#endif
