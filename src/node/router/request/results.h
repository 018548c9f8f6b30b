/* Limits the *results* that a leader holds for writes in flight: the reply of a write without
 * effect, or the log entry of a script, which contains its reply.
 *
 * A small request can have a large result, so the limit on requests' bytes does not bound them.
 * Results may take half as much as that limit, plus one result. While they do, no script that may
 * write starts, and other writes find their reply only when they are answered.
 */
#ifndef Q_NODE_ROUTER_REQUEST_RESULTS_H
#define Q_NODE_ROUTER_REQUEST_RESULTS_H

#include "node/router/request/requests.h"

bool results_have_room(const struct router *router);
/* New room goes to the parked scripts first. An ordered forward cannot wait among them, so it takes
 * any room that it finds. */
bool results_admit_script(const struct router *router, const struct node_request *request);
/* Counts `size` bytes for the request, in place of its earlier result. */
void result_charge(struct router *router, struct node_request *request, size_t size);
/* Ends the count, and frees a held reply. */
void result_release(struct router *router, struct node_request *request);

#endif
