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

enum key_audit_step { KEY_AUDIT_NONE, KEY_AUDIT_SIZE, KEY_AUDIT_SCAN, KEY_AUDIT_DONE };

#define KEY_AUDIT_CURSOR_SIZE 24

/* What the shards hold. */
struct key_audit_keys {
    uint64_t count; /* Of keys that stay, and the sum of their hashes. */
    uint64_t hash;
    uint64_t fading; /* Keys that expire some time, or should have. */
};

struct key_audit {
    enum key_audit_step next;   /* NONE: it has not begun. */
    struct key_audit_keys keys; /* When it began. */
    char cursor[KEY_AUDIT_CURSOR_SIZE];
    uint64_t count; /* Of keys that SCAN has given so far, and the sum of their hashes. */
    uint64_t hash;
    uint64_t steps; /* Answers taken. */
};

/* The next request of the count. */
void key_audit_draw(struct world *world, struct operation *out);
void key_audit_encode(const struct operation *operation, struct buf *out);
/* True when such a reply, which is no error, may come. */
bool key_audit_accepts(const struct operation *operation, const struct resp_reply *reply);
/* It was answered so. What is not answered is asked again. */
void key_audit_answered(struct world *world,
                        const struct operation *operation,
                        const struct resp_reply *reply);
bool key_audit_is_done(const struct world *world);

#endif
