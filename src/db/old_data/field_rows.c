/* Stores the fields of a hash or set in the row layout of release 0.1.0.
 *
 * The key's row holds {count, bytes}. A field is in the element row whose number is the hash of its
 * name, so that one read finds it, however many fields there are. A walk goes in the order of
 * hashes, and a cursor of HSCAN or SSCAN is such a hash. Fields with the same hash share a row,
 * sorted by name, so that their order depends only on the contents. Such collisions hardly ever
 * happen unless they are provoked, and are then bounded by ROW_SIZE_MAX.
 */
#include "db/old_data/field_rows.h"

#include "base/err.h"
#include "db/old_data/elements.h"

/* A single field and its value always fit. */
#define ROW_SIZE_MAX (REQUEST_SIZE_MAX + 8)

static void note_error(struct fields *fields, int err)
{
    fields->collection.err = fields->collection.err == Q_OK ? err : fields->collection.err;
}

void field_rows_open(struct fields *fields, const struct value *value)
{
    struct field_rows *rows = &fields->rows;
    fields->has_rows = true;
    fields->collection.expires_ms = value->expires_ms;
    rows->operations = fields->machine->overlay.operation_count;
    if (value->exists) {
        struct reader r = reader_of(value->contents);
        rows->count = read_u64(&r);
        rows->count_read = rows->count;
        rows->bytes = read_u64(&r);
        note_error(fields, reader_is_done(&r) && rows->count > 0 ? Q_OK : Q_ECORRUPT);
    }
}

bool field_rows_save(struct fields *fields, struct buf *reply)
{
    if (fields->collection.err != Q_OK) {
        return false;
    }
    if (fields->rows.is_refused) {
        overlay_rewind(&fields->machine->overlay, fields->rows.operations);
        reply_error(reply, "TOOBIG", "too many fields have the same hash; nothing was done");
        return false;
    }
    uint8_t contents[16];
    struct writer w = writer_of(contents, sizeof contents);
    write_u64(&w, fields->rows.count);
    write_u64(&w, fields->rows.bytes);
    const struct value value = {.type = fields->type->tag,
                                .contents = bytes_of(contents, sizeof contents),
                                .expires_ms = fields->collection.expires_ms};
    collection_write(fields->machine, fields->key, &value, fields->rows.count_read);
    return true;
}

bool fields_size(struct bytes contents, struct extent *out_extent)
{
    struct reader r = reader_of(contents);
    *out_extent = (struct extent){.count = read_u64(&r), .end = ELEMENT_END};
    (void)read_u64(&r); /* Skips the total of bytes. */
    return reader_is_done(&r);
}

static bool next_in_row(struct reader *r, struct bytes *out_name, struct bytes *out_value)
{
    if (reader_left(r) == 0) {
        return false;
    }
    *out_name = read_sized(r);
    *out_value = read_sized(r);
    return !r->failed;
}

static void add_to_row(struct buf *row, struct bytes name, struct bytes value)
{
    buf_append_sized(row, name);
    buf_append_sized(row, value);
}

bool field_rows_get(struct fields *fields, struct bytes name, struct bytes *out_value)
{
    struct value *row = &fields->rows.row;
    value_release(fields->machine, row);
    if (fields_count(fields) == 0) {
        return false;
    }
    note_error(fields, element_read(fields->machine, fields->key, field_hash(name), row));
    struct reader r = reader_of(row->contents);
    struct bytes found;
    bool exists = false;
    while (!exists && next_in_row(&r, &found, out_value)) {
        exists = bytes_equal(found, name);
    }
    note_error(fields, r.failed ? Q_ECORRUPT : Q_OK);
    return exists;
}

/* Builds in machine->value a copy of `old_row` in which the field has `value`, or is removed if
 * `value` is NULL. */
static int rebuild_row(struct machine *machine,
                       struct bytes old_row,
                       struct bytes name,
                       const struct bytes *value,
                       uint64_t *out_bytes_before,
                       bool *out_was_there)
{
    struct buf *row = &machine->value;
    struct reader r = reader_of(old_row);
    struct bytes other;
    struct bytes other_value;
    bool is_placed = value == NULL;
    *out_was_there = false;
    *out_bytes_before = 0;
    buf_clear(row);
    while (next_in_row(&r, &other, &other_value)) {
        const int order = bytes_compare(other, name);
        if (order == 0) {
            *out_was_there = true;
            *out_bytes_before = other.size + other_value.size;
            continue;
        }
        if (order > 0 && !is_placed) {
            add_to_row(row, name, *value);
            is_placed = true;
        }
        add_to_row(row, other, other_value);
    }
    if (!is_placed) {
        add_to_row(row, name, *value);
    }
    return r.failed ? Q_ECORRUPT : Q_OK;
}

bool field_rows_change(struct fields *fields, struct bytes name, const struct bytes *value)
{
    struct machine *machine = fields->machine;
    struct field_rows *rows = &fields->rows;
    if (rows->is_refused || fields->collection.err != Q_OK) {
        return false;
    }
    const uint64_t number = field_hash(name);
    struct value row = {0};
    note_error(fields, rows->count > 0 ? element_read(machine, fields->key, number, &row) : Q_OK);
    uint64_t bytes_before = 0;
    bool was_there = false;
    note_error(fields, rebuild_row(machine, row.contents, name, value, &bytes_before, &was_there));
    value_release(machine, &row);
    const struct bytes rebuilt = buf_bytes(&machine->value);
    rows->is_refused = rebuilt.size > ROW_SIZE_MAX;
    if (rows->is_refused || fields->collection.err != Q_OK || (value == NULL && !was_there)) {
        return false;
    }
    if (rebuilt.size > 0) {
        element_put(machine, fields->key, number, rebuilt);
    } else {
        element_delete(machine, fields->key, number);
    }
    rows->count += value != NULL ? 1 : 0;
    rows->count -= was_there ? 1 : 0;
    rows->bytes += value != NULL ? name.size + value->size : 0;
    rows->bytes -= bytes_before;
    return was_there;
}

uint64_t field_rows_walk(struct fields *fields, uint64_t from, fields_visit_fn visit, void *context)
{
    if (fields_count(fields) == 0) {
        return 0;
    }
    struct element_walk walk;
    struct bytes row;
    uint64_t number = 0;
    uint64_t next = 0;
    bool goes_on = true;
    element_walk_begin(&walk, fields->machine, fields->key, from, ELEMENT_END);
    while (fields->collection.err == Q_OK && element_walk_next(&walk, &number, &row)) {
        if (!goes_on) {
            next = number;
            break;
        }
        struct reader r = reader_of(row);
        struct bytes name;
        struct bytes value;
        while (next_in_row(&r, &name, &value)) {
            goes_on = visit(context, name, value) && goes_on;
        }
        note_error(fields, r.failed ? Q_ECORRUPT : Q_OK);
    }
    note_error(fields, element_walk_end(&walk));
    return next;
}
