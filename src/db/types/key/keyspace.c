/* Operations on keys of any type, and SCAN. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/text/glob.h"
#include "db/collection/rows.h"
#include "db/eviction/accesses.h"
#include "db/inspection.h"
#include "db/keys/key_cursor.h"
#include "db/machine/prefetch.h"
#include "db/machine/row_scan.h"
#include "db/old_data/elements.h"
#include "db/transaction.h"
#include "db/types/encodings.h"
#include "db/types/string/chunks.h"

#define SCAN_COUNT_DEFAULT 10

int key_free_elements(struct machine *machine, struct bytes key, const struct value *value)
{
    if (value_has_elements(value->type)) {
        machine->meta.list_count--;
        return elements_delete(machine, key, value_extent(value->type, value->contents).count);
    }
    return value_is_tree(value->type) ? collection_discard(machine, value->contents) : Q_OK;
}

int key_remove(struct machine *machine, struct bytes key, const struct value *value)
{
    Q_CHECK(value->exists);
    const int err = key_free_elements(machine, key, value);
    key_row_delete(machine, key);
    expiry_move(machine, key, value->expires_ms, 0);
    field_expiry_move(machine, key, value->field_times.due_ms, 0);
    return err;
}

int key_delete_one(struct machine *machine, struct bytes key, int64_t *out_removed)
{
    struct value value;
    int err = value_read(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    if (out_removed != NULL) {
        *out_removed = value.exists;
    }
    if (value.exists) {
        err = key_remove(machine, key, &value);
    }
    value_release(machine, &value);
    return err;
}

int key_delete(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t total = 0;
    for (size_t i = 0; i < request->arg_count; i++) {
        int64_t removed = 0;
        const int err = key_delete_one(machine, request->args[i], &removed);
        if (err != Q_OK) {
            return err;
        }
        total += removed;
    }
    reply_integer(reply, total);
    return Q_OK;
}

/* Returns what an existing key adds to the reply of OP_EXISTS, where accesses are recorded. */
static int64_t count_recorded(struct machine *machine, int64_t mode, const struct value *value)
{
    if (mode == EXISTS_TOUCH) {
        accesses_note_use(machine, value);
    }
    uint64_t number = 0;
    return (mode == EXISTS_IDLE_TIME || mode == EXISTS_FREQUENCY) &&
                   accesses_describe(machine, value, mode == EXISTS_FREQUENCY, &number)
               ? EXISTS_NUMBER_BASE + (int64_t)number
               : 1;
}

int key_exists(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t found = 0;
    for (size_t i = 0; i < request->arg_count; i++) {
        struct value value;
        const int err = value_read(machine, request->args[i], &value);
        if (err != Q_OK) {
            return err;
        }
        found += value.exists && machine->accesses != NULL
                     ? count_recorded(machine, request->a, &value)
                     : value.exists;
        value_release(machine, &value);
    }
    reply_integer(reply, found);
    return Q_OK;
}

int key_type(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    const int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    reply_status(reply, value.exists ? type_of(value.type)->name : "none");
    value_release(machine, &value);
    return Q_OK;
}

int key_versions(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct placed_key keys[PREFETCH_REQUESTS_MAX];
    reply_array(reply, request->arg_count);
    for (size_t i = 0; i < request->arg_count; i++) {
        if (i % PREFETCH_REQUESTS_MAX == 0 && request->arg_count - i >= PREFETCH_REQUESTS_MAX) {
            machine_prefetch_keys(machine, &request->args[i], PREFETCH_REQUESTS_MAX, keys);
        }
        struct value value;
        const int err = value_read(machine, request->args[i], &value);
        if (err != Q_OK) {
            return err;
        }
        const bool is_dated = !value.exists && request->a == VERSIONS_SAY_ABSENT_SINCE;
        const uint64_t absent = version_absent_since(machine->group, machine->meta.applied_index);
        reply_integer(reply, (int64_t)(is_dated ? absent : value.hlc));
        value_release(machine, &value);
    }
    return Q_OK;
}

/* The bytes of a string, or the elements of a collection. */
static int read_length(struct machine *machine, const struct value *value, uint64_t *out_length)
{
    if (!value_is_tree(value->type)) {
        *out_length = value_has_elements(value->type)
                          ? value_extent(value->type, value->contents).count
                          : value->contents.size;
        return Q_OK;
    }
    const struct type *type = type_of(value->type);
    struct collection collection;
    collection_open_contents(&collection, machine, value->contents);
    *out_length =
        type->length != NULL ? type->length(&collection) : tree_count(&collection.trees[0]);
    return collection_close(&collection);
}

int key_inspect(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct value value;
    uint64_t length = 0;
    int err = value_read(machine, request->args[0], &value);
    err = err == Q_OK ? read_length(machine, &value, &length) : err;
    if (err != Q_OK) {
        value_release(machine, &value);
        return err;
    }
    struct inspection inspection = {
        .holds = value.exists ? type_of(value.type)->name : "nothing",
        .size = length,
        .time = value.hlc,
        .expires_ms = key_own_expiry(value.expires_ms, &value.field_times),
    };
    buf_append_format(&inspection.has, "entry %llu",
                      (unsigned long long)machine->meta.applied_index);
    inspection_print(&inspection, reply);
    inspection_deinit(&inspection);
    value_release(machine, &value);
    return Q_OK;
}

static bool scan_wants(struct machine *machine,
                       const struct request *request,
                       struct bytes key,
                       struct bytes row)
{
    const struct value value = value_of_row(row);
    if (expiry_is_over(machine, value.expires_ms)) {
        return false;
    }
    const uint32_t wanted = request->flags & REQUEST_SCAN_TYPES;
    if (wanted != 0 && (wanted & type_of(value.type)->scan_flag) == 0) {
        return false;
    }
    return request->arg_count == 0 || glob_matches(request->args[0], key, GLOB_EXACT);
}

/* Appends the two items that follow a key in a SCAN with values: its value and its version. */
static int reply_scanned(const struct machine *machine,
                         struct engine_snapshot *snapshot,
                         struct bytes stored,
                         struct buf *reply)
{
    const struct value value = value_of_row(stored);
    const struct bytes contents = value.contents;
    int err = Q_OK;
    if (value.type == VALUE_STRING) {
        reply_bulk(reply, contents);
    } else if (value.type == VALUE_STRING_TREE && !is_large_bitmap(chunks_stored_size(contents))) {
        struct buf whole = {0};
        err = chunks_read_stored(machine->engine, snapshot, machine->group, contents, &whole);
        reply_bulk(reply, buf_bytes(&whole));
        buf_deinit(&whole);
    } else {
        reply_nil(reply);
    }
    reply_integer(reply, (int64_t)value.hlc);
    return err;
}

/* Returns the scan position at which this shard's run of consecutive slots around `place` ends;
 * from there on another shard must be asked. A shard has all slots, unless its keyspace was
 * resharded. */
static uint64_t run_end(const struct machine *machine, uint64_t place)
{
    const struct migration_tables *tables = machine->ownership.tables;
    if (tables == NULL || !tables->has_whole_slots) {
        return KEY_PLACE_END;
    }
    const uint16_t slot = (uint16_t)(place >> KEY_PLACE_HASH_BITS);
    return (uint64_t)slot_ownership_run_end(&machine->ownership, slot) << KEY_PLACE_HASH_BITS;
}

/* Visits `b` keys from the scan position `a` on, or fewer when they are large, and then further
 * keys until a cursor can point between two of them. */
static int scan_in(struct machine *machine,
                   struct engine_snapshot *snapshot,
                   const struct request *request,
                   struct buf *reply)
{
    if (request->a < 0 || (uint64_t)request->a >= KEY_PLACE_END) {
        reply_error(reply, "ERR", "invalid cursor");
        return Q_OK;
    }
    const int64_t count = request->b > SCAN_COUNT_MAX ? SCAN_COUNT_MAX : request->b;
    struct storage_key from;
    struct storage_key to;
    storage_key_at_place(&from, machine->group, (uint64_t)request->a);
    storage_key_space(&to, machine->group, SPACE_ELEMENT);
    struct row_scan scan;
    row_scan_begin(&scan, machine, snapshot, storage_key_bytes(&from), storage_key_bytes(&to));
    struct buf keys = {0};
    const bool has_values = (request->flags & REQUEST_SCAN_VALUES) != 0;
    size_t found = 0;
    size_t met = 0; /* Bytes of the values passed. */
    int64_t visited = 0;
    const uint64_t end = run_end(machine, (uint64_t)request->a);
    uint64_t cursor = end < KEY_PLACE_END ? end : 0;
    uint64_t last_place = (uint64_t)request->a;
    int err = Q_OK;
    while (err == Q_OK && row_scan_next(&scan)) {
        uint64_t place = 0;
        struct bytes key;
        if (!storage_key_split(scan.key, &place, &key)) {
            continue;
        }
        if (place >= end) {
            break;
        }
        if (!slot_ownership_has(&machine->ownership, key)) {
            continue;
        }
        const bool is_enough = visited >= count || met >= SCAN_MET_BYTES ||
                               (has_values && buf_size(&keys) >= SCAN_BYTES);
        if (is_enough && key_cursor_boundary(last_place, place) != 0) {
            Q_MARK(SCAN_STOPS);
            cursor = key_cursor_boundary(last_place, place);
            break;
        }
        visited++;
        met += scan.value.size;
        last_place = place;
        if (scan_wants(machine, request, key, scan.value)) {
            reply_bulk(&keys, key);
            found++;
            if (has_values) {
                err = reply_scanned(machine, snapshot, scan.value, &keys);
            }
        }
    }
    const int scan_err = row_scan_end(&scan);
    err = err == Q_OK ? scan_err : err;
    reply_scan_page(reply, cursor, has_values ? 3 * found : found, &keys);
    return err;
}

int key_scan(struct machine *machine, const struct request *request, struct buf *reply)
{
    return scan_in(machine, NULL, request, reply);
}

int machine_scan_snapshot(const struct machine *machine,
                          struct engine_snapshot *snapshot,
                          hlc_time shard_time,
                          const struct request *request,
                          struct buf *reply)
{
    struct machine then = {.engine = machine->engine,
                           .group = machine->group,
                           .meta = {.shard_time = shard_time},
                           .ownership = machine->ownership};
    return scan_in(&then, snapshot, request, reply);
}

/* ---- parsers (encodings.h) ---- */

static bool scan_type(struct parse *parse, struct bytes name)
{
    const struct type *type = type_named(name);
    if (type != NULL) {
        parse->request->flags = type->scan_flag;
        return true;
    }
    struct buf names = {0};
    for (size_t i = 0; types[i] != NULL; i++) {
        buf_append_format(&names, "%s%s", i > 0 ? ", " : "", types[i]->name);
    }
    reply_error(parse->error, "ERR", "unknown type; possible are: %.*s", (int)buf_size(&names),
                (const char *)buf_bytes(&names).data);
    buf_deinit(&names);
    return false;
}

static bool scan_count(struct parse *parse, struct bytes text)
{
    int64_t count = 0;
    if (!parse_integer(text, &count, parse->error)) {
        return false;
    }
    if (count < 1) {
        return parse_syntax_error(parse->error);
    }
    parse->request->b = count < SCAN_COUNT_MAX ? count : SCAN_COUNT_MAX;
    return true;
}

static bool scan_no_values(struct parse *parse)
{
    if (parse->request->op != OP_HSCAN) {
        return parse_refuse(parse->error, "NOVALUES option can only be used in HSCAN");
    }
    parse->request->flags = REQUEST_NO_VALUES;
    return true;
}

/* Parses a cursor and the options after it. A MATCH pattern replaces the cursor as the request's
 * last argument. */
static bool scan_options(struct parse *parse, struct bytes *words, size_t count)
{
    if (!bytes_to_int64(words[0], &parse->request->a) || parse->request->a < 0) {
        return parse_refuse(parse->error, "invalid cursor");
    }
    parse->request->b = SCAN_COUNT_DEFAULT;
    parse->request->arg_count = (size_t)(words - parse->request->args);
    for (size_t i = 1; i < count; i++) {
        if (bytes_equal_word(words[i], "NOVALUES")) {
            if (!scan_no_values(parse)) {
                return false;
            }
            continue;
        }
        if (i + 1 == count) {
            return parse_syntax_error(parse->error);
        }
        const struct bytes option = words[i++];
        const struct bytes value = words[i];
        bool taken = true;
        if (bytes_equal_word(option, "MATCH")) {
            words[0] = value; /* The cursor was already parsed. */
            parse->request->arg_count = (size_t)(words - parse->request->args) + 1;
        } else if (bytes_equal_word(option, "COUNT")) {
            taken = scan_count(parse, value);
        } else if (bytes_equal_word(option, "TYPE") && parse->request->op == OP_SCAN) {
            taken = scan_type(parse, value);
        } else {
            taken = parse_syntax_error(parse->error);
        }
        if (!taken) {
            return false;
        }
    }
    return true;
}

bool parse_scan(struct parse *parse)
{
    return scan_options(parse, parse->args + 1, parse->arg_count - 1);
}

/* HSCAN and SSCAN: as SCAN without TYPE, after a key. */
bool parse_scan_fields(struct parse *parse)
{
    return scan_options(parse, parse->args + 2, parse->arg_count - 2);
}
