/* Leaderless time: the clock by which a node stamps and accepts writes, as a state machine without
 * I/O.
 *
 * The later timestamp wins, so replicas refuse writes that are over 500 ms ahead of their time.
 * With plain wall clocks, a node whose clock is wrong could not write at all. Cluster time (the
 * vote of the wall clocks) cannot be used directly either: it can step back, and stored timestamps
 * cannot.
 *
 * So each node keeps an offset from its monotonic clock, and sends the resulting time with every
 * message. Ten times a second it moves to the median of all nodes: forward at once, or backward by
 * no more than the time elapsed since the last adjustment. While the nodes agree, they slew towards
 * cluster time by up to 0.5 %. If a confirmed cluster time is ahead, the clock *steps* to it. If
 * cluster time is behind, the clock keeps the difference as its *lead*, which converts between
 * times of day and leaderless time. The lead is in whole seconds, so that all nodes compute the
 * same lead.
 *     IDLE -- first use --> LISTENING -- peers heard, or 2 s --> FOLLOWING <--> STEPPING
 *                               `--> GUESSING -- confirmed --------^
 *
 * A node that starts alone cannot tell its downtime from an error of its wall clock. Its time is a
 * *guess*, which goes back if the others contradict it. Its timestamps cannot, so they are issued
 * and accepted by the *stamp time*: leaderless time, or the latest stamp time of any peer if that
 * is ahead. While it is ahead, it runs at 3/4 of the speed. Keys never expire by it.
 *
 * An `offset_ms` is a time in ms since 1970, minus this node's monotonic clock. The caller owns all
 * memory, and logs `saved` when told to.
 */
#ifndef Q_CORE_LEADERLESS_CLOCK_MEDIAN_CLOCK_H
#define Q_CORE_LEADERLESS_CLOCK_MEDIAN_CLOCK_H

#include "core/leaderless/clock/origin_clock.h"

#include <stddef.h>

#define MEDIAN_CLOCK_ADJUST_MS 100

enum median_phase {
    MEDIAN_IDLE,
    MEDIAN_LISTENING, /* Has only an estimate, and stamps nothing. */
    MEDIAN_GUESSING,  /* Stamps by an estimate, which no peer adopts as its leaderless time. */
    MEDIAN_FOLLOWING,
    /* The clock has stepped, and asks its peers to follow until all have logged their own step.
     * Without that request, the wall clocks could be set back before the peers notice the jump, and
     * the peers would then refuse this node's writes as too far ahead. */
    MEDIAN_STEPPING
};

/* What survives a restart. */
struct median_record {
    hlc_time ceiling;
    uint64_t ahead_ms;     /* The part of the ceiling that does not bind leaderless time. */
    int64_t wall_error_ms; /* The wall clock minus leaderless time. */
    uint64_t lead_ms;
    bool is_stepping;
};

struct median_clock {
    struct origin_clock stamps;
    hlc_time first_stamp; /* First timestamp issued by this process; 0 = none yet. */
    int64_t offset_ms;
    int64_t slow_offset_ms;  /* Stamp time is at least this plus 3/4 of the monotonic clock. */
    int64_t first_offset_ms; /* The estimate with which the clock entered LISTENING. */
    uint64_t lead_ms;
    uint64_t stepped_to_ms; /* The time after this process's last step. */
    uint64_t started_at_ms; /* When the clock entered LISTENING. */
    uint64_t listens_until_ms;
    uint64_t adjusted_at_ms;
    uint64_t off_since_ms; /* Since when a step or a new lead has seemed due; 0 = none does. */
    uint64_t saved_at_ms;
    struct median_record saved; /* The last record logged, durable or not. */
    enum median_phase phase;
    bool is_lead_recovered; /* The record found at startup had a lead. */
    bool knows_stable;      /* The stable time is known, so no stamp will be below it. */
};

/* A peer's last announcement. Zeroed: there was none. */
struct median_sample {
    int64_t offset_ms;
    uint64_t expires_at_ms;
    bool is_set; /* The peer is FOLLOWING or STEPPING. */
    bool is_stepping;
    bool is_step_volatile; /* A restart would undo the peer's step. */
    bool is_outvoted;      /* Set by the caller: cluster time contradicts the peer's wall clock. */
};

/* The input of one adjustment. */
struct median_view {
    uint64_t now_ms; /* The monotonic clock at the start of the event, for intervals. */
    /* The monotonic clock read just now, to compare offsets with stored times. */
    uint64_t exact_now_ms;
    int64_t wall_offset_ms;
    int64_t cluster_offset_ms;
    const struct median_sample *samples; /* Borrowed; at most CLUSTER_NODES_MAX. */
    size_t sample_count;
    size_t node_count;    /* Nodes with leaderless replicas. */
    size_t awaited_count; /* How many of those nodes a starting clock waits for. */
    uint32_t latency_ms;  /* One way, to the farthest peer. */
    bool has_replicas;
    bool peers_follow_stamps;  /* Without that, the clock neither guesses nor goes back. */
    bool is_cluster_settled;   /* The first vote on cluster time has ended. */
    bool is_cluster_confirmed; /* A majority of wall clocks agrees with cluster time. */
    /* A majority also agrees in samples taken since `off_since_ms`, if that is set. */
    bool is_cluster_reconfirmed;
};

/* What the caller must do; 0 = nothing. */
struct median_effects {
    int64_t stepped_ms;     /* Log a warning that the clock stepped by this much. */
    uint64_t announce_ms;   /* Keep all nodes reporting until this time is stable. */
    uint64_t poll_since_ms; /* Sample the wall clocks, unless that was done since then. */
    bool has_new_lead;      /* Log a warning that the lead has changed. */
};

/* `record` is the last durable one, or NULL. A record of the first format has no lead. */
void median_clock_init(struct median_clock *clock,
                       const struct median_record *record,
                       bool has_lead);

static inline bool median_clock_is_set(const struct median_clock *clock)
{
    return clock->phase >= MEDIAN_GUESSING;
}

static inline bool median_clock_may_stamp(const struct median_clock *clock)
{
    return clock->knows_stable && median_clock_is_set(clock);
}

static inline bool median_clock_is_due(const struct median_clock *clock, uint64_t now_ms)
{
    return !median_clock_is_set(clock) || now_ms >= clock->adjusted_at_ms + MEDIAN_CLOCK_ADJUST_MS;
}

/* Leaderless time, in ms since 1970. */
static inline uint64_t median_clock_time(const struct median_clock *clock, uint64_t now_ms)
{
    return (uint64_t)((int64_t)now_ms + clock->offset_ms);
}

/* How far stamp time is ahead of leaderless time. */
static inline uint64_t median_clock_stamps_ahead_ms(const struct median_clock *clock,
                                                    uint64_t now_ms)
{
    const int64_t ahead_ms = clock->slow_offset_ms - (int64_t)(now_ms / 4) - clock->offset_ms;
    return clock->slow_offset_ms != 0 && ahead_ms > 0 ? (uint64_t)ahead_ms : 0;
}

static inline uint64_t median_clock_stamp_time(const struct median_clock *clock, uint64_t now_ms)
{
    return median_clock_time(clock, now_ms) + median_clock_stamps_ahead_ms(clock, now_ms);
}

/* Raises stamp time to `time_ms`. A stale `now_ms` would raise it too far. */
void median_clock_raise_stamps(struct median_clock *clock, uint64_t now_ms, uint64_t time_ms);
/* Sets or adjusts the clock. Call it before reading the time, if median_clock_is_due. */
struct median_effects median_clock_adjust(struct median_clock *clock,
                                          const struct median_view *view);
/* Steps the clock forward to `offset_ms`, and adds to `effects`. The clock must be set. */
void median_clock_step(struct median_clock *clock,
                       uint64_t now_ms,
                       int64_t offset_ms,
                       struct median_effects *effects);
/* As origin_clock_stamp at the stamp time `time_ms`. False if there is no timestamp yet. */
bool median_clock_stamp(struct median_clock *clock,
                        uint64_t time_ms,
                        hlc_time after,
                        hlc_time *out_time);
/* Returns this clock's offset, or the median of the peers' offsets if that is less. Uses only the
 * peers' samples, not the wall or cluster time in `view`. */
int64_t median_clock_earliest(const struct median_clock *clock, const struct median_view *view);

/* Returns the word that carries `time_ms` and the phase in each message. Pass `tells_volatile` if
 * the node logs its clock. */
uint64_t median_clock_announce(const struct median_clock *clock,
                               uint64_t time_ms,
                               bool tells_volatile);
/* Returns a second word, with the stamp time, or 0 if the first one is enough for the peers. */
uint64_t median_clock_announce_stamps(const struct median_clock *clock, uint64_t now_ms);
/* Returns the time to which either word raises this clock's stamp time; 0 = none. */
uint64_t median_clock_stamps_asked(const struct median_clock *clock,
                                   uint64_t announced,
                                   uint64_t now_ms);
/* Replaces a peer's sample, unless the word has its stamp time, or a later one has overtaken it. */
void median_sample_update(struct median_sample *sample, uint64_t announced, uint64_t now_ms);
/* Whether that peer is so far ahead that this node refuses its writes. */
bool median_clock_is_behind(const struct median_clock *clock,
                            const struct median_sample *sample,
                            uint64_t now_ms);

/* Whether a restart would undo at most ORIGIN_CLOCK_RESERVE_MS_MAX of the last step. */
bool median_clock_is_step_durable(const struct median_clock *clock);
/* Whether `saved` should be renewed: the wall clock's error, the lead or the stepping phase has
 * changed since, and the last save is not too recent. */
bool median_clock_must_save(const struct median_clock *clock,
                            uint64_t now_ms,
                            int64_t wall_offset_ms);
/* Renews `saved`. Once that is durable, pass its ceiling to origin_clock_reserved. */
void median_clock_save(struct median_clock *clock, uint64_t now_ms, int64_t wall_offset_ms);
/* Asserts the invariants. */
void median_clock_check(const struct median_clock *clock);

#endif
