/* Reads the keys that a shard's policy covers from a snapshot, one slice at a time and in any
 * thread. A *pass* visits each such key once: by place, or by expiry time from the expiry index. */
#ifndef Q_DB_EVICTION_CANDIDATE_SCAN_H
#define Q_DB_EVICTION_CANDIDATE_SCAN_H

#include "db/machine/eviction.h"

struct scanned_key {
    struct bytes key;
    uint32_t hash; /* From heat_hash. */
    struct eviction_candidate candidate;
};

/* A zeroed struct has no pass. The owner sets the fields up to `size_max` before each slice. */
struct candidate_scan {
    group_id group;
    bool needs_expiry; /* Keys without an expiry time of their own are left out. */
    size_t count_max;  /* Rows to visit. */
    size_t size_max;   /* Bytes of `found`; the last key may exceed it. */

    bool is_by_expiry;
    struct buf next;  /* Owned: the storage key at which the pass goes on; empty at its end. */
    struct buf found; /* Owned: the keys of the last slice, for scanned_key_next. */
};

void candidate_scan_deinit(struct candidate_scan *scan);
void candidate_scan_begin_by_place(struct candidate_scan *scan);
void candidate_scan_begin_by_expiry(struct candidate_scan *scan, uint64_t from_ms);
/* Reads the next slice from `view`, whose gets and iterators must see one state. Returns Q_OK,
 * Q_ECORRUPT or the engine's error; after an error the slice can be read again. */
int candidate_scan_read(struct candidate_scan *scan, struct engine *view);
/* As eviction_candidate_parse, but reads the pages of a collection whose row lacks their size, as
 * it does in a shard without a policy. Returns Q_OK, Q_ECORRUPT or the engine's error. */
int candidate_measure(struct engine *view,
                      group_id group,
                      struct bytes key,
                      struct bytes row,
                      struct eviction_candidate *out_candidate);
/* Reads one key of a slice, and borrows it. Returns false at the end. */
bool scanned_key_next(struct reader *r, struct scanned_key *out_key);

#endif
