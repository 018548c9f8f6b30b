/* What one page of a node's metrics says that `quorate top` shows, and what happened between two of
 * them. */
#ifndef Q_CLI_TOP_SAMPLE_H
#define Q_CLI_TOP_SAMPLE_H

#include "base/bytes.h"
#include "base/limits.h"

/* Steps of a histogram of times, the last one without a bound included. */
#define TOP_STEPS_MAX 32

struct top_times {
    double bounds_s[TOP_STEPS_MAX]; /* Ascending. */
    double counts[TOP_STEPS_MAX];   /* Up to that bound. */
    size_t step_count;
};

struct top_shard_sample {
    uint32_t id;
    uint32_t leader;   /* As the node knows; 0 = nobody. */
    double requests;   /* Since its start. */
    double commit_at;  /* Entry of its log. */
    double applied_at; /* Likewise. */
};

/* Another node, as this one sees it; -1 = they have nothing of that kind in common. */
struct top_peer {
    uint32_t node;
    double lag;       /* Entries that it lacks of shards led here, at most. */
    double backlog_s; /* Age of the oldest write to a leaderless shard that it lacks. */
};

struct top_sample {
    double taken_s; /* By a clock that does not jump. */
    double uptime_s;
    struct top_times requests; /* By all operations and levels. */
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

/* `page` is a C string of that size. Replaces what is there; zeroed at first. */
void top_sample_read(struct top_sample *sample, struct bytes page, double taken_s);
void top_sample_deinit(struct top_sample *sample);
/* Has the node been started anew between the two? Then all counts began at 0. */
bool top_sample_is_new(const struct top_sample *before, const struct top_sample *now);
/* NULL when the page says nothing of it. */
const struct top_peer *top_sample_peer(const struct top_sample *sample, uint32_t node);
const struct top_shard_sample *top_sample_shard(const struct top_sample *sample, uint32_t id);

/* Times of what happened between the two; `before` NULL: since the start. */
void top_times_since(const struct top_times *before,
                     const struct top_times *now,
                     struct top_times *out);
void top_times_add(struct top_times *sum, const struct top_times *times);
double top_times_count(const struct top_times *times);
/* What that part of them did not take longer than, between the steps by proportion; -1 when there
 * are none. */
double top_times_part(const struct top_times *times, double part);

#endif
