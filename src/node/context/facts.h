/* What any caller may ask of the context: the identity, the cached map and the failure of a node.
 */
#ifndef Q_NODE_CONTEXT_FACTS_H
#define Q_NODE_CONTEXT_FACTS_H

#include "core/cluster/map.h"
#include "node/parts.h"
#include "store/wal/wal.h"

/* What frames to peers are sealed with; 0 until the cluster is known. */
uint64_t node_cluster_id(const struct node_context *ctx);
/* This node's number; NODE_NONE while it has none. Until the cluster is known it is that of its own
 * list only, and frames say NODE_NONE. */
node_id node_self(const struct node_context *ctx);
/* How long a request without a time-out of its own may take. */
uint32_t node_request_timeout_ms(const struct node_context *ctx);
/* The memory that one command may take on this node (db/machine/memory/meter.h); 0 = any. */
uint64_t node_command_memory(const struct node_context *ctx);
/* The newest cluster map this node knows; NULL before it knows its cluster. Borrowed until the next
 * event or turn. */
const struct cluster_map *node_map(const struct node_context *ctx);
/* The version gate: true once this node's map says that the cluster is finalized at that version or
 * a later one. Ask it before producing a newer entry, message or stored format. Never ask it before
 * accepting one (other nodes may learn of the finalization first) or in the state machine.
 * It is false until groups_start, so also while a start reads the log. */
bool node_has_version(const struct node_context *ctx, uint16_t cluster_version);
struct wal *node_wal(struct node_context *ctx);
/* Q_OK, or why the node must stop (failed log); `error` then has the text. */
int node_health(const struct node_context *ctx, const char **out_error);

#endif
