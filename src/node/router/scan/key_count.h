/* Counts the keys of a shard or slot, from the stored count or by a background scan, and answers a
 * shard's part of a census (census.h).
 *
 * A shard's *mark* stays the same only while clients cannot change its keys. It has none while
 * other shards may show writes or keys that it does not know of. OP_CENSUS has the sender's map
 * version in `b`, and answers nil unless the shard has a mark, and the one given if that is not
 * empty. Otherwise:
 *
 *   arguments        reply
 *   none             the mark
 *   mark             the number of keys
 *   mark, pattern    the keys that match; their encoded size instead if that exceeds `a`
 */
#ifndef Q_NODE_ROUTER_SCAN_KEY_COUNT_H
#define Q_NODE_ROUTER_SCAN_KEY_COUNT_H

#include "node/router/request/requests.h"

/* Starts counting the keys that exist now and have not expired by shard time. */
void key_count_begin(struct router *router, struct machine *machine, struct node_request *request);
void key_count_start(struct router *router, struct replica *replica, struct node_request *request);

#endif
