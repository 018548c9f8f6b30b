/* A surviving node's side of `quorate recover zone` (coordinator.h): it reports, and obeys orders.
 *
 * The node stores an order and fails, and its owner starts it again if node_restarts_for_failover
 * says so (control/disaster/failover.h). So an order takes effect in one way, at a start, whether
 * or not the process has crashed in between.
 */
#ifndef Q_NODE_OFFLINE_FAILOVER_SURVIVOR_H
#define Q_NODE_OFFLINE_FAILOVER_SURVIVOR_H

#include "node/control/disaster/failover.h"
#include "node/control/disaster/recover.h"
#include "node/node.h"

/* Appends the node's encoded report (report.h), or nothing if it has no cluster or has failed. */
void failover_report(struct node *node, struct buf *out);
/* Returns Q_OK once the encoded order is durable, also if it was before. Otherwise `error` has a
 * message, and the result is Q_EPROTO (malformed), Q_EAGAIN (the node has no cluster, or is about
 * to restart), Q_EINVAL (refused) or a disk error. */
int failover_obey(struct node *node, struct bytes order, char *error, size_t error_size);
/* Applies the plan of a stored APPLY order, unless that is done. Call it before every node_start.
 * Returns Q_OK, or an error with a message. */
int failover_finish(const struct recover_disk *disk, char *error, size_t error_size);

#endif
