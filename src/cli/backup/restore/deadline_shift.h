/* Postpones the expiry times (deadlines) in a stream of backup records, for `quorate restore
 * --shift-deadlines`.
 *
 * The records that are passed on have the digests of their new contents, so a restore writes and
 * compares them like any others.
 */
#ifndef Q_CLI_BACKUP_RESTORE_DEADLINE_SHIFT_H
#define Q_CLI_BACKUP_RESTORE_DEADLINE_SHIFT_H

#include "cli/backup/format/shard_file.h"

/* The caller sets the first three fields, and zeroes the others. */
struct deadline_shift {
    uint64_t by_ms;
    record_visit_fn visit;
    void *context;
    /* State of the key that is being read. */
    enum record_kind kind;
    uint64_t digest;
    size_t values_due; /* Elements before the next one that holds a deadline. */
};

/* Shifts a record that record_read has checked, and passes it to `visit`, whose result it returns.
 * `context` is the struct deadline_shift. */
int deadline_shift_visit(void *context, const struct record *record);

#endif
