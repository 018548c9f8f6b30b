/* Postpones the deadlines in a run of records, for `quorate restore --shift-deadlines`.
 *
 * The records that it passes on have the digests of their new contents. So a restore writes and
 * compares them like any others. */
#ifndef Q_CLI_BACKUP_RESTORE_DEADLINE_SHIFT_H
#define Q_CLI_BACKUP_RESTORE_DEADLINE_SHIFT_H

#include "cli/backup/format/shard_file.h"

/* The caller sets the first three fields, and zeroes the others. */
struct deadline_shift {
    uint64_t by_ms;
    record_visit_fn visit;
    void *context;
    /* Of the key that is being read. */
    enum record_kind kind;
    uint64_t digest;
    size_t values_due; /* Elements before the next one that holds a deadline. */
};

/* Visits a record that record_read has checked; `context` is the shift. Returns the result of
 * `visit`. */
int deadline_shift_visit(void *context, const struct record *record);

#endif
