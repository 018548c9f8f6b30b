/* Workload with entries near the work limit, which the option `work_max` lowers.
 *
 * A writer sends transactions that search a list until they are just within the limit, or just past
 * it. Exactly the latter must get TOOBIG. It also unites sets, in one command near the limit.
 * Readers send local reads whenever their node has suspended an entry of that shard, and must see
 * no part of a transaction. Subscribers follow the keyspace events of the transactions
 * (sim/check/models/key_events.h); the run ends only when they have all that they are owed.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_WORK_LIMIT_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_WORK_LIMIT_H

#include "sim/check/models/key_events.h"

#define WORK_LIMIT_READERS 2

struct actor;
struct host;
struct world;

/* What the writer's batch consists of. */
enum work_step { WORK_FILLS, WORK_UNITES, WORK_IS_SHORT, WORK_FITS, WORK_EXCEEDS };

struct work_limit {
    struct key_events events;
    struct actor *readers[WORK_LIMIT_READERS]; /* Borrowed. */
    enum work_step step;
    bool is_filled;            /* The list and the set exist. */
    uint32_t prompted_count;   /* Batches that readers have sent because of a suspended entry. */
    uint64_t keyspace_version; /* When the keyspace had last changed, as of the first write. */
};

void work_limit_init(struct world *world);
/* Call after each turn of a node. */
void work_limit_prompt_readers(const struct host *host);

#endif
