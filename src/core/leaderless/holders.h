/* The replicas ("holders") of a leaderless shard, and how many of them a request needs at each
 * level.
 *
 * During a move a shard has two sets of replicas, `now` and `next`. A majority of one set need not
 * overlap a majority of the other, so a quorum is a majority of each. Quorums are strict: no other
 * node stands in for a replica.
 *
 * The node builds the list from the cluster map and its failure detector, nearest first. Rounds
 * (read_round.h, write_round.h) ask in that order.
 */
#ifndef Q_CORE_LEADERLESS_HOLDERS_H
#define Q_CORE_LEADERLESS_HOLDERS_H

#include "core/leaderless/vector.h"

/* A request's consistency level; docs/internals/leaderless.md. */
enum leaderless_level {
    LEADERLESS_ONE,    /* One replica, whatever it has. */
    LEADERLESS_CAUSAL, /* One replica that has what the client's token depends on. */
    LEADERLESS_QUORUM, /* A majority. */
    LEADERLESS_ALL
};

struct holder {
    node_id node;
    origin_id origin; /* The id under which this replica writes. */
    bool is_now;
    bool is_next;  /* In the set that is to replace the current one. */
    bool is_guest; /* It keeps a copy, and coordinates no request. */
    bool is_live;  /* This node has heard from it recently. */
    /* Its answer to this read may lack writes that it has confirmed, so it counts toward a quorum
     * only if all replicas have answered. */
    bool is_cut;
};

struct holders {
    uint64_t map_version; /* Version of the cluster map that the list comes from. */
    hlc_time stable;      /* Every write up to here is on every replica; 0 = not known. */
    size_t count;
    struct holder members[REPLICAS_MAX];
};

/* Returns the node's index in `members`, or `count` if it is not a holder. */
size_t holders_place(const struct holders *holders, node_id node);
bool holders_has_origin(const struct holders *holders, origin_id origin);
/* Whether the members in the bit set `places` are enough for `level`. Bit i stands for
 * members[i]. */
bool holders_suffice(const struct holders *holders, enum leaderless_level level, uint32_t places);
/* Returns the live members as a bit set. */
uint32_t holders_live(const struct holders *holders);

#endif
