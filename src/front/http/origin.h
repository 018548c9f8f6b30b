/* Checks the header Origin of requests from browsers: protection against DNS rebinding, and CORS
 * for the web console.
 *
 * A browser stops a page from reading other origins without their permission. But an attacker can
 * point the page's own host name at this node (DNS rebinding), and the browser then treats the node
 * as the page's origin. The host name in the request reveals that. Clients other than browsers send
 * no Origin.
 *
 * The console that one member serves talks to all the others, so CORS permission goes to pages at a
 * member's HTTP address, and to no others.
 */
#ifndef Q_FRONT_HTTP_ORIGIN_H
#define Q_FRONT_HTTP_ORIGIN_H

#include "front/http/session.h"

/* Returns whether the request may change anything, and otherwise answers 403. It may if it has no
 * Origin, or if the origin is loopback, the numeric address that the request was sent to, a host
 * that this node advertises, a member's HTTP address, or the https:// origin that the request was
 * sent to. */
bool http_origin_may_change(struct http_session *http);

/* Call first, for every request. Adds CORS headers if the origin is a member. Returns false if the
 * request was a CORS preflight, which this function has answered. */
bool http_origin_share(struct http_session *http);
/* Adds CORS headers for an `origin` that the caller has accepted. Returns false after answering a
 * preflight. */
bool http_origin_allow(struct http_session *http, struct bytes origin);

/* Gets the address of a member's native HTTP listener. Returns false if it has advertised none. */
bool http_origin_of_member(const struct control *control,
                           node_id id,
                           struct client_address *out_address);
/* Whether `origin` is http:// or https:// at that address. All names of loopback count as one. */
bool http_origin_is_at(struct bytes origin, const char *host, uint16_t port);

#endif
