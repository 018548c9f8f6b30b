/* A sample holds the values that `quorate top` needs from one /metrics page of a node. This module
 * parses samples and computes the difference between two of them. */
#ifndef Q_CLI_TOP_SAMPLE_H
#define Q_CLI_TOP_SAMPLE_H

#include "base/bytes.h"
#include "base/limits.h"

/* Maximum number of buckets in a latency histogram, including the unbounded last one. */
#define TOP_STEPS_MAX 32

struct top_times {
    double bounds_s[TOP_STEPS_MAX]; /* Ascending. */
    double counts[TOP_STEPS_MAX];   /* Cumulative: observations up to each bound. */
    size_t step_count;
};

struct top_shard_sample {
    uint32_t id;
    uint32_t leader;  /* As far as this node knows; 0 = none. */
    double requests;  /* Total since the node started. */
    double commit_at; /* Commit index of the shard's log. */
};

/* Another node, as seen by the sampled node. A value is -1 if the two share no shard of that
 * kind. */
struct top_peer {
    uint32_t node;
    double lag;       /* Most entries it lacks in any shard led here. */
    double backlog_s; /* Age of the oldest leaderless write that it lacks. */
};

struct top_sample {
    double taken_s; /* Monotonic clock. */
    double uptime_s;
    struct top_times requests; /* Summed over all operations and levels. */
    struct top_times log_writes;
    double cpu_s;
    double memory_bytes;
    double clients;
    double forwarded;
    struct top_peer peers[CLUSTER_NODES_MAX];
    size_t peer_count;
    struct top_shard_sample *shards; /* Owned; in order of id. */
    size_t shard_count;
    size_t shard_room;
};

/* Parses a /metrics page, replacing the sample's contents. `page` must be followed by a NUL.
 * `sample` must be zeroed before its first use. */
void top_sample_read(struct top_sample *sample, struct bytes page, double taken_s);
void top_sample_deinit(struct top_sample *sample);
/* Returns whether the node restarted between the two samples, which resets all its counters. */
bool top_sample_is_new(const struct top_sample *before, const struct top_sample *now);
/* Both lookups return NULL if the page did not mention that peer or shard. */
const struct top_peer *top_sample_peer(const struct top_sample *sample, uint32_t node);
const struct top_shard_sample *top_sample_shard(const struct top_sample *sample, uint32_t id);

/* Computes the histogram of the interval between two samples. If `before` is NULL, the interval
 * begins at the node's start. */
void top_times_since(const struct top_times *before,
                     const struct top_times *now,
                     struct top_times *out);
void top_times_add(struct top_times *sum, const struct top_times *times);
double top_times_count(const struct top_times *times);
/* Returns the quantile `part` (0 to 1) in seconds, interpolated linearly within its bucket, or -1
 * if the histogram is empty. */
double top_times_part(const struct top_times *times, double part);

#endif
