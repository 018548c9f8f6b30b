/* The dialect `partitioned`: a key-value store whose nodes form partitions of K replicas, and whose
 * membership (the view) is changed by client requests.
 *
 *   GET PUT DELETE /kvs           one key
 *   GET /kvs/get_number_of_keys   this and the other queries: partitioned.c
 *   PUT /kvs/view_update          adds or removes a node; answered when the keys have moved
 *
 * docs/reference/dialects.md has the whole contract. A partition is a shard of the dialect's own
 * leaderless keyspace. Its id is the shard's label, or the shard's index under modulo placement.
 * partitioning.h chooses each shard's replicas, and compat/common/node/manual_placement.h moves
 * them. The field `causal_payload` carries a causal token of the leaderless engine.
 */
#ifndef Q_COMPAT_PARTITIONED_FRONT_PARTITIONED_H
#define Q_COMPAT_PARTITIONED_FRONT_PARTITIONED_H

#include "compat/partitioned/front/partitioning.h"
#include "front/http/form.h"
#include "front/http/session.h"

#define PARTITIONED_KEY_MAX   250
#define PARTITIONED_VALUE_MAX ((size_t)1536 * 1024)

extern const struct http_dialect partitioned_dialect;

/* Describes the initial keyspace: every K consecutive founding nodes form a partition. */
void partitioned_describe(struct own_keyspace *out_own, size_t node_count, uint8_t partition_size);

/* --- For the files of the dialect --- */

/* NULL while the cluster has not formed. */
const struct cluster_keyspace *partitioned_keyspace(const struct node_context *ctx);
/* Reads the partitions from the shards' targets in the newest map. Returns false while the keyspace
 * does not exist. */
bool partitioned_read(const struct front *front, struct partitioning *out_partitions);
/* The id of the partition that has a key. */
uint16_t partitioned_id_of(const struct node_context *ctx, struct bytes key);

/* Answers with the body {"msg":"error","error":text}. */
void partitioned_refuse(struct http_session *http, int status, const char *text);
/* The request's body as a form. */
struct form partitioned_form(const struct http_session *http);
/* Appends a decoded request field to `out`. Looks in the body first, then in the query. A field may
 * have at most PARTITIONED_VALUE_MAX bytes. */
enum form_result partitioned_field(const struct http_session *http,
                                   const char *name,
                                   struct buf *out);

/* partitioned_keys.c: GET, PUT or DELETE of one key. */
void partitioned_serve_key(struct http_session *http);
/* partitioned_view.c: PUT /kvs/view_update. */
void partitioned_update_view(struct http_session *http, const struct partitioning *partitions);

#endif
