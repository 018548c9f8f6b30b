/* Scrubbing: do the replicas of a leaderless shard hold the same, and if not, who is wrong?
 *
 * DESIGN (docs/internals/leaderless.md)
 *
 * Each replica looks after its own state. It goes through its keys a slice at a time, and asks the
 * others whether they have the same hash of that slice. Who has another one answers with its
 * versions. A key is damaged when the replicas differ though all of them have had every version of
 * it that is there, and do so twice in a row: whatever is under way, or was deleted and is
 * forgotten at different moments, passes one of these tests at most. Then a replica takes for
 * itself what a majority has. It never changes another one, so damage cannot spread this way; who
 * is wrong is told to look for itself.
 *
 *   scrub.c        when, whom, and the messages
 *   scrub_slice.c  a slice as one replica has it
 *   scrub_judge.c  the same key at all of them
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_SCRUB_H
#define Q_NODE_LEADERLESS_REPAIR_SCRUB_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct copy;
struct leaderless_message;
struct origin_operation;
struct scrub;

/* What a copy knows of its comparisons. */
struct copy_checks {
    bool is_waiting;    /* For its turn, at ... */
    uint64_t due_ms;    /* ... this time. */
    uint64_t place;     /* Where the next step begins; 0 = a round. */
    uint64_t begun;     /* Entries that were applied when the last round began. */
    bool is_open;       /* Something in this round could not be judged, or a peer has a doubt. */
    uint64_t splits;    /* Keys of which nobody can tell who is right: in this round, ... */
    uint64_t differing; /* ... and in the last whole one. */
    uint32_t repeats;   /* Of a round that left something open, without writes since. */
};

/* The node's part: one copy is compared at a time. */
struct scrubs {
    struct scrub *step;  /* Owned; NULL = none. */
    uint64_t look_at_ms; /* When a copy may be due; UINT64_MAX = none waits. */
    uint32_t number;     /* Of the last question. */
    uint64_t rounds;     /* Ended since start. */
    uint64_t repairs;    /* Keys that were wrong here, and are right now. */
};

/* The copy's state has changed: it is compared some time, if it is ever. */
void scrub_schedule(struct copy *copy);
void scrubs_turn(struct copies *copies);
uint64_t scrubs_deadline(const struct copies *copies);
/* The copy goes. */
void scrub_leave(struct copy *copy);

void scrub_asked(struct copy *copy, node_id from, const struct leaderless_message *question);
void scrub_answered(struct copy *copy,
                    node_id from,
                    const struct leaderless_message *answer,
                    const struct origin_operation *records);

#endif
