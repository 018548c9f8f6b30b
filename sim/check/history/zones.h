/* Checks the linearizability of a register in n log n steps, using the time intervals ("zones") in
 * which each value must have been current.
 *
 * DESIGN
 *
 * Values are unique, so each operation that saw a value identifies its writer. A value's writer,
 * its readers and the CAS that replaced it must be adjacent in any linearization, and so must a
 * chain of values that replaced each other by CAS. Such a run of operations is a block. Let
 * `first_end` be the first end and `last_start` the last start among a block's operations. If
 * first_end < last_start, the block's values are current at least from first_end to last_start (a
 * forward zone). Otherwise the block can be shrunk to a moment anywhere between last_start and
 * first_end (a backward zone). The blocks can be ordered if and only if no two forward zones
 * overlap and no backward zone lies within a forward one (Gibbons and Korach, Testing shared
 * memories, 1997).
 *
 * That decides registers with only GET, SET and successful SET IFEQ. Absence is not a unique value,
 * and a refused SET IFEQ says only what the value was not. With such operations, zones find only
 * the certain violations, and give the order of blocks that the search must keep (search.c).
 *
 * Private to sim/check.
 */
#ifndef Q_SIM_CHECK_HISTORY_ZONES_H
#define Q_SIM_CHECK_HISTORY_ZONES_H

#include "sim/check/history/checker.h"

#define BLOCK_NONE SIZE_MAX

/* Block A must precede block B if A's first_end is before B's last_start. */
struct block {
    uint64_t first_end;
    uint64_t last_start;
    const struct timed_op *example; /* The operation that ended first. */
};

struct zones {
    /* Owned. */
    struct block *blocks;
    size_t *block_of; /* By operation: the block that it begins, or BLOCK_NONE. */
    size_t block_count;
};

enum zones_answer {
    ZONES_OK,    /* Linearizable. */
    ZONES_BAD,   /* Not linearizable. */
    ZONES_OPEN,  /* The blocks are consistent, but the search must decide. */
    ZONES_UNFIT, /* Not a register, or values are not unique: no blocks. */
};

/* Checks a key. The caller must call zones_deinit whatever the answer. Writes the verdict if the
 * answer is ZONES_BAD. */
enum zones_answer zones_init(struct zones *zones,
                             const struct key_history *key_history,
                             struct verdict *verdict);
void zones_deinit(struct zones *zones);

#endif
