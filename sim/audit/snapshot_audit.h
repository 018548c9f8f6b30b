/* Checks that the snapshots which a node reads on its event loop never change.
 *
 * Just before a key is written, the audit notes what each open snapshot has for it, and reads it
 * again later. So the check does not depend on a long read reaching that key at the right moment. A
 * difference fails a Q_CHECK. Long reads are rare, so the audit also takes snapshots of its own. */
#ifndef Q_SIM_AUDIT_SNAPSHOT_AUDIT_H
#define Q_SIM_AUDIT_SNAPSHOT_AUDIT_H

#include "base/list.h"
#include "base/prng.h"
#include "store/engine.h"

struct snapshot_audit {
    struct list snapshots;       /* Owned. */
    struct engine_snapshot *own; /* The one of `snapshots` that the audit has taken, or NULL. */
    struct prng prng;
};

void snapshot_audit_init(struct snapshot_audit *audit, uint64_t seed);
/* Checks and frees the audit's own snapshot. Call it before the engine is closed. */
void snapshot_audit_close_own(struct snapshot_audit *audit);
/* Takes a snapshot of `engine`, and follows it until snapshot_audit_close. */
struct engine_snapshot *snapshot_audit_open(struct snapshot_audit *audit, struct engine *engine);
/* Checks all noted keys of the snapshot, and frees it. */
void snapshot_audit_close(struct snapshot_audit *audit, struct engine_snapshot *snapshot);
/* Call it before each write. Checks one noted key of each snapshot, and notes one of the batch. */
void snapshot_audit_write(struct snapshot_audit *audit,
                          struct engine *engine,
                          const struct engine_operation *operations,
                          size_t count);

#endif
