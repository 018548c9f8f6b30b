/* Compares a replay with the cluster that the archive comes from: with the results of its rolling
 * checksums, and with the later bases that the replay passes (docs/internals/archive.md). */
#ifndef Q_SERVER_RESTORE_AT_SOURCE_CHECK_H
#define Q_SERVER_RESTORE_AT_SOURCE_CHECK_H

#include "cli/backup/archive/archive.h"
#include "node/offline/replay/replay.h"

struct source_result {
    /* From 0 to 1: the bytes of keys and collections that are unchanged since a match or a base. */
    double share;
    uint64_t checksum_count;   /* That have matched. */
    uint64_t base_shard_count; /* Shards of later bases that have matched. */
    uint64_t later_count;      /* Commands after their shard's last match, or after its base. */
    uint64_t mismatch_count;
    bool is_earlier; /* The state is older than was asked for. The restore sets it. */
};

struct source_check;

/* The archive is borrowed, and is NULL for a base alone. The caller owns the result. */
struct source_check *source_check_new(struct archive *archive);
/* Reads the plan's log, to choose what is compared. A later base, or a part of the log beyond
 * `until_ms`, that cannot be read is not compared. Otherwise the result is the cursor's, and after
 * an error *out_watermark_ms is the last watermark that was read. */
int source_check_choose(struct source_check *check,
                        const struct archive_plan *plan,
                        uint64_t until_ms,
                        uint64_t *out_watermark_ms);
void source_check_free(struct source_check *check);
/* Adds the stops to a new replay. Q_OK or the engine's error. */
int source_check_add_stops(const struct source_check *check, struct replay *replay);
/* The replay's on_stop. A mismatch is no error here. */
int source_check_stop(void *context, const struct replay_stop *stop);
/* Once, after replay_finish. Q_OK or the engine's error. */
int source_check_finish(struct source_check *check,
                        struct replay *replay,
                        struct source_result *out_result);
/* Describes the first mismatch; NULL if there is none. Borrowed. */
const char *source_check_mismatch(const struct source_check *check);

#endif
