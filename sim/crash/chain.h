/* Records the entries that a Raft group has committed, and the reference state after each of them.
 *
 * Crash tests compare a node's state machine with this chain: the state at applied index i must be
 * the state after entries 1 to i. The reference states come from the production state machine,
 * which applies one entry per batch to an engine that never crashes.
 */
#ifndef Q_SIM_CRASH_CHAIN_H
#define Q_SIM_CRASH_CHAIN_H

#include "core/raft/log.h"
#include "db/machine/machine.h"

#define CRASH_GROUPS_MAX 2 /* Shard groups, numbered from CRASH_GROUP. */
#define CRASH_GROUP      ((group_id)1)

struct crash_link {
    struct raft_entry entry; /* The payload is owned. */
    uint64_t state_hash;     /* Hash of the state after the entry. */
    struct engine *state;    /* Owned. The state after the entry. */
};

struct crash_chain {
    struct crash_link *links; /* Owned. */
    size_t count;
    raft_index before; /* Index before links[0]. */
    raft_term before_term;
    uint64_t before_hash;
    struct raft_configuration members; /* The group's initial members. */
    struct engine *engine;             /* Owned. */
    struct machine machine;
    group_id group;
};

/* Begins an empty chain for a group of `node_count` members. */
void crash_chain_init(struct crash_chain *chain, group_id group, size_t node_count);
/* Begins an independent chain that continues after entry `index` of `from`. */
void crash_chain_init_after(struct crash_chain *chain,
                            const struct crash_chain *from,
                            raft_index index);
void crash_chain_deinit(struct crash_chain *chain);

raft_index crash_chain_last(const struct crash_chain *chain);
/* Appends a copy of the entry. Its hlc must be above that of the last entry. */
void crash_chain_append(struct crash_chain *chain, const struct raft_entry *entry);
/* Requires chain->before < index <= last. The result is borrowed until the chain changes. */
const struct crash_link *crash_chain_at(const struct crash_chain *chain, raft_index index);
/* Returns the term of an entry, or 0 for index 0. Requires chain->before <= index <= last. */
raft_term crash_chain_term(const struct crash_chain *chain, raft_index index);
/* Returns the hash of the state after an entry, as node_state_hash computes it. Requires
 * chain->before <= index <= last. */
uint64_t crash_chain_state_hash(const struct crash_chain *chain, raft_index index);

#endif
