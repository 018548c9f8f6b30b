/* Forecasts each group's quorum before and after a membership change, from one node's view of the
 * cluster.
 *
 * A group (group 0, which keeps the cluster map, or a shard) works while more than half of its
 * voters are alive. When a node leaves, each of its replicas moves to another live node, if one is
 * free. Operators have lost clusters by removing the wrong node when several were in trouble
 * (etcd#6114), so each change is forecast for every group that it affects.
 */
#ifndef Q_CLI_ADMIN_QUORUM_H
#define Q_CLI_ADMIN_QUORUM_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum quorum_change {
    QUORUM_JOINS,    /* A node is added. */
    QUORUM_LEAVES,   /* The node's replicas move to other nodes: drain or remove. */
    QUORUM_REPLACED, /* A live new node receives the node's replicas. */
};

/* The forecast for one group. */
struct quorum_row {
    int64_t group;
    const char *keyspace; /* Borrowed from the cluster document; "" for group 0. */
    size_t voters;
    size_t live;
    size_t voters_after;
    size_t live_after;
    bool has_taker; /* A live node can take over the leaving replica, or none needs to. */
};

struct quorum {
    struct quorum_row *rows; /* Owned. */
    size_t count;
};

/* `cluster` is the reply to GET /v1/cluster, and `node` is the node that leaves or is replaced. For
 * QUORUM_JOINS the forecast covers only group 0. */
void quorum_forecast(const json_t *cluster,
                     enum quorum_change change,
                     int64_t node,
                     struct quorum *out_quorum);
void quorum_deinit(struct quorum *quorum);

/* Counts the processes that may be given a replica: those with a node in the state "normal". */
size_t quorum_normal_count(const json_t *cluster);

/* Prints the forecast for people. Adjacent shards of a keyspace with equal numbers share a line. */
void quorum_print(const struct quorum *quorum, FILE *out);
/* Prints one tab-separated line per group: "group", its number, its keyspace or "-", voters, live
 * voters, voters after the change, live voters after the change. */
void quorum_print_plain(const struct quorum *quorum, FILE *out);
/* The caller owns the result. */
json_t *quorum_json(const struct quorum *quorum);

/* Writes to `out` why the change should not be made and what to do instead, or an empty string if
 * the change is safe. */
void quorum_objection(const json_t *cluster,
                      const struct quorum *quorum,
                      enum quorum_change change,
                      int64_t node,
                      char *out,
                      size_t size);

#endif
