/* The replication state of one replica of a leaderless shard: which writes it has, accepts and
 * sends.
 *
 * Every replica accepts writes, so there is no common log whose index could say what a peer lacks.
 * Sending each write once would not survive a lost message or a restart. Instead, each origin's
 * writes form a stream in timestamp order (origin_stream.h), and the version vector V says how far
 * the replica is in each. version.h decides what a write does to its key, and replica_life.h how
 * replicas join and leave.
 *
 * An operation is applied only when it is durable here (decision 0005). So V, `applied`, covers
 * only durable writes, and answers, reports and streams that rest on it can leave at once.
 * `accepted` runs ahead of V, so that a stream need not wait for the disk.
 *
 *   own write ─> leaderless_write ─┐
 *                                  ├─> log ─> engine, with V ─> leaderless_applied ─> peers, rounds
 *   stretch ───> leaderless_take ──┘
 *
 * Heartbeats are not logged. After a crash, V falls back to each origin's last operation, which
 * loses no write. The replica's own entry becomes the clock's ceiling, because all its later writes
 * are above that.
 *
 * The caller logs and applies operations in order, with V and the data in one batch. Read repairs
 * take the same path, but leave V alone. It sends its own stream to each peer (leaderless_push),
 * and other origins' streams to peers that lack them (leaderless_relay). It owns the struct, the
 * rings of the streams and the payloads.
 */
#ifndef Q_CORE_LEADERLESS_LEADERLESS_H
#define Q_CORE_LEADERLESS_LEADERLESS_H

#include "core/leaderless/clock/origin_clock.h"
#include "core/leaderless/holders.h"
#include "core/leaderless/origin_stream.h"

/* Without progress for so long, what a peer lacks is sent again: some round trips with a slow sync.
 */
#define LEADERLESS_RESEND_MS 100
/* A write that others have should have come from its origin by then. */
#define LEADERLESS_OVERDUE_MS 2000
/* A peer may report less than before, because reports can be late and a restart forgets heartbeats.
 * The lower value is believed after so many reports in a row, over so long a time. */
#define LEADERLESS_RESET_REPORTS 3
#define LEADERLESS_RESET_MS      1000
/* Stretches under way to a peer: 64 MiB of 1 MiB each, if it does not answer. */
#define LEADERLESS_WINDOW 64

struct leaderless_origin {
    hlc_time accepted; /* Everything up to here is applied or on its way through the log ... */
    /* ... and this is the last operation among it. After a state transfer it is only an upper
     * bound, which V covers: a vector does not tell writes from heartbeats. */
    hlc_time logged;
    hlc_time written; /* The last one that came as an operation since the start; 0 = none did. */
    hlc_time awaited; /* A write that peers have and this replica lacks, ... */
    uint64_t awaited_since_ms; /* ... since then. */
    struct origin_stream stream;
};

/* Where a peer is in this replica's own stream. */
struct leaderless_peer {
    node_id node;
    uint32_t under_way; /* Stretches. */
    hlc_time has;       /* The most it has reported, unless it has begun anew. */
    hlc_time sent;
    uint64_t sent_at_ms;   /* The oldest unacknowledged stretch was sent by then. */
    uint64_t resend_at_ms; /* The caller may postpone it. */
    uint32_t less_count;   /* Reports of less than that since the last one that was none. */
    bool is_heard;         /* It has reported; before that nothing is sent. */
    uint64_t less_since_ms;
    uint64_t gone_at_ms;    /* The caller's: it is not told before that its stream is gone. */
    uint64_t relayed_at_ms; /* The caller's: when other origins' writes were last sent. */
};

struct leaderless {
    group_id shard;
    origin_id self;
    struct vector applied;                        /* V. Durable. */
    struct leaderless_origin origins[VECTOR_MAX]; /* In the places of `applied`. */
    size_t peer_count;
    struct leaderless_peer peers[REPLICAS_MAX];
};

/* ---- start ---- */

void leaderless_init(struct leaderless *leaderless, group_id shard);
/* Adds an origin whose operations up to `start`, the last one that the log does not hold any more,
 * are in the state. Returns its stream, empty and without a ring, or NULL when there is no room. */
struct origin_stream *leaderless_add_origin(struct leaderless *leaderless,
                                            origin_id origin,
                                            hlc_time start);
/* An operation found in the log, in order. The stream has room. */
void leaderless_recover(struct leaderless *leaderless,
                        origin_id origin,
                        const struct origin_operation *operation);
/* Ends recovery. The replica writes as `self`, an origin that was added. `stable` is the logged
 * stable time, up to which it has every origin's writes. */
void leaderless_recovered(struct leaderless *leaderless,
                          struct origin_clock *clock,
                          origin_id self,
                          hlc_time stable);
/* The other replicas, from the cluster map. Forgets nothing of those that remain. */
void leaderless_set_peers(struct leaderless *leaderless,
                          const struct holders *holders,
                          node_id self);

/* ---- events ---- */

/* An own operation, stamped by the clock just now, in the order of stamps: log it. */
void leaderless_write(struct leaderless *leaderless, const struct origin_operation *operation);

enum leaderless_taken {
    LEADERLESS_TAKEN,          /* Log operations[out_new ...]; there may be none. */
    LEADERLESS_KNOWN,          /* Nothing new. */
    LEADERLESS_GAP,            /* Something before it is missing: it will come again. */
    LEADERLESS_AHEAD,          /* From the future, by this clock. */
    LEADERLESS_FULL,           /* The stream needs a larger ring first. */
    LEADERLESS_UNKNOWN_ORIGIN, /* The origin was not added. */
};

/* A stretch (valid) from the origin or from any replica. */
enum leaderless_taken leaderless_take(struct leaderless *leaderless,
                                      struct origin_clock *clock,
                                      uint64_t wall_ms,
                                      const struct origin_range *range,
                                      const struct origin_operation *operations,
                                      size_t *out_new);

/* The state, durable, has everything that a replica with the vector `to` had: state transfer has
 * come to its end. Streams that lack operations before that begin anew there. */
void leaderless_jump(struct leaderless *leaderless, const struct vector *to);

/* Whether that origin has departed, and the floor of V covers its entry. */
bool leaderless_is_spent(const struct leaderless *leaderless,
                         size_t place,
                         const struct holders *holders);
/* Frees the entry of a spent origin. Returns its ring for the caller to free. */
struct origin_operation *leaderless_drop_origin(struct leaderless *leaderless, size_t place);

/* An operation is in the state, durably, with V. */
void leaderless_applied(struct leaderless *leaderless, struct dot dot);

/* Nothing will be written here up to `time`, a stamp of the clock. Without effect while own
 * operations are under way: they tell the time themselves. */
void leaderless_heartbeat(struct leaderless *leaderless, hlc_time time);

/* A peer says how far it is in this replica's stream: its V[self]. */
void leaderless_reported(struct leaderless *leaderless,
                         node_id node,
                         hlc_time has,
                         uint64_t now_ms);

/* ---- what is to be sent ---- */

/* The next stretch of the own stream for peers[place]. Call it until it returns
 * ORIGIN_LOOKUP_NOTHING, after each event and when time has moved. */
enum origin_lookup leaderless_push(struct leaderless *leaderless,
                                   size_t place,
                                   uint64_t now_ms,
                                   size_t bytes_max,
                                   struct origin_range *out_range);
/* Notes that a peer has `write`. True when its origin should have delivered it by now: a link can
 * fail in one direction, so that the origin still seems live. */
bool leaderless_is_overdue(struct leaderless *leaderless, struct dot write, uint64_t now_ms);
/* The next stretch of any origin's stream, for a peer that reported V[origin] = `has`. */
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
