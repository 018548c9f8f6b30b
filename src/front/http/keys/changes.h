/* GET /v1/cluster/keyspaces/{name}/changes: lists the keys that have changed since a position
 * (docs/reference/http.md).
 *
 * Each request gets one answer, either at once or when there is a change. With `Accept:
 * text/event-stream` the answer is a finite piece of an event stream. Browsers request the next
 * piece automatically, and send their position in Last-Event-ID.
 */
#ifndef Q_FRONT_HTTP_KEYS_CHANGES_H
#define Q_FRONT_HTTP_KEYS_CHANGES_H

#include "front/http/routes.h"

void http_changes_read(struct http_session *http, const struct http_words *words);
/* Returns whether the request asks this route for server-sent events. */
bool http_changes_is_event_source(const struct http_request *request);

#endif
