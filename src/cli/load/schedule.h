/* When the requests of an open loop are due: at a constant rate, whatever the server does.
 *
 * A time follows from the request's number and not from the time before it, so that neither
 * rounding nor a late request shifts the rest. */
#ifndef Q_CLI_LOAD_SCHEDULE_H
#define Q_CLI_LOAD_SCHEDULE_H

#include "cli/load/latencies.h"

struct schedule {
    uint64_t start_us;
    uint64_t rate; /* Requests a second; > 0. */
    uint64_t next; /* Number of the first one that was not sent. */
};

/* Of the next request. */
uint64_t schedule_due_us(const struct schedule *schedule);
/* Gives up the requests that were due before `end_us`, and returns their count. `latencies` is told
 * how long they had waited at `now_us` >= `end_us`, to within a millisecond. */
uint64_t schedule_give_up(struct schedule *schedule,
                          uint64_t end_us,
                          uint64_t now_us,
                          struct latencies *latencies);

#endif
