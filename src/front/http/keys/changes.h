/* GET /v1/cluster/keyspaces/{name}/changes: what has changed in keys since a position
 * (docs/reference/http.md).
 *
 * One answer a request, at once or when there is something. With `Accept: text/event-stream` it is
 * a piece of an event stream that ends: browsers ask for the next one by themselves, and say in
 * Last-Event-ID where they were. */
#ifndef Q_FRONT_HTTP_KEYS_CHANGES_H
#define Q_FRONT_HTTP_KEYS_CHANGES_H

#include "front/http/routes.h"

void http_changes_read(struct http_session *http, const struct http_words *words);
/* The request asks this route for server-sent events. */
bool http_changes_is_event_source(const struct http_request *request);

#endif
