/* Picks the keys that a shard's leader evicts (docs/internals/eviction.md).
 *
 * The picker goes round the keys that the policy covers, like the hand of CLOCK, and takes those
 * whose score is at or below the cutoff (cutoff.h). A random policy takes each with a fixed chance,
 * and `volatile-ttl` takes all, in the order of the expiry index.
 *
 * The first round is a scan (candidate_scan.h), whose slices the caller has another thread read. If
 * memory allows, the keys that the scan spares are listed (accesses.h), and later rounds go through
 * that queue instead, where no deleted rows lie between the keys. The picker scans again once the
 * queue lacks too many keys, or a listed key's row is not in memory.
 */
#ifndef Q_DB_EVICTION_PICKER_H
#define Q_DB_EVICTION_PICKER_H

#include "db/eviction/candidate_scan.h"
#include "db/eviction/cutoff.h"

enum pick_status {
    PICK_ENOUGH,
    PICK_MORE,  /* The step has ended, and another can follow at once. */
    PICK_WAITS, /* For a slice, for victims to be evicted, or for keys to be unlocked. */
    PICK_NONE
};

/* The victims of one entry. The caller sets the fields up to `list`, and zeroes the others. */
struct pick {
    uint64_t live_bytes_wanted;
    size_t count_max;
    size_t list_size_max;
    size_t pending_count; /* Earlier victims whose entries have not been applied. */
    struct buf *list;     /* Borrowed: the argument of OP_EVICT. */
    size_t count;
    uint64_t live_bytes;
    size_t visits;
};

enum picker_slice { SLICE_UNWANTED, SLICE_WANTED, SLICE_UNDER_WAY };

/* A zeroed struct is ready for use. */
struct picker {
    struct cutoff cutoff;
    struct candidate_scan scan;
    enum picker_slice slice;
    struct buf found;          /* Owned: scanned keys that have not been visited. */
    bool is_scanning;          /* The round is a scan. */
    bool has_missed_row;       /* The next scan lists nothing, since rows are only on disk. */
    size_t key_size;           /* The mean in the last slice. */
    uint64_t pass_key_count;   /* Keys that the scan has found. */
    uint64_t pass_write_count; /* The record's `write_count` when the scan began. */
    uint64_t unlisted_count;   /* Keys that the queue lacked when the scan ended. */
    uint64_t empty_until_ms;   /* A scan has found no key, and is not repeated before this time. */
    uint64_t busy_count;       /* Keys in a row that were locked or moving. */
    uint64_t slice_began_ms;
    uint64_t rewind_at_ms; /* volatile-ttl does not go back in the index before this time. */
    uint64_t next_expiry_ms;
    bool has_rewound; /* The next slice is the first since going back. */
};

/* In all functions, `machine` has a leader's `accesses`, and no uncommitted entries. */

void picker_deinit(struct picker *picker);
uint64_t picker_size(const struct picker *picker);
/* Visits a few dozen keys, and adds the victims among them to `pick`. Returns Q_OK, Q_ECORRUPT or
 * the engine's error. A read that gets Q_EAGAIN is no error. */
int picker_step(struct picker *picker,
                struct machine *machine,
                struct pick *pick,
                enum pick_status *out_status);
/* Returns how little the next victims are worth keeping, as victims_rank does
 * (node/raft/eviction/victims.h). */
uint64_t picker_rank(struct picker *picker, struct machine *machine);

/* After either function above, `slice` may be SLICE_WANTED. The caller then calls
 * picker_begin_slice, has candidate_scan_read run on `scan`, and calls picker_end_slice. */
void picker_begin_slice(struct picker *picker, const struct machine *machine);
void picker_end_slice(struct picker *picker, struct machine *machine, bool is_read);

#endif
