/* `quorate restore ARCHIVE --at TIME`: replays an archive into a scratch engine, and restores from
 * that as from a backup (docs/internals/archive.md). */
#ifndef Q_SERVER_RESTORE_AT_RESTORE_AT_H
#define Q_SERVER_RESTORE_AT_RESTORE_AT_H

#include "cli/backup/restore/restore.h"
#include "server/restore_at/source_check.h"

struct restore_at_options {
    uint64_t at_ms;         /* May be ARCHIVE_LATEST. */
    uint64_t span;          /* The archive's gapless period to use; may be ARCHIVE_ANY_SPAN. */
    bool allows_earlier;    /* If that time cannot be restored, use the nearest earlier one. */
    bool allows_uneven_end; /* ARCHIVE_LATEST has all entries, although they are not one moment. */
    bool ignores_mismatch;  /* A replay that differs from its source is restored with a warning. */
    const char *scratch_parent;
    struct source_result *out_compared; /* Written if the replay has succeeded. */
};

/* `store` holds an archive. If it is NULL, this restores from one full backup (base) of an archive,
 * whose folder is request->directory; nothing else of the archive is needed then. */
enum cli_exit restore_at(const struct restore_request *request,
                         struct object_store *store,
                         const struct restore_at_options *options);

#endif
