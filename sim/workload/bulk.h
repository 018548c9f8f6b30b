/* Clients that write incompressible values, at a set rate or as fast as the cluster takes them.
 *
 * They write keys in order until the data has the size of the option data_size, and then overwrite
 * them in the same order. sim/fault/catch_up.h sets their pace.
 */
#ifndef Q_SIM_WORKLOAD_BULK_H
#define Q_SIM_WORKLOAD_BULK_H

#include "base/ids.h"

#include <stdbool.h>

#define BULK_UNPACED UINT64_MAX
/* The database number of the keyspace that the option bulk_leaderless uses. */
#define BULK_DATABASE 40

struct world;

struct bulk {
    uint64_t rate;       /* Bytes a second; 0 = stopped. */
    uint64_t due_us;     /* When the rate allows the next write. */
    uint64_t sent_bytes; /* Total size of all values so far. */
    uint64_t sent_count;
    uint64_t large_size; /* The next batch is one value of this size; 0 = it is ordinary. */
    node_id avoided;     /* No writer connects to this node. */
};

void bulk_init(struct world *world);
void bulk_set_rate(struct world *world, uint64_t rate);
/* Whether every write that was sent has its reply. */
bool bulk_is_idle(const struct world *world);

#endif
