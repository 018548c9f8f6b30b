/* Accessors of the node context for any caller: the node's identity, settings, cached map and
 * failure state. */
#ifndef Q_NODE_CONTEXT_FACTS_H
#define Q_NODE_CONTEXT_FACTS_H

#include "core/cluster/map.h"
#include "node/parts.h"
#include "store/wal/wal.h"

/* Returns the cluster id that frames to peers carry; 0 until the cluster is known. */
uint64_t node_cluster_id(const struct node_context *ctx);
/* Returns this node's id; NODE_NONE while it has none. Until the cluster is known, the id only
 * reflects the node's own bootstrap list, and frames carry NODE_NONE instead. */
node_id node_self(const struct node_context *ctx);
/* How long a request without a time-out of its own may take. */
uint32_t node_request_timeout_ms(const struct node_context *ctx);
/* The memory that one command may take on this node (db/machine/memory/meter.h); 0 = no limit. */
uint64_t node_command_memory(const struct node_context *ctx);
/* The newest cluster map this node knows; NULL before it knows its cluster. Borrowed until the next
 * event or turn. */
const struct cluster_map *node_map(const struct node_context *ctx);
/* The version gate: true once this node's map says that the cluster is finalized at
 * `cluster_version` or later. Check it before producing a newer entry, message or stored format.
 * Never check it before accepting one, because other nodes may learn of the finalization first.
 * Never check it in the state machine either. Only versions above CLUSTER_VERSION_MIN need it.
 *
 * The result is false until lifecycle_start, so also while startup reads the log.
 */
bool node_has_version(const struct node_context *ctx, uint16_t cluster_version);
struct wal *node_wal(struct node_context *ctx);
/* Returns Q_OK, or the error for which the node must stop (such as a failed log write); `out_error`
 * then has the text. */
int node_health(const struct node_context *ctx, const char **out_error);

#endif
