/* Stores the fields of a hash or set in B+trees, and dispatches to the row layout of release 0.1.0
 * (field_rows.c) for keys that are still in it. A field that has expired but is still stored is
 * *hidden*. */
#include "db/types/fields/fields.h"

#include "base/err.h"
#include "base/hash.h"
#include "db/machine/notify.h"
#include "db/old_data/field_rows.h"
#include "db/types/hash/field_expiry.h"
#include "db/types/work.h"

/* The first tree. Key: the hash of the name, big endian, then the name. Value: the field's
 * value. */
#define BY_HASH 0
/* The second tree, of a small hash or set: its names by position, in insertion order. It has either
 * all names or none. */
#define BY_AGE 1

#define HASH_SIZE 8
/* The most bytes of names that one purge removes. */
#define PURGE_BYTES_MAX ((size_t)1024 * 1024)

uint64_t field_hash(struct bytes name)
{
    return hash_bytes(name) >> 2;
}

/* Borrowed until the next call. */
static struct bytes make_key(struct fields *fields, uint64_t hash, struct bytes name)
{
    return prefixed_key_build(&fields->tree_key, hash, name);
}

static struct bytes name_in(struct bytes key)
{
    return key.size >= HASH_SIZE ? bytes_of(key.data + HASH_SIZE, key.size - HASH_SIZE) : key;
}

/* Counts the expired fields. In a read, also reports the last expiry time that only the leader's
 * clock has passed (machine_read_at). */
static void find_expired(struct fields *fields)
{
    struct collection *hash = &fields->collection;
    struct machine *machine = fields->machine;
    fields->expired = field_expiry_count_until(hash, machine_expiry_ms(machine));
    machine->has_met_overdue |= fields->expired > 0;
    const uint64_t passed = field_expiry_count_until(hash, machine->read_now_ms);
    struct bytes key;
    if (passed > fields->expired) {
        (void)expiry_is_over(machine, field_expiry_at(hash, passed - 1, &key));
    }
}

static bool is_hidden(struct fields *fields, struct bytes key)
{
    const uint64_t ms = fields->expired > 0 ? field_expiry_get(&fields->collection, key) : 0;
    return ms != 0 && ms <= machine_expiry_ms(fields->machine);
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
    if (field_expiry_count(&fields->collection) > 0) {
        find_expired(fields);
    }
    value_release(machine, &value);
    return fits && fields->collection.err == Q_OK;
}

struct conversion {
    struct fields *tree;
    struct work work;
};

static bool convert_field(void *context, struct bytes name, struct bytes value)
{
    struct conversion *conversion = context;
    (void)fields_put(conversion->tree, name, value);
    return work_read(&conversion->work, WORK_ROW, 0) &&
           work_write(&conversion->work, name.size + value.size);
}

bool fields_open_as_tree(struct fields *fields,
                         struct machine *machine,
                         struct bytes key,
                         struct buf *reply)
{
    const bool is_open = fields_open(fields, machine, key, &type_hash, reply);
    if (!is_open || !fields->has_rows) {
        return is_open;
    }
    (void)fields_close(fields); /* Opened without an error. */
    struct fields rows;
    struct conversion conversion = {.tree = fields, .work = {.machine = machine}};
    (void)fields_open(&rows, machine, key, &type_hash, reply); /* An error is sticky. */
    fields_open_new(fields, machine, key, &type_hash);
    fields->collection.expires_ms = rows.collection.expires_ms;
    (void)fields_walk(&rows, 0, convert_field, &conversion);
    fields->collection.err = fields_close(&rows);
    if (work_is_spent(&conversion.work)) {
        reply_error(reply, "TRYAGAIN", "this hash is still being converted from release 0.1.0");
    }
    return fields->collection.err == Q_OK && !work_is_spent(&conversion.work);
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
    if (fields->expired > 0 && fields_count(fields) == 0) {
        for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
            tree_remove_range(&fields->collection.trees[i], 0, UINT64_MAX);
        }
        fields->expired = 0;
    }
    field_expiry_summarize(&fields->collection);
    collection_save(&fields->collection);
    return fields->collection.err == Q_OK;
}

int fields_close(struct fields *fields)
{
    value_release(fields->machine, &fields->rows.row);
    buf_deinit(&fields->tree_key.large);
    return collection_close(&fields->collection);
}

uint64_t fields_count(const struct fields *fields)
{
    if (!fields->has_rows) {
        const uint64_t stored = tree_count(&fields->collection.trees[BY_HASH]);
        return stored > fields->expired ? stored - fields->expired : 0; /* 0 after an error. */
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
    return exists && !is_hidden(fields, key);
}

/* Removes a field, hidden or not. Returns true if it was stored. */
static bool remove_stored(struct fields *fields, struct bytes key)
{
    if (!tree_remove(&fields->collection.trees[BY_HASH], key)) {
        return false;
    }
    fields->expired -= is_hidden(fields, key);
    field_expiry_set(&fields->collection, key, 0);
    struct tree *by_age = &fields->collection.trees[BY_AGE];
    struct tree_entry entry;
    for (uint64_t rank = 0; tree_at(by_age, rank, &entry); rank++) {
        if (bytes_equal(entry.value, name_in(key))) {
            tree_remove_range(by_age, rank, rank + 1);
            break;
        }
    }
    return true;
}

bool fields_put(struct fields *fields, struct bytes name, struct bytes value)
{
    if (fields->has_rows) {
        return !field_rows_change(fields, name, &value);
    }
    struct tree *by_age = &fields->collection.trees[BY_AGE];
    const struct bytes key = make_key(fields, field_hash(name), name);
    if (is_hidden(fields, key)) {
        (void)remove_stored(fields, key);
    }
    field_expiry_set(&fields->collection, key, 0);
    const uint64_t count = tree_count(&fields->collection.trees[BY_HASH]);
    const bool is_new = tree_put(&fields->collection.trees[BY_HASH], key, value);
    /* Only a set that was created at cluster version 3 or later has an insertion order. */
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

void fields_update(struct fields *fields, struct bytes name, struct bytes value)
{
    if (fields_expiry(fields, name) == 0) {
        (void)fields_put(fields, name, value);
    } else {
        (void)tree_put(&fields->collection.trees[BY_HASH], make_key(fields, field_hash(name), name),
                       value);
    }
}

bool fields_remove(struct fields *fields, struct bytes name)
{
    if (fields->has_rows) {
        return field_rows_change(fields, name, NULL);
    }
    const struct bytes key = make_key(fields, field_hash(name), name);
    return !is_hidden(fields, key) && remove_stored(fields, key);
}

uint64_t fields_expiry(struct fields *fields, struct bytes name)
{
    /* After an error the count is 0, but a trial run (db/machine/trial.h) must still look for the
     * page. */
    if (field_expiry_count(&fields->collection) == 0 && fields->collection.err == Q_OK) {
        return 0;
    }
    const uint64_t ms =
        field_expiry_get(&fields->collection, make_key(fields, field_hash(name), name));
    return ms > machine_expiry_ms(fields->machine) ? ms : 0;
}

void fields_set_expiry(struct fields *fields, struct bytes name, uint64_t expires_ms)
{
    field_expiry_set(&fields->collection, make_key(fields, field_hash(name), name), expires_ms);
}

int fields_purge(struct machine *machine, struct bytes key, uint64_t limit, uint64_t *out_removed)
{
    struct fields fields;
    struct buf unused = {0};
    struct buf copy = {0};
    size_t bytes = 0;
    *out_removed = 0;
    (void)fields_open(&fields, machine, key, &type_hash, &unused); /* An error is sticky. */
    for (; *out_removed < limit && fields.expired > 0 && bytes < PURGE_BYTES_MAX; ++*out_removed) {
        struct bytes field;
        (void)field_expiry_at(&fields.collection, 0, &field);
        bytes += field.size;
        buf_clear(&copy);
        buf_append(&copy, field);
        if (!remove_stored(&fields, buf_bytes(&copy))) {
            fields.collection.err = Q_ECORRUPT;
            break;
        }
    }
    notify_count_expired_fields(machine, *out_removed);
    (void)fields_save(&fields, &unused);
    buf_deinit(&unused);
    buf_deinit(&copy);
    return fields_close(&fields);
}

/* Finds the first field from *rank on that is not hidden, and advances *rank past it. */
static bool next_field(struct fields *fields, uint64_t *rank, struct tree_entry *out_field)
{
    do {
        if (!tree_at(&fields->collection.trees[BY_HASH], (*rank)++, out_field)) {
            return false;
        }
    } while (is_hidden(fields, out_field->key));
    if (out_field->key.size < HASH_SIZE) {
        fields->collection.err = Q_ECORRUPT;
        return false;
    }
    out_field->key = name_in(out_field->key);
    return true;
}

bool fields_at(struct fields *fields, uint64_t rank, struct tree_entry *out_field)
{
    if (fields->expired > 0) {
        rank =
            field_expiry_live_rank(&fields->collection, machine_expiry_ms(fields->machine), rank);
    }
    return next_field(fields, &rank, out_field);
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
        if (!next_field(fields, &rank, &field)) {
            return 0;
        }
    } while (visit(context, field.key, field.value));
    const uint64_t last = field_hash(field.key);
    while (next_field(fields, &rank, &field)) {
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
        goes_on = !fields_get(fields, entry.value, &value) || visit(context, entry.value, value);
    }
}

void fields_entry_by_age(struct collection *collection, uint64_t rank, struct tree_entry *out_entry)
{
    struct tree_entry named;
    if (!tree_at(&collection->trees[BY_AGE], rank, &named)) {
        (void)tree_at(&collection->trees[BY_HASH], rank, out_entry); /* An error is sticky. */
        return;
    }
    struct prefixed_key key = {0};
    if (!tree_find(&collection->trees[BY_HASH],
                   prefixed_key_build(&key, field_hash(named.value), named.value), NULL,
                   out_entry) &&
        collection->err == Q_OK) {
        collection->err = Q_ECORRUPT;
    }
    buf_deinit(&key.large);
}

struct bytes fields_dump_entry(const struct tree_entry *entry, size_t part, struct buf *scratch)
{
    (void)scratch;
    return part == 0 ? name_in(entry->key) : entry->value;
}
