/* A simulated client that uses Q.HOLDEXPIRY as an importer does: it holds expiry, sets a key that
 * is soon due, reads it repeatedly, and resumes expiry. The key must exist until expiry is resumed.
 *
 * The check also applies during a reshard that begins after the hold. Nothing is checked after a
 * Q.RESUMEEXPIRY whose outcome is unknown, because that may still be applied.
 */
#ifndef Q_SIM_WORKLOAD_ADMIN_EXPIRY_HOLD_H
#define Q_SIM_WORKLOAD_ADMIN_EXPIRY_HOLD_H

#include "sim/workload/actor.h"

struct expiry_hold {
    enum { HOLD_BEGINS, HOLD_SETS, HOLD_READS, HOLD_ENDS } step;
    uint32_t key;
    uint32_t reads_left;
    uint64_t map_version; /* The map's version when the hold was last requested. */
    bool is_inherited;    /* Shards that a reshard adds inherit the hold. */
    bool may_be_held;
    bool may_be_resumed; /* A Q.RESUMEEXPIRY has had an unknown outcome. */
};

void expiry_hold_init(struct world *world);

#endif
