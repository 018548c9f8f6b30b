/* The dialect `sharded`: a causally consistent store of JSON values, in shards of two or more nodes
 * (docs/reference/dialects.md).
 *
 * The keys are in the dialect's own leaderless keyspace, placed by hash modulo the number of
 * shards. Each value is stored as the JSON text that the client sent, and is returned byte for
 * byte. What clients call causal metadata is a causal token (node/context/causal.h). The view is
 * the list of nodes that clients see.
 */
#ifndef Q_COMPAT_SHARDED_FRONT_SHARDED_H
#define Q_COMPAT_SHARDED_FRONT_SHARDED_H

#include "compat/common/node/manual_placement.h"
#include "compat/common/node/own_keyspace.h"
#include "front/http/json_scan.h"
#include "front/http/session.h"

#include <jansson.h>

#define SHARDED_KEYSPACE "sharded"
/* The error text while the node has not joined the cluster, or the keyspace is being created. */
#define SHARDED_NOT_READY "The cluster is not ready; try again later"

/* How long a replica waits for writes that the client has already seen. Timeouts are checked every
 * 25 ms, and the client must get an answer within 100 ms. */
#define SHARDED_WAIT_MS 70

/* A node omits a member from the view that it reports after this much silence. */
#define SHARDED_SILENT_MS 4000

/* Texts in answers. sharded_legacy.c, which serves the dialect's older paths, matches these texts
 * to translate the answers into the older format. */
#define SHARDED_METADATA "causal-metadata"
#define SHARDED_NO_KEY   "Key does not exist"
#define SHARDED_TOO_FEW  "Not enough nodes to provide fault tolerance with requested shard count"

extern const struct http_dialect sharded_dialect;

/* Describes the initial keyspace. Consecutive founding nodes are grouped evenly into the shards. */
void sharded_describe(size_t node_count, size_t shard_count, struct own_keyspace *out_own);

/* Returns NULL until the keyspace exists. */
const struct cluster_keyspace *sharded_keyspace(const struct http_session *http);

/* Sends an answer, and takes ownership of `json`. All answers but 405 go through this function. */
void sharded_answer(struct http_session *http, int status, json_t *json);
/* {"error": text} */
void sharded_answer_error(struct http_session *http, int status, const char *text);
/* {"result": text} */
void sharded_answer_result(struct http_session *http, int status, const char *text);

/* Looks up members of the JSON body; an empty body has none. Returns false after answering with an
 * error. */
bool sharded_read_body(struct http_session *http, struct json_member *members, size_t count);

/* sharded_view.c: serves the paths below /view and /shard/. Returns false for any other path. */
bool sharded_view_serve(struct http_session *http, struct bytes path);
const char *sharded_method_name(enum http_method method);
/* sharded_change.c: changes of the view and of the shards; each answers when it is done. */
void sharded_add_node(struct http_session *http, struct bytes address);
void sharded_remove_node(struct http_session *http, struct bytes address);
void sharded_add_member(struct http_session *http,
                        const struct cluster_shard *shard,
                        struct bytes address);
void sharded_reshard(struct http_session *http, int64_t shard_count);

/* sharded_plan.c: `plan` callbacks for struct manual_placement. A plan that evicts silent nodes
 * does only that; the requested change needs another plan afterwards. */
int sharded_plan_addition(const struct node *node, node_id id, struct manual_placement *seating);
int sharded_plan_removal(const struct node *node, struct manual_placement *seating);
int sharded_plan_member(const struct node *node,
                        uint16_t index,
                        node_id id,
                        struct manual_placement *seating);
int sharded_plan_reshard(const struct node *node,
                         int64_t shard_count,
                         struct manual_placement *seating);

/* sharded_legacy.c: appends the current equivalent of a legacy path. Returns false if `path` is not
 * a legacy path. */
bool sharded_legacy_path(struct bytes path, struct buf *out_path);
/* Rewrites an answer in place into the legacy format. Returns the legacy status. */
int sharded_legacy_answer(enum http_method method, int status, json_t *json);

#endif
