/* Manages the memory (the *body*) of a request in flight.
 *
 * A caller lends its bytes only during router_submit. From then until the request ends,
 * node_request.request borrows from the request's encoding, so nothing on this node has to decode
 * it again. A small read keeps its arguments in the request itself, and is encoded only if it is
 * forwarded.
 */
#ifndef Q_NODE_ROUTER_REQUEST_REQUEST_BODY_H
#define Q_NODE_ROUTER_REQUEST_REQUEST_BODY_H

#include "node/router/request/node_request.h"

/* Copies what request->request borrows from the caller. The request must not have a body. */
void request_body_take(struct node_request *request);
/* The request's encoding, valid until its body changes. */
struct payload *request_body_payload(struct node_request *request);
/* Bytes of a body that has an encoding. */
size_t request_body_size(const struct node_request *request);
/* Encodes request->request as the new body. An earlier body, from which request->request may
 * borrow, is released afterwards. */
void request_body_encode(struct node_request *request);
/* Copies the bytes from which request->request was decoded. */
void request_body_copy(struct node_request *request, struct bytes encoded);
/* Releases the body, leaving request->request without arguments and token. Only the size of its
 * request id stays, so an owner that submits the request again must set the id again. */
void request_body_release(struct node_request *request);

#endif
