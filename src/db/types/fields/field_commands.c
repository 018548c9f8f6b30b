/* Operations that hashes and sets have in common. */
#include "base/err.h"
#include "base/mark.h"
#include "base/text/glob.h"
#include "db/types/fields/field_cursor.h"
#include "db/types/fields/fields.h"
#include "db/types/set/set_order.h"

/* HSCAN and SSCAN end a page at this size, whatever COUNT says. */
#define SCAN_PAGE_SIZE ((size_t)4 * 1024 * 1024)

static bool open_fields(struct fields *fields,
                        struct machine *machine,
                        const struct request *request,
                        struct buf *reply)
{
    const struct type *type = request_is_about_set(request->op) ? &type_set : &type_hash;
    return fields_open(fields, machine, request->args[0], type, reply);
}

int fields_length(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    if (open_fields(&fields, machine, request, reply)) {
        reply_integer(reply, (int64_t)fields_count(&fields));
    }
    return fields_close(&fields);
}

int fields_has(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    struct bytes value;
    if (open_fields(&fields, machine, request, reply)) {
        reply_integer(reply, fields_get(&fields, request->args[1], &value));
    }
    return fields_close(&fields);
}

int fields_delete(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    if (!open_fields(&fields, machine, request, reply)) {
        return fields_close(&fields);
    }
    int64_t removed = 0;
    for (size_t i = 1; i < request->arg_count; i++) {
        removed += fields_remove(&fields, request->args[i]);
    }
    if (removed == 0 || fields_save(&fields, reply)) {
        reply_integer(reply, removed);
    }
    return fields_close(&fields);
}

/* ---- listing and scanning ---- */

/* Redis scans a collection with a longer name or value in pages, however few fields it has. */
#define SMALL_FIELD_SIZE_MAX 64

struct listing {
    struct buf *out;
    size_t start; /* Size of `out` at the beginning. */
    size_t size_max;
    uint64_t count;
    uint64_t count_max; /* The most fields to look at. */
    int64_t parts;      /* LIST_NAMES, LIST_VALUES. */
    const struct bytes *pattern;
    uint64_t looked_at;
    enum glob_case glob;
    bool has_long_field; /* A field that was looked at has a long name or value. */
    uint64_t last_hash;  /* Hash of the last field looked at, once there is no room for more. */
};

static bool list_field(void *context, struct bytes name, struct bytes value)
{
    struct listing *listing = context;
    listing->looked_at++;
    listing->has_long_field |=
        name.size > SMALL_FIELD_SIZE_MAX || value.size > SMALL_FIELD_SIZE_MAX;
    if (listing->pattern == NULL || glob_matches(*listing->pattern, name, listing->glob)) {
        if ((listing->parts & LIST_NAMES) != 0) {
            reply_bulk(listing->out, name);
            listing->count++;
        }
        if ((listing->parts & LIST_VALUES) != 0) {
            reply_bulk(listing->out, value);
            listing->count++;
        }
    }
    const bool has_room = listing->looked_at < listing->count_max &&
                          buf_size(listing->out) - listing->start <= listing->size_max;
    listing->last_hash = has_room ? 0 : field_hash(name);
    return has_room;
}

/* Lists all fields, in the order that Redis would use where it defines one. */
static void list_all(struct fields *fields, struct listing *listing)
{
    if (!set_walk_integers(fields, list_field, listing)) {
        fields_walk_all(fields, list_field, listing);
    }
}

/* Lists a small collection in one page, as Redis does. Returns false, with the page empty, if the
 * collection is not small. */
static bool list_small(struct fields *fields, struct listing *page)
{
    struct listing whole = *page;
    whole.count_max = UINT64_MAX;
    if (fields_count(fields) <= ORDERED_FIELDS_MAX) {
        list_all(fields, &whole);
    } else {
        (void)set_walk_integers(fields, list_field, &whole); /* Failure is detected below. */
    }
    if (whole.looked_at < fields_count(fields) ||
        (whole.has_long_field && whole.looked_at > page->count_max)) {
        buf_clear(page->out);
        return false;
    }
    *page = whole;
    return true;
}

/* Returns the next cursor. */
static uint64_t list_page(struct fields *fields, uint64_t cursor, struct listing *page)
{
    const struct machine *machine = fields->machine;
    if (cursor == 0 && machine->follows_version_3 && list_small(fields, page)) {
        return 0;
    }
    uint64_t next = field_cursor_hash(machine, cursor);
    do {
        next = fields_walk(fields, next, list_field, page);
    } while (next != 0 && !field_cursor_separates(machine, page->last_hash, next));
    return field_cursor_of(machine, next);
}

int fields_list(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    if (!open_fields(&fields, machine, request, reply)) {
        return fields_close(&fields);
    }
    const int64_t parts = request->op == OP_SMEMBERS ? LIST_NAMES : request->a;
    const uint64_t count = fields_count(&fields) * (parts == (LIST_NAMES | LIST_VALUES) ? 2 : 1);
    reply_array(reply, count);
    struct listing listing = {.out = reply,
                              .start = buf_size(reply),
                              .size_max = REPLY_SIZE_MAX, /* A larger reply becomes an error. */
                              .count_max = UINT64_MAX,
                              .parts = parts};
    list_all(&fields, &listing);
    const bool is_sound =
        listing.count == count || buf_size(reply) - listing.start > listing.size_max;
    const int err = fields_close(&fields);
    return err == Q_OK && !is_sound ? Q_ECORRUPT : err;
}

int fields_scan(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct fields fields;
    if (request->a < 0 || (uint64_t)request->a >= FIELD_HASH_END) {
        reply_error(reply, "ERR", "invalid cursor");
        return Q_OK;
    }
    if (!open_fields(&fields, machine, request, reply)) {
        return fields_close(&fields);
    }
    const int64_t count = request->b > SCAN_COUNT_MAX ? SCAN_COUNT_MAX : request->b;
    const bool has_values = request->op == OP_HSCAN && (request->flags & REQUEST_NO_VALUES) == 0;
    struct buf found = {0};
    struct listing listing = {.glob = field_scan_glob(machine),
                              .out = &found,
                              .size_max = SCAN_PAGE_SIZE,
                              .count_max = count > 0 ? (uint64_t)count : 1,
                              .parts = has_values ? LIST_NAMES | LIST_VALUES : LIST_NAMES,
                              .pattern = request->arg_count > 1 ? &request->args[1] : NULL};
    const uint64_t next = list_page(&fields, (uint64_t)request->a, &listing);
    Q_MARK_IF(MACHINE_FIELDS_PAGE, next != 0);
    reply_scan_page(reply, next, listing.count, &found);
    return fields_close(&fields);
}
