/* Commands that change the cluster map: entries of group 0's log, and what they do.
 *
 * DESIGN
 *
 * A command says what is wanted and what it was made for: the version in which the item it changes
 * was last changed, as its sender saw it (for what is created: the map's version; for a placement:
 * the shard's epoch, too). So a command that is repeated, or comes late, changes nothing:
 *   - what it wants is so already: Q_OK, nothing changed;
 *   - the item has changed since: Q_ESTALE. Look at the new map and decide again;
 *   - it cannot be: Q_EINVAL, with a sentence that says why and what to do.
 * Applying depends on the map and the command alone, so that every replica of group 0 comes to the
 * same map and the same answer. A command that changes something makes the map one version newer.
 *
 * What is checked here is what the map knows. Whether a node is alive, and whether a keyspace is
 * empty, its sender has to find out, and says so in the command.
 */
#ifndef Q_CORE_CLUSTER_CHANGE_CHANGE_H
#define Q_CORE_CLUSTER_CHANGE_CHANGE_H

#include "core/cluster/map.h"

enum cluster_command_kind {
    /* A data directory (nonce) with its addresses, listeners and zone wants to be a member. It gets
     * an id and is joining until it says that it is ready (a state command to normal). */
    CLUSTER_COMMAND_JOIN = 1,
    /* A member has other addresses, listeners or another zone. Only the directory's owner, who
     * knows the nonce, may say so. */
    CLUSTER_COMMAND_UPDATE,
    /* A node is to be normal (ready, or no longer to be drained), draining, removing, or left. It
     * leaves only when nothing in the map names it. */
    CLUSTER_COMMAND_STATE,
    /* One node takes the place of another: the old one is removing, the new one, which joins by
     * this very command unless it is a member without replicas, gets what the old one has. */
    CLUSTER_COMMAND_REPLACE,
    CLUSTER_COMMAND_CREATE,
    CLUSTER_COMMAND_ALTER,
    CLUSTER_COMMAND_DROP,
    /* The planner wants a shard, or group 0, on these nodes. */
    CLUSTER_COMMAND_TARGET,
    /* A group's leader reports: exactly the nodes of the target are its members now. */
    CLUSTER_COMMAND_PLACED,
    /* A keyspace is to have another number of shards. That which it has means: no reshard after
     * all, which is possible until the first shard gives keys away. */
    CLUSTER_COMMAND_RESHARD,
    /* A shard's leader reports how far it has handed over its keys; when all have done so the
     * reshard is over. */
    CLUSTER_COMMAND_PASSED,
    /* A replica of a successor has all that was written before its question, or before the seal.
     * When all have the first the keyspace is sealed; when all have the second, handed over. */
    CLUSTER_COMMAND_FILLED,
    /* That takes too long: the keyspace takes writes again, and its successor goes on following. */
    CLUSTER_COMMAND_UNSEAL,
    /* A user is to be so, whether there is one of that name or not; or is to be no more. */
    CLUSTER_COMMAND_SET_USER,
    CLUSTER_COMMAND_DELETE_USER,
    /* The cluster is to use a newer cluster version. The sender has checked that every member of
     * map version `made_for` supports it; a member that came or changed since makes it stale. */
    CLUSTER_COMMAND_FINALIZE,
    /* Since cluster version 2. An empty node has answered at the address of a member. As REPLACE,
     * but all members at that address are lost (epoch.h), also one that was still joining. */
    CLUSTER_COMMAND_DISPLACE = 17,
    /* Since cluster version 2. A keyspace is in use: it is no longer provisional, and with
     * keyspace.has_cross_slot it gets that mark. Never stale. */
    CLUSTER_COMMAND_USE,
    /* Since cluster version 3 (core/cluster/leadership.h). `group` is pinned to node.id, or with
     * NODE_NONE to none. */
    CLUSTER_COMMAND_PIN_LEADER = 26,
    /* Likewise. All cells of the process of node.id get node.evicts_leaders. */
    CLUSTER_COMMAND_EVICT_LEADERS,
    /* Likewise. keyspace.id and `partner` exchange their numbers and names; keyspace.number is the
     * one that the first gets. Made for the later of their two versions. */
    CLUSTER_COMMAND_SWAP,
    /* Since cluster version 4. keyspace.id gets the record keyspace.import. */
    CLUSTER_COMMAND_IMPORT
};

/* Only the fields of its kind count; the rest is zero. */
struct cluster_command {
    enum cluster_command_kind kind;
    node_id old;       /* Replace, displace. */
    uint64_t made_for; /* See above. */
    /* Join, update, replace: nonce, zone, peer, listeners. Update and state: id. State: state. */
    struct cluster_node node;
    /* Create: all but id, versions and first_count. Alter: id, and all that is to be so from now
     * on. Drop, unseal, use: id. Reshard: id and shard_count. */
    struct cluster_keyspace keyspace;
    /* Create, reshard: first keys of the new ranges, see cluster_command_add_split. Borrowed. */
    struct bytes splits;
    /* Create and reshard, with CLUSTER_RF_GIVEN: the replicas of each shard, see
     * cluster_command_add_seats. Borrowed. */
    struct bytes seats;
    keyspace_id partner; /* Swap. */
    uint64_t key_count;  /* Drop: that were found in it. */
    uint64_t epoch;      /* Target, placed, filled. Passed: when the reshard began. */
    /* Filled: whose replica, for which seal (0 = none yet), and a time above all that it has. */
    uint64_t sealed;
    hlc_time time;
    node_id filler;
    group_id group;                 /* Target, placed, passed, filled. */
    struct cluster_members members; /* Target, placed. */
    /* Create, reshard: nodes that are not alive and get no replica at first. */
    node_id dead[CLUSTER_NODES_MAX];
    uint16_t passed;          /* Passed: the hash slots below it. */
    uint16_t cluster_version; /* Finalize. */
    uint8_t dead_count;
    bool is_forced;           /* Drop: whatever there is in it. */
    struct cluster_user user; /* Set user; delete user: its name. */
};

#define CLUSTER_COMMAND_SPLIT_MAX  (1 + (size_t)CLUSTER_SPLIT_SIZE_MAX)
#define CLUSTER_COMMAND_SPLITS_MAX (CLUSTER_COMMAND_SPLIT_MAX * (CLUSTER_SHARDS_MAX - 1))
/* Members of one shard: a count, and as many ids. */
#define CLUSTER_COMMAND_SEATS_SIZE (1 + 4 * (size_t)CLUSTER_REPLICAS_MAX)
#define CLUSTER_COMMAND_SEATS_MAX  (CLUSTER_COMMAND_SEATS_SIZE * CLUSTER_SHARDS_MAX)
/* Without splits and seats. */
#define CLUSTER_COMMAND_HEAD_MAX (4096 + 2 * (size_t)USER_RULES_SIZE)
#define CLUSTER_COMMAND_ENCODED_MAX                                                                \
    (CLUSTER_COMMAND_SPLITS_MAX + CLUSTER_COMMAND_SEATS_MAX + CLUSTER_COMMAND_HEAD_MAX)

#define CLUSTER_ANSWER_TEXT_MAX 512

struct cluster_answer {
    bool changed;
    uint32_t id; /* Of the node or keyspace: the new one, or the one it is already. */
    char text[CLUSTER_ANSWER_TEXT_MAX]; /* The refusal, terminated; empty with Q_OK. */
};

/* Applies a command that came out of cluster_command_read or is as well formed. Q_OK, Q_EINVAL or
 * Q_ESTALE as above; without Q_OK the map has not changed. */
int cluster_map_apply(struct cluster_map *map,
                      const struct cluster_command *command,
                      struct cluster_answer *out_answer);

/* At most CLUSTER_COMMAND_ENCODED_MAX bytes. */
void cluster_command_write(struct writer *w, const struct cluster_command *command);
/* Q_OK, or Q_EPROTO; the splits are borrowed from `bytes`. */
int cluster_command_read(struct bytes bytes, struct cluster_command *out_command);
/* True when its format and kind exist in cluster version 1, whether or not the rest is well formed.
 */
bool cluster_command_is_of_version_1(struct bytes bytes);

/* Appends a split point to those of a create command: the first keys of the second shard and of all
 * after it, ascending. False when the key is empty or above CLUSTER_SPLIT_SIZE_MAX bytes. */
bool cluster_command_add_split(struct writer *w, struct bytes key);
/* Appends the replicas of the next shard to the seats of a create command, from the first one on.
 */
void cluster_command_add_seats(struct writer *w, const struct cluster_members *members);

#endif
