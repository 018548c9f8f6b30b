/* A node's recent past: an hour of load samples, and the lost members and elections it has seen.
 *
 * Each kind has a ring of its own, so a storm of elections does not push out the loss that caused
 * it. server/stats/history_recorder.c fills them from a timer; GET /v1/cluster/history prints them.
 *
 * Times are ticks: the wall clock at the start plus the monotonic time since then, in ms. Ticks
 * never go back while the process runs, and normally grow across a restart, so one serves as a
 * cursor.
 */
#ifndef Q_FRONT_STATS_HISTORY_H
#define Q_FRONT_STATS_HISTORY_H

#include "base/histogram.h"
#include "base/ids.h"
#include "base/os/buf.h"

#define HISTORY_SAMPLE_MS     5000
#define HISTORY_SAMPLES_MAX   720
#define HISTORY_CHANGES_MAX   256
#define HISTORY_ELECTIONS_MAX 2048

/* Counters since the start, and one gauge. */
struct history_totals {
    struct histogram requests;
    struct histogram syncs;
    uint64_t busy_us; /* Of the event loop. */
    uint64_t errors;
    uint64_t cross_shard;
    uint64_t disk_bytes;
};

/* The `span_ms` before its tick. */
struct history_sample {
    uint64_t span_ms;
    uint64_t requests;
    uint64_t errors;
    uint64_t cross_shard;
    uint64_t disk_bytes;
    uint32_t request_p99_us; /* 0: there was none. */
    uint32_t sync_p99_us;    /* Likewise. */
};

/* A member was lost, or came back. */
struct history_change {
    node_id node;
    bool is_up;
};

struct history_election {
    uint64_t term;
    group_id shard;
    node_id leader;
    node_id previous; /* NODE_NONE: not known. */
};

/* Of the last five to six minutes, or since the start if that is later. */
struct history_recent {
    uint32_t sync_p99_us; /* 0: there was none. */
    double busy_share;
};

struct front_history;

/* The caller owns the result. */
struct front_history *front_history_new(uint64_t wall_ms, uint64_t monotonic_ms);
void front_history_free(struct front_history *history);

/* Begins a tick: what is added next has this time. */
void front_history_tick(struct front_history *history, uint64_t monotonic_ms);
bool front_history_wants_sample(const struct front_history *history);
/* Keeps the difference from the totals of the last call. */
void front_history_add_sample(struct front_history *history, const struct history_totals *totals);
void front_history_add_change(struct front_history *history, struct history_change change);
void front_history_add_election(struct front_history *history, struct history_election election);

/* `syncs` and `busy_us` are the present values of those totals. */
struct history_recent front_history_recent(const struct front_history *history,
                                           const struct histogram *syncs,
                                           uint64_t busy_us);

/* Appends JSON with what was added after the tick `cursor`; with everything if that is ahead of the
 * last tick. Its times follow the wall clock as it is now. */
void front_history_print(struct buf *out,
                         const struct front_history *history,
                         uint64_t cursor,
                         uint64_t wall_ms,
                         uint64_t monotonic_ms);

#endif
