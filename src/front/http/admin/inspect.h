/* Read-only routes that show one node's view in detail (docs/reference/http.md). None of them asks
 * another node, so they answer during a partition.
 */
#ifndef Q_FRONT_HTTP_ADMIN_INSPECT_H
#define Q_FRONT_HTTP_ADMIN_INSPECT_H

#include "front/http/routes.h"

#include <jansson.h>

/* shard.c: GET /v1/cluster/shards/ID and /v1/cluster/lag. */
void http_inspect_shard(struct http_session *http, const struct http_words *words);
void http_inspect_lag(struct http_session *http, const struct http_words *words);

/* placement.c: GET /v1/cluster/keyspaces/NAME/placement and /locate. */
void http_inspect_placement(struct http_session *http, const struct http_words *words);
void http_inspect_locate(struct http_session *http, const struct http_words *words);

/* diagnosis.c: GET /v1/cluster/doctor and /v1/cluster/history. */
void http_inspect_doctor(struct http_session *http, const struct http_words *words);
void http_inspect_history(struct http_session *http, const struct http_words *words);
/* load.c: GET /v1/cluster/slowlog, /v1/cluster/top-keys and /v1/cluster/top-users. */
void http_inspect_slow_log(struct http_session *http, const struct http_words *words);
void http_inspect_top_keys(struct http_session *http, const struct http_words *words);
void http_inspect_top_users(struct http_session *http, const struct http_words *words);
/* The encoded key, or null if the session may not read it. The caller owns the result. */
json_t *http_inspect_key(const struct session *session, keyspace_id keyspace, struct bytes key);

/* forecast.c: POST /v1/cluster/keyspaces/NAME/forecast. */
void http_inspect_forecast(struct http_session *http, const struct http_words *words);
/* GET /v1/cluster/profile/locate */
void http_inspect_locate_in_profile(struct http_session *http, const struct http_words *words);
/* GET /v1/cluster/keyspaces/{name}/copy */
void http_inspect_copy(struct http_session *http, const struct http_words *words);
/* GET /v1/cluster/shards/{shard}/trace */
void http_inspect_trace(struct http_session *http, const struct http_words *words);

/* Parses the id of a shard or of group 0. Returns false after answering with an error. */
bool http_inspect_find_group(struct http_session *http, struct bytes text, group_id *out_group);
/* Appends the key in the query parameter `for`. Returns false after answering with an error. */
bool http_inspect_read_key(struct http_session *http, struct buf *out_key);

#endif
