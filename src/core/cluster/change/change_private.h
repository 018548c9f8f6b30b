/* Internal helpers and handlers for applying a command to the cluster map (change.h). */
#ifndef Q_CORE_CLUSTER_CHANGE_CHANGE_PRIVATE_H
#define Q_CORE_CLUSTER_CHANGE_CHANGE_PRIVATE_H

#include "core/cluster/change/change.h"
#include "core/cluster/text.h"

/* One command being applied. */
struct change {
    struct cluster_map *map;
    const struct cluster_command *command;
    struct cluster_answer *answer;
    struct text text; /* Writes the refusal into answer->text. */
};

/* Returns Q_OK for a command whose desired state already holds. `id` goes into the answer. */
int change_none(struct change *change, uint32_t id);
/* Increments the map's version and returns it. Call it once the command is sure to change the
 * map. */
uint64_t change_begin(struct change *change, uint32_t id);
/* Appends `text` to the refusal and returns Q_EINVAL. */
int change_refuse(struct change *change, const char *text);
/* Like change_refuse, for a text with a number in it. */
int change_refuse_about(struct change *change,
                        const char *before,
                        uint64_t number,
                        const char *after);
/* Refuses a command that the map's cluster version lacks. Only the replay of an old log meets that,
 * and must refuse what its release refused. */
int change_refuse_on_old_map(struct change *change);
/* Writes a refusal that names `what` and `id`, such as "node 3", and returns Q_ESTALE. */
int change_stale(struct change *change, const char *what, uint32_t id, uint64_t changed);

/* Returns a keyspace that needs more than `normal` processes for its replicas, or NULL. */
const struct cluster_keyspace *change_find_short_keyspace(const struct cluster_map *map,
                                                          size_t normal);

/* Appends "keyspace <name>" to the refusal. */
void change_print_keyspace(struct change *change, const struct cluster_keyspace *keyspace);
/* Returns the command's keyspace. If it does not exist, writes the refusal, sets *out_result and
 * returns NULL. */
struct cluster_keyspace *change_find_keyspace(struct change *change, int *out_result);
/* Checks that `wanted` has a valid placement, and that the map has room for `added` more shards. */
int change_check_shards(struct change *change, const struct cluster_keyspace *wanted, size_t added);
/* Sets out_dead[i] if the command lists map->nodes[i] as dead. Returns false if too few processes
 * are left for `replication`. */
bool change_mark_dead(const struct change *change, uint8_t replication, bool *out_dead);
/* Reads a command's next split point. Returns false at the end, or on malformed input
 * (r->failed). */
bool change_next_split(struct reader *r, struct bytes *out_split);
/* Assigns the command's split points to the keyspace's shards from index `first` on. */
void change_set_splits(struct change *change, keyspace_id id, size_t first);

/* With CLUSTER_RF_GIVEN, the command lists the replicas of each shard. change_check_placement
 * validates that list (`self` is the keyspace, or KEYSPACE_NONE for new shards), and
 * change_set_placement applies it. */
int change_check_placement(struct change *change, keyspace_id self);
void change_set_placement(struct change *change, keyspace_id id);

/* Checks that the map has room for one more keyspace. */
int change_check_keyspace_count(struct change *change);

/* change_successor.c: a leaderless keyspace is resharded by filling a successor keyspace, which
 * then takes over. */

/* Checks that a successor can be created. Returns Q_OK, or Q_EINVAL with a refusal. */
int successor_check(struct change *change, const struct cluster_keyspace *keyspace);
/* Adds the successor. Call after change_begin, with keyspace->next_count set. */
void successor_begin(struct change *change,
                     const struct cluster_keyspace *keyspace,
                     const bool *is_dead);
/* Cancels the reshard of keyspace `id`, and removes its successor. */
void successor_end(struct cluster_map *map, keyspace_id id);
/* Call when a shard's target has changed. A successor's shard adopts the target at once, because it
 * has no data that must move. If the old keyspace is sealed against writes, the seal is lifted. */
void successor_retarget(struct cluster_map *map, struct cluster_shard *shard);
/* Call when the `drained` nodes may have left a shard of the old keyspace. If one of them is being
 * removed and has left its last such shard, the successor's shards are replaced by empty ones. */
void successor_note_drained(struct cluster_map *map,
                            const struct cluster_keyspace *successor,
                            const struct cluster_members *drained);
/* If all replicas of successor `id` are filled, seals the old keyspace or, if it is sealed, takes
 * over from it. */
void successor_advance(struct cluster_map *map, keyspace_id id);

/* change_zones.c: the rule of --span-zones. Each check returns Q_OK, or Q_EINVAL with a refusal. */

/* Checks the command's keyspace settings. `self` is KEYSPACE_NONE for a new keyspace. */
int change_check_span_zones(struct change *change, keyspace_id self);
/* Checks that the live nodes can hold new shards of the keyspace. `is_dead` is indexed like
 * map->nodes. */
int change_check_live_zones(struct change *change,
                            const struct cluster_keyspace *keyspace,
                            const bool *is_dead);
/* Checks that the zones keep enough nodes if `node` leaves, and `heir` (may be NULL) takes its
 * place. `verb` completes "node N cannot be". */
int change_check_zones_left(struct change *change,
                            const struct cluster_node *node,
                            const struct cluster_node *heir,
                            const char *verb);
/* Checks that `node` may change to the command's zone. */
int change_check_new_zone(struct change *change, const struct cluster_node *node);
/* Call when node `id` has changed its zone. The leaders of its groups must report again. */
void change_note_new_zone(struct cluster_map *map, node_id id);
/* Call when keyspace `id` has got or lost the rule, or was created or dropped with it. */
void change_note_span_zones(struct cluster_map *map, keyspace_id id);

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
int change_hold(struct change *change);
int change_swap(struct change *change);
int change_release(struct change *change);
int change_reshard(struct change *change);
int change_passed(struct change *change);
int change_filled(struct change *change);
int change_unseal(struct change *change);
int change_pin_leader(struct change *change);
int change_evict_leaders(struct change *change);
int change_masters(struct change *change);
int change_set_user(struct change *change);
int change_delete_user(struct change *change);

#endif
