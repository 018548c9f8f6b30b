/* A cluster at a glance, as `quorate top` shows it: made of its status and of two samples of each
 * node, and printed in the form that is wanted. Nothing here asks anybody. */
#ifndef Q_CLI_TOP_PICTURE_H
#define Q_CLI_TOP_PICTURE_H

#include "base/os/buf.h"
#include "cli/top/sample.h"

#include <jansson.h>

#define TOP_TEXT_SIZE 400

/* What is known of a node; belongs to whoever asks it. */
struct top_source {
    uint32_t number;
    char address[300]; /* Its HTTP; empty = not known. */
    bool answers;
    char error[TOP_TEXT_SIZE]; /* When it does not. */
    bool has_metrics;          /* Its last page was /metrics. */
    bool has_before;           /* There are two samples in a row. */
    struct top_sample before;
    struct top_sample now;
};

/* A number that is not known is -1. */
struct top_node {
    uint32_t number;
    char state[24];
    char error[TOP_TEXT_SIZE]; /* Not empty: it does not answer. */
    double requests;           /* A second. */
    double half_s;             /* Half of them took no longer, ... */
    double most_s;             /* ... and 99 of 100. */
    double leads;              /* Shards. */
    double lag;                /* Entries that it lacks, at most. */
    double log_s;              /* 99 of 100 writes to its log. */
    double memory_bytes;
    double cpu; /* 1 = one core is busy. */
    double clients;
    double backlog_s;
};

struct top_shard {
    uint32_t id;
    uint32_t leader; /* 0 = none. */
    char keyspace[80];
    double requests; /* A second, sent by clients of any node. */
    double entries;  /* A second, of its log. */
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

/* `status` is the answer to GET /status; NULL = nobody gives one. */
void top_picture_make(struct top_picture *picture,
                      const json_t *status,
                      const struct top_source *sources,
                      size_t source_count,
                      enum top_order order);
void top_picture_deinit(struct top_picture *picture);

/* As many lines of as many columns as there are; with `has_colours`, what matters stands out. */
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
/* A line for each thing, with tabs between. */
void top_picture_plain(const struct top_picture *picture, struct buf *out);

#endif
