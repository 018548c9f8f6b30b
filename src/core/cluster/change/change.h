/* The commands that change the cluster map, which are the entries of group 0's log.
 *
 * DESIGN
 *
 * A command states the desired result, and in `made_for` the map version that it is based on: the
 * version in which the affected item last changed, as the sender saw it. A command that creates
 * something gives the map's version, and a PLACED command also gives the shard's epoch. So a
 * repeated or late command changes nothing. A command that has no effect returns:
 * - Q_OK if the desired state already holds;
 * - Q_ESTALE if the item has changed since. The sender must read the new map and decide again;
 * - Q_EINVAL if the change is not allowed, with a sentence that says why and what to do.
 *
 * Applying depends only on the map and the command, so every replica of group 0 reaches the same
 * map and the same answer. A command that changes something increments the map's version.
 *
 * Only facts in the map are checked here. The sender must find out whether a node is alive or a
 * keyspace is empty, and states that in the command.
 */
#ifndef Q_CORE_CLUSTER_CHANGE_CHANGE_H
#define Q_CORE_CLUSTER_CHANGE_CHANGE_H

#include "core/cluster/map.h"

enum cluster_command_kind {
    /* Adds a member with the given nonce, addresses, listeners and zone. It gets an id, and is
     * joining until it sends a STATE command for the normal state. */
    CLUSTER_COMMAND_JOIN = 1,
    /* Changes a member's addresses, listeners or zone. The command must carry the nonce of the
     * member's data directory. */
    CLUSTER_COMMAND_UPDATE,
    /* Sets a node's state to normal (ready, or no longer draining), draining, removing or left. A
     * node can leave only when nothing in the map names it. */
    CLUSTER_COMMAND_STATE,
    /* Replaces a node. The old node becomes removing, and the new node takes over its replicas. The
     * new node joins by this command, unless it is already a member without replicas. */
    CLUSTER_COMMAND_REPLACE,
    CLUSTER_COMMAND_CREATE,
    CLUSTER_COMMAND_ALTER,
    CLUSTER_COMMAND_DROP,
    /* The planner sets the target replicas of a shard or of group 0. */
    CLUSTER_COMMAND_TARGET,
    /* A group's leader reports that the group's members are exactly the target. That also puts the
     * rule of zones.h in force, even if nothing has moved. */
    CLUSTER_COMMAND_PLACED,
    /* Changes a keyspace's number of shards. Asking for the current number cancels a reshard, which
     * is possible until the first shard begins to migrate keys. */
    CLUSTER_COMMAND_RESHARD,
    /* A shard's leader reports how far it has migrated its slots. The reshard ends when all shards
     * have finished. */
    CLUSTER_COMMAND_PASSED,
    /* A replica of a successor, the keyspace that replaces a leaderless one in a reshard
     * (change_successor.c), reports that it has copied the old keyspace's writes. Its first report
     * covers the writes made before it asked for them. When all replicas have sent that, the old
     * keyspace is sealed against writes. The second report covers all writes before the seal. When
     * all replicas have sent that, the successor takes over. */
    CLUSTER_COMMAND_FILLED,
    /* Lifts a seal that lasts too long. The keyspace accepts writes again, and its successor
     * continues to copy. */
    CLUSTER_COMMAND_UNSEAL,
    /* SET_USER creates or replaces a user, and DELETE_USER deletes one. */
    CLUSTER_COMMAND_SET_USER,
    CLUSTER_COMMAND_DELETE_USER,
    /* Raises the cluster version. The sender has checked that every member in map version
     * `made_for` supports it. A member that has joined or changed since makes the command stale.
     * Reaching version 8 also raises replication factors (core/cluster/replication.h). */
    CLUSTER_COMMAND_FINALIZE,
    /* An empty node has answered at the address of a member. Like REPLACE,
     * but marks all members at that address as lost (epoch.h), even one that was still joining. */
    CLUSTER_COMMAND_DISPLACE = 17,
    /* Marks a keyspace as used: clears is_provisional, and sets
     * has_cross_slot if the command has it. Never stale. */
    CLUSTER_COMMAND_USE,
    /* Pins the leader of `group` to node.id (core/cluster/leadership.h).
     * NODE_NONE removes the pin. */
    CLUSTER_COMMAND_PIN_LEADER = 26,
    /* Sets evicts_leaders as in `node` for all cells of the process of
     * node.id. */
    CLUSTER_COMMAND_EVICT_LEADERS,
    /* keyspace.id and `partner` exchange their numbers and names;
     * keyspace.number is the number that keyspace.id gets. `made_for` is the later of their two
     * versions. It ends their hold. */
    CLUSTER_COMMAND_SWAP,
    /* keyspace.id gets the record keyspace.import. */
    CLUSTER_COMMAND_IMPORT,
    /* Records or clears the masters of shards (core/cluster/masters.h).
     * `made_for` is the map's version. Shards that have changed since are skipped, and the command
     * is stale only if it then changes nothing. */
    CLUSTER_COMMAND_MASTERS,
    /* Records that the wait for the node with node.nonce (struct cluster_awaited) has lasted
     * `time` ms. With time 0 it ends the wait, unless a shard has dropped the node after
     * `made_for`. Since cluster version 8. */
    CLUSTER_COMMAND_AWAIT,
    /* Sets `held` of the two keyspaces of a SWAP, whose fields it has. It succeeds only once, so
     * that a hold has one owner. Since cluster version 8. */
    CLUSTER_COMMAND_HOLD,
    /* Ends the hold that began in version `made_for`, which makes its SWAP stale. Since cluster
     * version 8. */
    CLUSTER_COMMAND_RELEASE
};

struct cluster_keyspace_ids {
    uint8_t count;
    keyspace_id ids[CLUSTER_KEYSPACES_MAX];
};

/* A command uses only the fields for its kind; the others are zero. Each field's comment names the
 * kinds that use it. */
struct cluster_command {
    enum cluster_command_kind kind;
    node_id old;       /* Replace, displace: the node that is replaced. */
    uint64_t made_for; /* The map version that the command is based on; see DESIGN. */
    /* Join, update, replace: nonce, zone, peer, listeners. Update and state: id. State: state. */
    struct cluster_node node;
    /* Create: all fields except id, versions and first_count. Alter: id and all the new settings.
     * Drop, unseal, use: id. Reshard: id and shard_count. */
    struct cluster_keyspace keyspace;
    /* Create, reshard: first keys of the new ranges, see cluster_command_add_split. Borrowed. */
    struct bytes splits;
    /* Create and reshard, with CLUSTER_RF_GIVEN: the replicas of each shard, see
     * cluster_command_add_seats. Borrowed. */
    struct bytes seats;
    /* Masters: shards and their masters, see cluster_command_add_master. Borrowed. */
    struct bytes masters;
    uint64_t key_count; /* Drop: number of keys found in the keyspace. */
    uint64_t epoch;     /* Target, placed, filled: the shard's epoch. Passed: keyspace.reshard. */
    /* Filled: the seal that the report is for (0 = none yet), a time above all the replica's
     * writes, and the replica's node. */
    uint64_t sealed;
    hlc_time time;
    node_id filler;
    keyspace_id partner;            /* Swap, hold. */
    group_id group;                 /* Target, placed, passed, filled. */
    struct cluster_members members; /* Target, placed. */
    /* Since cluster version 8, and only with `has_marked`. Target: the guests among `members`;
     * without the list, guests and their replacements stay guests. Placed: the leaving nodes that
     * have not passed their writes on, which the map then awaits. */
    struct cluster_members marked;
    /* Create, reshard: dead nodes, which get no replica at first. */
    node_id dead[CLUSTER_NODES_MAX];
    /* Finalize, since cluster version 8: keyspaces that keep their replication factor. */
    struct cluster_keyspace_ids kept;
    uint16_t passed;          /* Passed: the hash slots below this one are migrated. */
    uint16_t cluster_version; /* Finalize. */
    uint8_t dead_count;
    bool has_marked;
    bool is_forced;           /* Drop: even if the keyspace has keys. */
    struct cluster_user user; /* Set user; delete user: its name. */
};

#define CLUSTER_COMMAND_SPLIT_MAX  (1 + (size_t)CLUSTER_SPLIT_SIZE_MAX)
#define CLUSTER_COMMAND_SPLITS_MAX (CLUSTER_COMMAND_SPLIT_MAX * (CLUSTER_SHARDS_MAX - 1))
/* Encoded size of one shard's replicas: a count and the ids. */
#define CLUSTER_COMMAND_SEATS_SIZE  (1 + 4 * (size_t)CLUSTER_REPLICAS_MAX)
#define CLUSTER_COMMAND_SEATS_MAX   (CLUSTER_COMMAND_SEATS_SIZE * CLUSTER_SHARDS_MAX)
#define CLUSTER_COMMAND_MASTERS_MAX ((size_t)8 * CLUSTER_SHARDS_MAX)
/* Encoded size of a command without `splits`, `seats` and `masters`. */
#define CLUSTER_COMMAND_HEAD_MAX (4096 + 2 * (size_t)USER_RULES_SIZE)
#define CLUSTER_COMMAND_ENCODED_MAX                                                                \
    (CLUSTER_COMMAND_SPLITS_MAX + CLUSTER_COMMAND_SEATS_MAX + CLUSTER_COMMAND_HEAD_MAX)

#define CLUSTER_ANSWER_TEXT_MAX 512

struct cluster_answer {
    bool changed;
    uint32_t id;                        /* Id of the node or keyspace, whether new or existing. */
    char text[CLUSTER_ANSWER_TEXT_MAX]; /* The refusal, terminated; empty with Q_OK. */
};

/* Applies a well-formed command, such as one from cluster_command_read. Returns Q_OK, Q_EINVAL or
 * Q_ESTALE; see DESIGN. On failure the map is unchanged. */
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

/* Appends a split point for a create command. The split points are the first keys of all shards but
 * the first, in ascending order. Returns false if the key is empty or longer than
 * CLUSTER_SPLIT_SIZE_MAX. */
bool cluster_command_add_split(struct writer *w, struct bytes key);
/* Appends one shard's replicas to the `seats` of a create command. Call it for each shard in index
 * order. */
void cluster_command_add_seats(struct writer *w, const struct cluster_members *members);
/* Says which of the replicas that were last appended are guests. Since cluster version 8. */
#define CLUSTER_COMMAND_SEATS_GUESTS 0x80
void cluster_command_add_guests(struct writer *w, const struct cluster_members *guests);
/* Appends a shard to the `masters` of a command. Call it in ascending order of groups. NODE_NONE
 * clears the shard's record. */
void cluster_command_add_master(struct writer *w, group_id group, node_id master);

#endif
