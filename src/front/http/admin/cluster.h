/* The administrative routes under /v1/cluster, which show and change the cluster
 * (docs/reference/http.md).
 *
 *   GET    /v1/cluster                    the cluster map, and this node's view of the others
 *   POST   /v1/cluster/nodes              {"address"}: invites a waiting node
 *   POST   /v1/cluster/nodes/N/drain      moves its replicas away; resume undoes that
 *   POST   /v1/cluster/nodes/N/remove     drains the node, and then removes it
 *   POST   /v1/cluster/nodes/N/waive      replicas with a cut log stop waiting for the node
 *   POST   /v1/cluster/nodes/N/replace    {"address"}: that node takes N's place
 *   POST   /v1/cluster/keyspaces          {"name", ...}
 *   PATCH  /v1/cluster/keyspaces/NAME     the settings to change
 *   DELETE /v1/cluster/keyspaces/NAME     ?force=true: even if it has keys
 *   GET    /v1/cluster/upgrade            the cluster version, and what each member supports
 *   POST   /v1/cluster/upgrade/finalize   raises it, if all members support this node's
 *
 * Backup snapshots are in front/http/admin/backup_snapshot.h. Any node accepts a change and
 * forwards it to group 0 (node/router/map/map_change.h). The connection waits for the answer, but
 * the event loop does not. If a concurrent change made the command stale, it is rebuilt from the
 * new map a limited number of times.
 */
#ifndef Q_FRONT_HTTP_ADMIN_CLUSTER_H
#define Q_FRONT_HTTP_ADMIN_CLUSTER_H

#include "front/http/routes.h"
#include "node/control/health/local_status.h"

#include <jansson.h>

struct http_change;
struct http_keyspace;

/* Parses the body with http_keyspace_read. Returns false after answering with an error. */
bool http_cluster_read_keyspace(struct http_session *http,
                                bool is_new,
                                struct http_keyspace *out_keyspace);

/* Handlers for the route table. */
void http_cluster_map(struct http_session *http, const struct http_words *words);
void http_cluster_events(struct http_session *http, const struct http_words *words);
void http_cluster_conflicts(struct http_session *http, const struct http_words *words);
void http_cluster_invite(struct http_session *http, const struct http_words *words);
void http_cluster_replace(struct http_session *http, const struct http_words *words);
void http_cluster_drain(struct http_session *http, const struct http_words *words);
void http_cluster_remove(struct http_session *http, const struct http_words *words);
void http_cluster_resume(struct http_session *http, const struct http_words *words);
/* Concerns only this node, and needs no majority (node/control/lifecycle/cut_log.h). */
void http_cluster_waive(struct http_session *http, const struct http_words *words);
/* PUT sets the eviction or the pin, DELETE takes it away. */
void http_cluster_evict(struct http_session *http, const struct http_words *words);
void http_cluster_pin(struct http_session *http, const struct http_words *words);
void http_cluster_create_keyspace(struct http_session *http, const struct http_words *words);
void http_cluster_alter_keyspace(struct http_session *http, const struct http_words *words);
void http_cluster_drop_keyspace(struct http_session *http, const struct http_words *words);
void http_cluster_upgrade(struct http_session *http, const struct http_words *words);
void http_cluster_finalize(struct http_session *http, const struct http_words *words);
void http_cluster_backed_up(struct http_session *http, const struct http_words *words);

/* Returns the JSON of /status (status.c). The caller owns the JSON of this and the other pages. */
json_t *http_status_json(const struct front *front);
/* Returns the JSON of GET /v1/cluster (cluster_page.c). The node must have a map. */
json_t *http_cluster_json(const struct front *front);
/* Returns a keyspace's JSON, as in /v1/cluster and /status. The caller owns the result. */
json_t *http_keyspace_json(const struct control *control,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *keyspace);
/* Returns whether this node has a cluster map, and otherwise answers 503. */
bool http_cluster_is_known(struct http_session *http);
/* Checks the body's type and size for a change, and that the node has a map. Returns false after
 * answering with an error. */
bool http_cluster_may_change(struct http_session *http);
/* The part of http_cluster_may_change that checks the body's type. */
bool http_cluster_has_json(struct http_session *http);
/* GET /v1/cluster/events */
json_t *http_events_json(const struct front *front);
/* GET /v1/cluster/conflicts (conflicts.c) */
json_t *http_conflicts_json(const struct front *front);

#endif
