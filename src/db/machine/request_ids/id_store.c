#include "db/machine/request_ids/id_store.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/machine/machine_private.h"
#include "db/machine/request_ids/id_page.h"
#include "db/text/request_id.h"

#define STATE_ROW     "id pages"
#define ID_DIGITS_MAX 15
/* The size of a page's storage key: group, space and time. */
#define PAGE_KEY_SIZE (4 + 1 + 8)
/* A page is copied by each batch that touches it, so larger contents get a row. */
#define PACKED_CONTENTS_MAX 256
/* Pages kept open. The ids of one batch span about as many milliseconds as the batch took to
 * collect. */
#define OPEN_PAGES 32
/* The most ids that one entry unpacks or skips, except that it finishes the page that it has
 * begun. */
#define UNPACK_MAX 1024
/* Replaces REQUEST_ID_OWNER_MARK in the name of an id that another user had first. A reshard thus
 * copies such a row like any other, and in any order. */
#define SECOND_OWNER_MARK '+'

/* The page of time t is at t % OPEN_PAGES. */
struct open_id_page {
    struct id_page page;
    uint64_t ms;
    bool is_open;
    bool has_changed;
};

struct id_key id_key_of(uint16_t slot, struct bytes id)
{
    struct id_key key = {.id = id, .slot = slot};
    size_t i = 0;
    while (i < id.size && i < ID_DIGITS_MAX && id.data[i] >= '0' && id.data[i] <= '9') {
        key.ms = key.ms * 10 + (uint64_t)(id.data[i] - '0');
        i++;
    }
    if (i > 0 && i < id.size && id.data[i] == '-') {
        key.name = bytes_of(id.data + i, id.size - i);
    }
    return key;
}

/* A page stores the time as a number, so it cannot hold an id whose time has leading zeros. */
static bool fits_a_page(const struct id_key *key)
{
    return key->id.data[0] != '0';
}

/* ---- the row "id pages" ---- */

static void set_state(struct machine *machine, bool may_have_pages, uint64_t unpack_from_ms)
{
    machine->ids.may_have_pages = may_have_pages;
    machine->ids.unpack_from_ms = unpack_from_ms;
    struct storage_key key;
    storage_key_named(&key, machine->group, STATE_ROW);
    if (!may_have_pages) {
        overlay_delete(&machine->overlay, storage_key_bytes(&key));
        return;
    }
    uint8_t row[8];
    struct writer w = writer_of(row, sizeof row);
    write_u64(&w, unpack_from_ms);
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(row, sizeof row));
}

/* Finds a time after all stored ids. Iterators only go forward, so it searches in growing steps. */
static int find_end(struct machine *machine, uint64_t *out_ms)
{
    const struct engine_ops *ops = machine->engine->ops;
    *out_ms = machine->meta.id_rows > 0 ? machine_ms(machine) : 0;
    bool has_later = machine->meta.id_rows > 0;
    int err = Q_OK;
    for (uint64_t step_ms = 1; has_later && err == Q_OK; step_ms *= 2) {
        struct engine_iterator *iterator =
            space_iterate(machine->engine, machine->group, SPACE_ID_ORDER, *out_ms);
        has_later = ops->iterator_next(iterator);
        if (has_later) {
            *out_ms = storage_key_id_order_ms(ops->iterator_key(iterator)) + step_ms;
        }
        err = ops->iterator_error(iterator);
        ops->iterator_free(iterator);
    }
    return err;
}

/* Loads the store's state on first use. Every change of ids comes after this call, so the engine
 * holds all ids. */
static int load_id_store(struct machine *machine)
{
    struct id_store *store = &machine->ids;
    if (store->is_loaded) {
        return Q_OK;
    }
    struct storage_key key;
    struct value row;
    storage_key_named(&key, machine->group, STATE_ROW);
    int err = row_read(machine, storage_key_bytes(&key), &row);
    if (err == Q_OK && row.exists) {
        struct reader r = reader_of(row.contents);
        store->may_have_pages = true;
        store->unpack_from_ms = read_u64(&r);
        err = reader_is_done(&r) ? Q_OK : Q_ECORRUPT;
    }
    value_release(machine, &row);
    err = err == Q_OK ? find_end(machine, &store->rows_end_ms) : err;
    store->pages_end_ms = store->may_have_pages ? store->rows_end_ms : 0;
    store->is_loaded = err == Q_OK;
    return err;
}

/* ---- open pages ---- */

static void close_page(struct machine *machine, struct open_id_page *open)
{
    if (open->has_changed) {
        struct storage_key key;
        storage_key_id_order_from(&key, machine->group, open->ms);
        buf_clear(&machine->value);
        id_page_write(&open->page, &machine->value);
        overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(&machine->value));
    }
    open->is_open = false;
    open->has_changed = false;
}

/* Returns NULL if the page of `ms` is not open. */
static struct open_id_page *find_open(const struct id_store *store, uint64_t ms)
{
    struct open_id_page *open = store->open != NULL ? &store->open[ms % OPEN_PAGES] : NULL;
    return open != NULL && open->is_open && open->ms == ms ? open : NULL;
}

/* A page that is not stored is empty. */
static int open_page(struct machine *machine, uint64_t ms, struct open_id_page **out_open)
{
    struct id_store *store = &machine->ids;
    *out_open = find_open(store, ms);
    if (*out_open != NULL) {
        return Q_OK;
    }
    if (store->open == NULL) {
        store->open = heap_alloc(OPEN_PAGES * sizeof *store->open);
    }
    struct open_id_page *open = &store->open[ms % OPEN_PAGES];
    close_page(machine, open);
    id_page_clear(&open->page);
    struct storage_key key;
    struct value row = {0};
    storage_key_id_order_from(&key, machine->group, ms);
    int err = ms < store->pages_end_ms ? row_read(machine, storage_key_bytes(&key), &row) : Q_OK;
    if (err == Q_OK && row.exists && !id_page_read(&open->page, row.contents)) {
        err = Q_ECORRUPT;
    }
    value_release(machine, &row);
    open->ms = ms;
    open->is_open = err == Q_OK;
    *out_open = open;
    return err;
}

void id_store_deinit(struct id_store *store)
{
    for (size_t i = 0; store->open != NULL && i < OPEN_PAGES; i++) {
        id_page_deinit(&store->open[i].page);
    }
    heap_free(store->open);
    store->open = NULL;
    buf_deinit(&store->contents);
}

void id_store_make_room(struct machine *machine, struct bytes id)
{
    if (machine->ids.open == NULL) {
        return;
    }
    const uint64_t ms = id_key_of(0, id).ms;
    struct open_id_page *open = &machine->ids.open[ms % OPEN_PAGES];
    if (open->ms != ms) {
        close_page(machine, open);
    }
}

void id_store_close_pages(struct machine *machine)
{
    for (size_t i = 0; machine->ids.open != NULL && i < OPEN_PAGES; i++) {
        close_page(machine, &machine->ids.open[i]);
    }
    id_store_deinit(&machine->ids);
}

/* ---- finding and adding ---- */

static int find_named(struct machine *machine, const struct id_key *key, struct value *out_value)
{
    *out_value = (struct value){0};
    int err = load_id_store(machine);
    if (err != Q_OK || key->name.size == 0) {
        return err;
    }
    if (key->ms < machine->ids.pages_end_ms && fits_a_page(key)) {
        struct open_id_page *open = NULL;
        err = open_page(machine, key->ms, &open);
        out_value->exists =
            err == Q_OK && id_page_find(&open->page, key->slot, key->name, &out_value->contents);
    }
    if (err != Q_OK || out_value->exists || key->ms >= machine->ids.rows_end_ms) {
        return err;
    }
    struct storage_key row;
    storage_key_id(&row, machine->group, key->slot, key->id);
    return row_read(machine, storage_key_bytes(&row), out_value);
}

static void note_added(struct machine *machine, uint64_t ms, size_t size)
{
    machine->oldest_ids.is_stale |= ms <= machine->oldest_ids.last_ms;
    if (ms < machine->time.id_scan_ms) {
        machine->time.id_scan_ms = ms;
        machine->time.has_changed = true;
    }
    machine->meta.id_rows++;
    machine->meta.id_bytes += size;
    machine->overlay_has_ids = true;
}

static void add_row(struct machine *machine, const struct id_key *key, struct bytes contents)
{
    struct storage_key row;
    struct storage_key order;
    storage_key_id(&row, machine->group, key->slot, key->id);
    storage_key_id_order(&order, machine->group, key->ms, storage_key_bytes(&row));
    overlay_put(&machine->overlay, storage_key_bytes(&row), contents);
    const uint32_t size = (uint32_t)(contents.size + row.size + order.size);
    uint8_t encoded[4];
    struct writer w = writer_of(encoded, sizeof encoded);
    write_u32(&w, size);
    overlay_put(&machine->overlay, storage_key_bytes(&order), bytes_of(encoded, sizeof encoded));
    if (key->ms >= machine->ids.rows_end_ms) {
        machine->ids.rows_end_ms = key->ms + 1;
    }
    note_added(machine, key->ms, size);
}

static size_t stored_size(const struct id_page *page)
{
    return id_page_count(page) > 0 ? PAGE_KEY_SIZE + id_page_size(page) : 0;
}

/* False when the page is full. */
static bool add_to_page(struct machine *machine,
                        struct open_id_page *open,
                        const struct id_key *key,
                        struct bytes contents)
{
    const size_t before = stored_size(&open->page);
    if (!id_page_add(&open->page, &(struct id_record){key->slot, key->name, contents})) {
        return false;
    }
    open->has_changed = true;
    if (!machine->ids.may_have_pages) {
        set_state(machine, true, 0);
    }
    if (key->ms >= machine->ids.pages_end_ms) {
        machine->ids.pages_end_ms = key->ms + 1;
    }
    note_added(machine, key->ms, stored_size(&open->page) - before);
    return true;
}

static bool is_giving_slots(const struct machine *machine)
{
    return machine->ids.unpack_from_ms != 0 ||
           (machine->ownership.frozen > 0 && machine->ownership.passed < SLOT_COUNT);
}

static int add_named(struct machine *machine,
                     const struct id_key *key,
                     struct bytes contents,
                     bool may_pack)
{
    Q_CHECK(machine->ids.is_loaded);
    if (may_pack && contents.size <= PACKED_CONTENTS_MAX && fits_a_page(key) &&
        !is_giving_slots(machine)) {
        struct open_id_page *open = NULL;
        const int err = open_page(machine, key->ms, &open);
        if (err != Q_OK || add_to_page(machine, open, key, contents)) {
            return err;
        }
    }
    add_row(machine, key, contents);
    return Q_OK;
}

/* ---- owners ----
 *
 * The first user of an id gets the name that the client gave it, and the contents begin with the
 * owner. Later users get names of their own. So an id without an owner, which an earlier release
 * has stored or a node at cluster version 7 sends, matches the same id with one, in both orders.
 * Where a reshard brings both together, each keeps its row. */

/* A trial run stores nothing. It gets its user's rows from the shards, and gives them back. */
static struct bytes owner_of(const struct machine *machine, const struct id_key *key)
{
    return request_id_owner(machine->engine->trial == NULL ? key->name : bytes_of(NULL, 0));
}

static struct id_key first_key(const struct id_key *key, struct bytes owner)
{
    struct id_key first = *key;
    first.id.size -= owner.size;
    first.name.size -= owner.size;
    return first;
}

static struct id_key second_key(const struct id_key *first,
                                struct bytes owner,
                                uint8_t room[REQUEST_ID_OWNED_SIZE_MAX])
{
    struct writer w = writer_of(room, REQUEST_ID_OWNED_SIZE_MAX);
    write_bytes(&w, first->id);
    write_u8(&w, SECOND_OWNER_MARK);
    write_bytes(&w, owner.size > 0 ? bytes_of(owner.data + 1, owner.size - 1) : owner);
    Q_CHECK(!w.failed);
    return id_key_of(first->slot, bytes_of(room, writer_size(&w)));
}

/* Removes the owner from the start of a row's contents, and returns it; empty if there is none. */
static struct bytes cut_owner(struct bytes *contents)
{
    if (contents->size <= REQUEST_ID_OWNER_SIZE || contents->data[0] != REQUEST_ID_OWNER_MARK) {
        return bytes_of(NULL, 0);
    }
    struct reader r = reader_of(*contents);
    const struct bytes owner = read_bytes(&r, REQUEST_ID_OWNER_SIZE);
    *contents = read_bytes(&r, reader_left(&r));
    return owner;
}

/* Finds the row of exactly this owner, which may be none. */
static int find_own(struct machine *machine,
                    const struct id_key *first,
                    struct bytes owner,
                    struct value *out_value)
{
    const int err = find_named(machine, first, out_value);
    if (err != Q_OK || !out_value->exists || bytes_equal(owner, cut_owner(&out_value->contents))) {
        return err;
    }
    value_release(machine, out_value);
    machine->ids.shared_end_ms = max_u64(machine->ids.shared_end_ms, first->ms + 1);
    uint8_t room[REQUEST_ID_OWNED_SIZE_MAX];
    const struct id_key second = second_key(first, owner, room);
    return find_named(machine, &second, out_value);
}

int id_store_find(struct machine *machine, const struct id_key *key, struct value *out_value)
{
    const struct bytes owner = owner_of(machine, key);
    const struct id_key first = first_key(key, owner);
    int err = find_own(machine, &first, owner, out_value);
    if (err != Q_OK || out_value->exists || key->ms >= machine->ids.shared_end_ms) {
        return err;
    }
    if (owner.size > 0) {
        return find_own(machine, &first, bytes_of(NULL, 0), out_value);
    }
    err = find_named(machine, &first, out_value);
    (void)cut_owner(&out_value->contents);
    return err;
}

static int add_owned(struct machine *machine,
                     const struct id_key *first,
                     struct bytes owner,
                     struct bytes contents,
                     bool may_pack)
{
    struct value there = {0};
    int err = first->ms < machine->ids.shared_end_ms ? find_named(machine, first, &there) : Q_OK;
    uint8_t room[REQUEST_ID_OWNED_SIZE_MAX];
    const struct id_key key = there.exists ? second_key(first, owner, room) : *first;
    struct buf owned = {0};
    if (!there.exists && owner.size > 0) {
        buf_append(&owned, owner);
        buf_append(&owned, contents);
        contents = buf_bytes(&owned);
    }
    value_release(machine, &there);
    err = err == Q_OK ? add_named(machine, &key, contents, may_pack) : err;
    buf_deinit(&owned);
    return err;
}

int id_store_add(struct machine *machine,
                 const struct id_key *key,
                 struct bytes contents,
                 bool may_pack)
{
    const struct bytes owner = owner_of(machine, key);
    const struct id_key first = first_key(key, owner);
    return add_owned(machine, &first, owner, contents, may_pack);
}

int id_store_take(struct machine *machine, const struct id_key *key, struct bytes contents)
{
    const struct id_key first = first_key(key, owner_of(machine, key));
    /* The row of an id's first user begins with the owner. Here, another user may be the first. */
    const struct bytes owner =
        first.id.size < key->id.size ? owner_of(machine, key) : cut_owner(&contents);
    if (owner.size > 0 && first.id.size > REQUEST_ID_SIZE_MAX) {
        return Q_EPROTO;
    }
    struct value there;
    const int err = find_own(machine, &first, owner, &there);
    const bool is_new = err == Q_OK && !there.exists;
    value_release(machine, &there);
    return is_new ? add_owned(machine, &first, owner, contents, false) : err;
}

/* ---- forgetting and unpacking ---- */

void id_store_weigh(struct bytes order, struct bytes value, uint64_t *out_count, uint64_t *out_size)
{
    struct reader r = reader_of(value);
    const bool is_page = order.size == PAGE_KEY_SIZE;
    *out_count = is_page ? id_page_stored_count(value) : 1;
    *out_size = is_page ? order.size + value.size : read_u32(&r);
}

void id_store_forget(struct machine *machine, struct bytes order, uint64_t count, uint64_t size)
{
    struct open_id_page *open = find_open(&machine->ids, storage_key_id_order_ms(order));
    if (order.size > PAGE_KEY_SIZE) {
        struct storage_key row;
        storage_key_id_of_order(&row, machine->group, order);
        overlay_delete(&machine->overlay, storage_key_bytes(&row));
    } else if (open != NULL) {
        /* The running entry may have added to the page. */
        count = id_page_count(&open->page);
        size = stored_size(&open->page);
        open->is_open = false;
        open->has_changed = false;
    }
    overlay_delete(&machine->overlay, order);
    machine->meta.id_rows -= count;
    machine->meta.id_bytes -= size;
    machine->overlay_has_ids = true;
}

static int unpack_page(struct machine *machine, struct bytes order, struct bytes stored)
{
    struct id_page page = {0};
    if (!id_page_read(&page, stored)) {
        return Q_ECORRUPT;
    }
    Q_MARK(ID_PAGE_UNPACKED);
    id_store_forget(machine, order, id_page_count(&page), stored_size(&page));
    struct id_key key = {.ms = storage_key_id_order_ms(order)};
    struct buf id = {0};
    buf_append_format(&id, "%llu", (unsigned long long)key.ms);
    const size_t digits = buf_size(&id);
    for (size_t i = 0; i < id_page_count(&page); i++) {
        const struct id_record record = id_page_at(&page, i);
        buf_chop_to(&id, digits);
        buf_append(&id, record.name);
        key.id = buf_bytes(&id);
        key.slot = record.slot;
        add_row(machine, &key, record.contents);
    }
    buf_deinit(&id);
    id_page_deinit(&page);
    return Q_OK;
}

int id_store_unpack(struct machine *machine, bool *out_is_done)
{
    int err = load_id_store(machine);
    *out_is_done = true;
    if (err != Q_OK || !machine->ids.may_have_pages) {
        return err;
    }
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator =
        space_iterate(machine->engine, machine->group, SPACE_ID_ORDER, machine->ids.unpack_from_ms);
    const size_t most = machine_step_limit(machine, UNPACK_MAX);
    uint64_t next_ms = 0;
    size_t seen = 0;
    while (err == Q_OK && seen < most && ops->iterator_next(iterator)) {
        const struct bytes order = ops->iterator_key(iterator);
        const struct bytes value = ops->iterator_value(iterator);
        const bool is_page = order.size == PAGE_KEY_SIZE;
        seen += is_page ? id_page_stored_count(value) : 1;
        next_ms = storage_key_id_order_ms(order) + 1; /* A page is the first row of its time. */
        err = is_page ? unpack_page(machine, order, value) : Q_OK;
    }
    err = err == Q_OK ? ops->iterator_error(iterator) : err;
    ops->iterator_free(iterator);
    *out_is_done = seen < most;
    set_state(machine, !*out_is_done, *out_is_done ? 0 : next_ms);
    return err;
}
