/* Keeps RocksDB's compactions within the terms of the memory ledger (base/resources/ledger.h).
 *
 * A compaction holds a block of each input file and several of its output, and a block contains
 * whole rows. So with the largest values it needs tens of MiB, which it frees only at its end. It
 * reserves an estimate before it begins, and more as it meets larger rows. Its thread sleeps while
 * the terms do not allow that. One compaction runs at a time.
 */
#ifndef Q_STORE_ROCKS_COMPACTION_GATE_H
#define Q_STORE_ROCKS_COMPACTION_GATE_H

#include "base/resources/ledger.h"

#include <pthread.h>
#include <stdatomic.h>

struct compaction_memory {
    uint64_t held;
    uint64_t wanted; /* In all, by a compaction that sleeps; else 0. */
};

struct compaction_gate {
    pthread_mutex_t mutex; /* For `terms` and `memory`. */
    pthread_cond_t changed;
    struct compaction_terms terms;
    struct compaction_memory memory;
    atomic_bool is_closed; /* A copy of terms.is_urgent. */
    uint64_t unknown_bytes;
    /* Of the compaction's thread. */
    uint64_t base_bytes;
    size_t largest_row;
};

/* `unknown_bytes` is reserved for a compaction of files whose rows are not known. */
void compaction_gate_init(struct compaction_gate *gate, uint64_t unknown_bytes);
void compaction_gate_deinit(struct compaction_gate *gate);

/* Sets the terms. The result includes a sleeping compaction that they admit. Does not wait. */
struct compaction_memory compaction_gate_update(struct compaction_gate *gate,
                                                struct compaction_terms terms);
/* For a start, before the event loop runs: lets no compaction begin, and waits for the end of one
 * that holds more than `bytes`. */
void compaction_gate_drain(struct compaction_gate *gate, uint64_t bytes);

/* Whether a command wants memory, so that compactions should not be paced. */
static inline bool compaction_gate_is_closed(const struct compaction_gate *gate)
{
    return atomic_load(&gate->is_closed);
}
/* Whether a flush must not wait for compactions: they may wait for a command that needs it. */
bool compaction_gate_exempts_flush(struct compaction_gate *gate);

/* For the compaction's thread: before it opens its inputs, before it writes a row, and after it has
 * freed its buffers. The first two may sleep. `base_bytes` is what it holds before its first row;
 * above UINT32_MAX = not known. */
void compaction_gate_begin(struct compaction_gate *gate, uint64_t base_bytes);
void compaction_gate_step(struct compaction_gate *gate, size_t row_size);
void compaction_gate_end(struct compaction_gate *gate);

#endif
