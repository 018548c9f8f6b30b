/* Checks key expiry: a leader proposes a tick (an entry that only advances the shard's time) only
 * if some key expires, and overdue keys are removed. */
#include "base/err.h"
#include "db/request.h"
#include "sim/check/checks.h"

/* A tick with a = 1 is a connection's barrier behind a write in doubt. */
static bool is_tick(const struct raft_entry *entry)
{
    struct request tick;
    struct bytes no_args;
    return entry->kind == RAFT_ENTRY_COMMAND && entry->payload.size > 0 &&
           entry->payload.data[0] == OP_TICK &&
           (request_decode(entry->payload, &tick, &no_args) != Q_OK || tick.a != 1);
}

void check_ticks(struct oracle *oracle,
                 const struct mirror *mirror,
                 const struct raft *raft,
                 uint64_t expiring)
{
    if (raft->role != RAFT_LEADER || expiring > 0) {
        return;
    }
    for (raft_index at = mirror->changed_from; at <= raft->log.last_index; at++) {
        const struct raft_entry *entry = raft_log_at(&raft->log, at);
        if (entry->term == raft->hard.term && is_tick(entry)) {
            oracle_report(oracle, "ticks",
                          "node %u proposes a tick, entry %llu, though no key of its expires",
                          mirror->id, (unsigned long long)at);
        }
    }
}

void check_expired(struct violation *violation,
                   node_id node,
                   uint64_t next_ms,
                   uint64_t clock_ms,
                   uint64_t patience_ms)
{
    if (next_ms < clock_ms && clock_ms - next_ms > patience_ms) {
        violation_report(violation, "expiry",
                         "node %u still holds a key that was due %llu ms ago by its leader's clock",
                         node, (unsigned long long)(clock_ms - next_ms));
    }
}
