#include "server/restore_at/shard_rows.h"

#include "base/err.h"
#include "db/archive/row_page.h"
#include "db/collection/rows.h"
#include "db/machine/keys.h"

struct row_walk {
    struct engine *engine;
    struct engine_iterator *rows; /* Owned. */
    uint64_t size;                /* Bytes of the rows compared so far. */
    /* A base may hold pages of a long entry that was only partly applied. They lie in this range,
     * and are skipped. */
    struct bytes unfinished_from;
    struct bytes unfinished_to;
    bool differs;
};

static struct bytes without_group(struct bytes key)
{
    return bytes_of(key.data + 4, key.size - 4);
}

static struct row_walk begin_walk(struct engine *engine, group_id group)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_META);
    storage_key_space(&to, group, SPACE_END);
    return (struct row_walk){.engine = engine,
                             .rows = engine->ops->iterator_new(
                                 engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to))};
}

static bool next_row(struct row_walk *walk, struct bytes *out_key, struct bytes *out_value)
{
    const struct engine_ops *ops = walk->engine->ops;
    if (!ops->iterator_next(walk->rows)) {
        return false;
    }
    *out_key = without_group(ops->iterator_key(walk->rows));
    *out_value = ops->iterator_value(walk->rows);
    return true;
}

static int end_walk(struct row_walk *walk)
{
    const int err = walk->engine->ops->iterator_error(walk->rows);
    walk->engine->ops->iterator_free(walk->rows);
    return err;
}

/* The file is read to its end even after a difference, because a difference counts only if the file
 * is intact. */
static int compare_row(void *context, struct bytes key, struct bytes value)
{
    struct row_walk *walk = context;
    if (walk->differs || (bytes_compare(key, walk->unfinished_from) >= 0 &&
                          bytes_compare(key, walk->unfinished_to) < 0)) {
        return Q_OK;
    }
    struct bytes own_key;
    struct bytes own_value;
    walk->differs = !next_row(walk, &own_key, &own_value) || !bytes_equal(key, own_key) ||
                    !bytes_equal(value, own_value);
    if (!walk->differs && key.data[0] != SPACE_META) {
        walk->size += key.size + value.size;
    }
    return Q_OK;
}

static int compare_page(void *walk, struct bytes page)
{
    return row_page_read(page, compare_row, walk);
}

struct tally {
    struct engine *engine;
    group_id group;
    uint64_t command_count;
    struct matched_ranges *ranges;
    struct rows_size rows;
};

/* Counts a row, and counts it as matched if it is unchanged since its range was found equal to the
 * source's. `stamp` is the timestamp of the row's key, and `id` the id of its collection, or 0.
 * Keys that a reshard brings in later keep their old stamps, and would look unchanged. So a range
 * never counts more bytes than were compared. */
static void count_row(
    struct tally *tally, struct bytes key, struct bytes value, hlc_time stamp, uint64_t id)
{
    const uint64_t size = key.size + value.size;
    struct rows_match *match = matched_ranges_find(tally->ranges, key);
    tally->rows.size += size;
    if (match != NULL && size <= match->size &&
        (match->command_count == tally->command_count ||
         (stamp <= match->stamp && id <= match->last_id))) {
        match->size -= size;
        tally->rows.matched_size += size;
    }
}

/* Counts the pages of a collection. A page has no timestamp, so it gets that of its key, which each
 * change of the collection renews. Pages are not in the order of their keys and iterators cannot
 * seek, so each collection needs its own iterator. */
static int count_pages(struct tally *tally, hlc_time stamp, uint64_t id)
{
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const struct engine_ops *ops = tally->engine->ops;
    struct engine_iterator *pages =
        ops->iterator_new(tally->engine, NULL, storage_key_page(rooms[0], tally->group, id, 0),
                          storage_key_page(rooms[1], tally->group, id, UINT64_MAX));
    while (ops->iterator_next(pages)) {
        count_row(tally, without_group(ops->iterator_key(pages)), ops->iterator_value(pages), stamp,
                  id);
    }
    const int err = ops->iterator_error(pages);
    ops->iterator_free(pages);
    return err;
}

static int count_key(struct tally *tally, struct bytes key, struct bytes value)
{
    struct reader r = reader_of(value);
    struct value_header header;
    value_header_read(&r, &header);
    const uint64_t id = !r.failed && value_is_tree(header.type)
                            ? collection_id(read_bytes(&r, reader_left(&r)))
                            : 0;
    count_row(tally, key, value, header.hlc, id);
    return id != 0 ? count_pages(tally, header.hlc, id) : Q_OK;
}

int shard_rows_size(struct engine *engine,
                    group_id group,
                    uint64_t command_count,
                    struct matched_ranges *ranges,
                    struct rows_size *out_size)
{
    struct tally tally = {
        .engine = engine, .group = group, .command_count = command_count, .ranges = ranges};
    struct row_walk walk = begin_walk(engine, group);
    struct bytes key;
    struct bytes value;
    int err = Q_OK;
    while (err == Q_OK && next_row(&walk, &key, &value) && key.data[0] <= SPACE_ELEMENT) {
        if (key.data[0] == SPACE_KEY) {
            err = count_key(&tally, key, value);
        } else if (key.data[0] == SPACE_ELEMENT) {
            /* This row has no timestamp, so any later command may have changed it. */
            count_row(&tally, key, value, UINT64_MAX, 0);
        }
    }
    const int walk_err = end_walk(&walk);
    *out_size = tally.rows;
    return err != Q_OK ? err : walk_err;
}

int shard_rows_compare(const struct machine *machine,
                       const struct object_store *base,
                       const json_t *data,
                       enum rows_verdict *out_verdict,
                       uint64_t *out_size)
{
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const uint64_t id = machine->meta.layout.last_id + 1;
    struct row_walk walk = begin_walk(machine->engine, machine->group);
    walk.unfinished_from = without_group(storage_key_page(rooms[0], machine->group, id, 0));
    walk.unfinished_to = without_group(storage_key_page(rooms[1], machine->group, id, UINT64_MAX));
    char error[OBJECT_ERROR_SIZE];
    struct bytes key;
    struct bytes value;
    if (shard_read_rows(base, data, compare_page, &walk, error, sizeof error) != Q_OK) {
        *out_verdict = ROWS_UNREADABLE;
    } else {
        *out_verdict = walk.differs || next_row(&walk, &key, &value) ? ROWS_DIFFER : ROWS_EQUAL;
    }
    *out_size = walk.size;
    return end_walk(&walk);
}
