/* Anti-entropy: finds and repairs keys that differ between replicas (docs/internals/leaderless.md).
 *
 * Version vectors cannot reveal a flipped bit or a bug. But replicas also differ whenever a write
 * is in flight, or a tombstone is purged at different times, so unequal hashes alone prove nothing.
 *
 * Each replica hashes its keys a slice at a time. A peer with another hash answers with its
 * versions. A key counts as damaged only if every replica's V covers all those versions, and it
 * differs twice in a row. The replica then adopts the majority's version. It never changes a peer,
 * so damage cannot spread; it only tells a peer in the minority to check itself.
 *
 *   scrub.c        the schedule and the messages
 *   scrub_slice.c  one replica's slice
 *   scrub_compare.c  one key at all replicas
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

/* What a replica knows of its comparisons. */
struct leaderless_checks {
    bool is_waiting;    /* For its turn, at ... */
    uint64_t due_ms;    /* ... this time. */
    uint64_t place;     /* Where the next step begins; 0 = a round. */
    uint64_t begun;     /* Entries that were applied when the last round began. */
    bool is_open;       /* Something in this round could not be judged, or a peer has a doubt. */
    uint64_t splits;    /* Keys that differ without a majority: in this round, ... */
    uint64_t differing; /* ... and in the last whole one. */
    uint32_t repeats;   /* Of a round that left something open, without writes since. */
};

/* The node's part: one replica is compared at a time. */
struct scrubs {
    struct scrub *step;           /* Owned; NULL = none. */
    struct scrub_answer *answers; /* Owned, linked: to peers' questions. */
    uint64_t look_at_ms;          /* When a replica may be due; UINT64_MAX = none waits. */
    uint32_t number;              /* Of the last question. */
    uint64_t rounds;              /* Ended since start. */
    uint64_t repairs;             /* Keys that were wrong here, and are right now. */
};

/* The replica's state has changed: it is compared some time, if it is ever. */
void scrub_schedule(struct leaderless_replica *replica);
/* Rows of the expiry index did not match their keys and were removed. Reports them, and schedules a
 * whole pass, because the keys may be damaged. */
void scrub_note_stale_index(struct leaderless_replica *replica, size_t count);
void scrubs_turn(struct leaderless_shards *shards);
uint64_t scrubs_deadline(const struct leaderless_shards *shards);
/* The replica goes. */
void scrub_leave(struct leaderless_replica *replica);

void scrub_asked(struct leaderless_replica *replica,
                 node_id from,
                 const struct leaderless_message *question);
void scrub_answered(struct leaderless_replica *replica,
                    node_id from,
                    const struct leaderless_message *answer,
                    const struct origin_operation *records);

#endif
