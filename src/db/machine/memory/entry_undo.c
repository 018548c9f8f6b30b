#include "db/machine/memory/entry_undo.h"

#include "base/inline.h"
#include "base/mark.h"
#include "db/machine/notify.h"

struct entry_state entry_state_at_rest(const struct entry_state *state)
{
    return (struct entry_state){
        .meta = state->meta,
        .entry_hlc = state->entry_hlc,
        .rows_read = state->rows_read,
        .work_steps = state->work_steps,
        .notifications = state->notifications,
        .args = state->args,
        .meter = {.node = state->meter.node, .long_entry = state->meter.long_entry}};
}

/* Drops all that the running entry has left in `state`, but for its changes to the fields that are
 * kept from one entry to the next. The batch keeps its earlier entries. */
Q_NOINLINE static void drop_entry(struct entry_state *state)
{
    overlay_rewind(&state->overlay, state->entry_start);
    struct entry_state rest = entry_state_at_rest(state);
    rest.overlay = state->overlay;
    rest.value = state->value;
    rest.overlay_has_ids = state->overlay_has_ids;
    rest.overlay_has_expiry = state->overlay_has_expiry;
    *state = rest;
}

int machine_try_apply(struct machine *machine,
                      raft_index index,
                      const struct raft_entry *entry,
                      const struct slice_plan *plan,
                      struct buf *reply)
{
    /* The entry that switches a shard to the tree layout cannot be undone, only suspended. */
    if (!machine_has_trees(machine)) {
        slice_begin(&machine->slice, plan != NULL && plan->extend != NULL ? plan : NULL);
        const int err = machine_apply(machine, index, entry, reply);
        (void)slice_end(&machine->slice); /* Only a machine that is being freed is interrupted. */
        return err;
    }
    const struct shard_meta meta = machine->meta;
    const hlc_time entry_hlc = machine->entry_hlc;
    const size_t reply_start = buf_size(reply);
    const uint64_t expired_count =
        machine->notifications != NULL ? notifications_expired_count(machine->notifications) : 0;
    machine->meter.claim = ledger_claim_of(CLAIM_ENTRY, machine->group);
    slice_begin(&machine->slice, plan);
    const int err = machine_apply(machine, index, entry, reply);
    const bool is_interrupted = slice_end(&machine->slice);
    machine->meter.claim = 0;
    if (err != METER_WAITS && !is_interrupted) {
        return err;
    }
    Q_MARK_IF(ENTRY_AWAITS_MEMORY, !is_interrupted);
    Q_MARK_IF(ENTRY_INTERRUPTED, is_interrupted);
    if (machine->notifications != NULL) {
        notifications_discard(machine, expired_count);
    }
    buf_chop_to(reply, reply_start);
    drop_entry(&machine->entry);
    machine->meta = meta;
    machine->entry_hlc = entry_hlc;
    return is_interrupted ? SLICE_INTERRUPTED : err;
}
