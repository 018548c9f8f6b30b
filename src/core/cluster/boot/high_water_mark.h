/* A peer's high-water mark: the highest term and log index that it has acknowledged to this node.
 *
 * A data directory that is restored from an old backup has forgotten votes and acknowledged
 * entries, which breaks Raft. Checksums cannot detect that, because the directory is consistent.
 * Only the node's peers remember what it has acknowledged (docs/decisions/0013).
 *
 * So each node keeps every peer's highest promise in memory, separately for the peer's current
 * process and for its earlier ones. A starting process asks its peers what its earlier processes
 * have promised (rollback_check.h).
 *
 * Pure. One struct high_water_tracker per peer, zeroed = nothing heard.
 */
#ifndef Q_CORE_CLUSTER_BOOT_HIGH_WATER_MARK_H
#define Q_CORE_CLUSTER_BOOT_HIGH_WATER_MARK_H

#include "core/raft/message.h"

/* An incarnation names a process by its data directory: the number of starts in the upper 32 bits,
 * random bits below. Later starts are larger; two starts from copies of one directory may have the
 * same number, but not the same bits. */
uint64_t incarnation_after(uint64_t before, uint64_t random);

static inline uint64_t incarnation_count(uint64_t incarnation)
{
    return incarnation >> 32;
}

/* What a peer has promised to be durable: it is in `term` or a later term, and while it is in
 * `term` its log reaches `index`. */
struct high_water_promise {
    raft_term term;
    raft_index index;
};

struct high_water_tracker {
    uint64_t incarnation; /* Newest heard from; 0 = none. */
    struct high_water_promise promise;
    uint64_t earlier_incarnation; /* The second newest; 0 = none. */
    struct high_water_promise earlier;
};

/* What this node remembers of a peer's processes other than the one that asks. All zero =
 * nothing. */
struct high_water_mark {
    uint64_t incarnation; /* The newest of those processes. */
    struct high_water_promise promise;
};

/* Records that a message came from `incarnation`. An incarnation older than the newest is
 * ignored. */
void high_water_note_incarnation(struct high_water_tracker *tracker, uint64_t incarnation);
/* Records a promise made by the newest incarnation. */
void high_water_note_promise(struct high_water_tracker *tracker, struct high_water_promise promise);
struct high_water_mark high_water_mark_for(const struct high_water_tracker *tracker,
                                           uint64_t asker);

/* Extracts what a Raft message promises about its sender's disk. Returns false if it promises
 * nothing: most replies are sent before the term that they carry is durable. */
bool high_water_promise_of(const struct raft_message *message,
                           struct high_water_promise *out_promise);

#endif
