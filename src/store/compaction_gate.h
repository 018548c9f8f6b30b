/* Keeps RocksDB's compactions from holding much memory while a large command runs.
 *
 * A compaction holds a block of each input file and several of its output, and a block contains
 * whole rows. So with the largest values it needs tens of MiB, which it frees only at its end.
 * Closing the gate waits for the end of such a compaction. While the gate is closed, no compaction
 * begins, and one that grows large is suspended (docs/decisions/0118-command-memory.md).
 *
 * One thread closes the gate, and one compaction runs at a time.
 */
#ifndef Q_STORE_COMPACTION_GATE_H
#define Q_STORE_COMPACTION_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct compaction_gate {
    /* Set by the owner; the rest starts as zero. */
    uint64_t wait_max_ms; /* Each side goes on after waiting so long. */
    uint64_t small_max;   /* A compaction is large if it holds more bytes, by an estimate. */

    atomic_bool is_closed;
    atomic_bool is_blocking;   /* A compaction runs that may be large, so closing must wait. */
    atomic_bool is_waiting;    /* A compaction waits for the gate to open. */
    atomic_bool has_outlasted; /* Closing has waited for this compaction in vain. */
    uint64_t base_bytes;
    size_t largest_row;
};

/* Returns when no large compaction runs, or after `wait_max_ms`, once for each compaction. */
void compaction_gate_close(struct compaction_gate *gate);
void compaction_gate_open(struct compaction_gate *gate);

static inline bool compaction_gate_is_closed(const struct compaction_gate *gate)
{
    return atomic_load(&gate->is_closed);
}

/* For the compaction's thread: before it opens its inputs, before it writes a row, and after it has
 * freed its buffers. The first two may wait, and open the gate after `wait_max_ms`. `base_bytes`
 * is what it holds before its first row. */
void compaction_gate_begin(struct compaction_gate *gate, uint64_t base_bytes);
void compaction_gate_step(struct compaction_gate *gate, size_t row_size);
void compaction_gate_end(struct compaction_gate *gate);

#endif
