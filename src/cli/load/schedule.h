/* Computes when the requests of an open-loop load are due: at a constant rate, whatever the server
 * does.
 *
 * Each time is derived from the request's number and not from the previous time, so that neither
 * rounding nor a late request shifts the rest.
 */
#ifndef Q_CLI_LOAD_SCHEDULE_H
#define Q_CLI_LOAD_SCHEDULE_H

#include "cli/load/latencies.h"

struct schedule {
    uint64_t start_us;
    uint64_t rate; /* Requests per second; > 0. */
    uint64_t next; /* The number of the first request that has not been sent. */
};

/* Returns when the next request is due. */
uint64_t schedule_due_us(const struct schedule *schedule);
/* Gives up the unsent requests that were due before `end_us`, and returns their count. Adds to
 * `latencies` how long each had waited at `now_us` >= `end_us`, to within a millisecond. */
uint64_t schedule_give_up(struct schedule *schedule,
                          uint64_t end_us,
                          uint64_t now_us,
                          struct latencies *latencies);

#endif
