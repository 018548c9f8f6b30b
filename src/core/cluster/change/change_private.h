/* What the parts of change share: private to them. */
#ifndef Q_CORE_CLUSTER_CHANGE_CHANGE_PRIVATE_H
#define Q_CORE_CLUSTER_CHANGE_CHANGE_PRIVATE_H

#include "core/cluster/change/change.h"
#include "core/cluster/text.h"

/* One command being applied. */
struct change {
    struct cluster_map *map;
    const struct cluster_command *command;
    struct cluster_answer *answer;
    struct text text; /* Of the refusal, into answer->text. */
};

/* It is so already. */
int change_none(struct change *change, uint32_t id);
/* The map is changed by now, or right after: opens the next version and returns it. */
uint64_t change_begin(struct change *change, uint32_t id);
/* Q_EINVAL, the text being complete. */
int change_refuse(struct change *change, const char *text);
/* Q_ESTALE with a text about `what`, e.g. "node 3". */
int change_stale(struct change *change, const char *what, uint32_t id, uint64_t changed);

/* The keyspace that would lack nodes if only that many were normal; NULL = none. */
const struct cluster_keyspace *change_find_short_keyspace(const struct cluster_map *map,
                                                          size_t normal);

/* "keyspace <name>" */
void change_print_keyspace(struct change *change, const struct cluster_keyspace *keyspace);
/* The one that the command names; NULL, with *out_result, when it is not there. */
struct cluster_keyspace *change_find_keyspace(struct change *change, int *out_result);
/* Q_OK when `wanted` is a possible description and the map has room for `added` more shards. */
int change_check_shards(struct change *change, const struct cluster_keyspace *wanted, size_t added);
/* The command's dead nodes, by place in the map. False when too few are left for the replicas. */
bool change_mark_dead(const struct change *change, uint8_t replication, bool *out_dead);
/* The next split of a command; false at the end, or when the rest is malformed (r->failed). */
bool change_next_split(struct reader *r, struct bytes *out_split);
/* Deals the command's splits out to the keyspace's shards from that index on. */
void change_set_splits(struct change *change, keyspace_id id, size_t first);

/* CLUSTER_RF_GIVEN: the command says where each replica is to be. Whether it does, for as many
 * shards as it asks for (`self` as in a description); and puts them there. */
int change_check_placement(struct change *change, keyspace_id self);
void change_set_placement(struct change *change, keyspace_id id);

/* The map has room for one more keyspace. */
int change_check_keyspace_count(struct change *change);

/* change_successor.c: reshards of leaderless keyspaces. */

/* Whether one can be filled: Q_OK, or as change_refuse. */
int successor_check(struct change *change, const struct cluster_keyspace *keyspace);
/* Adds it, in the version that has been opened; next_count is set. */
void successor_begin(struct change *change,
                     const struct cluster_keyspace *keyspace,
                     const bool *is_dead);
/* Calls the reshard of that keyspace off. */
void successor_end(struct cluster_map *map, keyspace_id id);
/* The shard has another target. One of a successor has nothing yet that would have to be moved;
 * and whoever is sealed begins anew, with other replicas. */
void successor_retarget(struct cluster_map *map, struct cluster_shard *shard);
/* These nodes may have left a shard of the successor's predecessor. If one is being removed, and
 * that was its last such shard, the successor's shards are replaced by empty ones. */
void successor_note_drained(struct cluster_map *map,
                            const struct cluster_keyspace *successor,
                            const struct cluster_members *drained);
/* Seals or takes over, if that is what it has come to. `id` is the successor's. */
void successor_advance(struct cluster_map *map, keyspace_id id);

int change_join(struct change *change);
int change_update(struct change *change);
int change_state(struct change *change);
int change_replace(struct change *change);
int change_displace(struct change *change);
int change_create(struct change *change);
int change_alter(struct change *change);
int change_drop(struct change *change);
int change_use(struct change *change);
int change_import(struct change *change);
int change_swap(struct change *change);
int change_reshard(struct change *change);
int change_passed(struct change *change);
int change_filled(struct change *change);
int change_unseal(struct change *change);
int change_target(struct change *change);
int change_placed(struct change *change);
int change_pin_leader(struct change *change);
int change_evict_leaders(struct change *change);
int change_set_user(struct change *change);
int change_delete_user(struct change *change);

#endif
