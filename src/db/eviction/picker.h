/* Picks the keys that a shard's leader evicts (docs/internals/eviction.md).
 *
 * Every victim is the first key of the shard's priority queue (accesses.h). A key whose score has
 * risen since it was listed goes back into the queue instead. So while the queue has all keys, they
 * are evicted in the exact order of their scores.
 *
 * A scan (candidate_scan.h) fills the queue at first, and writes add new keys. Another thread reads
 * the scan's slices. While the queue lacks keys, as when memory is short, the scan goes round and
 * round, and the queue keeps the coldest keys that it finds. Each victim then needs *credit*, which
 * the scan earns for each cold key.
 */
#ifndef Q_DB_EVICTION_PICKER_H
#define Q_DB_EVICTION_PICKER_H

#include "db/eviction/accesses.h"

/* The rank of a shard whose keys have yet to be scanned. They may be the coldest of all. */
#define RANK_UNKNOWN (UINT64_MAX - 1)

enum pick_status {
    PICK_ENOUGH, /* The pick has reached one of its limits. */
    PICK_MORE,   /* The step has ended, and another can follow at once. */
    PICK_WAITS,  /* For a slice, for victims to be evicted, or for keys to be unlocked. */
    PICK_NONE    /* The policy covers no key of the shard, or eviction is on hold. */
};

/* The victims of one entry. The caller sets the fields up to `list`, and zeroes the others. The
 * last victim may exceed a limit on bytes. */
struct pick {
    uint64_t live_bytes_wanted;
    uint64_t rank_min; /* Keys of a lower rank are spared. */
    size_t count_max;  /* At most EVICTION_VICTIMS_MAX. */
    size_t list_size_max;
    struct buf *list; /* Borrowed: the argument of OP_EVICT. */
    size_t count;
    uint64_t live_bytes; /* What evicting all victims takes off machine_live_bytes. */
    uint64_t rank;       /* Of the first victim. */
    size_t visits;
};

enum picker_slice { SLICE_UNWANTED, SLICE_WANTED, SLICE_UNDER_WAY };

/* A zeroed struct is ready for use. Times are on the heat_clock. */
struct picker {
    struct candidate_scan scan;
    enum picker_slice slice;
    bool is_awaited;         /* The wanted slice is needed for the next victims. */
    bool is_scanning;        /* A pass has begun, and has not ended. */
    uint64_t pass_key_count; /* Keys that the pass has found. */
    size_t credit;
    /* Victims that may still be stored. The caller zeroes it when their entries are applied. */
    uint64_t pending_count;
    /* Keys that count as covered, but that the last pass did not find: hashes that expire only by
     * their fields. If no other key is left, they are counted again at `recount_at_ms`. */
    uint64_t unlistable_count;
    uint64_t recount_at_ms;
    uint64_t waits_until_ms;  /* No victim is taken during the first pass before this time. */
    uint64_t nearby_until_ms; /* Until then the queue is short, since rows are only on disk. */
};

/* In all functions, `machine` has a leader's `accesses`, and no uncommitted entries. */

void picker_deinit(struct picker *picker);
uint64_t picker_size(const struct picker *picker);
/* Begins the first scan. */
void picker_start(struct picker *picker, struct machine *machine);
/* Visits a few keys, and adds the victims among them to `pick`. Returns Q_OK, Q_ECORRUPT or the
 * engine's error. A read that gets Q_EAGAIN is no error. */
int picker_step(struct picker *picker,
                struct machine *machine,
                struct pick *pick,
                enum pick_status *out_status);
/* Whether the reads of picker_step should get Q_EAGAIN instead of waiting for a slow disk. */
bool picker_avoids_disk(const struct picker *picker, const struct machine *machine);
/* Returns how little the next victim is worth keeping, as victims_rank does
 * (node/raft/eviction/victims.h). */
uint64_t picker_rank(const struct picker *picker, const struct machine *machine);

/* After picker_start, picker_step and picker_end_slice, `slice` may be SLICE_WANTED. The caller
 * then calls picker_begin_slice, has candidate_scan_read run on `scan`, and calls picker_end_slice.
 */
void picker_begin_slice(struct picker *picker, const struct machine *machine);
void picker_end_slice(struct picker *picker, struct machine *machine, bool is_read);

#endif
