/* The dialect `partitioned`: a key-value store whose nodes stand in partitions of K replicas, and
 * whose view of nodes is changed by a request.
 *
 *   GET PUT DELETE /kvs              one key
 *   GET /kvs/get_number_of_keys      in this node's partition, and so on: partitioned_view.c
 *   PUT /kvs/view_update             a node comes or goes; answered when the keys have moved
 *
 * docs/reference/dialects.md has the whole contract. A partition is a shard of a leaderless
 * keyspace of the dialect's own, its id the shard's label, or its index in a keyspace placed by
 * mod; which replicas a shard has is said here (dialects/partitioning) and done by
 * compat/common/node/manual_placement. `causal_payload` is a token of the engine.
 */
#ifndef Q_COMPAT_PARTITIONED_FRONT_PARTITIONED_H
#define Q_COMPAT_PARTITIONED_FRONT_PARTITIONED_H

#include "compat/partitioned/front/partitioning.h"
#include "front/http/form.h"
#include "front/http/session.h"

#define PARTITIONED_KEY_MAX   250
#define PARTITIONED_VALUE_MAX ((size_t)1536 * 1024)

extern const struct http_dialect partitioned_dialect;

/* The keyspace as it is to be made of the first nodes: each K in a row are a partition. */
void partitioned_describe(struct own_keyspace *out_own, size_t node_count, uint8_t partition_size);

/* --- For the files of the dialect --- */

/* NULL while the cluster has not formed. */
const struct cluster_keyspace *partitioned_keyspace(const struct node_context *ctx);
/* As the newest map has them, or is about to. False while there is no keyspace. */
bool partitioned_read(const struct front *front, struct partitioning *out_partitions);
/* The id of the partition that has a key. */
uint16_t partitioned_id_of(const struct node_context *ctx, struct bytes key);

/* {"msg":"error","error":text}. */
void partitioned_refuse(struct http_session *http, int status, const char *text);
/* The request's body as a form. */
struct form partitioned_form(const struct http_session *http);
/* Appends a field of the request to `out`, decoded: of its body or, if it has none of that name, of
 * its query. No field is larger than PARTITIONED_VALUE_MAX. */
enum form_result partitioned_field(const struct http_session *http,
                                   const char *name,
                                   struct buf *out);

/* partitioned_keys.c: GET, PUT or DELETE of one key. */
void partitioned_serve_key(struct http_session *http);
/* partitioned_view.c: PUT /kvs/view_update. */
void partitioned_update_view(struct http_session *http, const struct partitioning *partitions);

#endif
