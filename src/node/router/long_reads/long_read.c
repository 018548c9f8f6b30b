/* Runs a read command whose first try was interrupted (db/machine/slice.h) as a kind of long
 * script: on a fiber, and on a snapshot. */
#include "base/mark.h"
#include "base/os/fiber.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/private.h"
#include "node/router/request/attached_reads.h"
#include "node/router/scripts/long_script_private.h"

static bool suspend_read(void *context)
{
    struct long_script *run = context;
    if (!run->must_stop) {
        Q_MARK(READ_SUSPENDED);
        fiber_yield(run->fiber);
    }
    Q_MARK_IF(READ_DISCARDED, run->must_stop);
    return !run->must_stop;
}

static int read_once(struct long_script *run)
{
    struct machine *machine = run->evaluation.machine;
    struct buf *reply = &run->evaluation.reply;
    buf_deinit(reply);
    machine->meter.claim = run->claim;
    slice_begin(&machine->slice, &run->plan);
    const struct raft_entry next = {.hlc = run->stamp};
    const int err = run->stamp != 0
                        ? machine_read_before(machine, &next, &run->request, reply)
                        : machine_read_at(machine, &run->request, run->now_ms, reply, &run->due_ms);
    (void)slice_end(&machine->slice); /* Only a run that is being freed is interrupted. */
    return err;
}

/* Returns false if the run is being freed. The snapshot keeps in memory what was unflushed when it
 * was taken, and the ledger cannot free that. So the read goes on with a new one, unless it is
 * attached, and must not see the write behind it. */
static bool await_memory(struct long_script *run)
{
    buf_deinit(&run->evaluation.reply);
    bool goes_on = suspend_read(run);
    while (goes_on && ledger_is_waiting(run->router->ctx->ledger, run->claim)) {
        goes_on = suspend_read(run);
    }
    if (goes_on && run->stamp == 0) {
        long_read_renew(run);
    }
    return goes_on;
}

static void evaluate_command(struct long_script *run)
{
    run->plan.extend = suspend_read;
    run->plan.context = run;
    while (run->err == Q_OK) {
        const int err = read_once(run);
        if (err != METER_WAITS || !await_memory(run)) {
            run->err = err;
            return;
        }
    }
    reply_error(&run->evaluation.reply, "ERR", "storage: %s", err_text(run->err));
}

static bool finish_command(struct long_script *run)
{
    request_at(run->waiter.next)->version =
        (struct dot){run->evaluation.machine->met_hlc, ORIGIN_RAFT};
    return long_read_finish(run);
}

/* An attached read cannot start over, because the write behind it has been applied. */
static void release_command(struct long_script *run)
{
    if (run->stamp != 0 && !list_is_empty(&run->waiter)) {
        attached_reads_refuse(run->router, request_at(run->waiter.next));
    }
    long_read_release(run);
}

void long_scripts_take_command(struct router *router,
                               struct replica *replica,
                               struct node_request *request,
                               hlc_time stamp)
{
    static const struct long_script_kind COMMAND = {long_read_is_valid, evaluate_command,
                                                    finish_command, release_command};
    struct long_script *run = long_read_new(router, &COMMAND, replica, request, KEYSPACE_NONE);
    run->stamp = stamp;
}
