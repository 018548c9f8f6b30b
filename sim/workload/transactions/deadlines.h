/* A simulated client that gives keys in several shards the same expiry time, and uses the keys
 * around that time.
 *
 * Transactions create the keys together, count them, and change their expiry time. A transaction
 * must find all of the keys or none, and a key that was seen expired must stay gone. One key is a
 * set that is large enough to be stored in many pages. It detects whether the removal of expired
 * keys wrongly frees those pages while a transaction holds the key's lock.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_DEADLINES_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_DEADLINES_H

#include "sim/workload/actor.h"

enum deadline_step {
    DEADLINE_CREATES,
    DEADLINE_COUNTS,
    DEADLINE_CONFIRMS /* Reads each key separately, after a transaction has found none. */
};

struct deadlines {
    enum deadline_step step;
    uint32_t generation; /* Part of the key names. */
    uint32_t counts_left;
    uint32_t took_ms; /* Duration of the last creation. Times to live are of about that length. */
    /* A shard has set its time back, which disables the check. The keys that this shard had expired
     * stay gone, while shards that were not ahead keep theirs (docs/guide/clocks.md). */
    bool has_rewound;
};

void deadlines_init(struct world *world);

#endif
