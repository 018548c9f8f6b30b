#include "store/rocks/compaction_gate.h"

#include "base/check.h"

/* Until the compaction ends, a row takes about this many times its size: in the block that it came
 * from, and in the output's buffers, which grow by doubling. */
#define ROW_COPIES 6

static void lock_gate(struct compaction_gate *gate)
{
    Q_CHECK(pthread_mutex_lock(&gate->mutex) == 0);
}

static void unlock_gate(struct compaction_gate *gate)
{
    Q_CHECK(pthread_mutex_unlock(&gate->mutex) == 0);
}

static void admit_compactions(struct compaction_gate *gate)
{
    const uint64_t most = gate->memory.held > 0 ? gate->terms.growth_max : gate->terms.start_max;
    if (gate->memory.wanted > 0 && gate->memory.wanted <= most) {
        gate->memory = (struct compaction_memory){.held = gate->memory.wanted};
        Q_CHECK(pthread_cond_broadcast(&gate->changed) == 0);
    }
}

static void reserve_memory(struct compaction_gate *gate)
{
    const uint64_t base = gate->base_bytes > UINT32_MAX ? gate->unknown_bytes : gate->base_bytes;
    lock_gate(gate);
    gate->memory.wanted = base + ROW_COPIES * gate->largest_row;
    admit_compactions(gate);
    while (gate->memory.wanted > 0) {
        Q_CHECK(pthread_cond_wait(&gate->changed, &gate->mutex) == 0);
    }
    unlock_gate(gate);
}

void compaction_gate_init(struct compaction_gate *gate, uint64_t unknown_bytes)
{
    *gate = (struct compaction_gate){.terms = COMPACTION_UNLIMITED, .unknown_bytes = unknown_bytes};
    Q_CHECK(pthread_mutex_init(&gate->mutex, NULL) == 0);
    Q_CHECK(pthread_cond_init(&gate->changed, NULL) == 0);
}

void compaction_gate_deinit(struct compaction_gate *gate)
{
    Q_CHECK(pthread_cond_destroy(&gate->changed) == 0);
    Q_CHECK(pthread_mutex_destroy(&gate->mutex) == 0);
}

struct compaction_memory compaction_gate_update(struct compaction_gate *gate,
                                                struct compaction_terms terms)
{
    lock_gate(gate);
    gate->terms = terms;
    atomic_store(&gate->is_closed, terms.is_urgent);
    admit_compactions(gate);
    const struct compaction_memory memory = gate->memory;
    unlock_gate(gate);
    return memory;
}

void compaction_gate_drain(struct compaction_gate *gate, uint64_t bytes)
{
    const struct compaction_terms finishing = {.growth_max = UINT64_MAX, .is_urgent = true};
    (void)compaction_gate_update(gate, finishing); /* The loop below reads the result. */
    lock_gate(gate);
    while (gate->memory.held > bytes) {
        Q_CHECK(pthread_cond_wait(&gate->changed, &gate->mutex) == 0);
    }
    unlock_gate(gate);
}

bool compaction_gate_exempts_flush(struct compaction_gate *gate)
{
    lock_gate(gate);
    /* The cells of a process share one compaction thread. If no compaction of this engine runs,
     * that thread may be asleep at another cell's gate. */
    const bool is_running = gate->memory.held > 0 && gate->memory.wanted == 0;
    const bool is_exempt = gate->terms.is_urgent && !is_running;
    unlock_gate(gate);
    return is_exempt;
}

void compaction_gate_begin(struct compaction_gate *gate, uint64_t base_bytes)
{
    gate->base_bytes = base_bytes;
    gate->largest_row = 0;
    reserve_memory(gate);
}

void compaction_gate_step(struct compaction_gate *gate, size_t row_size)
{
    if (row_size > gate->largest_row) {
        gate->largest_row = row_size;
        reserve_memory(gate);
    }
}

void compaction_gate_end(struct compaction_gate *gate)
{
    lock_gate(gate);
    gate->memory.held = 0;
    Q_CHECK(pthread_cond_broadcast(&gate->changed) == 0);
    unlock_gate(gate);
}
