/* Reports split brain over HTTP: other clusters that share a peer address with this one, and
 * --cluster lists that were ignored. Also lets the operator choose which cluster to keep
 * (node/control/membership/split_brain.h). */
#ifndef Q_FRONT_HTTP_ADMIN_SPLIT_BRAIN_H
#define Q_FRONT_HTTP_ADMIN_SPLIT_BRAIN_H

#include "front/http/admin/findings.h"
#include "front/http/routes.h"
#include "front/session/session.h"

#include <jansson.h>

/* Adds cluster_id, former_clusters, refuses_writes, foreign_clusters and ignored_list to a status
 * document. */
void http_split_brain_add(json_t *status, const struct front *front);
void http_split_brain_add_findings(struct status_findings *findings, const struct node *node);
void http_split_brain_print_metrics(struct buf *out, const struct node *node);
/* POST /v1/cluster/split-brain/keep */
void http_split_brain_keep(struct http_session *http, const struct http_words *words);

#endif
