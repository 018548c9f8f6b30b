/* Requests that a web page sends, as browsers say in the header Origin.
 *
 * A page may not read from other addresses without their permission, but a name of its own can be
 * made to lead to this node (DNS rebinding): then the browser takes the node for the page's home.
 * The name it was called by gives that away. Programs that are no browser send no Origin.
 */
#ifndef Q_FRONT_HTTP_HTTP_ORIGIN_H
#define Q_FRONT_HTTP_HTTP_ORIGIN_H

#include "front/http/http_session.h"

/* The request may change something: it has no Origin, or one at a numeric address, at localhost or
 * at a host that this node tells clients as its own. False: answered. */
bool http_origin_may_change(struct http_session *http);

#endif
