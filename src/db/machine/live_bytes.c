#include "db/machine/live_bytes.h"

#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "db/collection/rows.h"
#include "db/machine/eviction.h"

static struct live_size size_of_collection(uint8_t tag, struct bytes contents)
{
    struct live_size sizes[COLLECTION_TREES_MAX];
    collection_stored_sizes(contents, sizes);
    struct live_size sum = {0};
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        sum.bytes += tree_is_index(tag, i) ? 0 : sizes[i].bytes;
        sum.is_partial |= sizes[i].is_partial;
    }
    return sum;
}

Q_NOINLINE struct live_size live_size_of(struct bytes key, uint8_t tag, struct bytes contents)
{
    struct live_size size = {.bytes = contents.size};
    if (value_is_tree(tag)) {
        size = size_of_collection(tag, contents);
    } else if (tag == VALUE_HASH || tag == VALUE_FIELDS) {
        struct reader r = reader_of(contents);
        (void)read_u64(&r); /* Skips the number of fields. */
        size.bytes = read_u64(&r);
    }
    size.bytes += key.size;
    return size;
}

static struct live_size size_of_row(struct bytes key,
                                    struct bytes row,
                                    struct value_header *out_header)
{
    struct reader r = reader_of(row);
    value_header_read(&r, out_header);
    return live_size_of(key, out_header->type, read_bytes(&r, reader_left(&r)));
}

static void count_move(struct machine *machine, struct bytes key, int64_t change)
{
    if (machine->meta.layout.counts_moves && migration_is_open(&machine->ownership) &&
        !slot_ownership_has(&machine->ownership, key)) {
        machine->meta.layout.live.moved += change;
    }
}

Q_NOINLINE void live_bytes_add(struct machine *machine,
                               struct bytes key,
                               uint64_t place,
                               struct live_size size)
{
    struct live_bytes *live = &machine->meta.layout.live;
    live->bytes += size.bytes;
    count_move(machine, key, (int64_t)size.bytes);
    if (size.is_partial) {
        /* Moving back would let repeated copies keep later keys from being measured. */
        live->measure_from = live->unmeasured_keys > 0 ? live->measure_from : place;
        live->must_wrap =
            live->unmeasured_keys > 0 && (live->must_wrap || place < live->measure_from);
        live->unmeasured_keys++;
    }
}

Q_NOINLINE uint64_t live_bytes_subtract(struct machine *machine,
                                        struct bytes key,
                                        struct bytes storage_key)
{
    struct value row;
    struct value_header header = {0};
    machine_fail(machine, row_read(machine, storage_key, &row));
    if (row.exists) {
        struct live_bytes *live = &machine->meta.layout.live;
        const struct live_size size = size_of_row(key, row.contents, &header);
        /* After damage to the rows, a count that wrapped around would evict every key. */
        live->bytes -= min_u64(live->bytes, size.bytes);
        count_move(machine, key, -(int64_t)size.bytes);
        live->unmeasured_keys -= min_u64(live->unmeasured_keys, size.is_partial);
    }
    value_release(machine, &row);
    return key_own_expiry(header.expires_ms, &header.field_times);
}

/* ---- catching up ---- */

static int count_more(struct machine *machine)
{
    struct key_walk walk;
    key_walk_begin(&walk, machine, machine->meta.layout.live.counted_to);
    while (key_walk_next(&walk)) {
        struct value_header header;
        live_bytes_add(machine, walk.key, walk.place, size_of_row(walk.key, walk.row, &header));
    }
    machine->meta.layout.live.counted_to = walk.place;
    Q_MARK_IF(LIVE_BYTES_COUNTED_LATER, walk.place < KEY_PLACE_END);
    return key_walk_end(&walk);
}

/* The key keeps its version, because clients see no change. */
static int measure_key(struct machine *machine, struct bytes key, struct leaf_budget *budget)
{
    struct value value;
    int err = value_read_stored(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    /* This entry has purged fields of the key. Tracking and feeds see only an entry's last write of
     * a key, so the next entry measures it. */
    if (value.hlc == machine->entry_hlc) {
        budget->leaves = 0;
        value_release(machine, &value);
        return Q_OK;
    }
    struct collection collection;
    collection_open_contents(&collection, machine, value.contents);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        tree_measure(&collection.trees[i], budget);
    }
    struct buf contents = {0};
    if (collection.err == Q_OK) {
        collection_write_pages(&collection, &contents);
    }
    err = collection_close(&collection);
    if (err == Q_OK) {
        Q_MARK(LIVE_BYTES_MEASURED);
        const struct value_header header = {value.type, value.hlc, value.expires_ms,
                                            value.field_times};
        (void)key_row_put(machine, key, &header, buf_bytes(&contents)); /* The key exists. */
    }
    buf_deinit(&contents);
    value_release(machine, &value);
    return err;
}

static int measure_more(struct machine *machine)
{
    struct live_bytes *live = &machine->meta.layout.live;
    struct leaf_budget budget = {machine_step_limit(machine, MAINTAIN_ROWS), MAINTAIN_BYTES};
    struct key_walk walk;
    int err = Q_OK;
    key_walk_begin(&walk, machine, live->measure_from);
    while (err == Q_OK && live->unmeasured_keys > 0 && !leaf_budget_is_spent(&budget) &&
           key_walk_next(&walk)) {
        struct value_header header;
        if (size_of_row(walk.key, walk.row, &header).is_partial) {
            err = measure_key(machine, walk.key, &budget);
        }
    }
    live->measure_from = walk.place;
    if (live->unmeasured_keys == 0 || (walk.place == KEY_PLACE_END && live->must_wrap)) {
        live->measure_from = 0;
        live->must_wrap = false;
    } else if (walk.place == KEY_PLACE_END) {
        /* Only damage can have removed such a key unnoticed, so the count starts again. */
        *live = (struct live_bytes){0};
    }
    const int walked = key_walk_end(&walk);
    return err != Q_OK ? err : walked;
}

bool live_bytes_are_behind(const struct machine *machine)
{
    const struct live_bytes *live = &machine->meta.layout.live;
    /* During a reshard, the pages of a key may not all have arrived. */
    return machine_eviction_policy(machine) != EVICTION_NONE &&
           (live->counted_to < KEY_PLACE_END ||
            (live->unmeasured_keys > 0 && machine_keys_are_in_place(machine)));
}

int live_bytes_catch_up(struct machine *machine)
{
    return machine->meta.layout.live.counted_to < KEY_PLACE_END ? count_more(machine)
                                                                : measure_more(machine);
}
