/* Keeps RocksDB's compactions within the limits ("terms") set by the memory ledger
 * (base/resources/ledger.h).
 *
 * A compaction holds a block of each input file and several of its output, and a block contains
 * whole rows. So with the largest values it needs tens of MiB, which it frees only at its end. It
 * reserves an estimate before it begins, and more as it meets larger rows. Its thread sleeps until
 * the terms allow the reservation. One compaction runs at a time.
 */
#ifndef Q_STORE_ROCKS_COMPACTION_GATE_H
#define Q_STORE_ROCKS_COMPACTION_GATE_H

#include "base/resources/ledger.h"

#include <pthread.h>
#include <stdatomic.h>

struct compaction_memory {
    uint64_t held;
    uint64_t wanted; /* Total that a sleeping compaction needs; else 0. */
};

struct compaction_gate {
    pthread_mutex_t mutex; /* For `terms` and `memory`. */
    pthread_cond_t changed;
    struct compaction_terms terms;
    struct compaction_memory memory;
    atomic_bool is_closed; /* A copy of terms.is_urgent. */
    uint64_t unknown_bytes;
    /* Used only by the compaction's thread. */
    uint64_t base_bytes;
    size_t largest_row;
};

/* `unknown_bytes` is reserved for a compaction of files whose rows are not known. */
void compaction_gate_init(struct compaction_gate *gate, uint64_t unknown_bytes);
void compaction_gate_deinit(struct compaction_gate *gate);

/* Sets the terms, and wakes a sleeping compaction if they allow its reservation. Does not wait.
 * Returns the memory that is held and wanted afterwards. */
struct compaction_memory compaction_gate_update(struct compaction_gate *gate,
                                                struct compaction_terms terms);
/* For startup, before the event loop runs: lets no compaction begin, and waits for the end of one
 * that holds more than `bytes`. */
void compaction_gate_drain(struct compaction_gate *gate, uint64_t bytes);

/* Whether a client's command waits for memory. A running compaction should then not be slowed down,
 * so that it frees its memory soon. */
static inline bool compaction_gate_is_closed(const struct compaction_gate *gate)
{
    return atomic_load(&gate->is_closed);
}
/* True if a flush must not wait for compactions, because that could deadlock: a compaction may be
 * waiting for memory behind a command that is itself waiting for the flush. */
bool compaction_gate_exempts_flush(struct compaction_gate *gate);

/* The compaction's thread calls these: begin before it opens its inputs, step before it writes a
 * row, and end after it has freed its buffers. The first two may sleep. `base_bytes` is the memory
 * that it holds before its first row; above UINT32_MAX = unknown. */
void compaction_gate_begin(struct compaction_gate *gate, uint64_t base_bytes);
void compaction_gate_step(struct compaction_gate *gate, size_t row_size);
void compaction_gate_end(struct compaction_gate *gate);

#endif
