/* /v1/cluster/recovery: the reports and orders of `quorate recover zone`
 * (node/offline/failover/survivor.h). Both routes concern only this node, and need no majority. */
#ifndef Q_FRONT_HTTP_ADMIN_RECOVERY_H
#define Q_FRONT_HTTP_ADMIN_RECOVERY_H

#include "front/http/routes.h"

void http_recovery_report(struct http_session *http, const struct http_words *words);
void http_recovery_obey(struct http_session *http, const struct http_words *words);

#endif
