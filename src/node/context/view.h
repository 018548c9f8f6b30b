/* What this node knows of its cluster: the newest cluster map it has met, compiled for routing.
 *
 * It begins with the map that the genesis makes, the same on every node, and becomes newer by the
 * entries of group 0 (node/control/map/map_group) or from other nodes
 * (node/control/map/map_exchange). It is stored before anybody acts on it: what a replica writes to
 * the log must find its group in the map again after a crash. An older map is never wrong, only
 * late: a replica's own log says who its members are, and a request that comes to the wrong node is
 * sent on or refused.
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
    /* Where keys are, as the map says: in a reshard that of slots is between both tables, and any
     * other one still the one that there was. */
    struct placement placement;
    void *memory;                 /* Owned: the placements'. */
    struct view_reshard *reshard; /* Owned; NULL = none is under way. */
};

struct view {
    struct cluster_map *map; /* Owned; version 0 while the cluster is not known. */
    struct view_keyspace keyspaces[CLUSTER_KEYSPACES_MAX];
    size_t keyspace_count;
};

void view_init(struct view *view);
void view_deinit(struct view *view);

/* Begins with the map that the genesis makes; what was known before is forgotten. */
void view_start(struct view *view, const struct cluster_genesis *genesis);
/* Takes in what another node sent. True when the map is newer now. */
bool view_merge(struct view *view, struct bytes delta);
/* The map becomes `map`, a newer one of the same cluster. */
void view_take(struct view *view, const struct cluster_map *map);

/* The map becomes `map`, whatever it was. */
void view_replace(struct view *view, const struct cluster_map *map);

/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC: the old file stays. */
int view_store(const struct view *view, struct files *files);
/* Takes in the stored map, if there is one, of the view's cluster or of any while it knows none.
 * Q_OK; Q_ECORRUPT: damaged, or of another cluster; Q_EIO. */
int view_load(struct view *view, struct files *files);

/* NULL when there is no such keyspace; KEYSPACE_NONE is the one of number 0. Borrowed until the map
 * changes. */
const struct placement *view_placement(const struct view *view, keyspace_id id);

/* The group that has a key, or the keys of a slot, as far as is known: in a reshard what the map
 * says, and what shards have said since (view_learn). The keyspace is there. */
group_id view_group_of_key(const struct view *view, keyspace_id id, struct bytes key);
group_id view_group_of_slot(const struct view *view, keyspace_id id, uint16_t slot);
/* The group that had the key when the reshard began; without a reshard, the one that has it. */
group_id view_old_group_of_key(const struct view *view, keyspace_id id, struct bytes key);
/* A shard says that it has handed over its keys of slots below `passed`, in the reshard that began
 * in version `job`. What it says of another one means nothing for this one. */
void view_learn(struct view *view, group_id group, uint64_t job, uint16_t passed);
/* The keyspace is being resharded. */
bool view_is_resharded(const struct view *view, keyspace_id id);

#endif
