/* The dialect `sharded`: any JSON by key, in shards of two nodes or more, causally consistent
 * (docs/reference/dialects.md).
 *
 * Its keys are in a keyspace of its own, leaderless and placed by hash modulo the number of shards.
 * Each value is the JSON text that came, and goes out as the same bytes. What the clients call
 * causal metadata is a token (node/context/causal.h).
 */
#ifndef Q_COMPAT_SHARDED_FRONT_SHARDED_H
#define Q_COMPAT_SHARDED_FRONT_SHARDED_H

#include "compat/common/node/manual_placement.h"
#include "compat/common/node/own_keyspace.h"
#include "front/http/json_scan.h"
#include "front/http/session.h"

#include <jansson.h>

#define SHARDED_KEYSPACE "sharded"
/* The node has not joined the store yet, or the store is being made. */
#define SHARDED_NOT_READY "The cluster is not ready; try again later"

/* A replica that lacks what a client has seen waits so long for it. Rounds look at the time every
 * 25 ms, and the client is to hear within 100. */
#define SHARDED_WAIT_MS 70

/* A member that was not heard for so long is not in the view, as a node has it. */
#define SHARDED_SILENT_MS 4000

/* What answers have, and the older words (sharded_legacy.c) look for. */
#define SHARDED_METADATA "causal-metadata"
#define SHARDED_NO_KEY   "Key does not exist"
#define SHARDED_TOO_FEW  "Not enough nodes to provide fault tolerance with requested shard count"

extern const struct http_dialect sharded_dialect;

/* The keyspace for that many first nodes: they are dealt to the shards in runs. */
void sharded_describe(size_t node_count, size_t shard_count, struct own_keyspace *out_own);

/* NULL before it has been made. */
const struct cluster_keyspace *sharded_keyspace(const struct http_session *http);
/* The shard of an id as clients have it: its index and one. NULL when there is none. */
const struct cluster_shard *sharded_shard(const struct http_session *http, struct bytes id);

/* Takes over `json`. All answers but 405 go this way. */
void sharded_answer(struct http_session *http, int status, json_t *json);
/* {"error": text} */
void sharded_answer_error(struct http_session *http, int status, const char *text);
/* {"result": text} */
void sharded_answer_result(struct http_session *http, int status, const char *text);

/* Finds members of the request's body; an empty body has none. False: answered. */
bool sharded_read_body(struct http_session *http, struct json_member *members, size_t count);

/* sharded_view.c: what is below /view and /shard/. False: there is no such page. */
bool sharded_view_serve(struct http_session *http, struct bytes path);
const char *sharded_method_name(enum http_method method);
/* sharded_change.c: changes of the view and of the shards; each answers when it is done. */
void sharded_add_node(struct http_session *http, struct bytes address);
void sharded_remove_node(struct http_session *http, struct bytes address);
void sharded_add_member(struct http_session *http,
                        const struct cluster_shard *shard,
                        struct bytes address);
void sharded_reshard(struct http_session *http, int64_t shard_count);

/* sharded_plan.c: each is a `plan` of struct manual_placement. When it evicts, the change is not
 * made yet.
 */
int sharded_plan_addition(const struct node *node, node_id id, struct manual_placement *seating);
int sharded_plan_removal(const struct node *node, struct manual_placement *seating);
int sharded_plan_member(const struct node *node,
                        uint16_t index,
                        node_id id,
                        struct manual_placement *seating);
int sharded_plan_reshard(const struct node *node,
                         int64_t shard_count,
                         struct manual_placement *seating);

/* sharded_legacy.c: the path of today for an older one, appended; false when it is none. */
bool sharded_legacy_path(struct bytes path, struct buf *out_path);
/* Puts an answer of today to the method into the older words. Returns its status. */
int sharded_legacy_answer(enum http_method method, int status, json_t *json);

#endif
