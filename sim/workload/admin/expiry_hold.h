/* An actor that uses Q.HOLDEXPIRY as an importer does: it holds expiry, sets a key that is soon
 * due, reads it repeatedly, and resumes expiry. The key must exist until then.
 *
 * A reshard is judged if it begins after the hold, at cluster version 5. No round is judged after a
 * Q.RESUMEEXPIRY whose outcome is unknown, because that may still be applied.
 */
#ifndef Q_SIM_WORKLOAD_ADMIN_EXPIRY_HOLD_H
#define Q_SIM_WORKLOAD_ADMIN_EXPIRY_HOLD_H

#include "sim/workload/actor.h"

struct expiry_hold {
    enum { HOLD_BEGINS, HOLD_SETS, HOLD_READS, HOLD_ENDS } step;
    uint32_t key;
    uint32_t reads_left;
    uint64_t map_version; /* When the hold was last asked for. */
    bool is_inherited;    /* By the shards that reshards add. */
    bool may_be_held;
    bool may_be_resumed; /* By a request whose outcome is unknown. */
};

void expiry_hold_init(struct world *world);

#endif
