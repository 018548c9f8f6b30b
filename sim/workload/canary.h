/* Canaries are clients that accept no error which the cluster could have avoided (checker
 * `avoidable`).
 *
 * They run under the harmless faults of sim/fault/benign.h. They may get an error only on a node
 * that such a fault isolates or stops, or that is being removed.
 * - Counter clients pipeline INCR, with and without a request id, and GET. Every reply must be the
 *   expected number.
 * - A popper blocks in BLPOP, and a watcher waits in Q.WATCH. On an isolated node both must get an
 *   error instead of silence or "nothing has changed".
 * - A reader blocks in XREAD, and must see an entry that a counter adds and deletes in one
 *   pipeline.
 */
#ifndef Q_SIM_WORKLOAD_CANARY_H
#define Q_SIM_WORKLOAD_CANARY_H

#include "base/ids.h"

#include <stdbool.h>
#include <stdint.h>

#define CANARY_COUNTERS      3
#define CANARY_KEYS          8
#define CANARY_POSITION_SIZE 256

struct world;

struct canary_counter {
    int64_t values[CANARY_KEYS];
    uint32_t key;        /* The key of the current batch. */
    uint32_t generation; /* Part of the key names; raised after a write in doubt. */
    uint32_t last_id;
    bool is_in_doubt;
};

struct canaries {
    struct canary_counter counters[CANARY_COUNTERS];
    char position[CANARY_POSITION_SIZE]; /* The watcher's feed position; empty = none. */
    uint64_t entry_due_us;   /* When a counter is to add the reader's entry; 0 = never. */
    uint64_t entry_added_us; /* When the last XADD was answered. */
    node_id popper_host;
    bool ids_may_expire; /* Several clocks have been far off at once, so cluster time may be too. */
};

void canaries_init(struct world *world);
/* Call after a wall clock has stepped. One wrong clock excuses no error. */
void canaries_note_clock_step(struct world *world);

#endif
