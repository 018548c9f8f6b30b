#include "db/machine/memory/long_entry.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/fiber.h"
#include "base/os/heap.h"
#include "base/os/pages.h"
#include "db/collection/rows.h"
#include "db/machine/memory/entry_undo.h"
#include "db/machine/notify.h"

/* Between two suspensions an entry spills at most SLICE_SPILL_MAX, or 1/SLICE_SPILL_PART of the
 * memory limit. */
#define SLICE_SPILL_MAX  ((uint64_t)4 * 1024 * 1024)
#define SLICE_SPILL_PART 8
/* An entry yields its memory grant only while it uses at most 1/YIELDING_PART of the limit. */
#define YIELDING_PART 4

#define ARGS_SIZE (REQUEST_ARGS_MAX * sizeof(struct bytes))

struct long_entry {
    struct fiber
        fiber; /* It outlives its entries, most of which are too small to pay for a stack. */
    bool (*is_stalled)(void *context);
    void *context;
    struct notifications *notifications;
    struct bytes *args;
    struct machine *machine; /* NULL = no entry is under way. */
    /* The entry's state while it is suspended, and the readers' state while it runs. */
    struct entry_state aside;
    struct raft_entry entry;
    struct slice_plan plan;
    struct buf reply;
    uint64_t spilled_bytes;
    int result;
    bool awaits_grant;
};

static void swap_entry_state(struct long_entry *run)
{
    const struct entry_state held = run->machine->entry;
    run->machine->entry = run->aside;
    run->aside = held;
}

/* Returns false if the entry is cancelled. */
static bool suspend_entry(void *context)
{
    struct long_entry *run = context;
    Q_MARK_IF(ENTRY_SUSPENDED, !run->fiber.must_stop);
    swap_entry_state(run);
    const bool goes_on = fiber_yield(&run->fiber);
    swap_entry_state(run);
    slice_restart(&run->machine->slice);
    return goes_on;
}

static void apply_on_fiber(void *context)
{
    struct long_entry *run = context;
    run->result = machine_try_apply(run->machine, run->machine->meta.applied_index + 1, &run->entry,
                                    &run->plan, &run->reply);
    run->machine = NULL;
}

struct long_entry *long_entry_new(struct slice_plan plan,
                                  bool (*is_stalled)(void *context),
                                  void *context)
{
    struct long_entry *run = heap_alloc(sizeof *run);
    run->plan = plan;
    run->plan.ms = LATER_SLICE_MS;
    run->plan.extend = suspend_entry;
    run->plan.context = run;
    run->is_stalled = is_stalled;
    run->context = context;
    run->notifications = notifications_new();
    run->args = pages_new(ARGS_SIZE);
    return run;
}

void long_entry_free(struct long_entry *run)
{
    if (run != NULL) {
        fiber_deinit(&run->fiber);
        notifications_free(run->notifications);
        pages_free(run->args, ARGS_SIZE);
        heap_free(run);
    }
}

static void begin_entry(struct long_entry *run,
                        struct machine *machine,
                        const struct raft_entry *entry)
{
    run->machine = machine;
    machine->meter.long_entry = run;
    run->aside = entry_state_at_rest(&machine->entry);
    run->entry = *entry;
    machine->notifications = run->notifications;
    machine->args = run->args;
}

static void end_entry(struct long_entry *run, struct machine *machine)
{
    machine->meter.long_entry = NULL;
    machine->args = run->aside.args;
    overlay_deinit(&run->aside.overlay);
    buf_deinit(&run->aside.value);
    buf_deinit(&run->reply);
}

int long_entry_apply(struct long_entry *run,
                     struct machine *machine,
                     const struct raft_entry *entry,
                     struct buf *reply)
{
    Q_CHECK(machine->overlay.operation_count == 0);
    if (run->machine == NULL) {
        begin_entry(run, machine, entry);
    }
    Q_CHECK(run->machine == machine && run->entry.hlc == entry->hlc);
    run->spilled_bytes = 0;
    if (!fiber_resume(&run->fiber, apply_on_fiber, run)) {
        return Q_EAGAIN;
    }
    buf_append(reply, buf_bytes(&run->reply));
    end_entry(run, machine);
    return run->result;
}

const struct machine *long_entry_machine(const struct long_entry *run)
{
    return run->machine;
}

uint64_t long_entry_expired_count(const struct long_entry *run)
{
    return run != NULL ? notifications_expired_count(run->notifications) : 0;
}

uint64_t long_entry_expired_field_count(const struct long_entry *run)
{
    return run != NULL ? notifications_expired_field_count(run->notifications) : 0;
}

struct page_range long_entry_pages(const struct machine *machine,
                                   uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE])
{
    if (machine->meter.long_entry == NULL) {
        return (struct page_range){0};
    }
    const uint64_t id = machine->meta.layout.last_id + 1;
    return (struct page_range){storage_key_page(rooms[0], machine->group, id, 0),
                               storage_key_page(rooms[1], machine->group, id, UINT64_MAX)};
}

int long_entry_pause(struct long_entry *run, size_t size)
{
    const uint64_t limit = run->machine->meter.shared_limit;
    const struct meter *meter = &run->machine->meter;
    struct memory_ledger *ledger = meter_ledger(meter->node);
    if (ledger != NULL && ledger_room(ledger, meter->claim) < meter->limit) {
        ledger_note_spill(ledger, meter->claim);
    }
    run->spilled_bytes += size;
    const bool must_pause =
        run->fiber.must_stop ||
        run->spilled_bytes > min_nonzero(SLICE_SPILL_MAX, limit / SLICE_SPILL_PART) ||
        run->is_stalled(run->context);
    return !must_pause || suspend_entry(run) ? Q_OK : Q_EUNAVAILABLE;
}

/* Each spill adds files to RocksDB's level 0, and their compaction needs memory for every one of
 * them. An entry that still holds its sorted input keeps its grant; that input bounds what it
 * writes. */
int long_entry_yield_grant(struct long_entry *run)
{
    const struct meter *meter = &run->machine->meter;
    const ledger_claim_id claim = meter->claim;
    struct memory_ledger *ledger = meter_ledger(meter->node);
    if (ledger != NULL && claim != 0 && !run->fiber.must_stop &&
        meter_used(run->machine) <= meter->limit / YIELDING_PART) {
        const uint64_t granted = ledger_room(ledger, claim);
        const bool has_yielded = ledger_yield(ledger, claim);
        while (has_yielded && !run->fiber.must_stop && !ledger_reserve(ledger, claim, granted, 0)) {
            run->awaits_grant = true;
            (void)suspend_entry(run); /* The loop tests for cancellation. */
            run->awaits_grant = false;
        }
    }
    return run->fiber.must_stop ? Q_EUNAVAILABLE : Q_OK;
}

bool long_entry_awaits_grant(const struct long_entry *run)
{
    return run->awaits_grant;
}

void long_entry_cancel(struct long_entry *run)
{
    struct machine *machine = run->machine;
    Q_MARK(ENTRY_CANCELLED);
    fiber_cancel(&run->fiber);
    (void)notifications_take(machine); /* Discards the entry's notifications. */
    end_entry(run, machine);
}

int machine_recover(struct machine *machine,
                    struct engine *engine,
                    group_id group,
                    struct machine_shared *shared)
{
    int err = machine_init_with(machine, engine, group, shared);
    if (err != Q_OK) {
        return err;
    }
    err = collection_recover_spill(machine);
    if (err != Q_OK) {
        machine_deinit(machine);
    }
    return err;
}
