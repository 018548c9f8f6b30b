#include "node/router/cross_shard/takeover.h"

/* Long enough for two retries of a command that is turned away (router/dispatch/redirect.c). */
#define GAP_MS UINT64_C(128)

bool takeover_gate_admit(struct takeover_gate *gate, uint64_t now_ms)
{
    if (now_ms < gate->batch_until_ms) {
        return true;
    }
    if (gate->running > 0 || now_ms < gate->opens_ms) {
        return false;
    }
    const bool begins_batch = gate->batch_until_ms == 0 && now_ms < gate->opens_ms + GAP_MS;
    gate->batch_until_ms = begins_batch ? now_ms + GAP_MS : 0;
    return true;
}

void takeover_gate_enter(struct takeover_gate *gate)
{
    gate->running++;
}

/* A batch is followed by a longer gap and then a single command. That command queues behind the
 * batches of other nodes, so the nodes' next gaps overlap. */
void takeover_gate_leave(struct takeover_gate *gate, uint64_t now_ms)
{
    gate->running--;
    gate->opens_ms = now_ms + (gate->batch_until_ms != 0 ? 2 * GAP_MS : GAP_MS);
}

void takeover_gate_fail(struct takeover_gate *gate, uint64_t now_ms)
{
    gate->batch_until_ms = now_ms;
}
