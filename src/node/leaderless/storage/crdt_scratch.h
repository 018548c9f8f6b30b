/* The buffers in which a node decodes and merges CRDT values, shared by crdt_store.c and
 * rounds/round_crdt.c. A result is borrowed until its buffer is used again. */
#ifndef Q_NODE_LEADERLESS_STORAGE_CRDT_SCRATCH_H
#define Q_NODE_LEADERLESS_STORAGE_CRDT_SCRATCH_H

#include "base/check.h"
#include "node/leaderless/storage/crdt_store.h"

struct crdt_store {
    struct buf held;
    struct buf news;
    struct buf merged;
    struct buf delta;
    /* The largest size of tombstones in one value, and when that value was written. */
    size_t tombstones_size;
    hlc_time tombstones_time;
};

static inline struct writer writer_into(struct buf *buf, size_t most)
{
    buf_clear(buf);
    return writer_of(buf_reserve(buf, most), most);
}

static inline struct bytes written_bytes(struct buf *buf, const struct writer *w)
{
    Q_CHECK(!w->failed);
    buf_added(buf, writer_size(w));
    return buf_bytes(buf);
}

static inline struct crdt read_sound(struct bytes bytes)
{
    struct crdt crdt;
    const bool is_sound = crdt_read(bytes, &crdt); /* Validated on arrival. */
    Q_CHECK(is_sound);
    return crdt;
}

/* Returns the record's value as a CRDT. A plain value is converted in `scratch`. */
struct crdt crdt_scratch_decode(const struct leaderless_record *record, struct buf *scratch);
/* Merges two values into the buffer `merged`. */
struct crdt crdt_scratch_merge(struct leaderless_replica *replica,
                               const struct crdt *held,
                               const struct crdt *news);
/* Computes the key's value after all logged entries are applied, in the buffer `held`. Returns
 * false if the storage failed. */
bool crdt_scratch_predict(struct leaderless_replica *replica,
                          struct bytes key,
                          struct crdt *out_crdt);

#endif
