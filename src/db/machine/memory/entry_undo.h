/* Undoes a log entry whose command has to wait for memory, so that it can be applied again. */
#ifndef Q_DB_MACHINE_MEMORY_ENTRY_UNDO_H
#define Q_DB_MACHINE_MEMORY_ENTRY_UNDO_H

#include "db/machine/machine.h"

/* As machine_apply, but reserves memory under the shard's claim in the node's memory ledger.
 * Returns METER_WAITS if the entry must wait: the machine is then as it was before the entry, and
 * its batch must be committed before the next attempt. */
int machine_try_apply(struct machine *machine,
                      raft_index index,
                      const struct raft_entry *entry,
                      struct buf *reply);

#endif
