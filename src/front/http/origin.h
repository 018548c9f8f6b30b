/* Keeps foreign web pages away from every HTTP port, and gives CORS permission to the web console.
 *
 * A browser lets a page send a change to any address, and names the page in the header Origin.
 * Other clients send no Origin. A page cannot read the answers of another origin, unless it points
 * its own host name at this node (DNS rebinding). The header Host then reveals that name. Such a
 * page knows no password, and with TLS it fails the certificate check.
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

/* The first check of every request on every port. Returns false after refusing it, or without an
 * answer if it must wait for its login (acl/http_access.h).
 *
 * A request without a login or TLS needs no Host, or one that is an address, a name without a dot,
 * or a name of this node. Health checks are exempt. A change needs no Origin, or one that is
 * loopback, a host that this node advertises, or a member's HTTP address. The request's own Host
 * counts too, if it is an address or a name of this node, or if the origin has https. */
bool http_origin_admits(struct http_session *http);
bool http_is_health_check(struct bytes path);

/* For every request of the native API. Adds CORS headers if the origin is a member. Returns false
 * if the request was a CORS preflight, which this function has answered. */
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
