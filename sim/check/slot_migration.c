/* Checks that a log entry which receives migrated keys is stamped later than the time of the source
 * shard, so that the keys' versions, which are entry timestamps, keep growing. */
#include "base/err.h"
#include "base/os/pages.h"
#include "db/machine/machine.h"
#include "sim/check/checks.h"

/* Returns the source shard's time in an entry that receives migrated keys; 0 for other entries. */
static hlc_time giver_time(const struct raft_entry *entry)
{
    if (entry->kind != RAFT_ENTRY_COMMAND || entry->payload.size == 0 ||
        (entry->payload.data[0] != OP_TAKE && entry->payload.data[0] < OP_FIRST_COMMAND)) {
        return 0;
    }
    struct bytes *args = pages_new(REQUEST_ARGS_MAX * sizeof *args);
    struct request take;
    const int err = request_decode(entry->payload, &take, args);
    pages_free(args, REQUEST_ARGS_MAX * sizeof *args);
    return err == Q_OK && op_takes_keys(take.op) ? (hlc_time)take.a : 0;
}

void check_slot_migration(struct oracle *oracle,
                          const struct mirror *mirror,
                          const struct raft *raft)
{
    if (raft->role != RAFT_LEADER) {
        return;
    }
    for (raft_index at = mirror->changed_from; at <= raft->log.last_index; at++) {
        const struct raft_entry *entry = raft_log_at(&raft->log, at);
        const hlc_time given = giver_time(entry);
        if (given > 0 && entry->hlc <= given) {
            oracle_report(
                oracle, "handover",
                "node %u takes keys over with entry %llu at time %llu, and the shard that "
                "gives them was at %llu",
                mirror->id, (unsigned long long)at, (unsigned long long)entry->hlc,
                (unsigned long long)given);
        }
    }
}
