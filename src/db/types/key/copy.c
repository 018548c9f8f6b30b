/* COPY, for keys of any type. A collection is rebuilt entry by entry, within the work limit. */
#include "base/err.h"
#include "db/collection/rows.h"
#include "db/machine/trial.h"
#include "db/types/encodings.h"
#include "db/types/fields/fields.h"
#include "db/types/list/list_store.h"
#include "db/types/stream/watch.h"
#include "db/types/string/chunks.h"
#include "db/types/work.h"

struct copy {
    struct work work;
    struct bytes from;
    struct bytes to;
    struct fields target; /* The copy, if the source is a hash or set in the row layout. */
};

static void copy_tree(struct copy *copy, struct tree *from, struct tree *to)
{
    struct tree_entry entry;
    (void)work_expect(&copy->work, tree_count(from), WORK_WRITE); /* The loop checks the limit. */
    for (uint64_t rank = 0;
         tree_at(from, rank, &entry) && work_write(&copy->work, entry.key.size + entry.value.size);
         rank++) {
        if (entry.key.size == 0) {
            tree_insert_at(to, rank, entry.value);
        } else {
            (void)tree_put(to, entry.key, entry.value);
        }
        collection_spill(to->collection);
    }
}

/* Takes ownership of `value`. */
static int copy_collection(struct copy *copy, struct value *value)
{
    const uint8_t tag = value->type;
    struct collection source;
    struct collection target;
    collection_open_value(&source, copy->work.machine, copy->from, tag, value);
    collection_open_new(&target, copy->work.machine, copy->to, tag);
    target.always_spills = tag == VALUE_STRING_TREE && is_large_bitmap(chunks_size(&source));
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        copy_tree(copy, &source.trees[i], &target.trees[i]);
    }
    memcpy(target.header, source.header,
           tag == VALUE_STREAM_TREE ? STREAM_WATCH_AT : sizeof target.header);
    target.expires_ms = source.expires_ms;
    target.field_times = source.field_times;
    target.keeps_empty = true;
    const int source_err = collection_close(&source);
    if (source_err == Q_OK && !work_is_spent(&copy->work)) {
        collection_save(&target);
    }
    const int err = collection_close(&target);
    return source_err != Q_OK ? source_err : err;
}

static int copy_list_rows(struct copy *copy, struct buf *reply)
{
    struct list_store source;
    struct collection target;
    struct bytes element;
    (void)list_store_open(&source, copy->work.machine, copy->from, 0, reply); /* Type is known. */
    collection_open_new(&target, copy->work.machine, copy->to, VALUE_LIST_TREE);
    target.expires_ms = source.collection.expires_ms;
    for (uint64_t i = 0;
         list_store_at(&source, i, &element) && work_read(&copy->work, WORK_ROW, 0) &&
         work_write(&copy->work, element.size);
         i++) {
        tree_insert_at(&target.trees[0], i, element);
        collection_spill(&target);
    }
    const int source_err = list_store_close(&source);
    if (source_err == Q_OK && !work_is_spent(&copy->work)) {
        collection_save(&target);
    }
    const int err = collection_close(&target);
    return source_err != Q_OK ? source_err : err;
}

static bool copy_field(void *context, struct bytes name, struct bytes value)
{
    struct copy *copy = context;
    (void)fields_put(&copy->target, name, value);
    collection_spill(&copy->target.collection);
    return work_write(&copy->work, name.size + value.size);
}

static int copy_field_rows(struct copy *copy, const struct type *type, struct buf *reply)
{
    struct fields source;
    (void)fields_open(&source, copy->work.machine, copy->from, type, reply); /* Type is known. */
    fields_open_new(&copy->target, copy->work.machine, copy->to, type);
    copy->target.collection.expires_ms = source.collection.expires_ms;
    (void)fields_walk(&source, 0, copy_field, copy);
    const int source_err = fields_close(&source);
    if (source_err == Q_OK && !work_is_spent(&copy->work)) {
        (void)fields_save(&copy->target, reply); /* Saving a tree is never refused. */
    }
    const int err = fields_close(&copy->target);
    return source_err != Q_OK ? source_err : err;
}

/* Writes the key of a copy whose pages exist already under the collection id `id`. */
static int write_clone(const struct copy *copy, const struct value *value, uint64_t id)
{
    struct machine *machine = copy->work.machine;
    struct buf contents = {0};
    collection_change_id(value->contents, id, &contents);
    const struct value clone = {.exists = true,
                                .type = value->type,
                                .contents = buf_bytes(&contents),
                                .field_times = value->field_times};
    const int err = key_delete_one(machine, copy->to, NULL);
    if (err == Q_OK) {
        value_write_timed(machine, copy->to, &(struct value){0}, &clone,
                          key_own_expiry(value->expires_ms, &value->field_times));
    }
    buf_deinit(&contents);
    return err;
}

static int copy_value(struct copy *copy, struct value *value, struct buf *reply)
{
    struct machine *machine = copy->work.machine;
    if (value_is_tree(value->type)) {
        const struct trial *trial = machine->engine->trial;
        const uint64_t id =
            trial != NULL ? trial->clone(machine, collection_id(value->contents)) : 0;
        return id != 0 ? write_clone(copy, value, id) : copy_collection(copy, value);
    }
    if (value_has_elements(value->type)) {
        return value->type == VALUE_LIST ? copy_list_rows(copy, reply)
                                         : copy_field_rows(copy, type_of(value->type), reply);
    }
    const int err = key_delete_one(machine, copy->to, NULL);
    if (err == Q_OK) {
        expiry_move(machine, copy->to, 0, value->expires_ms);
        string_write(machine, copy->to, value->contents, value->expires_ms);
    }
    return err;
}

/* *out_database_at is the index of the value of the last DB option; 0 = there is none. */
static bool read_options(const struct request *request,
                         bool *out_replaces,
                         size_t *out_database_at,
                         struct buf *error)
{
    for (size_t i = 2; i < request->arg_count; i++) {
        int64_t number = 0;
        if (bytes_equal_word(request->args[i], "REPLACE")) {
            *out_replaces = true;
        } else if (!bytes_equal_word(request->args[i], "DB") || i + 1 == request->arg_count) {
            return parse_syntax_error(error);
        } else if (parse_integer(request->args[++i], &number, error)) {
            *out_database_at = i;
        } else {
            return false;
        }
    }
    return true;
}

int key_copy(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct copy copy = {
        .work = {.machine = machine}, .from = request->args[0], .to = request->args[1]};
    bool replaces = false;
    size_t database_at = 0;
    if (!read_options(request, &replaces, &database_at, reply)) {
        return Q_OK;
    }
    if (bytes_equal(copy.from, copy.to)) {
        reply_error(reply, "ERR", "source and destination objects are the same");
        return Q_OK;
    }
    struct value value;
    int err = value_read(machine, copy.to, &value);
    if (err != Q_OK) {
        return err;
    }
    const bool is_taken = value.exists && !replaces;
    value_release(machine, &value);
    err = value_read(machine, copy.from, &value);
    if (err != Q_OK) {
        return err;
    }
    const bool copies = value.exists && !is_taken;
    err = copies ? copy_value(&copy, &value, reply) : Q_OK;
    value_release(machine, &value);
    if (work_is_spent(&copy.work)) {
        work_refuse(&copy.work, reply);
    } else {
        reply_integer(reply, copies);
    }
    return err;
}

/* ---- parsers (encodings.h) ---- */

bool parse_copy(struct parse *parse)
{
    bool replaces = false;
    size_t at = 0;
    int64_t number = 0;
    if (!read_options(parse->request, &replaces, &at, parse->error)) {
        return false;
    }
    return at == 0 ||
           (parse->keyspace != NULL && bytes_to_int64(parse->request->args[at], &number) &&
            number == parse->keyspace->number) ||
           parse_refuse(parse->error, "Copying to another database is not allowed in a "
                                      "transaction, script or HTTP batch");
}
