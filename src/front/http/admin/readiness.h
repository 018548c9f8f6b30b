/* The readiness routes GET /readyz and /readyz/{keyspace}, with ?level=linearizable or local. */
#ifndef Q_FRONT_HTTP_ADMIN_READINESS_H
#define Q_FRONT_HTTP_ADMIN_READINESS_H

#include "front/http/routes.h"

/* 200 when the node probe passes (node/control/health/probe.h) and the node has caught up
 * (node/control/health/readiness.h). */
void http_readiness_of_node(struct http_session *http, const struct http_words *words);
/* 200 when the probe of that keyspace passes. */
void http_readiness_of_keyspace(struct http_session *http, const struct http_words *words);

#endif
