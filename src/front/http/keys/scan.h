/* GET /v1/{keyspace}: lists the keys, and with ?values=1 their values (docs/reference/http.md).
 *
 * The answer is one page as a JSON document, or with `Accept: application/x-ndjson` a stream of all
 * keys, one per line. A stream holds only a page or two in memory, however many keys there are and
 * however slow the client is: the next page is requested when the last is nearly sent. With
 * ?snapshot=1 all pages of a stream come from one snapshot (node/router/scan/scan_snapshot.h).
 */
#ifndef Q_FRONT_HTTP_KEYS_SCAN_H
#define Q_FRONT_HTTP_KEYS_SCAN_H

#include "front/http/routes.h"

void http_scan_read(struct http_session *http, const struct http_words *words);

#endif
