/* Measures the rows of a shard that was replayed from an archive, and compares them with those in a
 * base (a full backup). Sizes are of keys and values, without the shard's metadata rows. The
 * functions return Q_OK or the engine's error. */
#ifndef Q_SERVER_RESTORE_AT_SHARD_ROWS_H
#define Q_SERVER_RESTORE_AT_SHARD_ROWS_H

#include "cli/backup/format/rows_file.h"
#include "db/machine/machine.h"
#include "server/restore_at/matched_ranges.h"

enum rows_verdict { ROWS_EQUAL, ROWS_DIFFER, ROWS_UNREADABLE };

/* Bytes of the rows of keys and their collections, without indexes, request ids and garbage. */
struct rows_size {
    uint64_t size;
    uint64_t matched_size; /* Those unchanged since they were found equal to the source's. */
};

/* `command_count` is the shard's current count. The sizes in `ranges` are decremented as rows are
 * counted. */
int shard_rows_size(struct engine *engine,
                    group_id group,
                    uint64_t command_count,
                    struct matched_ranges *ranges,
                    struct rows_size *out_size);
/* `data` is the shard's entry in the base's manifest. *out_size is valid only if the rows are
 * equal. */
int shard_rows_compare(const struct machine *machine,
                       const struct object_store *base,
                       const json_t *data,
                       enum rows_verdict *out_verdict,
                       uint64_t *out_size);

#endif
