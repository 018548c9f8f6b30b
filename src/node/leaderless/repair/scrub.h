/* Anti-entropy (scrubbing): finds and repairs keys that differ between the replicas of a leaderless
 * shard (docs/internals/leaderless.md).
 *
 * Version vectors cannot reveal a flipped bit or a bug. But replicas also differ whenever a write
 * is in flight, or a tombstone is purged at different times, so unequal hashes alone prove nothing.
 *
 * A replica hashes its keys a slice at a time. A peer with a different hash answers with its
 * versions. A key counts as damaged only if every replica's version vector covers all those
 * versions, and it differs twice in a row. The replica then adopts the majority's version. It never
 * changes a peer, so damage cannot spread; it only tells a peer in the minority to check itself.
 *
 * A round is one pass over all keys. It is made in steps of a few slices each. A round compares all
 * replicas, so after writes only one of them, which *leads*, makes it. Each replica's slice is a
 * snapshot with its version vector, so a slice can be compared while it is being written.
 *
 *   scrub.c          the schedule and the messages
 *   scrub_slice.c    reads and hashes one replica's slice
 *   scrub_compare.c  compares one key across replicas
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_SCRUB_H
#define Q_NODE_LEADERLESS_REPAIR_SCRUB_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct leaderless_replica;
struct leaderless_message;
struct origin_operation;
struct scrub;

/* The scrubbing state of one replica. */
struct leaderless_checks {
    bool is_waiting;    /* A step is scheduled. */
    bool leads;         /* This replica makes the rounds that follow writes. */
    uint64_t due_ms;    /* When that step is due. */
    uint64_t place;     /* Position in key order where the next step begins; 0 = a new round. */
    uint64_t begun;     /* The applied index when the last round began. */
    bool is_open;       /* Another round is needed: a key was undecided, or damage is suspected. */
    bool is_whole;      /* The round began at the first key. */
    uint64_t splits;    /* Keys in this round that differ without a majority. */
    uint64_t differing; /* Value of `splits` at the end of the last complete round. */
    uint32_t repeats;   /* Consecutive rounds that ended with `is_open`, without writes between. */
};

/* The scrubbing state of a node, which compares one replica at a time. */
struct scrubs {
    struct scrub *step;           /* Owned. The step in progress; NULL = none. */
    struct scrub_answer *answers; /* Owned list of pending answers to peers' requests. */
    uint64_t look_at_ms;          /* When a replica may be due; UINT64_MAX = none waits. */
    uint32_t number;              /* Number of the last request. */
    uint64_t rounds;              /* Rounds made or answered to their end since startup. */
    uint64_t repairs;             /* Keys repaired on this node. */
};

/* Schedules a round of this replica, if scrubbing is enabled. */
void scrub_schedule(struct leaderless_replica *replica);
/* Called after the replica has applied writes. */
void scrub_note_write(struct leaderless_replica *replica);
/* Decides whether the replica leads. */
void scrub_follow_map(struct leaderless_replica *replica);
/* Reports that `count` rows of the expiry index did not match their keys and were removed.
 * Schedules a whole round, because the keys may be damaged. */
void scrub_note_stale_index(struct leaderless_replica *replica, size_t count);
/* Whether a repair may follow from answers that are under way. They may predate a deletion, so the
 * replica must keep its tombstones meanwhile. */
bool scrub_may_repair(const struct leaderless_replica *replica);
void scrubs_turn(struct leaderless_shards *shards);
uint64_t scrubs_deadline(const struct leaderless_shards *shards);
/* Cancels all scrubbing work of a replica that is being freed. */
void scrub_leave(struct leaderless_replica *replica);

void scrub_asked(struct leaderless_replica *replica,
                 node_id from,
                 const struct leaderless_message *question);
void scrub_answered(struct leaderless_replica *replica,
                    node_id from,
                    const struct leaderless_message *answer,
                    const struct origin_operation *records);

#endif
