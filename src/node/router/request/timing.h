/* Fills in a request's times (request_times.h).
 *
 * The cause of a wait is given by the state that the request leaves. Waits are measured on a clock
 * that stops while the node executes a long command. Execution is timed only if the state machine
 * has counted much work, so small commands read no clock, and are not blamed when the process was
 * descheduled.
 */
#ifndef Q_NODE_ROUTER_REQUEST_TIMING_H
#define Q_NODE_ROUTER_REQUEST_TIMING_H

#include "node/context/context.h"
#include "node/router/request/router_state.h"

/* A command is timed if its machine_work is at least this. */
#define TIMED_WORK_MIN ((int64_t)16 * 1024)

static inline uint32_t timing_wait_clock(const struct router *router)
{
    return (uint32_t)(router->ctx->now_ms - router->timing.executed_ms);
}

/* Adds the time since the last charge to `cause`. With TIME_CAUSE_COUNT that time is dropped. */
void timing_charge(const struct router *router,
                   struct node_request *request,
                   enum time_cause cause);
enum time_cause timing_cause_of(const struct node_request *request);

static inline void timing_leave_state(const struct router *router, struct node_request *request)
{
    if (request->of_request.charged_at_ms != timing_wait_clock(router)) {
        timing_charge(router, request, timing_cause_of(request));
    }
}

/* Records that the node has just spent `ms` executing the request, which is NULL if it is another
 * node's. */
void timing_note_execution(struct router *router, struct node_request *request, uint64_t ms);
/* Like timing_note_execution, for the time since router->timing.began_ms. */
void timing_end_long_command(struct router *router, struct node_request *request);

/* Records the slowest command of a transaction that the machine has just run. If `request` is NULL,
 * `machine` is not used. */
static inline void timing_note_slowest(const struct machine *machine, struct node_request *request)
{
    if (request != NULL && request->request.op == OP_EXEC &&
        slowest_command_number(&machine->slowest) != 0) {
        request->times.slowest = machine->slowest.number;
    }
}

/* Call it after a command. router->timing.began_ms and work_before must have been set before the
 * command ran. */
static inline void timing_end_command(struct router *router,
                                      const struct machine *machine,
                                      struct node_request *request,
                                      size_t reply_size)
{
    if (machine_work(machine) - router->timing.work_before + (int64_t)reply_size >=
        TIMED_WORK_MIN) {
        timing_end_long_command(router, request);
        timing_note_slowest(machine, request);
    }
}

#endif
