/* One leaderless shard with one key on four nodes, small enough for bounded_search.h.
 *
 * The life cycle, the streams and the stable time are those of core/leaderless. The log, the links,
 * the cluster map and state transfers are models. Nodes take turns, and whatever one turn logs or
 * sends takes effect in a later turn. Time advances only with writes and changes of the map.
 */
#ifndef Q_TESTS_HARNESS_LIFE_MODEL_H
#define Q_TESTS_HARNESS_LIFE_MODEL_H

#include "core/leaderless/lifecycle/replica_life.h"
#include "core/leaderless/stable_time.h"

#define LIFE_NODES      4
#define LIFE_WRITES_MAX 8
#define LIFE_LOG_MAX    16

/* In a set of nodes, bit i stands for the node with id i. */
struct model_map {
    struct cluster_shard shard; /* `changed` is also the map's version. */
    uint32_t removed;           /* Nodes that count as lost wherever they are silent. */
};

struct model_saved {
    bool has_state;
    bool needs_resync;
    bool is_retired;
};

struct model_entry {
    enum { MODEL_WRITE, MODEL_REPAIR, MODEL_JUMP, MODEL_SAVE } kind;
    struct model_saved saved;
    struct dot dot;
    struct vector vector;
};

/* All that one turn sends to one peer. */
struct model_message {
    uint64_t map_version; /* 0 = there is no message. */
    hlc_time low;
    hlc_time stable;
    hlc_time written;
    struct vector applied;
    struct origin_range stretches[LIFE_NODES]; /* By origin; `until` 0 = none. */
    uint64_t times[LIFE_NODES];                /* Their writes, a bit for each time. */
    bool is_done;
    bool is_trimmed;
};

struct model_transfer {
    node_id from; /* NODE_NONE = none runs. */
    bool is_read; /* The sender has read the next two. */
    struct dot stored;
    struct vector vector;
};

struct model_node {
    node_id id;
    uint32_t unheard; /* The nodes whose messages to it are delayed. */
    bool is_down;
    bool is_dead;
    bool is_map_late;
    bool is_disk_slow;
    bool has_old_entries; /* The log has entries from before a peer left. */

    /* These survive a crash. */
    bool has_replica;
    struct model_saved saved;
    struct model_map map;
    struct dot stored; /* The key's version. */
    struct vector logged;

    struct leaderless core;
    struct replica_life life;
    struct move_step move;
    struct stable stable;
    struct origin_operation rings[LIFE_NODES][LIFE_WRITES_MAX];
    hlc_time first_stamp;
    struct model_transfer transfer;
    struct model_message inbox[LIFE_NODES];
    size_t log_count;
    struct model_entry log[LIFE_LOG_MAX]; /* Not yet durable. */
};

struct life_model {
    const char *violation;
    struct model_map map;
    hlc_time now;                /* Below 31. */
    uint64_t deletions;          /* A bit for each time. */
    uint64_t writes[LIFE_NODES]; /* Likewise: those that were durable at each origin. */
    hlc_time purged;             /* The latest tombstone that a replica has purged. */
    uint32_t given_up;           /* Nodes that some replica has counted as lost. */
    node_id next;                /* Whose turn it is. */
    bool is_stable_stuck;        /* Another shard holds the stable time back. */
    struct model_node nodes[LIFE_NODES];
};

/* Nodes 1 to `count` are the replicas, and their vectors have that many departed origins. */
void life_model_init(struct life_model *model, uint8_t count, size_t departed_count);
/* Runs the next node's turn, and checks the safety properties. */
void life_model_turn(struct life_model *model);
/* Ends all delays, and starts the nodes that are down but not dead. False if there were none. */
bool life_model_heal(struct life_model *model);
/* Checks what must hold once nothing changes any more. */
void life_model_check_final(struct life_model *model);
uint64_t life_model_hash(const struct life_model *model);

/* These return false, and change nothing, if they are impossible now. */
bool life_model_write(struct life_model *model, node_id at, bool is_deletion);
bool life_model_repair(struct life_model *model, node_id from, node_id to);
bool life_model_retarget(struct life_model *model, uint32_t nodes);
/* Loses what is not durable, and recovers. */
void life_model_restart(struct life_model *model, node_id id);
uint32_t life_model_set_of(const struct cluster_members *members);

#endif
