/* The memory ledger of a simulated process, and the `ledger` checker.
 *
 * The node runs the production ledger, which grants memory to commands. A model replaces the
 * server's other memory users: a full write-back cache whose flushes take time, and compactions of
 * random sizes that obey the ledger's limits. Each process draws these separately, so replicas wait
 * for memory at different log entries, and must still agree.
 */
#ifndef Q_SIM_WORLD_HOST_MEMORY_H
#define Q_SIM_WORLD_HOST_MEMORY_H

#include "base/prng.h"
#include "base/resources/ledger.h"

struct host;
struct node_options;

struct host_memory {
    struct memory_ledger ledger;
    struct prng prng;
    /* When the next compaction begins, or the running one grows or ends. */
    uint64_t compaction_at_us;
    bool has_grown;
    uint64_t flush_drain; /* The ledger's drain_number of the last flush. */
    uint64_t flush_ends_us;
    /* For the checker. */
    uint64_t seen_tick_ms;
    ledger_claim_id oldest; /* The oldest claim that is waiting. */
    uint32_t wait_ticks;    /* Ledger ticks that `oldest` has waited. */
    uint32_t alone_ticks;   /* Ticks that it has waited while no claim held a grant. */
};

/* Must be called before the node starts. Opens the ledger if the node has a per-command memory
 * limit. */
void host_memory_start(struct host *host, const struct node_options *options);
/* Runs the `ledger` checker. Called after each turn. */
void host_memory_check(struct host *host);

#endif
