/* Fields under a key.
 *
 * The key has {count, bytes}. A field is in the row whose number is a hash of its name, so that one
 * read finds it, however many there are; a walk goes in the order of hashes, and a cursor of HSCAN
 * or SSCAN is one. Whoever has the same hash is in the same row, in order of names: the order
 * depends on nothing but what is there. That hardly ever happens unless somebody tries, who gets no
 * further than a row may be large.
 */
#include "db/types/fields.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "db/types/elements.h"

/* A field and its value alone always fit. */
#define ROW_SIZE_MAX (REQUEST_SIZE_MAX + 8)

uint64_t field_hash(struct bytes name)
{
    return hash_bytes(name) >> 2;
}

int fields_open(struct machine *machine,
                const struct request *request,
                uint8_t type,
                struct buf *reply,
                struct fields *out_fields,
                bool *out_usable)
{
    struct value value;
    const int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    *out_fields =
        (struct fields){.key = request->args[0], .type = type, .expires_ms = value.expires_ms};
    *out_usable = !value.exists || value.type == type;
    bool is_sound = true;
    if (!*out_usable) {
        reply_wrong_type(reply);
    } else if (value.exists) {
        struct reader r = reader_of(value.contents);
        out_fields->count = read_u64(&r);
        out_fields->bytes = read_u64(&r);
        is_sound = reader_is_done(&r) && out_fields->count > 0;
    }
    value_release(machine, &value);
    return is_sound ? Q_OK : Q_ECORRUPT;
}

void fields_close(struct machine *machine, const struct fields *fields, const struct fields *before)
{
    uint8_t contents[16];
    struct writer w = writer_of(contents, sizeof contents);
    write_u64(&w, fields->count);
    write_u64(&w, fields->bytes);
    const struct value value = {.type = fields->type,
                                .contents = bytes_of(contents, sizeof contents),
                                .expires_ms = fields->expires_ms};
    collection_write(machine, fields->key, &value, before->count);
}

bool fields_size(struct bytes contents, struct extent *out_extent)
{
    struct reader r = reader_of(contents);
    *out_extent = (struct extent){.count = read_u64(&r), .end = ELEMENT_END};
    (void)read_u64(&r); /* Their bytes. */
    return reader_is_done(&r);
}

/* ---- rows ---- */

void fields_refuse_row(struct buf *reply)
{
    reply_error(reply, "TOOBIG", "too many fields have the same hash; nothing was done");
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
    buf_append_uint(row, name.size, 4);
    buf_append(row, name);
    buf_append_uint(row, value.size, 4);
    buf_append(row, value);
}

int fields_get(struct machine *machine,
               const struct fields *fields,
               struct bytes name,
               struct field *out_field)
{
    *out_field = (struct field){0};
    if (fields->count == 0) {
        return Q_OK;
    }
    const int err = element_read(machine, fields->key, field_hash(name), &out_field->row);
    if (err != Q_OK) {
        return err;
    }
    struct reader r = reader_of(out_field->row.contents);
    struct bytes found;
    while (!out_field->exists && next_in_row(&r, &found, &out_field->value)) {
        out_field->exists = bytes_equal(found, name);
    }
    return r.failed ? Q_ECORRUPT : Q_OK;
}

/* Makes machine->value the row as it is with that value, or, when it is NULL, without the field. */
static int rebuild(struct machine *machine,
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

static int change_row(struct machine *machine,
                      struct fields *fields,
                      struct bytes name,
                      const struct bytes *value,
                      bool *out_was_there)
{
    const uint64_t number = field_hash(name);
    struct value row = {0};
    int err = fields->count > 0 ? element_read(machine, fields->key, number, &row) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    uint64_t bytes_before = 0;
    err = rebuild(machine, row.contents, name, value, &bytes_before, out_was_there);
    value_release(machine, &row);
    const struct bytes rebuilt = buf_bytes(&machine->value);
    if (err == Q_OK && rebuilt.size > ROW_SIZE_MAX) {
        err = Q_ETOOBIG;
    }
    if (err != Q_OK || (value == NULL && !*out_was_there)) {
        return err;
    }
    if (rebuilt.size > 0) {
        element_put(machine, fields->key, number, rebuilt);
    } else {
        element_delete(machine, fields->key, number);
    }
    fields->bytes -= bytes_before;
    fields->bytes += value != NULL ? name.size + value->size : 0;
    return Q_OK;
}

int fields_put(struct machine *machine,
               struct fields *fields,
               struct bytes name,
               struct bytes value,
               bool *out_is_new)
{
    bool was_there = false;
    const int err = change_row(machine, fields, name, &value, &was_there);
    *out_is_new = err == Q_OK && !was_there;
    fields->count += *out_is_new;
    return err;
}

int fields_remove(struct machine *machine,
                  struct fields *fields,
                  struct bytes name,
                  bool *out_removed)
{
    *out_removed = false;
    if (fields->count == 0) {
        return Q_OK;
    }
    const int err = change_row(machine, fields, name, NULL, out_removed);
    fields->count -= err == Q_OK && *out_removed;
    return err;
}

int fields_walk(struct machine *machine,
                const struct fields *fields,
                uint64_t from,
                fields_visit_fn visit,
                void *context,
                uint64_t *out_next)
{
    struct element_walk walk;
    struct bytes row;
    uint64_t number = 0;
    bool goes_on = true;
    bool is_sound = true;
    *out_next = 0;
    if (fields->count == 0) {
        return Q_OK;
    }
    element_walk_begin(&walk, machine, fields->key, from, ELEMENT_END);
    while (is_sound && element_walk_next(&walk, &number, &row)) {
        if (!goes_on) {
            *out_next = number;
            break;
        }
        struct reader r = reader_of(row);
        struct bytes name;
        struct bytes value;
        while (next_in_row(&r, &name, &value)) {
            goes_on = visit(context, name, value) && goes_on;
        }
        is_sound = !r.failed;
    }
    const int err = element_walk_end(&walk);
    return err == Q_OK && !is_sound ? Q_ECORRUPT : err;
}
