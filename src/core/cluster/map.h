/* The cluster map: the cluster's nodes and keyspaces, and where their shards live.
 *
 * DESIGN
 *
 * The map is a value. Group 0 replicates the commands that change it (core/cluster/change); every
 * other node pulls a newer map from any peer. The map describes the desired state, not the steps
 * towards it: a shard has `replicas`, which are in force, and a `target`, which its leader works
 * towards and then reports as placed. Each change increments the version. Every item records in
 * `changed` the version that last changed it, so the delta since version v consists of the items
 * with `changed` > v.
 *
 * Ids of nodes, keyspaces and groups are never reused. So an id that is below the next free id and
 * is not in the map has been removed for good; cluster_map_is_gone needs no list for that. For
 * deltas, removed items are listed in `gone` until room is needed. `forgotten` is the version up to
 * which that list is incomplete; a delta since an older version is the whole map.
 *
 * Nodes that merge the same changes, however these are grouped into deltas, hold maps with
 * identical encodings (docs/formats/cluster-map.md).
 *
 * OWNERSHIP
 *
 * A struct cluster_map is about 2 MiB, of which an empty map touches little: keep it on the heap,
 * zeroed (version 0 = there is no map). Nothing here allocates. Copy with cluster_map_copy, which
 * copies only the used part. Pointers into a map are valid until it is changed.
 */
#ifndef Q_CORE_CLUSTER_MAP_H
#define Q_CORE_CLUSTER_MAP_H

#include "core/cluster/choices.h"
#include "core/cluster/departures.h"
#include "core/cluster/eviction_policy.h"
#include "core/cluster/genesis.h"
#include "core/cluster/import_record.h"
#include "core/cluster/map_limits.h"
#include "core/cluster/prefix_rules.h"
#include "core/cluster/user.h"
#include "core/cluster/version.h"

/* A NUL-terminated string, padded with zeros. */
struct cluster_name {
    char text[CLUSTER_NAME_SIZE_MAX];
};

enum cluster_node_state {
    CLUSTER_NODE_JOINING = 1, /* Has its id, holds nothing yet. */
    CLUSTER_NODE_NORMAL,
    CLUSTER_NODE_DRAINING, /* Its replicas are moved away; it stays a member. */
    CLUSTER_NODE_REMOVING, /* Its replicas are moved away, then it leaves the map. */
    CLUSTER_NODE_LEFT      /* Not among map.nodes; its id is never used again. */
};

enum cluster_listener_kind { CLUSTER_LISTENER_RESP = 1, CLUSTER_LISTENER_HTTP };

/* An endpoint for clients. A name, such as "resp", "http" or "resp-outside", has the same kind on
 * all nodes. */
struct cluster_listener {
    struct cluster_name name;
    enum cluster_listener_kind kind;
    struct cluster_address advertised; /* What clients are told. */
};

struct cluster_node {
    node_id id;
    enum cluster_node_state state;
    uint64_t changed;
    uint64_t nonce; /* Identifies the node's data directory; never 0. */
    /* With --cells, a process runs several nodes (processes.h). This is the nonce of the process's
     * first node, or 0 if this node is the first. Never changes. */
    uint64_t first_cell;
    node_id replaces;          /* The removing node whose replicas this node takes over. */
    bool evicts_leaders;       /* See core/cluster/leadership.h. */
    bool is_given_up;          /* May leave with data loss (planner/last_replica.h). */
    bool is_removed_by_client; /* Through a dialect, not by an operator. */
    struct cluster_name zone;  /* May be empty: all such nodes are in one zone. */
    struct cluster_address peer;
    uint8_t listener_count;
    struct cluster_listener listeners[CLUSTER_LISTENERS_MAX];
};

struct cluster_keyspace {
    keyspace_id id;
    uint16_t number; /* For SELECT; CLUSTER_NUMBER_NONE = cannot be selected. */
    struct cluster_name name;
    uint64_t created; /* Map version. */
    uint64_t changed;
    uint64_t held; /* The map version since which a SWAPDB holds its requests; 0 = none does. */
    enum cluster_engine engine;
    enum cluster_placement placement;
    enum cluster_level level; /* Default for requests; not below `floor`. */
    enum cluster_level floor; /* The weakest level a request may ask for. */
    enum cluster_order order;
    bool keeps_siblings; /* Leaderless: concurrent writes are all kept. */
    /* Made by SELECT and never written to: a new keyspace may take its name or number. */
    bool is_provisional;
    /* The keyspace has one shard, and has served an atomic operation that would be refused with
     * several shards. */
    bool has_cross_slot;
    bool has_legacy_numbers;  /* Scripts get numbers with 17 digits. */
    bool refuses_cross_shard; /* Atomic operations stay in one slot. */
    bool must_span_zones;     /* zones.h; needs Raft and a fixed `replication`. */
    uint8_t replication;      /* 1..CLUSTER_REPLICAS_MAX, CLUSTER_RF_ALL or CLUSTER_RF_GIVEN. */
    uint8_t replication_goal; /* More replicas, for which nodes are lacking (replication.h). */
    uint16_t shard_count;
    uint16_t first_count;   /* Slots: the number of shards at creation, in equal ranges. */
    uint16_t virtual_nodes; /* Ring: tokens per shard; 0 otherwise. */
    uint32_t value_size_max;
    struct import_record import;
    /* During a reshard, `reshard` is the map version in which it began, and `next_count` the new
     * number of shards (0 = no reshard). Until it ends, the map holds both the old and the new
     * shards. */
    uint64_t reshard;
    uint16_t next_count;
    /* A leaderless keyspace is resharded through a successor: an unnamed keyspace that is filled
     * alongside it, and whose shards then replace the old ones (change_successor.c). Only a
     * successor sets these fields. `succeeds` is the original keyspace, and `sealed` the map
     * version since which the original refuses writes (0 = it still accepts them). */
    keyspace_id succeeds;
    uint64_t sealed;
    /* `filled` is the `sealed` version of the successor that supplied the current shards (0 =
     * none). Their replicas have all writes up to time `since`, and give new writes later
     * timestamps. */
    uint64_t filled;
    hlc_time since;
    uint64_t quota; /* Stored bytes from which writes that add data are refused; 0 = none. */
    /* With a policy, `quota` counts the bytes of live keys and values, and keys are evicted to stay
     * within it. Needs the Raft engine and a quota. */
    enum eviction_policy eviction;
    struct cluster_name leader_zone; /* leadership.h; empty = none. */
    uint64_t restore_id;             /* Set by `restore --once`; opaque here. 0 = none. */
    struct prefix_rules prefixes;
    struct prefix_rules next_prefixes; /* After the reshard, if there is one. */
};

struct cluster_split {
    uint8_t size;
    uint8_t bytes[CLUSTER_SPLIT_SIZE_MAX];
};

/* A list of distinct nodes. In replicas and targets, they are also in distinct processes. The first
 * node is the preferred leader. */
struct cluster_members {
    uint8_t count;
    node_id nodes[CLUSTER_REPLICAS_MAX];
};

struct cluster_shard {
    group_id group;
    keyspace_id keyspace; /* KEYSPACE_NONE for group 0. */
    uint16_t index; /* Position in the keyspace. Invariant: group ids ascend with the index. */
    uint64_t changed;
    uint64_t epoch; /* Starts at 1, and increases with each PLACED command. */
    struct cluster_members replicas;
    struct cluster_members target;
    /* Nodes of targets that were given up in this epoch. They may hold data of the group until the
     * next placement, and must not be removed from the cluster before then. */
    struct cluster_members abandoned;
    /* The replicas of epoch 1, some of which may have left the cluster. Every replica, however late
     * it is created, starts with this membership, because the membership is part of the replicated
     * state. */
    struct cluster_members first;
    /* Replicas or targets that only keep extra copies, and serve no client. They make up for the
     * nodes that a partition of the dialect `partitioned` lacks. Since cluster version 8. */
    struct cluster_members guests;
    struct cluster_split split; /* Ranges: the first key; empty for index 0. */
    bool spans_zones;           /* The rule of zones.h is in force for this group. */
    /* During a reshard, a Raft shard migrates its keys in the order of their hash slots. Slots
     * below `passed` have been reported as migrated; later ones may have been migrated too. */
    bool is_giving; /* Migration has begun or is about to, and cannot be cancelled. */
    /* In a successor keyspace this is a bit set instead: bit i means that replicas.nodes[i] is
     * filled. */
    uint16_t passed;
    node_id pinned_leader; /* See core/cluster/leadership.h. */
    /* The replica that has taken over as master and stays one (masters.h), or NODE_NONE.
     * It has its own version, 0 = never set, because a new `changed` restarts
     * the shard's moves and outdates its health reports. Deltas consider both versions. */
    node_id master;
    uint64_t master_changed;
};

/* Invariants: cluster_map_is_valid. Arrays ascend by id, `gone` by version, `users` by name. */
struct cluster_map {
    uint64_t cluster_id;
    uint64_t version;
    uint64_t forgotten;
    uint16_t cluster_version; /* The finalized version (version.h); never decreases. */
    node_id next_node;
    keyspace_id next_keyspace;
    group_id next_group;
    struct cluster_shard root; /* Group 0: its voters. */
    size_t node_count;
    size_t keyspace_count;
    size_t shard_count;
    size_t gone_count;
    size_t user_count;
    uint64_t users_changed; /* Map version of the last change to any user; 0 = never. */
    size_t awaited_count;
    struct cluster_awaited awaited[CLUSTER_NODES_MAX]; /* Oldest first. */
    struct cluster_keyspace keyspaces[CLUSTER_KEYSPACES_MAX];
    struct cluster_gone gone[CLUSTER_GONE_MAX];
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    struct cluster_shard shards[CLUSTER_SHARDS_MAX];
    struct cluster_users users;
};

/* The initial map of a cluster: the nodes of `genesis`, all normal, and keyspace `default`, number
 * 0, in `shard_count` equal ranges of slots with min(replication, nodes) replicas each. Every node
 * computes the same map. shard_count in 1..CLUSTER_SHARDS_MAX, replication in
 * 1..CLUSTER_REPLICAS_MAX. */
void cluster_map_from_genesis(struct cluster_map *map,
                              const struct cluster_genesis *genesis,
                              uint16_t shard_count,
                              uint8_t replication);

/* Whether all invariants hold; a map of version 0 is invalid. Used by tests and on received
 * maps. */
bool cluster_map_is_valid(const struct cluster_map *map);
void cluster_map_copy(struct cluster_map *to, const struct cluster_map *from);

/* Lookups return NULL if the item is not in the map. They take O(log n), or O(keyspaces) by name
 * and number. */
const struct cluster_node *cluster_map_node(const struct cluster_map *map, node_id id);
const struct cluster_node *cluster_map_node_by_nonce(const struct cluster_map *map, uint64_t nonce);
const struct cluster_node *cluster_map_node_by_peer(const struct cluster_map *map,
                                                    struct bytes address);
const struct cluster_keyspace *cluster_map_keyspace(const struct cluster_map *map, keyspace_id id);
const struct cluster_keyspace *cluster_map_keyspace_by_number(const struct cluster_map *map,
                                                              uint16_t number);
const struct cluster_keyspace *cluster_map_keyspace_by_name(const struct cluster_map *map,
                                                            struct bytes name);
/* Returns the successor that is to take over from keyspace `id` in a leaderless reshard. */
const struct cluster_keyspace *cluster_map_successor(const struct cluster_map *map, keyspace_id id);
/* Also finds group 0. */
const struct cluster_shard *cluster_map_shard(const struct cluster_map *map, group_id group);
/* Returns the node's listener of that name, or NULL. */
const struct cluster_listener *cluster_node_listener(const struct cluster_node *node,
                                                     struct bytes name);

/* Whether the node, keyspace or shard was removed for good, so that its data may be deleted. False
 * for ids that this map version does not know yet. */
bool cluster_map_is_gone(const struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id);

/* Counts the groups, including group 0, that list the node as replica, target or abandoned.
 * O(shards). */
size_t cluster_map_node_load(const struct cluster_map *map, node_id id);
/* Counts the processes that may be given a replica: those with a node in the normal state. */
size_t cluster_map_normal_count(const struct cluster_map *map);
/* Number of the keyspace's shards in the map. It exceeds shard_count while a Raft keyspace
 * grows. */
size_t cluster_keyspace_shards(const struct cluster_keyspace *keyspace);
/* Progress of a running reshard: whether any key may have moved, and the percentage reported as
 * moved. */
bool cluster_reshard_has_begun(const struct cluster_map *map,
                               const struct cluster_keyspace *keyspace);
uint32_t cluster_reshard_percent(const struct cluster_map *map,
                                 const struct cluster_keyspace *keyspace);
/* Returns the number of replicas that each shard should have. CLUSTER_RF_ALL is resolved from the
 * number of processes, and CLUSTER_RF_GIVEN to the size of the keyspace's largest target. */
size_t cluster_map_replication(const struct cluster_map *map, const struct cluster_keyspace *of);

/* Group 0's usual number of voters: 1 with up to two nodes, 3 with up to four, and otherwise 5. */
size_t cluster_voters_wanted(size_t nodes);

bool cluster_members_have(const struct cluster_members *members, node_id node);
/* Whether both lists have the same nodes, in any order. */
bool cluster_members_same(const struct cluster_members *a, const struct cluster_members *b);
/* Whether the node is among the shard's replicas, target or abandoned nodes. */
bool cluster_shard_names(const struct cluster_shard *shard, node_id id);
/* The shard's target without its guests. If only guests are left, they count as its members. */
struct cluster_members cluster_shard_members(const struct cluster_shard *shard);
bool cluster_shard_has_guest(const struct cluster_shard *shard, node_id id);
/* Whether the shard's target differs from its replicas as a set, or it has abandoned nodes. */
bool cluster_shard_is_moving(const struct cluster_shard *shard);
bool cluster_shard_is_leaderless(const struct cluster_map *map, const struct cluster_shard *shard);

/* Returns Q_EINVAL unless `text` matches [A-Za-z0-9._-]{0,63} and does not begin with '.' or
 * '-'. */
int cluster_name_set(struct cluster_name *name, struct bytes text);
struct bytes cluster_name_bytes(const struct cluster_name *name);

/* Returns the user-visible name, such as "draining": a static string, never NULL. */
const char *cluster_node_state_text(enum cluster_node_state state);

/* Encodes the changes after version `since`. Encodes the whole map if `since` is 0, older than
 * `forgotten`, or newer than the map. Writes at most CLUSTER_MAP_ENCODED_MAX bytes. */
void cluster_map_delta(const struct cluster_map *map, uint64_t since, struct writer *w);

/* Merges a delta into the map. `scratch` is memory for one map, and is overwritten. On failure the
 * map is unchanged. Returns:
 * - Q_OK: the map is at least at the delta's version. A delta that is not newer changes nothing.
 * - Q_EAGAIN: the delta begins after the map's version; ask for a delta since map->version.
 * - Q_EINVAL: the delta is from another cluster. A map with cluster_id 0 accepts any cluster.
 * - Q_EPROTO: the delta is malformed, or the result would be an invalid map. */
int cluster_map_merge(struct cluster_map *map, struct bytes delta, struct cluster_map *scratch);

#endif
