/* Counts the bytes of a shard's keys and values while the shard has an eviction policy
 * (eviction.h).
 *
 * A key's size is a function of its row alone. So the count follows every write in key_row_put and
 * key_row_delete, wherever the row comes from, and is undone with the rest of struct shard_meta.
 * For that, the row of a collection with pages records their size (db/collection/tree_size.c).
 *
 * OP_MAINTAIN entries catch up with what was stored without a policy, in bounded steps: they first
 * count all rows, and then *measure* each collection whose row lacks a part of its size.
 *
 * A reshard stores a moving key twice for a while. From cluster version 7 on, a shard also sums the
 * changes of keys that it does not own: copies that arrive, and keys that have left and are
 * deleted. Over all shards, these *moved* bytes add up to the size of the second copies.
 */
#ifndef Q_DB_MACHINE_LIVE_BYTES_H
#define Q_DB_MACHINE_LIVE_BYTES_H

#include "base/bytes.h"

#include <stdbool.h>

struct machine;

/* A part of struct layout; all zero without a policy. A *place* is a key's position in scan
 * order. */
struct live_bytes {
    uint64_t bytes;           /* The sizes of the keys below `counted_to`, expired or not. */
    uint64_t counted_to;      /* A place; KEY_PLACE_END = all keys are counted. */
    uint64_t unmeasured_keys; /* Counted keys whose size is partial. */
    uint64_t measure_from;    /* The place at which measuring goes on. */
    int64_t moved;            /* The moved bytes of the last reshard that the shard has joined. */
    bool must_wrap;           /* A key with a partial size has appeared below `measure_from`. */
};

struct live_size {
    uint64_t bytes;
    bool is_partial; /* The value has pages that are yet to be measured. */
};

/* Returns the size of a key with the value type `tag`, whose row has `contents` after its header.
 * Takes constant time. The elements of a list in the layout of 0.1.0 count once it is converted. */
struct live_size live_size_of(struct bytes key, uint8_t tag, struct bytes contents);

/* These two are for keys below `counted_to`. live_bytes_subtract reads the row `storage_key` of
 * `key`, which is about to be replaced or deleted, and returns its own expiry time; 0 = none. An
 * error fails the entry. */
void live_bytes_add(struct machine *machine,
                    struct bytes key,
                    uint64_t place,
                    struct live_size size);
uint64_t live_bytes_subtract(struct machine *machine, struct bytes key, struct bytes storage_key);

/* Whether live_bytes_catch_up would find work. */
bool live_bytes_are_behind(const struct machine *machine);
/* Counts or measures some more keys. The engine must hold the rows of all earlier entries. Returns
 * Q_OK, Q_ECORRUPT or the engine's error. */
int live_bytes_catch_up(struct machine *machine);

#endif
