/* Fields in a tree, and the choice between the two layouts. */
#include "db/types/fields.h"

#include "base/err.h"
#include "base/hash.h"
#include "db/types/field_rows.h"

/* Key: the hash of the name, big endian, then the name. Value: that of the field. */
#define BY_HASH 0
/* Of a small hash or set: its names by position, in insertion order. Either all of them, or none.
 */
#define BY_AGE 1

#define HASH_SIZE 8

uint64_t field_hash(struct bytes name)
{
    return hash_bytes(name) >> 2;
}

/* Borrowed until the next call. */
static struct bytes make_key(struct fields *fields, uint64_t hash, struct bytes name)
{
    buf_clear(&fields->tree_key);
    const size_t size = HASH_SIZE + name.size;
    struct writer w = writer_of(buf_reserve(&fields->tree_key, size), size);
    write_u64_ordered(&w, hash);
    write_bytes(&w, name);
    buf_added(&fields->tree_key, size);
    return buf_bytes(&fields->tree_key);
}

static struct bytes name_in(struct bytes key)
{
    return key.size >= HASH_SIZE ? bytes_of(key.data + HASH_SIZE, key.size - HASH_SIZE) : key;
}

bool fields_open(struct fields *fields,
                 struct machine *machine,
                 struct bytes key,
                 const struct type *type,
                 struct buf *reply)
{
    *fields = (struct fields){.machine = machine, .type = type, .key = key};
    struct value value;
    fields->collection.err = value_read(machine, key, &value);
    if (fields->collection.err != Q_OK) {
        return false;
    }
    const bool fits = !value.exists || value.type == type->tag || value.type == type->tree_tag;
    if (!fits) {
        reply_wrong_type(reply);
    } else if (value.exists ? value.type == type->tag : !machine_has_trees(machine)) {
        field_rows_open(fields, &value);
    } else {
        collection_open_value(&fields->collection, machine, key, type->tree_tag, &value);
    }
    value_release(machine, &value);
    return fits && fields->collection.err == Q_OK;
}

void fields_open_new(struct fields *fields,
                     struct machine *machine,
                     struct bytes key,
                     const struct type *type)
{
    *fields = (struct fields){.machine = machine, .type = type, .key = key};
    collection_open_new(&fields->collection, machine, key, type->tree_tag);
}

bool fields_save(struct fields *fields, struct buf *reply)
{
    if (fields->has_rows) {
        return field_rows_save(fields, reply);
    }
    collection_save(&fields->collection);
    return fields->collection.err == Q_OK;
}

int fields_close(struct fields *fields)
{
    value_release(fields->machine, &fields->rows.row);
    buf_deinit(&fields->tree_key);
    return collection_close(&fields->collection);
}

uint64_t fields_count(const struct fields *fields)
{
    if (!fields->has_rows) {
        return tree_count(&fields->collection.trees[BY_HASH]);
    }
    return fields->collection.err == Q_OK ? fields->rows.count : 0;
}

bool fields_get(struct fields *fields, struct bytes name, struct bytes *out_value)
{
    if (fields->has_rows) {
        return field_rows_get(fields, name, out_value);
    }
    struct tree_entry entry = {0};
    const struct bytes key = make_key(fields, field_hash(name), name);
    const bool exists = tree_find(&fields->collection.trees[BY_HASH], key, NULL, &entry);
    *out_value = entry.value;
    return exists;
}

bool fields_put(struct fields *fields, struct bytes name, struct bytes value)
{
    if (fields->has_rows) {
        return !field_rows_change(fields, name, &value);
    }
    struct tree *by_age = &fields->collection.trees[BY_AGE];
    const uint64_t count = fields_count(fields);
    const struct bytes key = make_key(fields, field_hash(name), name);
    const bool is_new = tree_put(&fields->collection.trees[BY_HASH], key, value);
    /* Only a set that was created at cluster version 3 has an insertion order. */
    const bool keeps_order =
        fields->type == &type_hash || count > 0 || fields->machine->follows_version_3;
    if (!is_new || !keeps_order || tree_count(by_age) != count) {
        return is_new;
    }
    if (count < ORDERED_FIELDS_MAX && name.size <= ORDERED_NAME_SIZE_MAX) {
        tree_insert_at(by_age, count, name);
    } else {
        tree_remove_range(by_age, 0, count);
    }
    return true;
}

bool fields_remove(struct fields *fields, struct bytes name)
{
    if (fields->has_rows) {
        return field_rows_change(fields, name, NULL);
    }
    const struct bytes key = make_key(fields, field_hash(name), name);
    if (!tree_remove(&fields->collection.trees[BY_HASH], key)) {
        return false;
    }
    struct tree *by_age = &fields->collection.trees[BY_AGE];
    struct tree_entry entry;
    for (uint64_t rank = 0; tree_at(by_age, rank, &entry); rank++) {
        if (bytes_equal(entry.value, name_in(key))) { /* `name` may have been in the tree. */
            tree_remove_range(by_age, rank, rank + 1);
            break;
        }
    }
    return true;
}

bool fields_at(struct fields *fields, uint64_t rank, struct tree_entry *out_field)
{
    if (!tree_at(&fields->collection.trees[BY_HASH], rank, out_field)) {
        return false;
    }
    if (out_field->key.size < HASH_SIZE) {
        fields->collection.err = Q_ECORRUPT;
        return false;
    }
    out_field->key = name_in(out_field->key);
    return true;
}

uint64_t fields_walk(struct fields *fields, uint64_t from, fields_visit_fn visit, void *context)
{
    if (fields->has_rows) {
        return field_rows_walk(fields, from, visit, context);
    }
    uint64_t rank = 0;
    if (from > 0) {
        const struct bytes first = make_key(fields, from, (struct bytes){0});
        (void)tree_find(&fields->collection.trees[BY_HASH], first, &rank, NULL);
    }
    struct tree_entry field;
    do {
        if (!fields_at(fields, rank++, &field)) {
            return 0;
        }
    } while (visit(context, field.key, field.value));
    const uint64_t last = field_hash(field.key);
    while (fields_at(fields, rank++, &field)) {
        const uint64_t hash = field_hash(field.key);
        if (hash != last) {
            return hash;
        }
        (void)visit(context, field.key, field.value);
    }
    return 0;
}

void fields_walk_all(struct fields *fields, fields_visit_fn visit, void *context)
{
    struct tree *by_age = &fields->collection.trees[BY_AGE];
    if (fields->has_rows || tree_count(by_age) == 0) {
        (void)fields_walk(fields, 0, visit, context);
        return;
    }
    struct tree_entry entry;
    struct bytes value;
    bool goes_on = true;
    for (uint64_t rank = 0; goes_on && tree_at(by_age, rank, &entry); rank++) {
        goes_on = fields_get(fields, entry.value, &value) && visit(context, entry.value, value);
    }
}

struct bytes fields_dump_entry(const struct tree_entry *entry, size_t part, struct buf *scratch)
{
    (void)scratch;
    return part == 0 ? name_in(entry->key) : entry->value;
}
