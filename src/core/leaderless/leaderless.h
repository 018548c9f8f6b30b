/* The replication state of one replica of a leaderless shard: which writes it has, accepts and
 * sends.
 *
 * Every replica accepts writes, so there is no common log whose index could say what a peer lacks.
 * Sending each write once would not survive a lost message or a restart. Instead, the writes of
 * each origin (the replica that accepted them) form a stream in timestamp order (origin_stream.h),
 * and the version vector V says how far this replica is in each stream. Streams travel in time
 * ranges. version.h decides what a write does to its key, and replica_life.h how replicas join and
 * leave.
 *
 * An operation is applied only when it is durable here (decision 0005). So V, `applied`, covers
 * only durable writes, and answers, reports and streams based on V can be sent at once. `accepted`
 * runs ahead of V, so that a stream need not wait for the disk.
 *   own write -> leaderless_write -+
 *                                  +-> log -> engine, with V -> leaderless_applied -> peers, rounds
 *   range -----> leaderless_take --+
 *
 * A heartbeat is a range without writes, and is not logged. After a crash, V falls back to each
 * origin's last operation, which loses no write. The replica's own entry becomes the clock's
 * ceiling (origin_clock.h), because all its later writes are above that.
 *
 * The caller logs and applies operations in order, with V and the data in one batch. Read repairs
 * take the same path, but leave V alone. The caller sends the replica's own stream to each peer
 * (leaderless_push), and other origins' streams to peers that lack them (leaderless_relay). The
 * caller owns the struct, the streams' ring buffers and the payloads.
 */
#ifndef Q_CORE_LEADERLESS_LEADERLESS_H
#define Q_CORE_LEADERLESS_LEADERLESS_H

#include "core/leaderless/clock/origin_clock.h"
#include "core/leaderless/holders.h"
#include "core/leaderless/origin_stream.h"

/* If a peer makes no progress for this long, what it lacks is sent again. Allows for a few round
 * trips with a slow sync. */
#define LEADERLESS_RESEND_MS 100
/* A write that peers already have should arrive from its origin within this time. */
#define LEADERLESS_OVERDUE_MS 2000
/* A peer may report less progress than before, because reports can be late and a restart forgets
 * heartbeats. The lower value is believed only after this many consecutive reports that span this
 * much time. */
#define LEADERLESS_RESET_REPORTS 3
#define LEADERLESS_RESET_MS      1000
/* Most unacknowledged ranges per peer. At 1 MiB each, that is 64 MiB. */
#define LEADERLESS_WINDOW 64

struct leaderless_origin {
    hlc_time accepted; /* All writes up to this time are applied or being logged. */
    /* Time of the last operation up to `accepted`. After a state transfer it is only an upper
     * bound, at most the origin's entry in V: the received vector does not show whether its time is
     * that of a write or of a heartbeat. */
    hlc_time logged;
    hlc_time written;          /* Time of the last operation accepted since startup; 0 = none. */
    hlc_time awaited;          /* Time of a write that peers have and this replica lacks. */
    uint64_t awaited_since_ms; /* When this replica noticed that. */
    struct origin_stream stream;
};

/* Where a peer is in this replica's own stream. */
struct leaderless_peer {
    node_id node;
    uint32_t under_way; /* Unacknowledged ranges. */
    hlc_time has;       /* The highest time that the peer has reported, unless it has restarted. */
    hlc_time sent;
    uint64_t sent_at_ms;   /* The oldest unacknowledged range was sent no later than this. */
    uint64_t resend_at_ms; /* The caller may postpone it. */
    uint32_t less_count;   /* Consecutive reports below `has`. */
    bool is_heard;         /* The peer has reported; nothing is sent to it before that. */
    uint64_t less_since_ms;
    /* For the caller: earliest time to tell the peer that the stream is trimmed. */
    uint64_t gone_at_ms;
    uint64_t relayed_at_ms; /* For the caller: when other origins' writes were last relayed. */
};

struct leaderless {
    group_id shard;
    origin_id self;
    struct vector applied;                        /* V. Durable. */
    struct leaderless_origin origins[VECTOR_MAX]; /* Indexed like applied.entries. */
    size_t peer_count;
    struct leaderless_peer peers[REPLICAS_MAX];
};

/* ---- start ---- */

void leaderless_init(struct leaderless *leaderless, group_id shard);
/* Adds an origin. Its operations up to `start` are in the stored state and no longer in the log.
 * Returns its stream, empty and without a ring buffer, or NULL if there is no room. */
struct origin_stream *leaderless_add_origin(struct leaderless *leaderless,
                                            origin_id origin,
                                            hlc_time start);
/* Replays an operation from the log. Call in log order; the stream must have room. */
void leaderless_recover(struct leaderless *leaderless,
                        origin_id origin,
                        const struct origin_operation *operation);
/* Ends the replay of the log. The replica writes as `self`, an origin that was added. `stable` is
 * the logged stable time, up to which the replica has every origin's writes. */
void leaderless_recovered(struct leaderless *leaderless,
                          struct origin_clock *clock,
                          origin_id self,
                          hlc_time stable);
/* Sets the other replicas from the cluster map. Peers that remain keep their state. */
void leaderless_set_peers(struct leaderless *leaderless,
                          const struct holders *holders,
                          node_id self);

/* ---- events ---- */

/* Accepts an own operation that the clock has just stamped. Call in timestamp order, and then log
 * the operation. */
void leaderless_write(struct leaderless *leaderless, const struct origin_operation *operation);

enum leaderless_taken {
    LEADERLESS_TAKEN,          /* Log operations[out_new ...]; there may be none. */
    LEADERLESS_KNOWN,          /* Nothing new. */
    LEADERLESS_GAP,            /* Earlier writes are missing; the range will be sent again. */
    LEADERLESS_AHEAD,          /* Too far in the future for this node's clock. */
    LEADERLESS_FULL,           /* The stream needs a larger ring first. */
    LEADERLESS_UNKNOWN_ORIGIN, /* The origin was not added. */
};

/* Offers a valid range of an origin's stream, received from the origin or relayed by another
 * replica. */
enum leaderless_taken leaderless_take(struct leaderless *leaderless,
                                      struct origin_clock *clock,
                                      uint64_t wall_ms,
                                      const struct origin_range *range,
                                      const struct origin_operation *operations,
                                      size_t *out_new);

/* Call when a state transfer has ended and is durable, so that the state covers the vector `to`.
 * Streams that are behind `to` restart there. */
void leaderless_jump(struct leaderless *leaderless, const struct vector *to);

/* Whether origins[place] is spent: it has left the shard, and its entry in V is not above V's
 * floor, the time up to which V covers all origins. */
bool leaderless_is_spent(const struct leaderless *leaderless,
                         size_t place,
                         const struct holders *holders);
/* Frees the entry of a spent origin. Returns its ring for the caller to free. */
struct origin_operation *leaderless_drop_origin(struct leaderless *leaderless, size_t place);

/* Call when an operation has been applied and is durable. Advances V. */
void leaderless_applied(struct leaderless *leaderless, struct dot dot);

/* Promises that this replica makes no more writes up to `time`, a stamp of its clock. Has no effect
 * while own operations are pending, because they advance the stream themselves. */
void leaderless_heartbeat(struct leaderless *leaderless, hlc_time time);

/* Handles a peer's report of its position in this replica's stream, which is its V[self]. */
void leaderless_reported(struct leaderless *leaderless,
                         node_id node,
                         hlc_time has,
                         uint64_t now_ms);

/* ---- what is to be sent ---- */

/* Finds the next range of the own stream to send to peers[place]. After each event and tick, call
 * it until it returns ORIGIN_LOOKUP_NOTHING. */
enum origin_lookup leaderless_push(struct leaderless *leaderless,
                                   size_t place,
                                   uint64_t now_ms,
                                   size_t bytes_max,
                                   struct origin_range *out_range);
/* Notes that a peer has `write`. True when its origin should have delivered it by now: a link can
 * fail in one direction, so that the origin still seems live. */
bool leaderless_is_overdue(struct leaderless *leaderless, struct dot write, uint64_t now_ms);
/* Finds the next range of any origin's stream for a peer that reported V[origin] = `has`. */
enum origin_lookup leaderless_relay(const struct leaderless *leaderless,
                                    origin_id origin,
                                    hlc_time has,
                                    size_t bytes_max,
                                    struct origin_range *out_range);

/* ---- the rest ---- */

/* This replica's own origin. Borrowed until an origin is dropped. */
const struct leaderless_origin *leaderless_own(const struct leaderless *leaderless);
/* Whether V covers every write that this replica has made. */
bool leaderless_has_applied_own(const struct leaderless *leaderless);
/* The stream of an origin that was added. */
struct origin_stream *leaderless_stream(struct leaderless *leaderless, origin_id origin);
/* Drops stable operations, and more while a stream is larger than `bytes_max`. */
void leaderless_trim(struct leaderless *leaderless, hlc_time stable, size_t bytes_max);
/* This replica's bound on the stable time: the minimum of V over the holders. */
hlc_time leaderless_low(const struct leaderless *leaderless, const struct holders *holders);
/* Asserts the invariants. */
void leaderless_check(const struct leaderless *leaderless);

#endif
