/* Checks that the replay of an archive reproduces the data of the cluster that it comes from. It
 * compares the replay with the archived results of the cluster's rolling checksums, and with the
 * later bases (full backups) whose time the replay passes (docs/internals/archive.md). */
#ifndef Q_SERVER_RESTORE_AT_SOURCE_CHECK_H
#define Q_SERVER_RESTORE_AT_SOURCE_CHECK_H

#include "cli/backup/archive/archive.h"
#include "node/offline/replay/replay.h"

struct source_result {
    /* From 0 to 1: the share of the bytes of keys and collections that are unchanged since they
     * were compared, or were loaded from a base. */
    double share;
    uint64_t checksum_count;   /* Checksums that have matched. */
    uint64_t base_shard_count; /* Shards of later bases that have matched. */
    uint64_t later_count;      /* Commands after their shard's last match, or after its base. */
    uint64_t mismatch_count;
    bool is_earlier; /* The state is older than requested. Set by the restore. */
};

struct source_check;

/* The archive is borrowed, and is NULL for a base alone. The caller owns the result. */
struct source_check *source_check_new(struct archive *archive);
/* Reads the plan's log to choose what is compared. An unreadable later base, or unreadable log
 * beyond `until_ms`, is skipped. Other errors of the archive's cursor are returned, and
 * *out_watermark_ms is then the last watermark that was read. */
int source_check_choose(struct source_check *check,
                        const struct archive_plan *plan,
                        uint64_t until_ms,
                        uint64_t *out_watermark_ms);
void source_check_free(struct source_check *check);
/* Tells a new replay at which entries to stop for a comparison. Returns Q_OK or the engine's
 * error. */
int source_check_add_stops(const struct source_check *check, struct replay *replay);
/* The replay's `on_stop` callback: compares one shard. A mismatch is recorded, not returned as an
 * error. */
int source_check_stop(void *context, const struct replay_stop *stop);
/* Computes the result. Call it once, after replay_finish. Returns Q_OK or the engine's error. */
int source_check_finish(struct source_check *check,
                        struct replay *replay,
                        struct source_result *out_result);
/* Describes the first mismatch; NULL if there is none. Borrowed. */
const char *source_check_mismatch(const struct source_check *check);

#endif
