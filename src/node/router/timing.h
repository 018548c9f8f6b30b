/* Fills in a request's times (request_times.h).
 *
 * Waiting is charged by the state that a request leaves, on a clock that stops while the node
 * executes a long command. Execution is timed only if the state machine has counted much work, so
 * small commands read no clock, and are not blamed when the process was descheduled. */
#ifndef Q_NODE_ROUTER_TIMING_H
#define Q_NODE_ROUTER_TIMING_H

#include "node/context/context.h"
#include "node/router/private.h"

/* Work, in about the time to copy so many bytes, from which on a command is timed. */
#define TIMED_WORK_MIN ((int64_t)16 * 1024)

/* Only differences have a meaning. */
static inline int64_t timing_work_of(const struct machine *machine)
{
    return (int64_t)(16 * machine->work_steps + 1024 * machine->rows_read + machine->overlay.bytes);
}

static inline uint32_t timing_wait_clock(const struct router *router)
{
    return (uint32_t)(router->ctx->now_ms - router->timing.executed_ms);
}

/* Charges the time since the last charge. TIME_CAUSE_COUNT drops it. */
void timing_charge(const struct router *router,
                   struct node_request *request,
                   enum time_cause cause);
enum time_cause timing_cause_of(const struct node_request *request);

static inline void timing_leave_state(const struct router *router, struct node_request *request)
{
    if (request->charged_at_ms != timing_wait_clock(router)) {
        timing_charge(router, request, timing_cause_of(request));
    }
}

/* The node has just spent so long on the request, which is NULL if it is another node's. */
void timing_note_execution(struct router *router, struct node_request *request, uint64_t ms);
/* The same for the time since router->timing.began_ms. */
void timing_end_long_command(struct router *router, struct node_request *request);

/* router->timing.began_ms and work_before were set before the command ran. */
static inline void timing_end_command(struct router *router,
                                      const struct machine *machine,
                                      struct node_request *request,
                                      size_t reply_size)
{
    if (timing_work_of(machine) - router->timing.work_before + (int64_t)reply_size >=
        TIMED_WORK_MIN) {
        timing_end_long_command(router, request);
    }
}

#endif
