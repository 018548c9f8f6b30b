/* Workload that checks SWAPDB.
 *
 * One actor swaps two databases repeatedly. Readers fetch, from the first database, a key whose
 * value identifies the database: by a read at any level, or by a write. They must see every swap
 * that replied OK or that a reader saw before they began, and no swap that was refused.
 *
 * Readers also write notes there. A subscriber to that database must hear of each acknowledged
 * note, unless it is disconnected.
 *
 * Random faults seldom hit the few milliseconds of a swap. So some swaps restart or cut off a node
 * that still holds requests.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_SWAP_DB_H
#define Q_SIM_WORKLOAD_COMMANDS_SWAP_DB_H

#include "sim/workload/actor.h"

/* This database and the next one are swapped. If the model clients use either, nothing is
 * swapped. */
#define SWAP_DB_DATABASE 14
#define SWAP_READERS     2
#define SWAP_NOTES_MAX   512

struct swap_db {
    uint32_t marked_count; /* Databases whose identifying key is written. */
    uint32_t begun;        /* Swaps that were sent and not refused. */
    uint32_t visible;      /* Swaps that have replied OK. */
    uint32_t seen;         /* Swaps that a read has seen. */
    uint32_t visible_at_read[SWAP_READERS];
    uint32_t note_count;
    uint32_t first_owed; /* The first note that was sent during the present subscription. */
    uint32_t note_of[SWAP_READERS]; /* The note that is being written; SWAP_NOTES_MAX = none. */
    bool is_acknowledged[SWAP_NOTES_MAX];
    bool is_heard[SWAP_NOTES_MAX];
    uint64_t eager_until_us; /* Until then readers pause for at most `pause_us`. */
    uint64_t pause_us;
    bool wants_fault;
    bool is_swapping;
    bool is_in_doubt;      /* The last swap may still take effect, so no more are sent. */
    struct actor *readers; /* Array of SWAP_READERS actors, and then the subscriber. */
};

void swap_db_init(struct world *world);

#endif
