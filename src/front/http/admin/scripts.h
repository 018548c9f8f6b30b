/* GET /v1/cluster/scripts: the function libraries and the stored scripts, in pages, for a backup.
 */
#ifndef Q_FRONT_HTTP_ADMIN_SCRIPTS_H
#define Q_FRONT_HTTP_ADMIN_SCRIPTS_H

#include "front/http/routes.h"

#include <jansson.h>

/* Returns the request to group 0 for the page at `cursor`. The first page has cursor 0. */
struct request http_scripts_request(uint64_t cursor);
/* Builds the page from the reply to that request. The caller owns the result. `out_next` gets the
 * next cursor, or 0 after the last page. */
json_t *http_scripts_page(const struct request *asked, struct bytes reply, uint64_t *out_next);

void http_scripts_export(struct http_session *http, const struct http_words *words);

#endif
