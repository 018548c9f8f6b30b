/* Less common operations on whole keys of any type: RENAME, DELEX, MEMORY USAGE. */
#include "base/err.h"
#include "db/collection/rows.h"
#include "db/old_data/elements.h"
#include "db/types/encodings.h"
#include "db/types/string/string_value.h"

/* The approximate cost of a key besides its bytes, in the engine's blocks and index. */
#define KEY_OVERHEAD      40
#define ELEMENT_OVERHEAD  40
#define ENTRY_OVERHEAD    3 /* For each entry in a page. */
#define ENTRY_SAMPLES_MAX 1000
/* RENAME copies the element rows of release 0.1.0's layout. A key with more is refused, so that no
 * log entry takes long. */
#define RENAME_ELEMENTS_MAX    10000
#define MEMORY_SAMPLES_DEFAULT 5 /* As in Redis. */

/* ---- renaming ---- */

/* Checks whether the key's element rows are few and small enough to be copied by one log entry. */
static int elements_fit(struct machine *machine,
                        struct bytes key,
                        const struct value *value,
                        bool *out_fit)
{
    *out_fit = true;
    if (!value->exists || !value_has_elements(value->type)) {
        return Q_OK;
    }
    struct element_walk walk;
    struct bytes element;
    uint64_t number = 0;
    const struct extent extent = value_extent(value->type, value->contents);
    size_t bytes = 0;
    *out_fit = extent.count <= RENAME_ELEMENTS_MAX;
    if (!*out_fit) {
        return Q_OK;
    }
    element_walk_begin(&walk, machine, key, extent.from, extent.end);
    while (bytes <= REQUEST_SIZE_MAX && element_walk_next(&walk, &number, &element)) {
        bytes += element.size;
    }
    *out_fit = bytes <= REQUEST_SIZE_MAX;
    return element_walk_end(&walk);
}

static int move_elements(struct machine *machine,
                         struct bytes from,
                         struct bytes to,
                         const struct value *value)
{
    struct element_walk walk;
    struct bytes element;
    uint64_t number = 0;
    const struct extent extent = value_extent(value->type, value->contents);
    element_walk_begin(&walk, machine, from, extent.from, extent.end);
    while (element_walk_next(&walk, &number, &element)) {
        element_put(machine, to, number, element);
    }
    return element_walk_end(&walk);
}

/* `value` is the value of `from`; `to` must not exist. */
static int move_key(struct machine *machine,
                    struct bytes from,
                    struct bytes to,
                    const struct value *value)
{
    int err = Q_OK;
    if (value_has_elements(value->type)) {
        machine->meta.list_count++;
        err = move_elements(machine, from, to, value);
    }
    value_write_timed(machine, to, &(struct value){0}, value,
                      key_own_expiry(value->expires_ms, &value->field_times));
    if (value_is_tree(value->type)) {
        /* The pages stay where they are, under the collection's id. */
        key_row_delete(machine, from);
        expiry_move(machine, from, value->expires_ms, 0);
        field_expiry_move(machine, from, value->field_times.due_ms, 0);
        return Q_OK;
    }
    return err == Q_OK ? key_remove(machine, from, value) : err;
}

/* Appends the reply of a RENAME, and sets *out_may if the key is to be moved. */
static int may_rename(struct machine *machine,
                      const struct request *request,
                      const struct value *value,
                      struct buf *reply,
                      bool *out_may)
{
    struct value other;
    bool do_fit = false;
    int err = elements_fit(machine, request->args[0], value, &do_fit);
    err = err == Q_OK ? value_read(machine, request->args[1], &other) : err;
    if (err != Q_OK) {
        return err;
    }
    *out_may = false;
    if (!value->exists) {
        reply_error(reply, "ERR", "no such key");
    } else if ((request->flags & REQUEST_NX) != 0 && other.exists) {
        reply_nil(reply);
    } else if (!do_fit) {
        reply_error(reply, "TOOBIG",
                    "what holds more than %d elements, or 32 MiB, cannot be renamed",
                    RENAME_ELEMENTS_MAX);
    } else {
        reply_status(reply, "OK");
        *out_may = !bytes_equal(request->args[0], request->args[1]);
    }
    value_release(machine, &other);
    return Q_OK;
}

int key_rename(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    bool may = false;
    err = may_rename(machine, request, &value, reply, &may);
    if (err == Q_OK && may) {
        err = key_delete_one(machine, request->args[1], NULL);
    }
    if (err == Q_OK && may) {
        err = move_key(machine, request->args[0], request->args[1], &value);
    }
    value_release(machine, &value);
    return err;
}

/* ---- others ---- */

static int delete_if(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    if (!string_can_compare(string, request->b, request->args[1], reply)) {
        return Q_OK;
    }
    bool does = false;
    const int err =
        string->value.exists ? string_meets(string, request->b, request->args[1], &does) : Q_OK;
    reply_integer(reply, does);
    return err == Q_OK && does ? key_remove(string->machine, string->key, &string->value) : err;
}

int key_delete_if(struct machine *machine, const struct request *request, struct buf *reply)
{
    return string_run(machine, request->args[0], delete_if, request, reply);
}

/* Estimates the bytes of all element rows of a key from the first ones. */
static int estimate_elements(struct machine *machine,
                             struct bytes key,
                             const struct value *value,
                             uint64_t count,
                             uint64_t samples,
                             uint64_t *out_bytes)
{
    struct element_walk walk;
    struct bytes element;
    uint64_t number = 0;
    const struct extent extent = value_extent(value->type, value->contents);
    uint64_t looked_at = 0;
    uint64_t bytes = 0;
    element_walk_begin(&walk, machine, key, extent.from, extent.end);
    while (looked_at < samples && element_walk_next(&walk, &number, &element)) {
        looked_at++;
        bytes += element.size;
    }
    *out_bytes = looked_at > 0 ? bytes / looked_at * count : 0;
    return element_walk_end(&walk);
}

/* Estimates the bytes of the pages outside the key's row from evenly spaced entries. */
static int estimate_pages(struct machine *machine,
                          const struct value *value,
                          uint64_t samples,
                          uint64_t *out_bytes)
{
    struct collection collection;
    collection_open_contents(&collection, machine, value->contents);
    *out_bytes = 0;
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree *tree = &collection.trees[i];
        const uint64_t count = tree_is_in_key_row(tree) ? 0 : tree_count(tree);
        const uint64_t wanted = count < samples ? count : samples;
        uint64_t bytes = 0;
        struct tree_entry entry;
        for (uint64_t k = 0; k < wanted && tree_at(tree, count / wanted * k, &entry); k++) {
            bytes += ENTRY_OVERHEAD + entry.key.size + entry.value.size;
        }
        *out_bytes += wanted > 0 ? bytes / wanted * count : 0;
    }
    return collection_close(&collection);
}

int key_memory(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes key = request->args[0];
    struct value value;
    int err = value_read(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    uint64_t bytes = KEY_OVERHEAD + key.size + value.contents.size;
    if (value.exists && value_has_elements(value.type)) {
        const uint64_t count = value_extent(value.type, value.contents).count;
        const uint64_t samples = request->a > 0 ? (uint64_t)request->a : count;
        uint64_t elements = 0;
        err = estimate_elements(machine, key, &value, count, samples, &elements);
        bytes += elements + count * (ELEMENT_OVERHEAD + key.size);
    } else if (value_is_tree(value.type)) {
        const bool is_few = request->a > 0 && request->a < ENTRY_SAMPLES_MAX;
        uint64_t pages = 0;
        err = estimate_pages(machine, &value, is_few ? (uint64_t)request->a : ENTRY_SAMPLES_MAX,
                             &pages);
        bytes += pages;
    }
    if (value.exists) {
        reply_integer(reply, (int64_t)bytes);
    } else {
        reply_nil(reply);
    }
    value_release(machine, &value);
    return err;
}

/* ---- parsers (encodings.h) ---- */

static void adapt_delex(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind == REPLY_ERROR && bytes_starts_with(head->bytes, "WRONGTYPE")) {
        head->bytes = bytes_of_text("ERR Key should be of string type if conditions are specified");
    }
}

bool parse_delex(struct parse *parse)
{
    parse->request->arg_count = 1;
    if (parse->arg_count == 2) {
        return true;
    }
    const int64_t condition = condition_named(parse->args[2]);
    if (parse->arg_count != 4 || condition < 0) {
        return parse_syntax_error(parse->error);
    }
    parse->args[2] = parse->args[3];
    parse->adapt = adapt_delex;
    parse->request->op = OP_DELETE_IF;
    parse->request->arg_count = 2;
    parse->request->b = condition;
    return true;
}

bool parse_memory_usage(struct parse *parse)
{
    parse->request->arg_count = 1;
    parse->request->a = MEMORY_SAMPLES_DEFAULT;
    if (parse->arg_count == 3) {
        return true;
    }
    if (parse->arg_count != 5 || !bytes_equal_word(parse->args[3], "SAMPLES")) {
        return parse_syntax_error(parse->error);
    }
    return parse_integer(parse->args[4], &parse->request->a, parse->error) &&
           (parse->request->a >= 0 || parse_syntax_error(parse->error));
}
