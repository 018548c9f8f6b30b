/* The view: the newest cluster map that this node has seen, compiled into tables for routing.
 *
 * The view begins with the map derived from the genesis (the cluster's founding record), which is
 * the same on every node. It is updated by the entries of group 0 (node/control/map/map_group.h) or
 * from other nodes (node/control/map/map_exchange.h). A map is stored before the node acts on it,
 * so that after a crash every group in the log is also in the stored map. An outdated map is safe:
 * a replica's own log says who its members are, and a request that reaches the wrong node is
 * forwarded or refused.
 */
#ifndef Q_NODE_CONTEXT_VIEW_H
#define Q_NODE_CONTEXT_VIEW_H

#include "core/cluster/map.h"
#include "core/cluster/placement.h"
#include "store/file.h"

#define VIEW_PATH     "map"
#define VIEW_PATH_NEW "map.new"

struct view_keyspace {
    keyspace_id id;
    /* Maps keys to shards, according to the cluster map. During a reshard, placement by slots
     * combines the old and the new table; any other kind of placement stays the old table. */
    struct placement placement;
    void *memory;                 /* Owned: backs the placements. */
    struct view_reshard *reshard; /* Owned; NULL = none is under way. */
};

struct view {
    struct cluster_map *map; /* Owned; version 0 while the cluster is not known. */
    struct view_keyspace keyspaces[CLUSTER_KEYSPACES_MAX];
    size_t keyspace_count;
};

void view_init(struct view *view);
void view_deinit(struct view *view);

/* Resets the view to the map derived from `genesis`. */
void view_start(struct view *view, const struct cluster_genesis *genesis);
/* Merges a map update from another node. Returns true if the map became newer. */
bool view_merge(struct view *view, struct bytes delta);
/* Replaces the map with a copy of `map`, which must be a newer map of the same cluster. */
void view_take(struct view *view, const struct cluster_map *map);

/* Replaces the map with a copy of `map`, without any check. */
void view_replace(struct view *view, const struct cluster_map *map);

/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC: the old file stays. */
int view_store(const struct view *view, struct files *files);
/* Merges the stored map, if there is one. It must be of the view's cluster, unless the view has
 * none yet. Returns Q_OK; Q_ECORRUPT: damaged, or of another cluster; Q_EIO. */
int view_load(struct view *view, struct files *files);

/* Returns the keyspace's placement, or NULL if there is no such keyspace. KEYSPACE_NONE means
 * keyspace number 0. Borrowed until the map changes. */
const struct placement *view_placement(const struct view *view, keyspace_id id);

/* Return the group that holds a key, or the keys of a slot, as far as is known. During a reshard
 * they use the map, and the progress that shards have reported since (view_learn). The keyspace
 * must exist. */
group_id view_group_of_key(const struct view *view, keyspace_id id, struct bytes key);
group_id view_group_of_slot(const struct view *view, keyspace_id id, uint16_t slot);
/* The group that had the key when the reshard began; without a reshard, the one that has it. */
group_id view_old_group_of_key(const struct view *view, keyspace_id id, struct bytes key);
/* Records that `group` has migrated its keys in the slots below `passed`, in the reshard that began
 * at map version `job`. A report about any other reshard is ignored. */
void view_learn(struct view *view, group_id group, uint64_t job, uint16_t passed);
/* The keyspace is being resharded. */
bool view_is_resharded(const struct view *view, keyspace_id id);

#endif
