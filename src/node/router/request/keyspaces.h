/* Keyspace lookups: which keyspaces exist, what they allow, and which group has a key.
 *
 * A request names its keyspace by id. Ids are never reused, so a client of a dropped keyspace gets
 * an error even if a new one has the same name or number. All answers come from the cached cluster
 * map, which may be out of date. */
#ifndef Q_NODE_ROUTER_REQUEST_KEYSPACES_H
#define Q_NODE_ROUTER_REQUEST_KEYSPACES_H

#include "base/bytes.h"
#include "core/cluster/map.h"
#include "core/cluster/restore_mark.h"
#include "db/reply_outcome.h"
#include "node/parts.h"

/* Lookups return NULL if there is no such keyspace. KEYSPACE_NONE means keyspace 0, a connection's
 * default. The result is valid until the node's next event or turn. */
const struct cluster_keyspace *node_keyspace(const struct node_context *ctx, keyspace_id id);
/* CLUSTER_NUMBER_NONE matches no keyspace. */
const struct cluster_keyspace *node_keyspace_by_number(const struct node_context *ctx,
                                                       uint16_t number);
/* A provisional keyspace (created by SELECT and never written to) is found by its number only. */
const struct cluster_keyspace *node_keyspace_by_name(const struct node_context *ctx,
                                                     struct bytes name);

/* The keyspaces in order of id, omitting the unnamed successors that a leaderless reshard fills
 * (core/cluster/map.h). */
size_t node_keyspace_count(const struct node_context *ctx);
const struct cluster_keyspace *node_keyspace_at(const struct node_context *ctx, size_t place);

/* The error for a missing keyspace, and its static text. */
const char *node_keyspace_missing(const struct node_context *ctx,
                                  keyspace_id id,
                                  enum error_code *out_error);

/* The group that has the key. The keyspace must exist. */
group_id node_group_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key);
/* The group that has the slot. The keyspace must be placed by hash slots. */
group_id node_group_of_slot(const struct node_context *ctx, keyspace_id keyspace, uint16_t slot);
#define SLOTS_ARE_SPLIT "with prefix rules a hash slot has keys in several shards: use SCAN"
/* The key's placement point (core/cluster/placement). Keys with equal points share a group through
 * any reshard. The point is the slot with hash slots, and 0 with one shard. The keyspace must
 * exist. */
uint64_t node_point_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key);

/* Whether the keyspace has several shards, or is being resharded. */
static inline bool keyspace_has_several_shards(const struct cluster_keyspace *keyspace)
{
    return keyspace->shard_count > 1 || keyspace->next_count > 0;
}

/* Whether the keyspace supports transactions across shards. `keyspace` may be NULL. */
bool keyspace_crosses_shards(const struct cluster_keyspace *keyspace);
/* Whether the keys of an atomic operation must be in one slot. */
bool keyspace_has_slot_rule(const struct cluster_keyspace *keyspace);

/* A value for the field `a` of OP_DBSIZE, in a Raft keyspace. The reply is
 * then [keys, keys that will expire], which is an estimate where counting would take a scan. */
#define DBSIZE_AT_ONCE 1
/* A value for the field `a` of OP_DBSIZE, in a Raft keyspace at cluster version 8. The reply is
 * then [live bytes, those of keys with a TTL], as an eviction policy would count them. It takes a
 * scan. */
#define DBSIZE_LIVE_BYTES 2

/* keyspace_note_cross_slot notes that an atomic operation has used keys of several slots.
 * node/router/map/cross_slot.c takes the note with keyspace_take_cross_slot (KEYSPACE_NONE = there
 * is none), and records it in the map. */
void keyspace_note_cross_slot(struct router *router, keyspace_id id);
keyspace_id keyspace_take_cross_slot(struct router *router);

struct node_request;
struct request;

/* Returns false, after refusing the request, if its keyspace is missing or does not support it. */
bool keyspace_admits(struct router *router, struct node_request *request);
bool keyspace_is_leaderless(const struct node_context *ctx, keyspace_id id);
/* The group of an admitted request that concerns only one. */
group_id keyspace_group_of(const struct node_context *ctx, const struct request *request);

#endif
