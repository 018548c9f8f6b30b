#include "db/machine/row_scan.h"

#include "base/mark.h"

/* Deleted rows that one iterator steps over, in a few milliseconds. */
#define SKIPS_MAX 8192
/* The same with the fixed slices of tests. */
#define SKIPS_MAX_IN_TESTS 2

static void open_at(struct row_scan *scan, struct bytes from)
{
    const struct slice_plan *plan = scan->machine->slice.plan;
    const uint64_t usual = plan != NULL && plan->fixed_steps > 0 ? SKIPS_MAX_IN_TESTS : SKIPS_MAX;
    scan->iterator = engine_iterator_new_limited(scan->machine->engine, scan->snapshot, from,
                                                 scan->to, plan != NULL ? usual : 0);
}

static void close_iterator(struct row_scan *scan)
{
    scan->machine->engine->ops->iterator_free(scan->iterator);
    scan->iterator = NULL;
}

/* Replaces an iterator that has ended early. The new one is opened after any suspension, because
 * the write-back cache remembers deleted rows only for iterators of its newest state. The shard's
 * own rows do not change meanwhile. */
static bool continue_at(struct row_scan *scan, struct bytes rest)
{
    Q_MARK(ROW_SCAN_CONTINUES);
    struct buf from = {0};
    buf_append(&from, rest);
    close_iterator(scan);
    if (slice_spend(&scan->machine->slice, SLICE_CHECK_STEPS)) {
        open_at(scan, buf_bytes(&from));
    }
    buf_deinit(&from);
    return scan->iterator != NULL;
}

void row_scan_begin(struct row_scan *scan,
                    struct machine *machine,
                    struct engine_snapshot *snapshot,
                    struct bytes from,
                    struct bytes to)
{
    *scan = (struct row_scan){.machine = machine, .snapshot = snapshot, .to = to};
    open_at(scan, from);
}

bool row_scan_next(struct row_scan *scan)
{
    const struct engine_ops *ops = scan->machine->engine->ops;
    while (!ops->iterator_next(scan->iterator)) {
        const struct bytes rest = engine_iterator_rest(ops, scan->iterator);
        if (rest.size == 0 || ops->iterator_error(scan->iterator) != Q_OK ||
            !continue_at(scan, rest)) {
            return false;
        }
    }
    scan->key = ops->iterator_key(scan->iterator);
    scan->value = ops->iterator_value(scan->iterator);
    if (!slice_spend(&scan->machine->slice, slice_cost_of_row(scan->key.size + scan->value.size))) {
        close_iterator(scan);
    }
    return scan->iterator != NULL;
}

int row_scan_end(struct row_scan *scan)
{
    if (scan->iterator == NULL) {
        return SLICE_INTERRUPTED;
    }
    const int err = scan->machine->engine->ops->iterator_error(scan->iterator);
    close_iterator(scan);
    return err;
}
