/* The interface through which transactions across shards use their node. The protocol does no I/O
 * itself.
 *
 * The *patience* is the time for which a shard keeps a transaction's locks without hearing from its
 * coordinator.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_HOST_H
#define Q_NODE_ROUTER_CROSS_SHARD_HOST_H

#include "core/leaderless/token.h"
#include "db/cross_shard/workspace.h"

/* The error text for a request that has run out of time behind locks. */
#define CONTENTION_TEXT                                                                            \
    "lock contention: other transactions kept the keys locked for longer than the request may "    \
    "take"

/* The error text for a request that has run out of time behind a stalled leader. */
#define BUSY_SHARD_TEXT                                                                            \
    "a long script or command kept a shard busy for longer than the request may take"

/* Returns for how long a leader may hold an AWAIT (a long poll for locks) before answering. The
 * next AWAIT must arrive well within the patience, and in time to extend a request's deadline. */
static inline uint32_t await_ms_of(uint32_t patience_ms)
{
    return patience_ms < 1500 ? patience_ms / 3 + 1 : 500;
}

enum call_outcome {
    CALL_ANSWERED,
    CALL_REFUSED,   /* The shard takes no such request now, and nothing was done. */
    CALL_UNREACHED, /* Nothing was done, because no leader was reached. */
    CALL_IN_DOUBT
};

struct call_result {
    enum call_outcome outcome;
    enum shard_answer answer; /* Valid with CALL_ANSWERED. */
    struct bytes rest;        /* The bytes after `answer`, or else the error reply. Borrowed. */
};

/* One request to a shard. */
struct shard_call {
    group_id group;
    keyspace_id keyspace;
    uint32_t timeout_ms;
    struct token *token; /* Causal token; borrowed until `done`; may be NULL. */
    /* Called exactly once, maybe from within `send`. It must not send. NULL = the answer is
     * ignored. */
    void (*done)(void *owner, void *detail, const struct call_result *result);
    void *owner;
    void *detail;
};

struct cross_shard_host {
    void *context;
    struct bytes *args; /* Scratch for REQUEST_ARGS_MAX arguments, valid within one call. */
    struct machine_caches *caches; /* May be NULL. */
    struct command_memory *memory; /* NULL = the node has no memory budget. */
    const struct key_history *history;
    uint32_t patience_ms; /* Longer than an election takes. */
    uint32_t decision_keep_ms;
    uint32_t run_ms_max; /* The most that running scripts may add to a deadline. */

    uint64_t (*now_ms)(void *context);  /* Monotonic. */
    uint64_t (*wall_ms)(void *context); /* Used only for fairness between transactions. */
    uint64_t (*process)(void *context);
    void (*send)(void *context, const struct shard_call *call, const struct request *request);
    /* Whether a long script or command holds up a replica of the shard, or its leader. */
    bool (*is_busy)(void *context, group_id group);
    bool (*has_busy_leader)(void *context, group_id group);

    /* The cluster map. */
    uint64_t (*map_version)(void *context);
    /* Returns NULL if the keyspace was dropped. Borrowed for this call. */
    const struct cluster_keyspace *(*keyspace)(void *context, keyspace_id id);
    /* Whether an unfinished restore closes the keyspace; the error then replaces `out_error`. */
    bool (*is_closed)(void *context, keyspace_id id, struct buf *out_error);
    group_id (*locate)(void *context, keyspace_id id, struct bytes key);
    /* Called only for a transaction_order that has `slots`. */
    const struct placement *(*placement)(void *context, keyspace_id id);
    /* Iterates over the keyspace's shards, or with KEYSPACE_NONE over all Raft shards, starting
     * with *at = 0. Returns false when there are no more. */
    bool (*next_shard)(void *context, keyspace_id id, size_t *at, group_id *out_group);
    /* Iterates likewise over the Raft keyspaces that SELECT can reach and no restore closes.
     * Returns KEYSPACE_NONE when there are no more. */
    keyspace_id (*next_database)(void *context, size_t *at);
    /* Whether a shard that this version of the map had has been removed. */
    bool (*is_gone)(void *context, group_id group, uint64_t map_version);
    void (*learn)(void *context, group_id group, uint64_t reshard, uint16_t passed);

    /* Calls workspace_run, with what a script needs. Returns false if the request cannot run just
     * now, or has not ended yet. */
    bool (*run)(void *context,
                keyspace_id id,
                struct workspace *workspace,
                enum run_result *out_result);
    /* Discards the run of a long script, if the workspace has one. */
    void (*abandon)(struct workspace *workspace);

    /* The state machines of the shards that this node leads. next_led iterates over them, and
     * returns NULL when there are no more. */
    struct machine *(*next_led)(void *context, size_t *at);
    struct machine *(*led)(void *context, group_id group);
    /* Call it after a failed read of a led shard: stops the node if its data is damaged. */
    void (*judge_read)(void *context, int err);
};

#endif
