/* Recounts the live bytes of shards that have an eviction policy, from every entry of every value.
 */
#ifndef Q_SIM_AUDIT_LIVE_BYTES_H
#define Q_SIM_AUDIT_LIVE_BYTES_H

#include "base/ids.h"

struct host;
struct world;

/* Checks the count of the node's replica, between two turns. */
void live_bytes_audit(struct host *host, group_id group);
/* Returns what the cache (sim/workload/admin/cache_admin.h) has yet to reach after the faults, or
 * NULL: its shards have the map's policy and a complete count, and it is within its quota unless no
 * key may be evicted. */
const char *live_bytes_unsettled(const struct world *world);

#endif
