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

/* The name under which a node advertises the address of `--listener name=http,published=`. No
 * listener can have it, because of the underscore. */
#define HTTP_PUBLISHED_NAME "http_published"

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

/* Writes the addresses at which a member serves the console: the advertised and the published one,
 * as far as it has them. `out` has room for LISTENERS_MAX. Returns their number. */
size_t http_origins_of_member(const struct control *control,
                              node_id id,
                              struct client_address *out);
/* Whether `origin` is http:// or https:// at that address. All names of loopback count as one. */
bool http_origin_is_at(struct bytes origin, const char *host, uint16_t port);

#endif
