/* Quorums before and after a change of members, from what one node says of the cluster.
 *
 * A group (group 0, which keeps the cluster map, or a shard) works while more than half of its
 * voters live. A node that leaves takes its votes along; another one gets its replica when a live
 * one is free. Operators have lost clusters by taking away the wrong node of several that were in
 * trouble (etcd#6114): so each change is foretold for every group that it touches.
 */
#ifndef Q_CLI_ADMIN_QUORUM_H
#define Q_CLI_ADMIN_QUORUM_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum quorum_change {
    QUORUM_JOINS,    /* One more node. */
    QUORUM_LEAVES,   /* What it holds goes to the others: drain, remove. */
    QUORUM_REPLACED, /* A live newcomer gets what it holds. */
};

/* One group. */
struct quorum_row {
    int64_t group;
    const char *keyspace; /* Borrowed from the document; "" for group 0. */
    size_t voters;
    size_t live;
    size_t voters_after;
    size_t live_after;
    bool has_taker; /* A live node can take what leaves, or nothing needs to be taken. */
};

struct quorum {
    struct quorum_row *rows; /* Owned. */
    size_t count;
};

/* `node` is the one that leaves or is replaced. Of QUORUM_JOINS only group 0 is touched. */
void quorum_forecast(const json_t *cluster,
                     enum quorum_change change,
                     int64_t node,
                     struct quorum *out_quorum);
void quorum_deinit(struct quorum *quorum);

/* Processes that may be given a replica: those with a normal node. */
size_t quorum_normal_count(const json_t *cluster);

/* Lines for people, neighbouring groups with the same numbers together. */
void quorum_print(const struct quorum *quorum, FILE *out);
/* "group", number, keyspace or "-", voters, live, voters after, live after: tabs between. */
void quorum_print_plain(const struct quorum *quorum, FILE *out);
/* The caller owns the result. */
json_t *quorum_json(const struct quorum *quorum);

/* Why the change should not be made, and what to do instead: a sentence. Empty when it may. */
void quorum_objection(const json_t *cluster,
                      const struct quorum *quorum,
                      enum quorum_change change,
                      int64_t node,
                      char *out,
                      size_t size);

#endif
