/* Undoes a log entry whose command has to wait for memory or was interrupted (db/machine/slice.h),
 * so that it can be applied again. */
#ifndef Q_DB_MACHINE_MEMORY_ENTRY_UNDO_H
#define Q_DB_MACHINE_MEMORY_ENTRY_UNDO_H

#include "db/machine/machine.h"

/* Returns `state` as it is between two entries, without a batch. The result owns nothing. */
struct entry_state entry_state_at_rest(const struct entry_state *state);

/* As machine_apply, but reserves memory under the shard's claim in the node's memory ledger, and
 * limits the entry by `plan`, which may be NULL. After METER_WAITS or SLICE_INTERRUPTED the machine
 * and `reply` are as before the entry, and the batch must be committed before the next attempt. */
int machine_try_apply(struct machine *machine,
                      raft_index index,
                      const struct raft_entry *entry,
                      const struct slice_plan *plan,
                      struct buf *reply);

#endif
