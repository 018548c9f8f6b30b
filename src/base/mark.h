/* Reachability marks: named places in the production code that a simulation campaign (a run over
 * many seeds) must reach.
 *
 * A test proves nothing about code that it never reaches, and a change of workloads or faults can
 * remove coverage unnoticed. So rare code paths have names, and `quorate-sim --require-marks` fails
 * if no seed has reached one of them.
 *
 * Q_MARK(NAME) sets the mark's byte in a global table unless it is set already, which costs one
 * load on a rare path. Marks are compiled into every build, so that the simulator tests the same
 * object files that the server uses. No product code reads the table. docs/decisions/0012 says why
 * the pure layers may write it. base/mark_rows.h lists the marks.
 */
#ifndef Q_BASE_MARK_H
#define Q_BASE_MARK_H

#include "base/mark_rows.h"

#include <stdbool.h>
#include <stddef.h>

enum mark {
#define X(name, text) MARK_##name,
    Q_MARK_MAP(X)
#undef X
        MARK_COUNT
};

/* Records that this place was reached. */
#define Q_MARK(name) mark_hit(MARK_##name)
/* Records that this place was reached with `condition` true. `condition` must have no side
 * effects. */
#define Q_MARK_IF(name, condition) ((condition) ? mark_hit(MARK_##name) : (void)0)

/* One byte per mark, nonzero once the mark was reached. Any thread may write it. Accesses are
 * relaxed, because their order does not matter. */
extern unsigned char mark_table[MARK_COUNT];

static inline void mark_hit(enum mark mark)
{
    if (__atomic_load_n(&mark_table[mark], __ATOMIC_RELAXED) == 0) {
        __atomic_store_n(&mark_table[mark], 1, __ATOMIC_RELAXED);
    }
}

/* For the simulator: clear all marks, read which were reached since, and get a mark's name and
 * description. */
void marks_clear(void);
void marks_read(bool out_reached[MARK_COUNT]);
const char *mark_name(enum mark mark);
const char *mark_text(enum mark mark);

#endif
