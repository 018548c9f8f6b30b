/* The overview of a cluster that `quorate top` shows. It is computed from the cluster's status and
 * two samples of each node's metrics, and printed in the chosen format. This module sends no
 * requests. */
#ifndef Q_CLI_TOP_PICTURE_H
#define Q_CLI_TOP_PICTURE_H

#include "base/os/buf.h"
#include "cli/top/sample.h"

#include <jansson.h>

#define TOP_TEXT_SIZE 400

/* What is known of a node. Owned by the code that queries the node. */
struct top_source {
    uint32_t number;
    char address[300]; /* The node's HTTP address; empty = unknown. */
    bool answers;
    char error[TOP_TEXT_SIZE]; /* Why the node does not answer. */
    bool has_metrics;          /* The last page fetched was /metrics. */
    bool has_before;           /* `before` and `now` are consecutive samples. */
    struct top_sample before;
    struct top_sample now;
};

/* One row of the node table. An unknown number is -1. */
struct top_node {
    uint32_t number;
    char state[24];
    char error[TOP_TEXT_SIZE]; /* Non-empty if the node does not answer. */
    double requests;           /* Per second. */
    double half_s;             /* Median request latency. */
    double most_s;             /* 99th percentile of request latency. */
    double leads;              /* Number of shards that the node leads. */
    double lag;                /* Largest replication lag, in log entries. */
    double log_s;              /* 99th percentile of log write latency. */
    double memory_bytes;
    double cpu; /* 1 = one core is busy. */
    double clients;
    double backlog_s;
};

struct top_shard {
    uint32_t id;
    uint32_t leader; /* 0 = none. */
    char keyspace[80];
    double requests; /* Per second, summed over all nodes. */
    double entries;  /* Log entries committed per second. */
};

enum top_order {
    TOP_BY_NUMBER = 'n',
    TOP_BY_REQUESTS = 'r',
    TOP_BY_TIME = 't',
    TOP_BY_LAG = 'l',
    TOP_BY_MEMORY = 'm'
};

struct top_picture {
    char verdict[TOP_TEXT_SIZE];
    char asked[300];
    double requests;
    double half_s;
    double most_s;
    struct top_node nodes[CLUSTER_NODES_MAX];
    size_t node_count;
    struct top_shard *shards; /* Owned; the busiest first. */
    size_t shard_count;
};

/* Computes the picture from the nodes' samples. `status` is the reply to GET /status, or NULL if no
 * node gave one. */
void top_picture_make(struct top_picture *picture,
                      const json_t *status,
                      const struct top_source *sources,
                      size_t source_count,
                      enum top_order order);
void top_picture_deinit(struct top_picture *picture);

/* The screen size in columns and lines; 0 = unlimited. `has_colours` enables highlighting. */
struct top_frame {
    size_t width;
    size_t height;
    bool has_colours;
};
void top_picture_draw(const struct top_picture *picture,
                      const struct top_frame *frame,
                      enum top_order order,
                      struct buf *out);
/* The caller owns the result. */
json_t *top_picture_json(const struct top_picture *picture);
/* Appends one tab-separated line each for the verdict, every node and every shard. */
void top_picture_plain(const struct top_picture *picture, struct buf *out);

#endif
