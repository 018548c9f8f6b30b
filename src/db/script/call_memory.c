/* Accounts for the memory of a request with scripts. The memory meter counts each single command.
 * This file adds what stays allocated between the commands, and what the log entry will take on
 * each replica. */
#include "base/err.h"
#include "db/machine/prefetch.h"
#include "db/script/calls.h"

uint64_t calls_memory_max(const struct calls *calls)
{
    const struct machine *machine = calls->evaluation->machine;
    const uint64_t own = machine->meter.node != NULL ? machine->meter.node->limit : 0;
    const uint64_t logged = machine->is_speculative ? machine->meta.layout.memory_limit : 0;
    return min_nonzero(min_nonzero(own, logged), calls->evaluation->host->memory_max);
}

/* Returns the memory that the request holds between two commands. */
static uint64_t calls_memory_held(const struct calls *calls)
{
    const struct evaluation *evaluation = calls->evaluation;
    return calls->request_size +
           (evaluation->sandbox != NULL ? sandbox_memory_used(evaluation->sandbox) : 0) +
           meter_written(&evaluation->machine->overlay) + buf_size(&evaluation->writes) +
           buf_size(&evaluation->reply) + buf_size(&calls->publications);
}

/* Waits until the script may hold `memory` bytes. If the request is interrupted instead, replaces
 * what `reply` has from `start` on by an error, and returns false. */
static bool await_memory(struct calls *calls, size_t memory, struct buf *reply, size_t start)
{
    if (sandbox_await_memory(calls->evaluation->sandbox, &calls->evaluation->usage, memory)) {
        return true;
    }
    buf_chop_to(reply, start);
    reply_error(reply, "ERR", SCRIPT_KILLED_TEXT);
    return false;
}

bool calls_fit_memory(struct calls *calls, size_t reply_size, struct buf *reply, size_t start)
{
    const uint64_t limit = calls_memory_max(calls);
    if (limit == 0) {
        return true;
    }
    struct machine *machine = calls->evaluation->machine;
    const uint64_t entry =
        buf_size(&calls->evaluation->writes) + buf_size(&calls->publications) + reply_size;
    /* The request counts twice: it stays in the client's input, and in the node. */
    if (METER_ENTRY_COPIES * entry + 2 * calls->request_size > limit ||
        entry + 2 * meter_written(&machine->overlay) > limit) {
        buf_chop_to(reply, start);
        meter_refuse(reply, limit);
        return false;
    }
    return await_memory(calls, METER_ENTRY_COPIES * entry, reply, start);
}

bool calls_await_memory(struct calls *calls)
{
    struct evaluation *evaluation = calls->evaluation;
    return calls_memory_max(calls) == 0 ||
           sandbox_await_memory(evaluation->sandbox, &evaluation->usage, calls_memory_held(calls));
}

static int operate_within(struct calls *calls,
                          const struct request *request,
                          struct placed_key key,
                          uint64_t limit,
                          struct buf *reply)
{
    struct machine *machine = calls->evaluation->machine;
    const uint64_t held = machine->meter.held;
    machine->meter.held += calls_memory_held(calls);
    machine->meter.caller_limit = limit;
    const int err = machine_operate_placed(machine, request, key, reply);
    machine->meter.caller_limit = 0;
    machine->meter.held = held;
    return err;
}

int calls_operate_metered(struct calls *calls,
                          const struct request *request,
                          struct placed_key key,
                          struct buf *reply)
{
    const struct evaluation *evaluation = calls->evaluation;
    const uint64_t limit = calls_memory_max(calls);
    const size_t start = buf_size(reply);
    for (;;) {
        const struct script_slice *slice = evaluation->usage.slice;
        const uint64_t share = slice != NULL ? slice->memory : limit;
        const int err = operate_within(calls, request, key, min_nonzero(limit, share), reply);
        if (err != Q_OK || !evaluation->machine->meter.is_exceeded || share >= limit ||
            !await_memory(calls, share + 1, reply, start)) {
            return err;
        }
        buf_chop_to(reply, start);
    }
}
