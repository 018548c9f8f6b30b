/* The memory ledger of a simulated process, and the checker `ledger`.
 *
 * The node runs the production ledger. A model stands for the server's accounts: a full write-back
 * cache whose flushes take time, and compactions of random sizes that obey the ledger's terms.
 * Each process draws its own, so replicas wait at different entries and must still agree.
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
    uint64_t compaction_at_us; /* When the next one begins, or the running one grows or ends. */
    bool has_grown;
    uint64_t flush_drain; /* The ledger's drain_number of the last flush. */
    uint64_t flush_ends_us;
    /* For the checker. */
    uint64_t seen_tick_ms;
    ledger_claim_id oldest; /* The first claim that waits, ... */
    uint32_t wait_ticks;    /* ... for so many ticks, ... */
    uint32_t alone_ticks;   /* ... and for so many since another one had a grant. */
};

/* Before the node starts. It gets a ledger if it has a limit for commands. */
void host_memory_start(struct host *host, const struct node_options *options);
/* After each turn. */
void host_memory_check(struct host *host);

#endif
