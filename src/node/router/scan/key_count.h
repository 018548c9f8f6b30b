/* Counts the keys of a shard or slot, from the stored count or by a background scan. */
#ifndef Q_NODE_ROUTER_SCAN_KEY_COUNT_H
#define Q_NODE_ROUTER_SCAN_KEY_COUNT_H

#include "node/router/request/requests.h"

/* Starts counting the keys that exist now and have not expired by shard time. */
void key_count_begin(struct router *router, struct machine *machine, struct node_request *request);
void key_count_start(struct router *router, struct replica *replica, struct node_request *request);

#endif
