/* GET /v1/cluster/scripts: the function libraries and the stored scripts, in pages, for a backup.
 */
#ifndef Q_FRONT_HTTP_ADMIN_HTTP_SCRIPTS_H
#define Q_FRONT_HTTP_ADMIN_HTTP_SCRIPTS_H

#include "front/http/http_routes.h"

void http_scripts_export(struct http_session *http, const struct http_words *words);

#endif
