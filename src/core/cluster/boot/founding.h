/* How a majority of the listed nodes decides on map 1, when not all of them need be there.
 *
 * DESIGN
 *
 * Boot from a list waits until all nodes agree (boot.h). With `--bootstrap majority` it does not,
 * and then two groups of nodes might each write a map of their own. So the map is decided on once
 * and for all, by the oldest way there is to do that: Paxos, for a single value, which is the nonce
 * of each listed address. A node that was not heard gets cluster_vacant_nonce, and takes that seat
 * when it comes (docs/internals/joining.md).
 *
 * Nodes do not send requests and answers but show each other their votes, in every hello:
 *
 *   promised  the highest ballot this node knows of; it takes part in no lower one any more
 *   accepted  the highest ballot whose value it has taken, and that value
 *
 * Whoever wants to decide promises itself a new ballot. Who sees a higher promise than its own
 * makes the same one. When a majority is seen to have promised a ballot, its owner accepts in it
 * the value that the highest ballot among them has accepted, or its own when there is none. Who
 * sees a value accepted in a ballot that is not below its promise accepts it too. A value that a
 * majority has accepted in one ballot is map 1: no later ballot can get past that majority without
 * finding it.
 *
 * What is shown may be old, lost or doubled: it was true once, and that is all the argument needs.
 * A vote is durable before it is shown. A node takes no value that has another nonce for itself, so
 * a majority of those in the map have their disks.
 *
 * LIMIT
 *
 * A disk that is lost after it has voted has forgotten its word. While its node's old nonce is
 * remembered, the new one is not listened to; but when the others are away as well, a second map
 * can come to be. Hence it is for clusters whose disks may be thrown away, and not the default.
 *
 * Pure. The caller owns everything.
 */
#ifndef Q_CORE_CLUSTER_BOOT_FOUNDING_H
#define Q_CORE_CLUSTER_BOOT_FOUNDING_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"

/* From the moment a majority is there, others have so long to come before it goes on without them.
 */
#define FOUNDING_GRACE_MS 2000
/* Likewise from cluster version 2 on, where a node that is late only has to take its seat. */
#define FOUNDING_SHORT_GRACE_MS 750

/* A ballot is a number, and in its lowest bits the id of its owner; 0 = none. Invariant: accepted
 * <= promised. */
struct founding_vote {
    uint64_t promised;
    uint64_t accepted;
    uint64_t nonces[CLUSTER_NODES_MAX]; /* The accepted value, by id - 1. */
};

struct founding {
    size_t count; /* Listed nodes. */
    /* So many of the first nodes will vote on the cluster map; 0 = all. A ballot waits for a
     * majority of them too, or the cluster could never seat the absent ones. */
    size_t voter_count;
    node_id self;
    struct founding_vote
        votes[CLUSTER_NODES_MAX]; /* Last seen of each, by id - 1; the own one included. */
    uint64_t ready_at_ms;         /* When a majority was first there; 0 = not yet. */
    uint64_t ballot_at_ms;        /* Next own ballot, unless it is decided by then. */
};

/* `vote` is what this directory has stored; all zero = nothing. */
void founding_init(struct founding *founding,
                   size_t count,
                   node_id self,
                   const struct founding_vote *vote);

/* The own vote: to be stored whenever one of the functions below returns true, before it is shown.
 */
const struct founding_vote *founding_own(const struct founding *founding);

/* `known` has the nonces heard, by id - 1; 0 = not yet. Begins a ballot when it is time. True: the
 * own vote has changed. */
bool founding_tick(struct founding *founding, uint64_t now_ms, const uint64_t *known);

/* Another node has shown its vote. True: the own one has changed. */
bool founding_hear(struct founding *founding,
                   node_id from,
                   const struct founding_vote *vote,
                   const uint64_t *known);

/* True when it is decided: `out_nonces` are those of map 1. */
bool founding_is_decided(const struct founding *founding, uint64_t out_nonces[CLUSTER_NODES_MAX]);

/* promised u64, accepted u64, a u64 for each of `count` nodes. */
#define FOUNDING_VOTE_ENCODED_MAX (16 + 8 * CLUSTER_NODES_MAX)
void founding_vote_write(struct writer *w, const struct founding_vote *vote, size_t count);
/* Sets r->failed on a vote that nobody can have. */
void founding_vote_read(struct reader *r, size_t count, struct founding_vote *out_vote);

#endif
