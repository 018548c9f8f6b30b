/* Computes cluster time, the time of day that most nodes' wall clocks show, so that one wrong clock
 * does no harm (docs/decisions/0041).
 *
 * Each node samples its peers' wall clocks (PEER_CLOCK) and carries the samples forward with its
 * monotonic clock. It uses its own wall clock while that agrees with the median, and the median
 * otherwise. A step (jump) of the local wall clock shows against the monotonic clock at the next
 * reading, so the samples outvote it before it is used for a timestamp. The nodes (cells) of one
 * process share one vote.
 *
 * Samples are taken after a start, a reconnection or a step, on request, and every 30 s. Until the
 * node has a map there are none, and cluster time is the local wall clock.
 *
 *   PEER_CLOCK: is answer u8, the asker's incarnation u64 and monotonic ms u64 (echoed in the
 *   answer), the sender's wall clock u64 in ms since 1970
 */
#ifndef Q_NODE_LINKS_CLUSTER_CLOCK_H
#define Q_NODE_LINKS_CLUSTER_CLOCK_H

#include "base/cursor.h"
#include "base/ids.h"
#include "core/hlc/clock_vote.h"
#include "node/parts.h"

struct peer;

/* The sampling state of one peer. Times are by the monotonic clock; all zero at first. */
struct peer_clock {
    struct clock_sample sample;
    uint64_t sampled_at_ms;    /* When the sample was asked for. */
    uint64_t asked_at_ms;      /* Time of the last query; 0 = the next one leaves at once. */
    uint64_t wanted_since_ms;  /* A sample from before this time must be replaced. */
    uint64_t awaited_since_ms; /* Since when the peer is heard but has given no sample, or 0. */
    bool has_sample;
    bool has_vote; /* The peer is the first cell of another process. */
    bool was_connected;
};

/* The node's own state; all zero at first. An offset is a time of day minus the monotonic clock. */
struct cluster_clock {
    int64_t offset_ms;      /* Offset of cluster time. */
    int64_t wall_offset_ms; /* Offset of the local wall clock, when it last stepped. */
    uint64_t started_at_ms;
    uint64_t polled_at_ms;
    uint64_t step_seen_at_ms; /* When verifying a forward step of the median began, or 0. */
    uint64_t next_at_ms;      /* When cluster_clock_tick has something to do. */
    uint64_t vote_at_ms;      /* The next vote, if nothing causes one earlier. */
    uint64_t map_version;     /* Map version from which `has_vote` and `voter_count` derive. */
    uint32_t voter_count;     /* Processes in the cluster. */
    uint32_t sample_count;    /* Clocks in the last vote, the local one included. */
    bool is_started;
    bool is_outvoted;  /* Cluster time differs from the local wall clock. */
    bool is_confirmed; /* A majority of all processes agrees with cluster time. */
    bool was_confirmed;
    bool is_settled;
    bool is_logged_off;
    bool is_touch_due;      /* Cluster time has changed again since touched_at_ms. */
    uint64_t touched_at_ms; /* When the leaders were last told of a change. */
};

/* Cluster time in ms since 1970. May go back. */
uint64_t cluster_clock_now(struct links *links);
/* Like cluster_clock_now, but never starts a new vote, so it ignores a step that has not been
 * noticed yet. */
uint64_t cluster_clock_peek(const struct links *links);
/* False while answers are awaited that could still outvote the local clock: for one round trip
 * after a start, 2 s at most. Until then cluster time must not be used for timestamps. */
bool cluster_clock_is_settled(const struct links *links);
/* Whether a majority of all processes agrees with cluster time, by samples that were asked for at
 * `since_ms` or later. */
bool cluster_clock_is_confirmed(const struct links *links, uint64_t since_ms);
/* Whether the peer's wall clock disagrees with a confirmed cluster time. */
bool cluster_clock_outvotes(const struct links *links, const struct peer *peer);
/* Starts taking new samples, unless that was already started at `since_ms` or later. */
void cluster_clock_poll(struct links *links, uint64_t since_ms);

void cluster_clock_receive(struct links *links, node_id from, struct reader *r);
void cluster_clock_tick(struct links *links);
uint64_t cluster_clock_deadline(const struct links *links);
/* Returns the number of clocks in the last vote. */
uint32_t cluster_clock_sample_count(const struct links *links);

#endif
