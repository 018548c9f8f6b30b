/* The nodes that hold a shard, and how many of them a request needs.
 *
 * During a move a shard has two sets of replicas, `now` and `next`. A majority of one could miss a
 * majority of the other, so a quorum is a majority of each. Quorums are strict: no other node
 * stands in for a replica.
 *
 * The node builds the list from the cluster map and its failure detector, nearest first. Rounds
 * (read_round.h, write_round.h) ask in that order.
 */
#ifndef Q_CORE_LEADERLESS_HOLDERS_H
#define Q_CORE_LEADERLESS_HOLDERS_H

#include "core/leaderless/vector.h"

/* What a request asks for; docs/internals/leaderless.md. */
enum leaderless_level {
    LEADERLESS_ONE,    /* One replica, whatever it has. */
    LEADERLESS_CAUSAL, /* One replica that has what the client's token depends on. */
    LEADERLESS_QUORUM, /* A majority. */
    LEADERLESS_ALL
};

struct holder {
    node_id node;
    origin_id origin; /* The origin of its writes. */
    bool is_now;
    bool is_next; /* Of the set that is to replace the present one. */
    bool is_live; /* Heard lately, as far as this node knows. */
};

struct holders {
    uint64_t map_version; /* The cluster map that names them. */
    hlc_time stable;      /* Every write up to here is on every replica; 0 = not known. */
    size_t count;
    struct holder members[REPLICAS_MAX];
};

/* Where a node is among the members; count when it is none. */
size_t holders_place(const struct holders *holders, node_id node);
bool holders_has_origin(const struct holders *holders, origin_id origin);
/* Bit i of `places` stands for members[i]. */
bool holders_suffice(const struct holders *holders, enum leaderless_level level, uint32_t places);
/* The members that are live. */
uint32_t holders_live(const struct holders *holders);

#endif
