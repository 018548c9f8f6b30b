/* Keeps clients out of keyspaces whose restore is unfinished (core/cluster/restore_mark.h).
 *
 * The client's node decides, by its cached map: when it admits a request, and again before each
 * attempt or step of a transaction. That map may predate the restore, so a leader sends back what
 * was forwarded under such a map. The sender learns the newer map from that reply.
 */
#ifndef Q_NODE_ROUTER_REQUEST_RESTORE_GUARD_H
#define Q_NODE_ROUTER_REQUEST_RESTORE_GUARD_H

#include "core/cluster/restore_mark.h"
#include "node/context/context.h"
#include "node/router/request/router_state.h"

/* Whether the map may have a mark. The other functions need only be called then. */
static inline bool restore_guard_is_needed(const struct router *router)
{
    return router->unmarked_version != router->ctx->view.map->version;
}

/* Whether a mark covers the keyspace. If so, writes the text of the error LOADING. */
bool restore_guard_closes(struct router *router,
                          keyspace_id id,
                          char out_text[RESTORE_MARK_TEXT_SIZE]);
/* Returns true after refusing the request, which may be new or in flight, with LOADING. */
bool restore_guard_refuses(struct router *router, struct node_request *request);
/* Whether a request for `group` that was sent under that map version must be sent back. */
bool restore_guard_outdates(const struct router *router, group_id group, uint64_t map_version);

#endif
