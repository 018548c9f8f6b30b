/* Requests that a web page sends, as browsers say in the header Origin.
 *
 * A page may not read from other addresses without their permission, but a name of its own can be
 * made to lead to this node (DNS rebinding): then the browser takes the node for the page's home.
 * The name it was called by gives that away. Programs that are no browser send no Origin.
 *
 * The console that one member serves talks to all the others, so pages at a member's HTTP address,
 * and no others, get that permission (CORS).
 */
#ifndef Q_FRONT_HTTP_ORIGIN_H
#define Q_FRONT_HTTP_ORIGIN_H

#include "front/http/session.h"

/* The request may change something: it has no Origin, or one at loopback, at the numeric address
 * that the request is sent to, at a host that this node tells clients as its own, at a member's
 * HTTP address, or it is the https:// origin that the request is sent to. False: answered. */
bool http_origin_may_change(struct http_session *http);

/* First, for every request: lets a page of a member read the answer. False: it was a preflight
 * request of such a page, and is answered. */
bool http_origin_share(struct http_session *http);
/* The same for an `origin` that the caller has accepted. */
bool http_origin_allow(struct http_session *http, struct bytes origin);

/* The address of a member's native HTTP interface. False: it has announced none. */
bool http_origin_of_member(const struct control *control,
                           node_id id,
                           struct client_address *out_address);
/* Whether `origin` is http:// or https:// at that address. All names of loopback count as one. */
bool http_origin_is_at(struct bytes origin, const char *host, uint16_t port);

#endif
