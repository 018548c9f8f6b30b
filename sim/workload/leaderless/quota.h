/* An extra workload of a causal client: a leaderless counter with a time to live, as a rate limiter
 * uses.
 *
 * The client sets a new key to 100, decrements it, and reads it after it should have expired. A
 * decrement that returned 99 must expire together with the value 100. A read of -1 would show that
 * the decrement outlived the value, and is a violation. The check does not depend on any clock
 * being right.
 */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_QUOTA_H
#define Q_SIM_WORKLOAD_LEADERLESS_QUOTA_H

#include "base/prng.h"
#include "sim/workload/resp_reader.h"

struct world;

enum quota_step { QUOTA_SET, QUOTA_DECREMENT, QUOTA_READ };

struct quota {
    struct prng prng; /* Separate generator: the client's other draws do not depend on it. */
    uint32_t client;
    uint32_t number; /* Number in the name of the current key. */
    enum quota_step next;
    enum quota_step asked;
    uint64_t read_at_us;
};

void quota_init(struct quota *quota, const struct world *world, uint32_t client);
/* Whether the client's next operation should be a step of this workload. */
bool quota_is_due(struct quota *quota, const struct world *world);
/* Appends the next command to `out`. If no reply arrives, the workload restarts with a new key. */
void quota_ask(struct quota *quota, struct world *world, struct buf *out);
void quota_answered(struct quota *quota, struct world *world, const struct resp_reply *reply);

#endif
