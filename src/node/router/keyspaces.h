/* The keyspaces of the cluster, as the front and the node's own files ask for them: which there
 * are, what they allow, and which group has a key.
 *
 * A request names its keyspace by id, which is never given twice: whoever selected one that was
 * dropped since is told so, and never meets another one that took its number or its name. All of it
 * is what the cluster map says that this node holds; a newer map may know more.
 */
#ifndef Q_NODE_ROUTER_KEYSPACES_H
#define Q_NODE_ROUTER_KEYSPACES_H

#include "base/bytes.h"
#include "core/cluster/map.h"
#include "node/parts.h"

/* Lookups: NULL when there is none. KEYSPACE_NONE is the one of number 0, where a connection begins
 * that selects none. Borrowed until the node is given something to do. */
const struct cluster_keyspace *node_keyspace(const struct node_context *ctx, keyspace_id id);
/* CLUSTER_NUMBER_NONE is nobody's number. */
const struct cluster_keyspace *node_keyspace_by_number(const struct node_context *ctx,
                                                       uint16_t number);
/* A provisional keyspace is found by its number only. */
const struct cluster_keyspace *node_keyspace_by_name(const struct node_context *ctx,
                                                     struct bytes name);

/* All but successors, which nobody uses yet (core/cluster/map.h), in order of id. */
size_t node_keyspace_count(const struct node_context *ctx);
const struct cluster_keyspace *node_keyspace_at(const struct node_context *ctx, size_t place);

/* What to answer a request for a keyspace that is not there: the error's prefix and its text. Both
 * are static. */
const char *node_keyspace_missing(const struct node_context *ctx,
                                  keyspace_id id,
                                  const char **out_prefix);

/* The group that a key belongs to; the keyspace is there. */
group_id node_group_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key);
/* Likewise, of a keyspace in hash slots. */
group_id node_group_of_slot(const struct node_context *ctx, keyspace_id keyspace, uint16_t slot);
/* Where the key stands in the placement (core/cluster/placement): keys with the same point are in
 * the same group, whatever shards come and go, and may be in one transaction. In slots it is the
 * slot; with one shard it is 0. The keyspace is there. */
uint64_t node_point_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key);

/* Now, or when its reshard is over. */
static inline bool keyspace_has_several_shards(const struct cluster_keyspace *keyspace)
{
    return keyspace->shard_count > 1 || keyspace->next_count > 0;
}

/* Whether it has transactions across shards. `keyspace` may be NULL. */
bool keyspace_crosses_shards(const struct node_context *ctx,
                             const struct cluster_keyspace *keyspace);
/* Whether the keys of an atomic operation must be in one slot. */
bool keyspace_has_slot_rule(const struct node_context *ctx,
                            const struct cluster_keyspace *keyspace);

/* As `a` of OP_DBSIZE, in a Raft keyspace at cluster version 2: the reply is [keys, those of them
 * that will expire], or TRYAGAIN where counting would take a scan. */
#define DBSIZE_AT_ONCE 1

/* An atomic operation has used keys of several slots. node/router/cross_slot.c takes the note and
 * records it in the map; KEYSPACE_NONE = there is none. */
void keyspace_note_cross_slot(struct router *router, keyspace_id id);
keyspace_id keyspace_take_cross_slot(struct router *router);
/* A cursor for SCAN to begin at, anywhere in a keyspace that is there. */
int64_t node_random_cursor(const struct node_context *ctx, keyspace_id keyspace, uint64_t random);

#endif
