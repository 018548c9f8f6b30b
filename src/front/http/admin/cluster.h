/* /v1/cluster: how administration sees and changes the cluster (docs/reference/http.md).
 *
 *   GET    /v1/cluster                     the cluster map, and what this node knows of the others
 *   POST   /v1/cluster/nodes               {"address"}: a node that waits for an invitation joins
 *   POST   /v1/cluster/nodes/N/drain       what it holds is moved away; resume takes that back
 *   POST   /v1/cluster/nodes/N/remove      likewise, and then it leaves
 *   POST   /v1/cluster/nodes/N/replace     {"address"}: that node takes its place
 *   POST   /v1/cluster/keyspaces           {"name", ...}
 *   PATCH  /v1/cluster/keyspaces/NAME      what is to be different
 *   DELETE /v1/cluster/keyspaces/NAME      ?force=true: whatever is in it
 *   GET    /v1/cluster/upgrade             the cluster version, and what each member supports
 *   POST   /v1/cluster/upgrade/finalize    raises it, if all members support this node's
 *
 * Cuts of shards are front/http/admin/backup_snapshot's. A change goes to group 0 from whichever
 * node is asked (node/router/map_change); the connection waits for its answer, the loop does not.
 * When somebody else changed the same thing meanwhile it is decided again on the new map, some
 * times.
 */
#ifndef Q_FRONT_HTTP_ADMIN_CLUSTER_H
#define Q_FRONT_HTTP_ADMIN_CLUSTER_H

#include "front/http/routes.h"
#include "node/control/health/local_status.h"

#include <jansson.h>

struct http_change;
struct http_keyspace;

/* As http_keyspace_read of the body, within the cluster version. False: answered. */
bool http_cluster_read_keyspace(struct http_session *http,
                                bool is_new,
                                struct http_keyspace *out_keyspace);

/* What the rows of the table of routes point at. */
void http_cluster_map(struct http_session *http, const struct http_words *words);
void http_cluster_events(struct http_session *http, const struct http_words *words);
void http_cluster_conflicts(struct http_session *http, const struct http_words *words);
void http_cluster_invite(struct http_session *http, const struct http_words *words);
void http_cluster_replace(struct http_session *http, const struct http_words *words);
void http_cluster_drain(struct http_session *http, const struct http_words *words);
void http_cluster_remove(struct http_session *http, const struct http_words *words);
void http_cluster_resume(struct http_session *http, const struct http_words *words);
/* PUT sets the eviction or the pin, DELETE takes it away. */
void http_cluster_evict(struct http_session *http, const struct http_words *words);
void http_cluster_pin(struct http_session *http, const struct http_words *words);
void http_cluster_create_keyspace(struct http_session *http, const struct http_words *words);
void http_cluster_alter_keyspace(struct http_session *http, const struct http_words *words);
void http_cluster_drop_keyspace(struct http_session *http, const struct http_words *words);
void http_cluster_upgrade(struct http_session *http, const struct http_words *words);
void http_cluster_finalize(struct http_session *http, const struct http_words *words);
void http_cluster_snapshot(struct http_session *http, const struct http_words *words);
void http_cluster_backed_up(struct http_session *http, const struct http_words *words);
void http_cluster_snapshot_show(struct http_session *http, const struct http_words *words);
void http_cluster_snapshot_close(struct http_session *http, const struct http_words *words);
void http_cluster_snapshot_records(struct http_session *http, const struct http_words *words);
void http_cluster_snapshot_slots(struct http_session *http, const struct http_words *words);

/* Appends the JSON of GET /v1/cluster (cluster_page.c). The map is known. */
void http_cluster_print(struct buf *out, const struct front *front);
/* A keyspace, as that page and /status have it. The caller owns the result. */
json_t *http_keyspace_json(const struct control *control,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *keyspace);
/* This node has a cluster map. False: answered. */
bool http_cluster_is_known(struct http_session *http);
/* Whether type and size of the body are those of a change, and there is a map. False: answered. */
bool http_cluster_may_change(struct http_session *http);
/* GET /v1/cluster/events */
void http_events_print(struct buf *out, const struct front *front);
/* GET /v1/cluster/conflicts (conflicts.c) */
void http_conflicts_print(struct buf *out, const struct front *front);

#endif
