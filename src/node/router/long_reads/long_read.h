/* Continues a read command whose first try was interrupted (db/machine/slice.h), such as a large
 * MGET, as a long run on a snapshot. */
#ifndef Q_NODE_ROUTER_LONG_READS_LONG_READ_H
#define Q_NODE_ROUTER_LONG_READS_LONG_READ_H

#include "node/router/long_runs/long_runs.h"

/* Takes over the request, and reads the replica's present state. `stamp` is the timestamp of the
 * entry before which an attached read stands; 0 for other reads. */
void long_read_start(struct router *router,
                     struct replica *replica,
                     struct node_request *request,
                     hlc_time stamp);

#endif
