/* Workload that checks SWAPDB.
 *
 * One actor swaps two databases repeatedly. Other actors read, from the first database, a key whose
 * value identifies the database. A read must see every swap that replied OK before the read began,
 * and no swap that was refused. Nodes hold back requests for both databases during a swap, for a
 * limited time (the "gates"). So a read must also see every swap that an earlier read has seen,
 * unless a node restarted or the swap outlasted that time.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_SWAP_DB_H
#define Q_SIM_WORKLOAD_COMMANDS_SWAP_DB_H

#include "sim/workload/actor.h"

/* This database and the next one are swapped. If the model clients use either, nothing is
 * swapped. */
#define SWAP_DB_DATABASE 14
#define SWAP_READERS     2

struct swap_db {
    uint32_t marked_count; /* Databases whose identifying key is written. */
    uint32_t begun;        /* Swaps that were sent and not refused. */
    uint32_t visible;      /* Swaps that have replied OK. */
    uint32_t seen;         /* Swaps that a read has seen. */
    uint32_t visible_at_read[SWAP_READERS];
    uint64_t begun_us;
    uint64_t processes; /* Process starts on all hosts before the last swap. */
    bool is_swapping;
    bool is_in_doubt;      /* The last swap may still take effect, so no more are sent. */
    struct actor *readers; /* Array of SWAP_READERS actors. */
};

void swap_db_init(struct world *world);

#endif
