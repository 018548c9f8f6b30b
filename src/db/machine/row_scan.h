/* Iterates over a range of a shard's rows in the engine, and gives way (slice.h) while it does so,
 * also within a long run of deleted rows. It does not see the overlay. */
#ifndef Q_DB_MACHINE_ROW_SCAN_H
#define Q_DB_MACHINE_ROW_SCAN_H

#include "db/machine/machine.h"

struct row_scan {
    /* The current row, borrowed until the next step. */
    struct bytes key;
    struct bytes value;

    /* The rest is private. */
    struct machine *machine;
    struct engine_snapshot *snapshot;
    struct engine_iterator *iterator; /* Owned; NULL after an interruption. */
    struct bytes to;
};

/* Scans [from, to). `to` and the snapshot, which may be NULL, are borrowed until row_scan_end. */
void row_scan_begin(struct row_scan *scan,
                    struct machine *machine,
                    struct engine_snapshot *snapshot,
                    struct bytes from,
                    struct bytes to);
/* Moves to the next row. Returns false at the end and after an error; do not call it again then. */
bool row_scan_next(struct row_scan *scan);
/* Returns Q_OK, SLICE_INTERRUPTED or the engine's error. */
int row_scan_end(struct row_scan *scan);

#endif
