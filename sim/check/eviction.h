/* Checks each entry about eviction when a replica has applied it, against the rows before it.
 *
 * A key may be evicted only if the last policy in the shard's log covers it, expiry is not held,
 * the entry names its version, and it is neither locked nor moving. A key that is reported as
 * expired must have expired. No keyspace but the cache
 * (sim/workload/admin/cache_admin.h) gets a policy. That replicas agree is checked as for any other
 * entry.
 */
#ifndef Q_SIM_CHECK_EVICTION_H
#define Q_SIM_CHECK_EVICTION_H

#include "base/os/buf.h"
#include "core/raft/log.h"
#include "sim/world/limits.h"

struct host;
struct replica;

struct eviction_checker {
    /* Owned, by group: the policy entries that must have taken effect, in the order of the log. */
    struct buf policies[SIM_GROUPS_MAX];
};

/* Call when the replica has applied the entry, before it commits its batch. Does nothing without
 * the option `evicts`. */
void eviction_check_entry(struct host *host, const struct replica *replica, raft_index index);
void eviction_checker_deinit(struct eviction_checker *checker);

#endif
