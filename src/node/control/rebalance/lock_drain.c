#include "node/control/rebalance/lock_drain.h"

#include "base/min_max.h"
#include "core/cluster/slot.h"
#include "node/context/context.h"
#include "node/raft/replica.h"
#include "node/router/cross_shard/lock_gate.h"

/* Slots without a lock stay closed for at most 1/TIMEOUT_PART of the request timeout at a time. */
#define TIMEOUT_PART 4

static uint64_t closed_ms_max(const struct node_context *ctx)
{
    return ctx->options.request_timeout_ms / TIMEOUT_PART;
}

static void reopen_gate(struct lock_drain *drain)
{
    drain->phase = DRAIN_IDLE;
    lock_gate_open(drain->replica);
}

static void wait_for_slot(struct lock_drain *drain)
{
    const struct replica *replica = drain->replica;
    const uint16_t slot = lock_gate_first_locked(replica);
    if (slot == SLOT_COUNT) {
        drain->phase = DRAIN_RELEASED;
        drain->until_ms = replica->ctx->now_ms + closed_ms_max(replica->ctx);
    } else if (drain->end > replica->machine.ownership.passed + 1 &&
               replica->ctx->now_ms >= drain->cut_at_ms) {
        drain->lone_end = (uint16_t)(slot + 1);
        lock_drain_reset(drain);
    }
}

/* True if the range may be frozen. */
static bool wait_for_range(struct lock_drain *drain, bool is_ready)
{
    const uint64_t now_ms = drain->replica->ctx->now_ms;
    const uint16_t slot = lock_gate_first_locked(drain->replica);
    if (slot == SLOT_COUNT && is_ready) {
        return !lock_gate_has_pending(drain->replica);
    }
    if (now_ms < drain->until_ms) {
        return false;
    }
    if (slot == SLOT_COUNT) {
        reopen_gate(drain);
        return false;
    }
    drain->phase = DRAIN_BLOCKED;
    lock_gate_close(drain->replica, slot, (uint16_t)(slot + 1));
    if (drain->cut_at_ms == 0) {
        drain->cut_at_ms = now_ms + (now_ms - drain->began_ms);
    }
    return false;
}

bool lock_drain_step(struct lock_drain *drain, uint16_t end, bool is_ready)
{
    const struct node_context *ctx = drain->replica->ctx;
    if (drain->began_ms == 0) {
        drain->began_ms = ctx->now_ms;
    }
    if (end != drain->end || (drain->phase == DRAIN_RELEASED && ctx->now_ms >= drain->until_ms)) {
        drain->end = end;
        reopen_gate(drain);
    }
    if (drain->phase == DRAIN_BLOCKED) {
        wait_for_slot(drain);
        return false;
    }
    if (drain->phase != DRAIN_RANGE && is_ready) {
        drain->phase = DRAIN_RANGE;
        drain->until_ms = ctx->now_ms + min_u64(ctx->options.election_max_ms, closed_ms_max(ctx));
        lock_gate_close(drain->replica, drain->replica->machine.ownership.passed, end);
    }
    return drain->phase == DRAIN_RANGE && wait_for_range(drain, is_ready);
}

void lock_drain_reset(struct lock_drain *drain)
{
    reopen_gate(drain);
    drain->began_ms = 0;
    drain->cut_at_ms = 0;
}

uint16_t lock_drain_cut(const struct lock_drain *drain)
{
    const uint16_t from = drain->replica->machine.ownership.passed;
    if (from >= drain->lone_end) {
        return 0;
    }
    return from + 1 == drain->lone_end ? drain->lone_end : (uint16_t)(drain->lone_end - 1);
}
