/* GET /v1/{keyspace}: its keys, and with ?values=1 what they hold (docs/reference/http.md).
 *
 * A page at a time, as one JSON document; or with `Accept: application/x-ndjson` all of them, a
 * line each, while the client reads. What is in memory is a page or two, however many keys there
 * are and however slow the client is: the node is asked for the next one when the last is nearly
 * written. With ?snapshot=1 the pages of lines come from one snapshot
 * (node/router/scan/scan_snapshot.h).
 */
#ifndef Q_FRONT_HTTP_KEYS_SCAN_H
#define Q_FRONT_HTTP_KEYS_SCAN_H

#include "front/http/routes.h"

void http_scan_read(struct http_session *http, const struct http_words *words);

#endif
