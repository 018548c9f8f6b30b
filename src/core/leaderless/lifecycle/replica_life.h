/* The life cycle of a leaderless replica, as a state machine without I/O.
 *
 * Streams (leaderless.h) keep a fixed set of replicas equal. They are not enough when the set
 * changes. A new replica cannot learn from them what was written and trimmed long ago. A leaving
 * one may have the only instance of a write. A lost one may have left different writes on each of
 * its peers. And a tombstone that is purged at any of these times can let a deleted key return.
 *
 * Each replica therefore goes through these phases (TRANSITIONS in replica_life.c):
 *     JOINING ------- has fetched a state ------> ACTIVE -- may leave --> DRAINED
 *        +-- has nothing to fetch --> ACTIVATING ---^
 *        +-- may leave --> CANCELLED
 *
 * It follows three rules: replica_life_must_fetch, replica_life_may_purge and
 * replica_life_may_leave. Two conditions are independent of the phase:
 * - A *resync* fetches the state of every other replica once. Read repair and hints spread writes
 *   outside their origin's stream, so if that origin is lost, no version vector (V) shows who has
 *   them.
 * - A *seal* stops writes at the end of a reshard, so that the new shards, the *successors*, can
 *   get the last ones.
 *
 * The caller passes each event to replica_life_step and carries out the effects. It owns all
 * memory.
 */
#ifndef Q_CORE_LEADERLESS_LIFECYCLE_REPLICA_LIFE_H
#define Q_CORE_LEADERLESS_LIFECYCLE_REPLICA_LIFE_H

#include "core/leaderless/lifecycle/departed.h"
#include "core/leaderless/lifecycle/move_step.h"
#include "core/leaderless/lifecycle/rollback.h"

enum life_phase {
    LIFE_JOINING = 1, /* Has no complete state: accepts no streams, and reports no vector. */
    LIFE_ACTIVATING,  /* Has logged that its state is complete, and waits for the disk. */
    LIFE_ACTIVE,
    /* Has handed over its writes. Its peers may purge tombstones without it from now on, so it is
     * never used again, even if a later map returns the shard to its node. */
    LIFE_DRAINED,
    LIFE_CANCELLED /* Like DRAINED, but it never had a state. */
};

struct replica_life {
    enum life_phase phase;
    bool needs_resync;
    bool is_cut;         /* It may have lost confirmed writes (node/leaderless/cut_replicas.h). */
    bool is_fetch_stale; /* A running state transfer may have begun before the resync. */
    /* The replica has just started, so it cannot tell whether a departed origin had drained or was
     * lost. A crash may have come after the map that drops a lost replica was stored, but before
     * `needs_resync` was. */
    bool may_have_missed_loss;
    size_t resynced_count;
    node_id resynced[REPLICAS_MAX]; /* The peers whose state the last resync has fetched. */
    struct departed departed;
    struct rollback rollback;
    struct life_start start; /* The caller sets `earlier_until`, and restores all of it. */
    /* Borrowed, because it is large and rarely needed. Before LIFE_REPORTED and LIFE_TICK, the
     * caller supplies a new one if move_step_version has changed, or NULL if that is 0. */
    struct move_step *move;
    uint64_t sealed;     /* The map version of the keyspace's seal; 0 = none. */
    struct vector seals; /* Where each peer's stream ended under that seal. */
    uint64_t filled;     /* In a successor: the seal up to which it has all writes. */
};

enum life_event_kind {
    LIFE_TICK,           /* The heartbeat interval has passed. */
    LIFE_REPORTED,       /* `peer` has sent `report`. */
    LIFE_CAN_FETCH,      /* No state transfer runs. `peer` is a live replica, or NODE_NONE. */
    LIFE_STREAM_TRIMMED, /* The streams of `peer` no longer reach back to V. */
    LIFE_FETCHED,        /* A scan of `peer` from its first key to its last is logged. */
    LIFE_VECTOR_ADOPTED, /* A logged vector has been applied (leaderless_jump). */
    LIFE_PEER_LOST,      /* A replica has left the shard without draining. */
    LIFE_PEER_REMOVED,   /* `peer` has left the shard, and others may have counted it as lost. */
    LIFE_PEER_DRAINED,   /* `peer` has left the shard, and stays in the cluster. */
    LIFE_SEAL_CHANGED,   /* The keyspace's seal is now `seal`. */
    LIFE_FILLED,         /* This successor has all writes up to `seal`. */
    LIFE_RESHARDED,      /* This successor takes over, with all writes up to `time`. */
};

struct life_event {
    enum life_event_kind kind;
    node_id peer;
    const struct leaderless_message *report;
    uint64_t seal;
    hlc_time time;
};

/* What the caller must do, in this order. */
struct life_effects {
    bool is_rolled_back; /* Stop the node (rollback.h). */
    bool stops_transfer;
    bool saves;           /* Log the phase, `needs_resync`, `filled` and `start`. */
    bool is_data_lost;    /* Warn that the shard restarts empty. */
    bool is_move_blocked; /* Warn that the move waits for a lost replica. */
    bool proposes;        /* Send PLACED to the cluster map: the move's step is complete. */
    bool logs_floor;      /* Log a vector with only `floor`, and adopt it when it is durable. */
    hlc_time floor;
    node_id fetch_from; /* Start a state transfer, unless one runs or has just ended. */
    bool is_resync;     /* Start the transfer from `fetch_from` even in those cases. */
};

/* The result of replica_life_must_fetch is a set of these. */
enum life_fetch { LIFE_FETCH_ANY = 1, LIFE_FETCH_PEER = 2, LIFE_FETCH_ALL = 4 };

/* The arguments are the last saved values. A replica that was saved as retired is never started. */
void replica_life_init(struct replica_life *life,
                       bool has_state,
                       bool needs_resync,
                       uint64_t filled);
/* Cannot fail. Only LIFE_TICK, LIFE_REPORTED and LIFE_CAN_FETCH read `view`. */
struct life_effects replica_life_step(struct replica_life *life,
                                      const struct life_view *view,
                                      const struct life_event *event);

static inline bool replica_life_has_state(const struct replica_life *life)
{
    return life->phase == LIFE_ACTIVE || life->phase == LIFE_DRAINED;
}

/* Whether streams alone will bring the replica every write that it lacks, as far as it knows. */
static inline bool replica_life_is_synced(const struct replica_life *life)
{
    return replica_life_has_state(life) && !life->needs_resync;
}

static inline bool replica_life_is_retired(const struct replica_life *life)
{
    return life->phase == LIFE_DRAINED || life->phase == LIFE_CANCELLED;
}

/* Returns the enum life_fetch flags for the state that the replica needs: from any replica, from
 * the peer whose vector is `reported` (which may be NULL), or from all replicas. 0 = streams
 * suffice. */
unsigned replica_life_must_fetch(const struct replica_life *life,
                                 const struct life_view *view,
                                 const struct vector *reported);
/* Whether the last resync has fetched the state of `peer`. */
bool replica_life_has_resynced_with(const struct replica_life *life, node_id peer);
/* Whether the replica lets the stable time advance, below which all replicas purge tombstones. */
bool replica_life_may_purge(const struct replica_life *life, const struct life_view *view);
/* Whether the map has released the replica, and the remaining ones have everything that it has. */
bool replica_life_may_leave(const struct replica_life *life, const struct life_view *view);

/* The `is_done` of the replica's reports. `is_wanted`: it is in the shard's replicas or target.
 * `is_saved`: the record of its retirement, if any, is durable. */
bool replica_life_is_done(const struct replica_life *life,
                          const struct leaderless *core,
                          bool is_wanted,
                          bool is_saved);
/* Whether the shard is sealed, and the replica has every write that was ever made to it. */
bool replica_life_has_all_writes(const struct replica_life *life,
                                 const struct leaderless *core,
                                 const struct holders *holders);
/* Asserts the invariants. */
void replica_life_check(const struct replica_life *life,
                        const struct leaderless *core,
                        const struct cluster_shard *shard);

#endif
