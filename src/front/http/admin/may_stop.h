/* GET /v1/cluster/nodes/N/may-stop: whether every shard would still take writes without N's
 * process. */
#ifndef Q_FRONT_HTTP_ADMIN_MAY_STOP_H
#define Q_FRONT_HTTP_ADMIN_MAY_STOP_H

#include "front/http/routes.h"

void http_may_stop(struct http_session *http, const struct http_words *words);

#endif
