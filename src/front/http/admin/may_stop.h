/* GET /v1/cluster/nodes/N/may-stop: reports whether every shard would still accept writes if node
 * N's process stopped. */
#ifndef Q_FRONT_HTTP_ADMIN_MAY_STOP_H
#define Q_FRONT_HTTP_ADMIN_MAY_STOP_H

#include "front/http/routes.h"

void http_may_stop(struct http_session *http, const struct http_words *words);

#endif
