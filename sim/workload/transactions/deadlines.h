/* A client that gives keys of several shards one deadline, and uses them around that time.
 *
 * Transactions create the keys together, count them, and move their deadline. They must find all
 * of the keys or none, and a key that was seen gone must stay gone. One key is a set of many pages,
 * which a purge under a transaction's lock would free.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_DEADLINES_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_DEADLINES_H

#include "sim/workload/actor.h"

enum deadline_step {
    DEADLINE_CREATES,
    DEADLINE_COUNTS,
    DEADLINE_CONFIRMS /* Reads each key alone, after a transaction has found none. */
};

struct deadlines {
    enum deadline_step step;
    uint32_t generation; /* In the names of the keys. */
    uint32_t counts_left;
    uint32_t took_ms; /* The last batch. Deadlines are about that far away. */
    /* A shard has set its time back. What it had expired by then stays gone, and shards that were
     * not ahead keep their keys (docs/guide/clocks.md). */
    bool has_rewound;
};

void deadlines_init(struct world *world);

#endif
