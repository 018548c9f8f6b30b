/* Keeps RocksDB's compactions from holding much memory while a large command runs.
 *
 * A compaction holds a block of each input file and several of its output, and a block contains
 * whole values. So with the largest values it needs tens of MiB, which it frees only at its end.
 * Closing the gate waits for the end of such a compaction. While the gate is closed, no compaction
 * begins, and one that grows large is suspended (docs/decisions/0118-command-memory.md).
 *
 * One thread closes the gate, and one compaction runs at a time.
 */
#ifndef Q_STORE_COMPACTION_GATE_H
#define Q_STORE_COMPACTION_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* A compaction that holds more bytes than this is large. */
#define COMPACTION_GATE_SMALL_MAX ((int64_t)4 * 1024 * 1024)

/* The bytes that the calling thread has allocated, less those that it has freed. */
typedef int64_t (*thread_bytes_fn)(void);

struct compaction_gate {
    /* Set by the owner; the rest starts as zero. */
    _Atomic(thread_bytes_fn) thread_bytes; /* NULL: every compaction counts as small. */
    uint64_t wait_max_ms; /* Each side goes on after waiting so long for the other. */

    atomic_bool is_closed;
    atomic_bool is_blocking;   /* A compaction runs that may be large, so closing must wait. */
    atomic_bool is_waiting;    /* A compaction waits for the gate to open. */
    atomic_bool has_outlasted; /* Closing has waited for this compaction in vain. */
    int64_t bytes_at_begin;
};

/* Returns when no large compaction runs, or after `wait_max_ms`, once for each compaction. */
void compaction_gate_close(struct compaction_gate *gate);
void compaction_gate_open(struct compaction_gate *gate);

static inline bool compaction_gate_is_closed(const struct compaction_gate *gate)
{
    return atomic_load(&gate->is_closed);
}

/* For the compaction's thread: before it opens its inputs, for each row, and after it has freed its
 * buffers. The first two may wait, and open the gate after `wait_max_ms`. */
void compaction_gate_begin(struct compaction_gate *gate);
void compaction_gate_step(struct compaction_gate *gate);
void compaction_gate_end(struct compaction_gate *gate);

#endif
