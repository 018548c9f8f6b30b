/* Measures the rows of a replayed shard, and compares them with those in a base. Sizes are of keys
 * and values, without META. The results are Q_OK or the engine's error. */
#ifndef Q_SERVER_RESTORE_AT_SHARD_ROWS_H
#define Q_SERVER_RESTORE_AT_SHARD_ROWS_H

#include "cli/backup/format/rows_file.h"
#include "db/machine/machine.h"
#include "server/restore_at/matched_ranges.h"

enum rows_verdict { ROWS_EQUAL, ROWS_DIFFER, ROWS_UNREADABLE };

/* Of the rows of keys and their collections, without indexes, request ids and garbage. */
struct rows_size {
    uint64_t size;
    uint64_t matched_size; /* Of those that are unchanged since they have matched. */
};

/* `command_count` is the shard's present one. It uses up the sizes in `ranges`. */
int shard_rows_size(struct engine *engine,
                    group_id group,
                    uint64_t command_count,
                    struct matched_ranges *ranges,
                    struct rows_size *out_size);
/* `data` is the shard in the base's manifest. The size is valid if the rows are equal. */
int shard_rows_compare(const struct machine *machine,
                       const struct object_store *base,
                       const json_t *data,
                       enum rows_verdict *out_verdict,
                       uint64_t *out_size);

#endif
