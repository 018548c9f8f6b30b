#include "db/machine/memory/entry_undo.h"

#include "base/inline.h"
#include "base/mark.h"
#include "db/machine/notify.h"

/* On METER_WAITS the memory meter has already undone the command. Before its command, an entry only
 * advances the shard's position and purges expired keys, which this function undoes. */
Q_NOINLINE static int apply_with_claim(struct machine *machine,
                                       raft_index index,
                                       const struct raft_entry *entry,
                                       struct buf *reply)
{
    const struct shard_meta meta = machine->meta;
    const hlc_time entry_hlc = machine->entry_hlc;
    const uint64_t expired_count =
        machine->notifications != NULL ? notifications_expired_count(machine->notifications) : 0;
    machine->meter.claim = ledger_claim_of(CLAIM_ENTRY, machine->group);
    const int err = machine_apply(machine, index, entry, reply);
    machine->meter.claim = 0;
    if (err != METER_WAITS) {
        return err;
    }
    Q_MARK(ENTRY_AWAITS_MEMORY);
    if (machine->notifications != NULL) {
        notifications_discard(machine, expired_count);
    }
    overlay_rewind(&machine->overlay, machine->entry_start);
    machine->meta = meta;
    machine->entry_hlc = entry_hlc;
    return err;
}

int machine_try_apply(struct machine *machine,
                      raft_index index,
                      const struct raft_entry *entry,
                      struct buf *reply)
{
    /* The entry that switches a shard to the tree layout cannot be undone. */
    return machine->meter.node != NULL && machine_has_trees(machine)
               ? apply_with_claim(machine, index, entry, reply)
               : machine_apply(machine, index, entry, reply);
}
