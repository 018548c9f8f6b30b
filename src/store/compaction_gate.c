#include "store/compaction_gate.h"

#include "base/min_max.h"
#include "base/os/clock.h"

#include <unistd.h>

/* Waiting by polling takes CPU time, which net/keepalive.h needs to see in order to send BUSY for
 * the event loop. With a condition variable, a long wait would cause elections. */
#define POLL_US 500
/* A row takes about so many times its size until the compaction ends: in the block that it came
 * from, and in the output's buffers, which grow by doubling. */
#define ROW_COPIES 6

/* False if the flag is still set after the longest wait. */
static bool wait_until_clear(const struct compaction_gate *gate, const atomic_bool *flag)
{
    const uint64_t until_ms = clock_monotonic_ms() + gate->wait_max_ms;
    while (atomic_load(flag)) {
        if (clock_monotonic_ms() >= until_ms) {
            return false;
        }
        (void)usleep(POLL_US);
    }
    return true;
}

void compaction_gate_close(struct compaction_gate *gate)
{
    /* A waiting compaction goes first, or a series of large commands would starve it. */
    (void)wait_until_clear(gate, &gate->is_waiting);
    atomic_store(&gate->is_closed, true);
    if (!atomic_load(&gate->has_outlasted) && !wait_until_clear(gate, &gate->is_blocking)) {
        atomic_store(&gate->has_outlasted, true);
    }
}

void compaction_gate_open(struct compaction_gate *gate)
{
    atomic_store(&gate->is_closed, false);
}

/* False if the gate is closed. Each side sets its own flag before it reads the other's, so at
 * least one of them sees both. */
static bool try_enter(struct compaction_gate *gate)
{
    atomic_store(&gate->is_blocking, true);
    const bool is_open = !compaction_gate_is_closed(gate);
    atomic_store(&gate->is_blocking, is_open);
    return is_open;
}

static void enter(struct compaction_gate *gate)
{
    while (!try_enter(gate)) {
        atomic_store(&gate->is_waiting, true);
        if (!wait_until_clear(gate, &gate->is_closed)) {
            compaction_gate_open(gate); /* The command may be waiting for this compaction. */
        }
    }
    atomic_store(&gate->is_waiting, false);
}

void compaction_gate_begin(struct compaction_gate *gate, uint64_t base_bytes)
{
    atomic_store(&gate->has_outlasted, false);
    gate->base_bytes = base_bytes;
    gate->largest_row = 0;
    enter(gate);
}

static bool may_pass(const struct compaction_gate *gate)
{
    return gate->base_bytes + ROW_COPIES * gate->largest_row <= gate->small_max;
}

void compaction_gate_step(struct compaction_gate *gate, size_t row_size)
{
    gate->largest_row = max_u64(gate->largest_row, row_size);
    const bool is_blocking = atomic_load(&gate->is_blocking);
    if (!compaction_gate_is_closed(gate)) {
        if (!is_blocking) {
            (void)try_enter(gate); /* If it fails, the next step finds the gate closed. */
        }
    } else if (may_pass(gate)) {
        atomic_store(&gate->is_blocking, false);
    } else if (!is_blocking) {
        enter(gate);
    }
}

void compaction_gate_end(struct compaction_gate *gate)
{
    atomic_store(&gate->is_blocking, false);
}
