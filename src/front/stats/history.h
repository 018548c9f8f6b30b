/* A node's recent history: an hour of load samples, and the member losses and elections that it has
 * seen.
 *
 * Each kind has its own ring buffer, so a storm of elections does not push out the loss that caused
 * it. server/stats/history_recorder.c fills them from a timer; GET /v1/cluster/history prints them.
 *
 * Times are ticks: the wall clock at startup plus the monotonic time since then, in ms. Ticks never
 * go back while the process runs, and normally grow across a restart, so a tick can serve as a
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

/* Counters since startup, except `disk_bytes`, which is a gauge. */
struct history_totals {
    struct histogram requests;
    struct histogram syncs;
    uint64_t busy_us; /* Time that the event loop worked. */
    uint64_t errors;
    uint64_t cross_shard;
    uint64_t disk_bytes;
};

/* The load during the `span_ms` before the sample's tick. */
struct history_sample {
    uint64_t span_ms;
    uint64_t requests;
    uint64_t errors;
    uint64_t cross_shard;
    uint64_t disk_bytes;
    uint32_t request_p99_us; /* 0 = no requests. */
    uint32_t sync_p99_us;    /* 0 = no syncs. */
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

/* The load of the last five to six minutes, or since startup if that is shorter. */
struct history_recent {
    uint32_t sync_p99_us; /* 0 = no syncs. */
    double busy_share;
};

struct front_history;

/* The caller owns the result. */
struct front_history *front_history_new(uint64_t wall_ms, uint64_t monotonic_ms);
void front_history_free(struct front_history *history);

/* Begins a new tick. Entries that are added next get its time. */
void front_history_tick(struct front_history *history, uint64_t monotonic_ms);
bool front_history_wants_sample(const struct front_history *history);
/* Adds a sample: the difference between `totals` and the totals of the previous call. */
void front_history_add_sample(struct front_history *history, const struct history_totals *totals);
void front_history_add_change(struct front_history *history, struct history_change change);
void front_history_add_election(struct front_history *history, struct history_election election);

/* `syncs` and `busy_us` are the current values of those fields of struct history_totals. */
struct history_recent front_history_recent(const struct front_history *history,
                                           const struct histogram *syncs,
                                           uint64_t busy_us);

/* Appends, as JSON, the entries added after the tick `cursor`, or all entries if `cursor` is ahead
 * of the last tick. Times are converted using the current wall clock. */
void front_history_print(struct buf *out,
                         const struct front_history *history,
                         uint64_t cursor,
                         uint64_t wall_ms,
                         uint64_t monotonic_ms);

#endif
