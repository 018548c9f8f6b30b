/* Saves sending a large value to a node that has it already.
 *
 * A node with a replica *offers* its shard time with a GET that it forwards. The leader serves the
 * read as always. If the key has not changed since the offered time, it answers FORWARD_SAME
 * instead of the value, and the origin reads its own copy. If the key has changed there meanwhile,
 * or is not in memory, the origin forwards the read again, and makes no offers for a while.
 *
 * Offers begin when a shard has returned a large value, so small ones do not pay for them.
 */
#ifndef Q_NODE_ROUTER_FORWARD_OWN_COPY_H
#define Q_NODE_ROUTER_FORWARD_OWN_COPY_H

#include "node/router/request/node_request.h"

/* A shorter reply costs less to send than to look up again. */
#define OWN_COPY_BYTES_MIN 1024

struct replica;

/* Returns the time to offer with the request; 0 = none. */
hlc_time own_copy_offer(const struct router *router, const struct node_request *request);
/* Call it when the leader has answered the request with OWN_COPY_BYTES_MIN bytes or more. */
void own_copy_note_large(struct router *router, const struct node_request *request);
/* On the leader, before a forwarded read ends with `reply`: sets its `is_same` if the origin has
 * offered a copy that holds this value. */
void own_copy_compare(struct replica *replica, struct node_request *request, struct bytes reply);
/* Ends the request with the local value, now or when its turn in the pipeline comes. `answer` is
 * the rest of a FORWARD_SAME, whose version the request has already. Returns false if the request
 * must be forwarded again. */
bool own_copy_take(struct router *router, struct node_request *request, struct bytes answer);
/* Ends a read that own_copy_take has left for its turn, or makes it run again. */
void own_copy_deliver(struct router *router, struct node_request *request);

#endif
