/* The dialect `ring`: keys on a ring of four servers, three of which hold each key, spoken in
 * Thrift (docs/reference/quorate.thrift).
 *
 * docs/reference/dialects.md has the whole contract and where it differs from the system that had
 * it first. The keys are in a leaderless keyspace of their own with a shard for each server, which
 * is the first of its three replicas. A key's place in that keyspace is the server's number and
 * then the key, so that shards are ranges of bytes: from 0 on, keys come in stretches of 64, one
 * for each server in turn.
 */
#ifndef Q_COMPAT_RING_FRONT_RING_H
#define Q_COMPAT_RING_FRONT_RING_H

#include "compat/common/node/own_keyspace.h"

#define RING_SERVERS  4
#define RING_REPLICAS 3
#define RING_STRETCH  64 /* Keys in a row that are one server's. */
#define RING_KEY_SIZE 5
/* Of a record of one server's own (ring_record.h): it ends with the server's number. */
#define RING_OWN_KEY_SIZE (RING_KEY_SIZE + 1)

struct ring_session;

/* As it is to be made: server i is the i-th of the cluster's first nodes. */
void ring_describe(struct own_keyspace *out_own);
/* NULL while the cluster has not formed. */
const struct cluster_keyspace *ring_keyspace(const struct node_context *ctx);

/* The number of the server that is a key's first replica. */
unsigned ring_first_server(int32_t key);
/* A key as the keyspace has it, and back. */
void ring_key_write(int32_t key, uint8_t out[RING_KEY_SIZE]);
int32_t ring_key_read(const uint8_t *bytes);
/* That of a server's own record. The server has it on its disk: it is beside the key, or in the
 * server's own shard when the server is no replica of the key. */
void ring_own_key_write(int32_t key, unsigned server, uint8_t out[RING_OWN_KEY_SIZE]);
bool ring_has_replica(int32_t key, unsigned server);

/* Serves ring->call: replies at once, or when the node has answered. */
void ring_serve(struct ring_session *ring);

/* ring_info.c: the two calls about all keys of a server. */
void ring_serve_info(struct ring_session *ring);
void ring_serve_hints(struct ring_session *ring);

#endif
