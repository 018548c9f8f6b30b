/* Prints the progress of a rolling upgrade as JSON, for GET /v1/cluster/upgrade and for `upgrade`
 * in /status. */
#ifndef Q_FRONT_HTTP_ADMIN_UPGRADE_H
#define Q_FRONT_HTTP_ADMIN_UPGRADE_H

#include "front/session/session.h"

#include <jansson.h>

/* JSON null while the node has no cluster map. The caller owns the result. */
json_t *http_upgrade_json(const struct node *node);
void http_upgrade_print(struct buf *out, const struct front *front);

#endif
