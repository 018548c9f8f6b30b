/* Copies a range of slots to the shards that are to own them, while clients continue to use the
 * keys.
 *
 * A copy lives in the memory of the source shard's leader, and produces a stream of records for
 * each target (copy_format.h). It scans the range once. Rows that are written after the scan has
 * passed them become *dirty*, and are sent again with their newest value. Once the range is
 * *frozen* against writes and nothing is dirty, the targets have exactly the source's rows.
 *
 * Pages are copied by their collection's id and not through its tree, so the copy need not be
 * consistent before its end. A target must not follow such an inconsistent tree, which it would do
 * when the key expires. So the row of a key that has both pages and an expiry time is *deferred*
 * until the range is frozen, as are keys in the layout of release 0.1.0.
 */
#ifndef Q_DB_MACHINE_MIGRATION_SLOT_COPY_H
#define Q_DB_MACHINE_MIGRATION_SLOT_COPY_H

#include "db/machine/keys.h"
#include "db/machine/machine.h"

/* Dirty rows take memory, so those beyond this number are sent before the scan continues. */
#define SLOT_COPY_DIRTY_ROWS_MAX 100000

struct slot_copy_status {
    uint16_t from;
    uint16_t end;      /* All records are for slots below this one. */
    bool is_end_final; /* While false, `end` grows with the scan. */
    bool is_scanned;   /* Only dirty and deferred rows are left. */
    bool is_complete;
    bool is_broken; /* The shard was flushed: begin another copy. */
    size_t dirty_count;
    uint64_t dirty_size;
    /* Totals, in bytes. */
    uint64_t produced; /* All records. */
    /* Resent dirty rows, and scanned pages of collections that were then dropped. */
    uint64_t resent;
    uint64_t dirtied; /* Rows at the moment they became dirty. */
};

/* Begins a copy from the shard's first slot that has not moved, up to `end`. If `end` is 0, the
 * copy ends with the slot in which it reaches `size_max` bytes. A machine has one copy at a time,
 * and must outlive it. */
struct slot_copy *slot_copy_new(struct machine *machine, uint16_t end, size_t size_max);
void slot_copy_free(struct slot_copy *copy);
const struct slot_copy_status *slot_copy_status(const struct slot_copy *copy);
/* Whether the shard with index `target` takes slots of the range. False until the range's end is
 * final. */
bool slot_copy_has_target(const struct slot_copy *copy, uint16_t target);
/* Returns the records for a target. The caller removes those that it sends. */
struct buf *slot_copy_records(struct slot_copy *copy, uint16_t target);
/* Appends the records of changes, until it has read about `size` bytes, none is left, or a scan
 * must come first. `is_frozen`: no client or transaction can change the range any more. Q_OK or the
 * engine's error. */
int slot_copy_produce(struct slot_copy *copy, size_t size, bool is_frozen);

/* Whether the copy's next rows may have to be read from disk, which is done with slot_copy_scan. */
bool slot_copy_needs_scan(const struct slot_copy *copy);
/* From this call until slot_copy_end_scan, another thread may run slot_copy_scan. Meanwhile the
 * status does not change, and of the functions below, the machine's own thread may call only
 * slot_copy_track, slot_copy_throttle and slot_copy_holds_back. */
void slot_copy_begin_scan(struct slot_copy *copy);
/* Appends records until it has read about `size` bytes, or at most `keys_max` keys. `view` has the
 * shard's rows as of slot_copy_begin_scan. Q_OK or its error. */
int slot_copy_scan(struct slot_copy *copy, struct engine *view, size_t size, size_t keys_max);
/* Tracks the writes that were made during the scan, as if they had followed it. */
void slot_copy_end_scan(struct slot_copy *copy);

/* Records a batch that the machine writes to its engine. */
void slot_copy_track(struct slot_copy *copy,
                     const struct engine_operation *operations,
                     size_t count);
/* Until `until_ms`, the leader admits a write to the range only once it has waited `delay_ms`. */
void slot_copy_throttle(struct slot_copy *copy, uint64_t until_ms, uint32_t delay_ms);
bool slot_copy_holds_back(struct slot_copy *copy,
                          const struct request *request,
                          uint64_t now_ms,
                          uint32_t waited_ms);

#endif
