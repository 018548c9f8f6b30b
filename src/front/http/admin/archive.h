/* HTTP routes and metrics for archivers, which continuously copy the log for point-in-time restore
 * (docs/reference/http.md). */
#ifndef Q_FRONT_HTTP_ADMIN_ARCHIVE_H
#define Q_FRONT_HTTP_ADMIN_ARCHIVE_H

#include "front/http/routes.h"

/* POST /v1/cluster/log */
void http_archive_read_log(struct http_session *http, const struct http_words *words);
/* GET /v1/cluster/archives */
void http_archive_list(struct http_session *http, const struct http_words *words);
/* PUT and DELETE /v1/cluster/archives/NAME */
void http_archive_report(struct http_session *http, const struct http_words *words);
void http_archive_retire(struct http_session *http, const struct http_words *words);

void http_archive_print_metrics(struct buf *out, const struct node *node);

#endif
