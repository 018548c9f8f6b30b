/* At the end of a run all keys are counted: DBSIZE and a whole SCAN find what the shards hold in
 * sum, each key once, and each key lies in the shard that owns it.
 *
 * Nobody writes then but requests that were given up and are still under way: when they have
 * changed the keys meanwhile the count begins anew. What is true is read from the engines, not from
 * answers.
 */
#ifndef Q_SIM_AUDIT_KEY_COUNT_H
#define Q_SIM_AUDIT_KEY_COUNT_H

#include "base/os/buf.h"
#include "sim/workload/resp_reader.h"

struct operation;
struct world;

enum tally_step { TALLY_NONE, TALLY_SIZE, TALLY_SCAN, TALLY_DONE };

#define TALLY_CURSOR_SIZE 24

/* What the shards hold. */
struct tally_keys {
    uint64_t count; /* Of keys that stay, and the sum of their hashes. */
    uint64_t hash;
    uint64_t fading; /* Keys that expire some time, or should have. */
};

struct tally {
    enum tally_step next;   /* NONE: it has not begun. */
    struct tally_keys keys; /* When it began. */
    char cursor[TALLY_CURSOR_SIZE];
    uint64_t count; /* Of keys that SCAN has given so far, and the sum of their hashes. */
    uint64_t hash;
    uint64_t steps; /* Answers taken. */
};

/* The next request of the count. */
void tally_draw(struct world *world, struct operation *out);
void tally_encode(const struct operation *operation, struct buf *out);
/* True when such a reply, which is no error, may come. */
bool tally_accepts(const struct operation *operation, const struct resp_reply *reply);
/* It was answered so. What is not answered is asked again. */
void tally_answered(struct world *world,
                    const struct operation *operation,
                    const struct resp_reply *reply);
bool tally_is_done(const struct world *world);

#endif
