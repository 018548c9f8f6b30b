/* Counts all keys at the end of a run. DBSIZE and a full SCAN must find exactly the keys that the
 * shards hold, each once, and each key must be in the shard that owns it.
 *
 * The expected keys are read from the storage engines, not from replies. By then the only writes
 * are abandoned requests that are still in flight; if one changes the keys, the count restarts.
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
    uint64_t count; /* Number of keys without an expiry, and the sum of their hashes. */
    uint64_t hash;
    uint64_t fading; /* Number of keys with an expiry that is not yet due. */
};

struct key_audit {
    enum key_audit_step next;   /* KEY_AUDIT_NONE until the count begins. */
    struct key_audit_keys keys; /* The shards' keys when the count began. */
    char cursor[KEY_AUDIT_CURSOR_SIZE];
    uint64_t count; /* Number of keys that SCAN has returned, and the sum of their hashes. */
    uint64_t hash;
    uint64_t steps; /* Replies processed. */
};

/* Fills `out` with the next request of the count. */
void key_audit_draw(struct world *world, struct operation *out);
void key_audit_encode(const struct operation *operation, struct buf *out);
/* Whether a non-error reply has the type that the request expects. */
bool key_audit_accepts(const struct operation *operation, const struct resp_reply *reply);
/* Processes a reply. A request that gets no reply is drawn again. */
void key_audit_answered(struct world *world,
                        const struct operation *operation,
                        const struct resp_reply *reply);
bool key_audit_is_done(const struct world *world);

#endif
