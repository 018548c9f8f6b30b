/* The JSON of rolling upgrades: their progress, for GET /v1/cluster/upgrade and for `upgrade` in
 * /status, and the request to finalize. */
#ifndef Q_FRONT_HTTP_ADMIN_UPGRADE_H
#define Q_FRONT_HTTP_ADMIN_UPGRADE_H

#include "front/http/keys/fields.h"
#include "front/session/session.h"
#include "node/router/map/map_change.h"

#include <jansson.h>

/* JSON null while the node has no cluster map. The caller owns the result. */
json_t *http_upgrade_json(const struct node *node);
/* The same with `raises_rf`, for GET /v1/cluster/upgrade. The node must have a map. */
json_t *http_upgrade_page_json(const struct front *front);
/* Parses the body of a request to finalize, and adds to `kept` the keyspaces that it names and the
 * one of the node's dialect. The node must have a map. On false, `out_error` says why. */
bool http_upgrade_read_kept(const struct front *front,
                            struct bytes body,
                            struct cluster_keyspace_ids *kept,
                            struct http_fields_error *out_error);

#endif
