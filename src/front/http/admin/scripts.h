/* GET /v1/cluster/scripts: the function libraries and the stored scripts, in pages, for a backup.
 */
#ifndef Q_FRONT_HTTP_ADMIN_SCRIPTS_H
#define Q_FRONT_HTTP_ADMIN_SCRIPTS_H

#include "front/http/routes.h"

#include <jansson.h>

/* The read of group 0 for the page at a cursor. The first is 0. */
struct request http_scripts_request(uint64_t cursor);
/* The page for its reply, which the caller owns. *out_next is 0 on the last one. */
json_t *http_scripts_page(const struct request *asked, struct bytes reply, uint64_t *out_next);

void http_scripts_export(struct http_session *http, const struct http_words *words);

#endif
