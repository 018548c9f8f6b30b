#include "node/router/long_reads/long_read.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/router/long_reads/read_snapshot.h"
#include "node/router/request/attached_reads.h"
#include "node/router/request/router_state.h"

struct long_read {
    struct long_run run;
    struct read_snapshot snapshot;
    struct slice_plan plan;
    hlc_time stamp; /* See long_read_start. */
    struct buf reply;
};

static struct long_read *read_of(struct long_run *run)
{
    return LIST_ITEM(run, struct long_read, run);
}

/* ---- on the fiber ---- */

static bool suspend_read(void *context)
{
    struct long_run *run = context;
    Q_MARK_IF(READ_SUSPENDED, !run->fiber.must_stop);
    const bool goes_on = fiber_yield(&run->fiber);
    Q_MARK_IF(READ_DISCARDED, !goes_on);
    return goes_on;
}

static int read_once(struct long_read *read)
{
    struct read_snapshot *snapshot = &read->snapshot;
    read_snapshot_take(snapshot, &read->run);
    if (read->run.err != Q_OK) {
        reply_error(&read->reply, "ERR", "storage: %s", err_text(read->run.err));
        return read->run.err;
    }
    struct machine *machine = snapshot->machine;
    const struct request *asked = &read->run.request;
    machine->args = read->run.args;
    machine->meter.claim = read->run.claim;
    slice_begin(&machine->slice, &read->plan);
    const struct raft_entry next = {.hlc = read->stamp};
    const int err = read->stamp != 0 ? machine_read_before(machine, &next, asked, &read->reply)
                                     : machine_read_at(machine, asked, snapshot->now_ms,
                                                       &read->reply, &snapshot->due_ms);
    (void)slice_end(&machine->slice); /* Only a run that is being freed is interrupted. */
    return err;
}

/* Returns false if the run is being freed. */
static bool await_memory(struct long_read *read)
{
    struct long_run *run = &read->run;
    buf_deinit(&read->reply);
    if (run->can_wait) {
        read_snapshot_release(&read->snapshot);
    }
    bool goes_on = suspend_read(run);
    while (goes_on && ledger_is_waiting(run->router->ctx->ledger, run->claim)) {
        goes_on = suspend_read(run);
    }
    return goes_on;
}

static void evaluate(struct long_run *run)
{
    struct long_read *read = read_of(run);
    long_run_decode(run);
    int err = read_once(read);
    while (err == METER_WAITS && await_memory(read)) {
        err = read_once(read);
    }
    run->err = err;
}

/* ---- for the scheduler ---- */

static bool is_valid(struct long_run *run)
{
    return read_snapshot_is_valid(&read_of(run)->snapshot, run);
}

static bool may_continue(struct long_run *run)
{
    (void)ledger_renew(run->router->ctx->ledger, run->claim); /* It may have no claim. */
    return true;
}

static bool begin_slice(struct long_run *run, uint64_t ms)
{
    read_of(run)->plan.ms = (uint32_t)ms;
    return true;
}

static void end_evaluation(struct long_run *run)
{
    ledger_release(run->router->ctx->ledger, run->claim);
}

static bool finish(struct long_run *run)
{
    const struct long_read *read = read_of(run);
    const enum read_ending success = read->stamp != 0 ? READ_AT_ENTRY_TIME : READ_AT_OWN_TIME;
    long_run_waiter(run)->version = (struct dot){read->snapshot.machine->met_hlc, ORIGIN_RAFT};
    read_snapshot_answer(&read->snapshot, run, run->err == Q_OK ? success : READ_FAILED,
                         buf_bytes(&read->reply));
    node_check_read(run->router->ctx, run->err);
    return true;
}

/* An attached read cannot start over, because the write behind it has been applied. */
static void release(struct long_run *run)
{
    struct long_read *read = read_of(run);
    if (read->stamp != 0 && long_run_waiter(run) != NULL) {
        attached_reads_refuse(run->router, long_run_waiter(run));
    }
    read_snapshot_release(&read->snapshot);
    buf_deinit(&read->reply);
}

static const struct long_run_kind LONG_READ = {
    .is_valid = is_valid,
    .may_continue = may_continue,
    .begin_slice = begin_slice,
    .evaluate = evaluate,
    .end_evaluation = end_evaluation,
    .finish = finish,
    .release = release,
};

void long_read_start(struct router *router,
                     struct replica *replica,
                     struct node_request *request,
                     hlc_time stamp)
{
    struct long_read *read = heap_alloc(sizeof *read);
    long_run_add_request(router, &read->run, &LONG_READ, replica, request);
    read->plan = router->ctx->shared.first_slice;
    read->plan.extend = suspend_read;
    read->plan.context = &read->run;
    read->stamp = stamp;
    read_snapshot_init(&read->snapshot, &read->run, stamp != 0);
    long_run_charge(&read->run, sizeof *read + (read->run.can_wait ? 0 : sizeof(struct machine)));
}
