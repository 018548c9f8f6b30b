/* Hinted handoff: the encoding of hints, and the rule for accepting one.
 *
 * A hint keeps a leaderless write for replicas that missed it. It holds the write as its origin
 * logged it, and the replicas that have not confirmed it. Only plain values are hinted: the record
 * of a CRDT is a delta, which is correct only in the order of its origin's stream.
 *
 * BYTES, little endian
 *
 *   hint   group 4 | map version 8 | target count 1 | targets 4 each | size 4 | record
 *   batch  id 8 | group 4 | any number of: size 4 | record
 *
 * The acknowledgement of a batch is the batch without its records.
 */
#ifndef Q_CORE_LEADERLESS_HINT_H
#define Q_CORE_LEADERLESS_HINT_H

#include "core/leaderless/holders.h"
#include "core/leaderless/record.h"

#define HINT_HEAD_MAX        (17 + (size_t)4 * REPLICAS_MAX)
#define HINT_BATCH_HEAD_SIZE 12

struct hint {
    group_id group;
    uint64_t map_version; /* The map version in which the targets are replicas. */
    size_t target_count;  /* 1 to REPLICAS_MAX, all different. */
    node_id targets[REPLICAS_MAX];
    struct bytes record; /* Borrowed. */
};

struct hint_batch {
    uint64_t id;
    group_id group;
    struct bytes records; /* Borrowed; take each with read_sized. */
};

void hint_write(struct writer *w, const struct hint *hint);
/* Sets r->failed when it is malformed. */
void hint_read(struct reader *r, struct hint *out_hint);

void hint_batch_write(struct writer *w, const struct hint_batch *batch);
/* Reads to the end of the input. Sets r->failed when any part is malformed. */
void hint_batch_read(struct reader *r, struct hint_batch *out_batch);

/* Whether a replica with version vector `applied` and stable time `stable` should log the hinted
 * write. It should not if it has already applied the write, or if the write's origin has left the
 * shard. An origin that has left does not hold back the stable time, below which tombstones are
 * purged. So its hinted write could revive a key whose newer tombstone is gone. */
bool hint_is_needed(struct dot dot,
                    const struct vector *applied,
                    hlc_time stable,
                    const struct holders *holders);

#endif
