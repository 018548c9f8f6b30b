/* Keys that expire, as clients use them, and when their values may vanish at the earliest.
 *
 * The history gets one HISTORY_EXPIRY for each value that was written with a time to live, at the
 * moment from which on the value may be gone. That is bounded by the clocks of the run: the stamp
 * of the entry that wrote the value was read off some node's wall clock after it was asked for, and
 * shard time cannot be beyond the largest reading of any of them so far. A clock that is set back
 * or wavers widens the bounds for the rest of the run; what vanished and comes back is noticed all
 * the same.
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
    uint64_t at_ms;  /* Absolute: at which time; else since when, by a clock that is right ... */
    uint64_t ttl_ms; /* ... and after how long. */
};

struct expiring {
    struct expiring_value *values; /* Owned; not told to the history yet. */
    size_t count;
    size_t capacity;
    uint64_t high_ms;  /* Largest reading of a wall clock. */
    int64_t behind_ms; /* The most that a reading was behind; INT64_MIN = there was none. */
};

void expiring_init(struct expiring *expiring);
void expiring_deinit(struct expiring *expiring);
/* A node read its wall clock; `right_ms` is what a perfect one says. */
void expiring_read_clock(struct expiring *expiring, uint64_t right_ms, uint64_t read_ms);
/* The operation is being asked for: what it writes may vanish some day. */
void expiring_asked(struct expiring *expiring,
                    const struct operation *operation,
                    uint64_t right_ms);
/* Before anything is noted in the history: tells it what may have vanished by now. */
void expiring_record_expiries(struct expiring *expiring, struct history *history, uint64_t now);

/* Draws what is done to a key that expires, without the value (workload.c). */
void expiring_draw(struct prng *prng,
                   uint32_t ttl_max_ms,
                   uint32_t read_percent,
                   struct operation *out);
/* Appends the words behind SET key value, or all of a command that is not SET, GET or DEL. */
size_t expiring_words(const struct operation *operation);
void expiring_encode(const struct operation *operation, struct buf *out);

#endif
