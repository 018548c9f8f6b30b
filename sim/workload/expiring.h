/* Generates operations on expiring keys, and computes the earliest time at which each value may
 * vanish.
 *
 * The history gets one HISTORY_EXPIRY for each value written with a time to live, at the moment
 * from which the value may be gone. The clocks of the run bound that moment: the entry that wrote
 * the value was stamped from some node's wall clock after the request was sent, and a shard's time
 * cannot exceed the highest reading of any wall clock so far. A clock that is set back or jitters
 * widens the bounds for the rest of the run. A value that vanishes and comes back is detected
 * regardless.
 */
#ifndef Q_SIM_WORKLOAD_EXPIRING_H
#define Q_SIM_WORKLOAD_EXPIRING_H

#include "sim/workload/workload.h"

/* A value that will vanish. */
struct expiring_value {
    char key[8];
    char value[32];
    size_t size;
    bool is_absolute;
    uint64_t at_ms;  /* The expiry time if `is_absolute`, else the true time of the request. */
    uint64_t ttl_ms; /* The time to live, unless `is_absolute`. */
};

struct expiring {
    struct expiring_value *values; /* Owned; their expiries are not yet in the history. */
    size_t count;
    size_t capacity;
    uint64_t high_ms;  /* Largest reading of a wall clock. */
    int64_t behind_ms; /* The most that any reading was behind true time; INT64_MIN = no reading. */
};

void expiring_init(struct expiring *expiring);
void expiring_deinit(struct expiring *expiring);
/* Records that a node read its wall clock. `right_ms` is the true time. */
void expiring_read_clock(struct expiring *expiring, uint64_t right_ms, uint64_t read_ms);
/* Records an operation that is being sent, if the value that it writes may expire. */
void expiring_asked(struct expiring *expiring,
                    const struct operation *operation,
                    uint64_t right_ms);
/* Adds to the history the expiries that may have happened by now. Call before recording anything
 * else there. */
void expiring_record_expiries(struct expiring *expiring, struct history *history, uint64_t now);

/* Draws an operation on an expiring key, except for its value, which workload.c draws. */
void expiring_draw(struct prng *prng,
                   uint32_t ttl_max_ms,
                   uint32_t read_percent,
                   struct operation *out);
/* expiring_words counts, and expiring_encode appends, the expiry-related arguments at the end of
 * the command. */
size_t expiring_words(const struct operation *operation);
void expiring_encode(const struct operation *operation, struct buf *out);

#endif
