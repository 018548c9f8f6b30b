/* The dialect `ring`: a Thrift interface (docs/reference/quorate.thrift) to integer keys on a ring
 * of four servers, three of which hold each key.
 *
 * docs/reference/dialects.md has the whole contract and the differences from the original system.
 * The keys are in the dialect's own leaderless keyspace. It has one shard per server, and that
 * server is the first of the shard's three replicas. From key 0 on, runs of 64 consecutive keys go
 * to each server in turn. A stored key is its first server's number followed by the key, so that
 * each shard is a range of bytes.
 */
#ifndef Q_COMPAT_RING_FRONT_RING_H
#define Q_COMPAT_RING_FRONT_RING_H

#include "compat/common/node/own_keyspace.h"

#define RING_SERVERS  4
#define RING_REPLICAS 3
#define RING_STRETCH  64 /* Number of consecutive keys with the same first server. */
#define RING_KEY_SIZE 5
/* Key size of a per-server record (ring_record.h), whose key ends with the server's number. */
#define RING_OWN_KEY_SIZE (RING_KEY_SIZE + 1)

struct ring_session;

/* Describes the initial keyspace. Server i is the cluster's i-th founding node. */
void ring_describe(struct own_keyspace *out_own);
/* NULL while the cluster has not formed. */
const struct cluster_keyspace *ring_keyspace(const struct node_context *ctx);

/* The number of the server that is a key's first replica. */
unsigned ring_first_server(int32_t key);
/* Convert between a client's key and the stored key. */
void ring_key_write(int32_t key, uint8_t out[RING_KEY_SIZE]);
int32_t ring_key_read(const uint8_t *bytes);
/* Writes the stored key of a per-server record. The record must be on that server's disk, so it
 * goes in the key's shard, or in the server's own shard if the server is no replica of the key. */
void ring_own_key_write(int32_t key, unsigned server, uint8_t out[RING_OWN_KEY_SIZE]);
bool ring_has_replica(int32_t key, unsigned server);

/* Serves ring->call: replies at once, or when the node has answered. */
void ring_serve(struct ring_session *ring);

/* ring_info.c: getInfo and resendHints, which cover all keys of a server. */
void ring_serve_info(struct ring_session *ring);
void ring_serve_hints(struct ring_session *ring);

#endif
