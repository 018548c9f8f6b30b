/* The memory of a request in flight: its encoding, and its arguments, which point into that.
 *
 * A caller lends its bytes only during node_submit. From then until the request ends,
 * node_request.request borrows from the payload, so nothing on this node has to decode it again.
 */
#ifndef Q_NODE_REQUEST_REQUEST_BODY_H
#define Q_NODE_REQUEST_REQUEST_BODY_H

#include "node/request/node_request.h"

/* Encodes request->request. An earlier body, from which that may borrow, is released. */
void request_body_encode(struct node_request *request);
/* Copies the bytes from which request->request was decoded. */
void request_body_copy(struct node_request *request, struct bytes encoded);
/* Leaves request->request without arguments and token. Of its id only the size stays: an owner that
 * submits the request again sets the id again. */
void request_body_release(struct node_request *request);
/* The bytes that the body counts for among those in flight. */
size_t request_body_size(const struct node_request *request);

#endif
