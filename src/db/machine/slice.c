#include "db/machine/slice.h"

#include "base/inline.h"
#include "base/os/radix_sort.h"
#include "db/transaction.h"

/* Whether the operation changes nothing in the machine but its struct entry_state. OP_TICK
 * stands for the removal of expired keys before any entry. */
static bool may_give_way(enum op op)
{
    return op != 0 && (transaction_takes(op) || op == OP_EXEC || op == OP_EFFECTS ||
                       op == OP_KEY_EXPORT || op == OP_KEY_IMPORT || op == OP_MOVE_TO ||
                       op == OP_SCAN || op == OP_SLOT_KEYS || op == OP_TICK);
}

static bool is_over(struct time_slice *slice)
{
    const struct slice_plan *plan = slice->plan;
    if (plan->fixed_steps > 0) {
        return true;
    }
    const uint64_t now_ms = plan->clock_ms(plan->clock_context);
    slice->ends_ms = slice->ends_ms != 0 ? slice->ends_ms : now_ms + plan->ms;
    if (now_ms > slice->ends_ms && slice->has_grace) {
        slice->has_grace = false;
        slice->ends_ms = now_ms + SLICE_GRACE_MS;
    }
    return now_ms > slice->ends_ms;
}

Q_NOINLINE bool slice_check(struct time_slice *slice)
{
    const struct slice_plan *plan = slice->plan;
    if (plan == NULL) {
        slice->steps_left = INT64_MAX;
        return true;
    }
    if (!slice->is_interrupted && may_give_way((enum op)slice->op) && is_over(slice)) {
        slice->is_interrupted = plan->extend == NULL || !plan->extend(plan->context);
        slice_restart(slice);
    }
    slice->steps_left = slice->is_interrupted ? 0 : slice_steps_between_checks(plan);
    return !slice->is_interrupted;
}

static bool spend_on_sorting(void *context, size_t count)
{
    return slice_spend(context, count);
}

void slice_sort(struct time_slice *slice,
                void *items,
                size_t count,
                size_t size,
                int (*break_tie)(const void *, const void *))
{
    radix_sort_observed(items, count, size, break_tie,
                        (struct sort_observer){spend_on_sorting, slice});
}
