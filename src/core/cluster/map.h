/* The cluster map: who is in the cluster, which keyspaces there are, and where their shards live.
 *
 * DESIGN
 *
 * The map is a value. Group 0 replicates commands that change it (core/cluster/change); every other
 * node pulls the newer map from any peer. It says what is wanted, not how to get there: a shard has
 * `replicas`, which are in force, and a `target`, which its leader works towards and then reports
 * as placed. Versions count changes, one each. Every item carries the version in which it was
 * changed last, so the difference between two versions is the items with a larger one.
 *
 * Ids of nodes, keyspaces and groups are never given twice. So an id below the next one that is not
 * in the map is gone for good; cluster_map_is_gone says so without keeping every id for ever. What
 * went is listed in `gone` until room is needed; `forgotten` is the version up to which the list is
 * incomplete, and a difference from before it is the whole map.
 *
 * Nodes that take the same differences in any grouping hold the same map, byte for byte of its
 * encoding (docs/formats/cluster-map.md).
 *
 * OWNERSHIP
 *
 * A struct cluster_map is about 2 MiB, of which an empty one touches little: keep it on the heap,
 * zeroed (version 0 = there is no map). Nothing here allocates. Copy with cluster_map_copy, which
 * copies only what is used. Pointers into a map are good until it is changed.
 */
#ifndef Q_CORE_CLUSTER_MAP_H
#define Q_CORE_CLUSTER_MAP_H

#include "core/cluster/choices.h"
#include "core/cluster/genesis.h"
#include "core/cluster/import_record.h"
#include "core/cluster/map_limits.h"
#include "core/cluster/prefix_rules.h"
#include "core/cluster/user.h"
#include "core/cluster/version.h"

/* A terminated text, zeroed behind its end. */
struct cluster_name {
    char text[CLUSTER_NAME_SIZE_MAX];
};

enum cluster_node_state {
    CLUSTER_NODE_JOINING = 1, /* Has its id, holds nothing yet. */
    CLUSTER_NODE_NORMAL,
    CLUSTER_NODE_DRAINING, /* What it holds is moved away; it stays a member. */
    CLUSTER_NODE_REMOVING, /* Likewise, and it leaves when it holds nothing. */
    CLUSTER_NODE_LEFT      /* Not among map.nodes; its id is never used again. */
};

enum cluster_listener_kind { CLUSTER_LISTENER_RESP = 1, CLUSTER_LISTENER_HTTP };

/* A door for clients. One name has one kind on all nodes, e.g. "resp", "http", "resp-outside". */
struct cluster_listener {
    struct cluster_name name;
    enum cluster_listener_kind kind;
    struct cluster_address advertised; /* What clients are told. */
};

struct cluster_node {
    node_id id;
    enum cluster_node_state state;
    uint64_t changed;
    uint64_t nonce; /* Of its data directory; never 0. */
    /* It runs in the process of the node with that nonce (processes.h); 0 = it is the first cell
     * of its own. Never changes. */
    uint64_t first_cell;
    node_id replaces;    /* This node takes over the replicas of that one, which is removing. */
    bool evicts_leaders; /* core/cluster/leadership.h; since cluster version 3. */
    bool is_given_up;    /* Removing, and named while dead (planner/last_replica.h); version 5. */
    struct cluster_name zone; /* May be empty: all such nodes are in one zone. */
    struct cluster_address peer;
    uint8_t listener_count;
    struct cluster_listener listeners[CLUSTER_LISTENERS_MAX];
};

struct cluster_keyspace {
    keyspace_id id;
    uint16_t number; /* For SELECT; CLUSTER_NUMBER_NONE = not to be selected. */
    struct cluster_name name;
    uint64_t created; /* Version. */
    uint64_t changed;
    enum cluster_engine engine;
    enum cluster_placement placement;
    enum cluster_level level; /* Of requests that name none; not below floor. */
    enum cluster_level floor; /* The weakest level a request may ask for. */
    bool keeps_siblings;      /* Leaderless: of two writes at the same time both stay. */
    bool is_fully_ordered;    /* A connection's commands keep their order across shards and keys. */
    /* Made by SELECT and never written to: a new keyspace may take its name or number. */
    bool is_provisional;
    /* With one shard, it has served an atomic operation that several shards would refuse. */
    bool has_cross_slot;
    bool has_legacy_numbers;  /* Scripts get numbers with 17 digits. Cluster version 5. */
    bool refuses_cross_shard; /* Atomic operations stay in one slot. Cluster version 3. */
    uint8_t replication;      /* 1..CLUSTER_REPLICAS_MAX, CLUSTER_RF_ALL or CLUSTER_RF_GIVEN. */
    uint16_t shard_count;
    uint16_t first_count;   /* Slots: the number of shards at creation, in equal ranges. */
    uint16_t virtual_nodes; /* Ring: tokens of each shard; 0 otherwise. */
    uint32_t value_size_max;
    struct import_record import;
    /* A reshard: the number of shards that it will have (0 = there is none), and the version in
     * which that began. Until it is over the map has the shards of both numbers. */
    uint64_t reshard;
    uint16_t next_count;
    /* A leaderless keyspace is resharded by a successor: one without a name that is filled beside
     * it and then gives it its shards (change_successor.c). Of the successor: whose it is, and
     * since which version that one takes no writes (0 = it does). */
    keyspace_id succeeds;
    uint64_t sealed;
    /* Its present shards took over with that value of `sealed`; 0 = they are the first. Every
     * replica of them has what was written up to `since`, and what they take is stamped above. */
    uint64_t filled;
    hlc_time since;
    uint64_t quota; /* Stored bytes from which writes that add data are refused; 0 = none. */
    struct cluster_name leader_zone; /* leadership.h; empty = none. Cluster version 4. */
    uint64_t restore_id; /* Set by `restore --once`; opaque here. 0 = none. Cluster version 5. */
    struct prefix_rules prefixes;
    struct prefix_rules next_prefixes; /* After the reshard, if there is one. */
};

struct cluster_split {
    uint8_t size;
    uint8_t bytes[CLUSTER_SPLIT_SIZE_MAX];
};

/* Distinct nodes; as replicas or a target, of distinct processes. The first one is preferred as
 * leader. */
struct cluster_members {
    uint8_t count;
    node_id nodes[CLUSTER_REPLICAS_MAX];
};

struct cluster_shard {
    group_id group;
    keyspace_id keyspace; /* KEYSPACE_NONE for group 0. */
    uint16_t index;       /* Among the shards of its keyspace. Invariant: ids ascend with it. */
    uint64_t changed;
    uint64_t epoch; /* From 1; one more with each change of `replicas`. */
    struct cluster_members replicas;
    struct cluster_members target;
    /* Nodes of targets given up in this epoch: they may hold something of the group until the next
     * placement, and are not to be removed from the cluster before. */
    struct cluster_members abandoned;
    /* The replicas of epoch 1, some of which may have left the cluster: every replica of the group,
     * whenever it is started, begins with these, because members are part of its state. */
    struct cluster_members first;
    struct cluster_split split; /* Ranges: the first key; empty for index 0. */
    /* While its keyspace is resharded. It hands over its keys in the order of their hash slots:
     * those below `passed` were reported to be where they are to be, and more may be. */
    bool is_giving; /* It has begun, or is about to: there is no way back. */
    /* Of a successor: bit i stands for replicas.nodes[i], which has everything. */
    uint16_t passed;
    node_id pinned_leader; /* core/cluster/leadership.h; since cluster version 3. */
};

enum cluster_gone_kind {
    CLUSTER_GONE_NODE = 1,
    CLUSTER_GONE_KEYSPACE, /* With all its shards. */
    CLUSTER_GONE_SHARD
};

struct cluster_gone {
    enum cluster_gone_kind kind;
    uint32_t id;
    uint64_t changed; /* Version in which it went. */
    uint64_t nonce;   /* Of a node: its directory may not join again. 0 otherwise. */
};

/* Invariants: cluster_map_is_valid. Arrays ascend by id, `gone` by version, `users` by name. */
struct cluster_map {
    uint64_t cluster_id;
    uint64_t version;
    uint64_t forgotten;
    uint16_t cluster_version; /* At which the cluster is finalized (version.h); never decreases. */
    node_id next_node;
    keyspace_id next_keyspace;
    group_id next_group;
    struct cluster_shard root; /* Group 0: its voters. */
    size_t node_count;
    size_t keyspace_count;
    size_t shard_count;
    size_t gone_count;
    size_t user_count;
    uint64_t users_changed; /* The version in which any did last; 0 = never. */
    struct cluster_keyspace keyspaces[CLUSTER_KEYSPACES_MAX];
    struct cluster_gone gone[CLUSTER_GONE_MAX];
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    struct cluster_shard shards[CLUSTER_SHARDS_MAX];
    struct cluster_user users[CLUSTER_USERS_MAX];
};

/* The whole of the largest map, encoded. A delta of one change is some 100 bytes to 2 KiB. */
#define CLUSTER_MAP_ENCODED_MAX ((size_t)2281 * 1024)

/* The initial map of a cluster: the nodes of `genesis`, all normal, and keyspace `default`, number
 * 0, in `shard_count` equal ranges of slots with min(replication, nodes) replicas each. The same on
 * every node. shard_count in 1..CLUSTER_SHARDS_MAX, replication in 1..CLUSTER_REPLICAS_MAX. */
void cluster_map_from_genesis(struct cluster_map *map,
                              const struct cluster_genesis *genesis,
                              uint16_t shard_count,
                              uint8_t replication);

/* True when all invariants hold; `map->version` may not be 0. For tests, and for what came in. */
bool cluster_map_is_valid(const struct cluster_map *map);
void cluster_map_copy(struct cluster_map *to, const struct cluster_map *from);

/* Lookups: NULL when it is not in the map. O(log n), by name and number O(keyspaces). */
const struct cluster_node *cluster_map_node(const struct cluster_map *map, node_id id);
const struct cluster_node *cluster_map_node_by_nonce(const struct cluster_map *map, uint64_t nonce);
const struct cluster_node *cluster_map_node_by_peer(const struct cluster_map *map,
                                                    struct bytes address);
const struct cluster_keyspace *cluster_map_keyspace(const struct cluster_map *map, keyspace_id id);
const struct cluster_keyspace *cluster_map_keyspace_by_number(const struct cluster_map *map,
                                                              uint16_t number);
const struct cluster_keyspace *cluster_map_keyspace_by_name(const struct cluster_map *map,
                                                            struct bytes name);
/* The one that is to take over from that keyspace. */
const struct cluster_keyspace *cluster_map_successor(const struct cluster_map *map, keyspace_id id);
/* Group 0 included. */
const struct cluster_shard *cluster_map_shard(const struct cluster_map *map, group_id group);
/* The address of a node's listener of that name; NULL when it has none. */
const struct cluster_listener *cluster_node_listener(const struct cluster_node *node,
                                                     struct bytes name);

/* True when the cluster had it and never will again: its data may be deleted. False also for ids
 * that this version does not know yet. */
bool cluster_map_is_gone(const struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id);

/* Groups, group 0 included, that have the node among their replicas, their target or what was
 * given up. O(shards). */
size_t cluster_map_node_load(const struct cluster_map *map, node_id id);
/* Processes that may be given a replica of a group: those with a normal node. */
size_t cluster_map_normal_count(const struct cluster_map *map);
/* Shards that the map has of it: more than shard_count while it grows. */
size_t cluster_keyspace_shards(const struct cluster_keyspace *keyspace);
/* Of a reshard that is under way: whether keys may have moved, and how many of a hundred have, as
 * was reported. */
bool cluster_reshard_has_begun(const struct cluster_map *map,
                               const struct cluster_keyspace *keyspace);
uint32_t cluster_reshard_percent(const struct cluster_map *map,
                                 const struct cluster_keyspace *keyspace);
/* The replicas that each shard of the keyspace is to have; CLUSTER_RF_ALL is worked out, and
 * CLUSTER_RF_GIVEN is as many as any of its shards has. */
size_t cluster_map_replication(const struct cluster_map *map, const struct cluster_keyspace *of);

/* The voters of group 0: 1 with up to two nodes, 3 with up to four, and otherwise 5. */
size_t cluster_voters_wanted(size_t nodes);

bool cluster_members_have(const struct cluster_members *members, node_id node);
/* The same nodes, in whatever order. */
bool cluster_members_same(const struct cluster_members *a, const struct cluster_members *b);
/* Its target is another set of nodes than its replicas, or something was given up. */
bool cluster_shard_is_moving(const struct cluster_shard *shard);
bool cluster_shard_is_leaderless(const struct cluster_map *map, const struct cluster_shard *shard);

/* Q_OK; Q_EINVAL unless it is [A-Za-z0-9._-]{0,63} and does not begin with '.' or '-'. */
int cluster_name_set(struct cluster_name *name, struct bytes text);
struct bytes cluster_name_bytes(const struct cluster_name *name);

/* Words for users: "draining". Static, never NULL. */
const char *cluster_node_state_text(enum cluster_node_state state);

/* What changed after version `since`, or the whole map when that is 0, or so long ago that not all
 * that went since is known, or not a version of this map. At most CLUSTER_MAP_ENCODED_MAX bytes. */
void cluster_map_delta(const struct cluster_map *map, uint64_t since, struct writer *w);

/* Takes a delta in. `scratch` is memory for one map, whose contents are lost.
 *
 * Q_OK: the map is now at least at the delta's version (one that is not newer changes nothing).
 * Q_EAGAIN: it begins after this map's version; ask for one since map->version.
 * Q_EINVAL: it is of another cluster (a map with cluster_id 0 is of none yet, and takes any).
 * Q_EPROTO: malformed, or what it makes is no valid map. In all but Q_OK nothing has changed. */
int cluster_map_merge(struct cluster_map *map, struct bytes delta, struct cluster_map *scratch);

/* Cluster and version of an encoded delta, without the rest. False when it is too short. */
bool cluster_map_peek(struct bytes delta, uint64_t *out_cluster_id, uint64_t *out_version);
#endif
