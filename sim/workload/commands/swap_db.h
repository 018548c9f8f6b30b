/* An actor that swaps two databases again and again, and others that read from one of them a key
 * whose value tells the two apart.
 *
 * A read sees every swap that replied OK before it began, and none that was refused. It also sees
 * every swap that an earlier read has seen, unless a node restarted or the swap outlasted the
 * gates.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_SWAP_DB_H
#define Q_SIM_WORKLOAD_COMMANDS_SWAP_DB_H

#include "sim/workload/actor.h"

/* The databases are this one and the next. If the model clients use either, nothing is swapped. */
#define SWAP_DB_DATABASE 14
#define SWAP_READERS     2

struct swap_db {
    uint32_t marked_count; /* Databases that have their key. */
    uint32_t begun;        /* Swaps that were sent and not refused. */
    uint32_t visible;      /* Swaps that have replied OK. */
    uint32_t seen;         /* Swaps that a read has seen. */
    uint32_t visible_at_read[SWAP_READERS];
    uint64_t begun_us;
    uint64_t processes; /* Started on all hosts when the last swap began. */
    bool is_swapping;
    bool is_in_doubt;      /* The last swap may take effect at any time, so there are no more. */
    struct actor *readers; /* SWAP_READERS of them. */
};

void swap_db_init(struct world *world);

#endif
