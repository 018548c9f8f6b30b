/* A rover's side job: a counter with a time to live, as a rate limiter keeps one.
 *
 * It sets a new key to 100, decrements it, and reads it after it should have expired. Once the
 * decrement has answered 99 it belongs to that value, so no read may find it alone, as -1. The
 * check does not depend on any clock being right.
 */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_QUOTA_H
#define Q_SIM_WORKLOAD_LEADERLESS_QUOTA_H

#include "base/prng.h"
#include "sim/workload/resp_reader.h"

struct world;

enum quota_step { QUOTA_SET, QUOTA_DECREMENT, QUOTA_READ };

struct quota {
    struct prng prng; /* Its own, so that the rover's draws stay the same. */
    uint32_t client;
    uint32_t number; /* Of the current key. */
    enum quota_step next;
    enum quota_step asked;
    uint64_t read_at_us;
};

void quota_init(struct quota *quota, const struct world *world, uint32_t client);
/* Whether it wants the rover's next turn. */
bool quota_is_due(struct quota *quota, const struct world *world);
/* Appends its command. Without an answer it begins again with another key. */
void quota_ask(struct quota *quota, struct world *world, struct buf *out);
void quota_answered(struct quota *quota, struct world *world, const struct resp_reply *reply);

#endif
