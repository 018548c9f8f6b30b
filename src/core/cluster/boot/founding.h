/* Chooses map 1 with only a majority of the listed nodes (`--bootstrap majority`).
 *
 * If any majority simply wrote a map of the nodes that it had heard, two overlapping majorities
 * could write different maps. So the map is chosen by single-decree Paxos. The value is the nonce
 * of each listed address. An absent node gets a placeholder, cluster_vacant_nonce, and takes over
 * that vacant membership when it starts (docs/internals/joining.md).
 *
 * There are no separate prepare and accept messages. Every hello carries its sender's vote:
 *
 *   promised  the highest ballot that the node knows of; it takes part in no lower one
 *   accepted  the highest ballot whose value it has accepted, and that value
 *
 * A proposer promises itself a new ballot, and a node that sees a higher promise adopts it. Once a
 * majority has promised, the proposer accepts the value of the highest ballot accepted among them,
 * or its own if there is none. The others accept it unless they have promised a higher ballot. A
 * value that a majority has accepted in one ballot is map 1.
 *
 * Votes are durable before they are sent, and may be delayed, lost or duplicated. A node accepts no
 * value with another nonce for itself, so a majority of the map's nodes have their disks.
 *
 * Paxos assumes that disks survive. A node that loses its disk after voting is ignored while the
 * others remember its old nonce, but if they restart too, a second map can be chosen. That is why
 * this mode is not the default.
 *
 * Pure. The caller owns everything.
 */
#ifndef Q_CORE_CLUSTER_BOOT_FOUNDING_H
#define Q_CORE_CLUSTER_BOOT_FOUNDING_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"

/* Once a majority is present, the remaining nodes have this long to appear before the founding
 * proceeds without them. A late node takes over its vacant membership. */
#define FOUNDING_GRACE_MS 750

/* One node's Paxos state. A ballot is a counter with its proposer's id in the lowest bits; 0 =
 * none. Invariant: accepted <= promised. */
struct founding_vote {
    uint64_t promised;
    uint64_t accepted;
    uint64_t nonces[CLUSTER_NODES_MAX]; /* The accepted value, by id - 1. */
};

struct founding {
    size_t count; /* Listed nodes. */
    /* The number of nodes, from the start of the list, that will be voters of group 0; 0 = all. A
     * ballot also waits for a majority of these, or group 0 could never admit the absent nodes. */
    size_t voter_count;
    node_id self;
    struct founding_vote
        votes[CLUSTER_NODES_MAX]; /* Last vote of each node, by id - 1, including this node's. */
    uint64_t ready_at_ms;         /* When a majority was first present; 0 = not yet. */
    uint64_t ballot_at_ms;        /* When this node starts its next ballot, if still undecided. */
};

/* `vote` is what this directory has stored; all zero = nothing. */
void founding_init(struct founding *founding,
                   size_t count,
                   node_id self,
                   const struct founding_vote *vote);

/* Restarts the founding with `nonces`, the listed nodes' current nonces by id - 1. An accepted
 * value is dropped unless it names a majority of them: no ballot could choose it any more, and it
 * would block all other values. Returns true if this node's vote has changed. */
bool founding_restart(struct founding *founding, const uint64_t *nonces);

/* Returns this node's vote. Whenever a function here reports that it has changed, store it before
 * sending it. */
const struct founding_vote *founding_own(const struct founding *founding);

/* Starts a ballot when one is due. `known` has the nonces heard so far, by id - 1; 0 = not heard.
 * Returns true if this node's vote has changed. */
bool founding_tick(struct founding *founding, uint64_t now_ms, const uint64_t *known);

/* Handles another node's vote. Returns true if this node's vote has changed. */
bool founding_hear(struct founding *founding,
                   node_id from,
                   const struct founding_vote *vote,
                   const uint64_t *known);

/* Returns true, with the nonces of map 1, if a value has been chosen. */
bool founding_is_decided(const struct founding *founding, uint64_t out_nonces[CLUSTER_NODES_MAX]);

/* promised u64, accepted u64, a u64 for each of `count` nodes. */
#define FOUNDING_VOTE_ENCODED_MAX (16 + 8 * CLUSTER_NODES_MAX)
void founding_vote_write(struct writer *w, const struct founding_vote *vote, size_t count);
/* Sets r->failed on a vote that breaks the invariants. */
void founding_vote_read(struct reader *r, size_t count, struct founding_vote *out_vote);

#endif
