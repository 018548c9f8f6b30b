/* Opens, saves and closes a collection: converts between its stored rows and its pages in
 * memory. */
#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/collection/private.h"
#include "db/machine/caches.h"
#include "db/machine/eviction.h"

/* Page numbers of two bytes are skipped: an inner page is decoded faster when all its numbers have
 * one size (page.c), and in a large collection they would be mixed with longer ones. */
#define ONE_BYTE_NUMBER_MAX   ((UINT64_C(1) << 7) - 1)
#define THREE_BYTE_NUMBER_MIN (UINT64_C(1) << 14)

/* Bytes that the memory meter charges for a loaded page, besides the page's encoded bytes. */
#define LEAF_COST  1100
#define INNER_COST 3400

/* Collections with a root up to this size are numerous and quick to decode, so they are not
 * cached. */
#define SMALL_ROOT_SIZE 160

static void note_error(struct collection *collection, int err)
{
    collection->err = collection->err == Q_OK ? err : collection->err;
}

/* ---- memory ---- */

static struct page *adopt_page(struct collection *collection, struct page *page)
{
    list_init(&page->link);
    list_append(&collection->pages, &page->link);
    page->charged = (uint32_t)page->bytes.size + (page->level == 0 ? LEAF_COST : INNER_COST);
    collection_charge(collection, page->charged);
    return page;
}

struct page *collection_new_page(struct collection *collection, uint8_t level)
{
    return adopt_page(collection, page_new(level));
}

static void release_row(struct collection *collection, struct engine_value *row, bool is_pinned)
{
    if (is_pinned) {
        engine_value_release(collection->engine, row);
    }
}

void collection_drop_page(struct collection *collection, struct page *page)
{
    release_row(collection, &page->row, page->is_pinned);
    collection_refund(collection, page->charged);
    list_remove(&page->link);
    /* The page may be cached if its bytes are current: the collection was not edited since the page
     * was read or saved. */
    if (page->cache_hash != 0 && page->saved_edits == collection->edits &&
        collection->err == Q_OK && collection->machine != NULL) {
        page_cache_put(collection->machine->caches, page);
    } else {
        page_free(page);
    }
}

/* ---- loading ---- */

/* Whether overlay marks can prove that a cached page is current, so that the commands of a batch
 * can share pages. That needs an engine that does not change while the overlay (the batch's pending
 * writes) has operations, which only holds while a replica applies log entries. */
static bool shares_pages(struct machine *machine)
{
    if (!machine->meter.is_in_entry || machine->meter.may_spill || machine->is_speculative ||
        machine->caches == NULL) {
        return false;
    }
    if (machine->overlay.epoch == 0) {
        machine->overlay.epoch = ++machine->caches->last_epoch;
    }
    return true;
}

int collection_read_row(struct collection *collection,
                        uint64_t number,
                        struct value *out_row,
                        struct overlay_mark *out_mark)
{
    *out_row = (struct value){0};
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    const struct bytes key = storage_key_page(room, collection->group, collection->id, number);
    if (collection->machine != NULL) {
        struct overlay_mark mark;
        const int err = row_read_marked(collection->machine, key, out_row, &mark);
        *out_mark = collection->shares_pages ? mark : *out_mark;
        return err;
    }
    const int err = engine_get_at(collection->engine, collection->snapshot, key, &out_row->pinned);
    out_row->exists = out_row->is_pinned = err == Q_OK;
    out_row->contents = out_row->pinned.bytes;
    return err == Q_ENOTFOUND ? Q_OK : err;
}

/* Returns a page's name in the page cache. The root of tree i has the number ~i. */
static uint64_t name_of(const struct collection *collection, uint64_t number)
{
    return number + (collection->id != 0
                         ? (collection->id << 20) + ((uint64_t)collection->group << 44)
                         : collection->machine->met_key.place);
}

/* As page_read, but through the page cache where that pays off. */
static struct page *decode_page(const struct collection *collection,
                                uint64_t number,
                                struct bytes bytes)
{
    const struct machine *machine = collection->machine;
    if (machine == NULL || (collection->id == 0 && bytes.size <= SMALL_ROOT_SIZE)) {
        return page_cache_read(NULL, 0, bytes);
    }
    return page_cache_read(machine->caches, name_of(collection, number), bytes);
}

/* Returns NULL if the page is malformed or the read failed. */
static struct page *read_page(struct collection *collection, uint64_t number)
{
    struct value row;
    struct overlay_mark mark = {0};
    note_error(collection, collection_read_row(collection, number, &row, &mark));
    struct page *page =
        collection->err == Q_OK ? decode_page(collection, number, row.contents) : NULL;
    if (page == NULL) {
        release_row(collection, &row.pinned, row.is_pinned);
        return NULL;
    }
    page->row = (struct engine_value){.bytes = row.contents, .pin = row.pinned.pin};
    page->is_pinned = row.is_pinned;
    page->origin = (struct page_origin){mark, collection->id, number};
    return page;
}

/* As read_page, but skips the read if the batch has read or written the row before. */
static struct page *load_page(struct collection *collection, uint64_t number)
{
    struct page *page = NULL;
    if (collection->shares_pages && collection->err == Q_OK) {
        page = page_cache_take_current(collection->machine, name_of(collection, number),
                                       collection->id, number);
        collection->machine->rows_read += page != NULL;
    }
    page = page != NULL ? page : read_page(collection, number);
    if (page == NULL) {
        return NULL;
    }
    if (collection->machine != NULL) {
        slice_charge(&collection->machine->slice, slice_cost_of_row(page->bytes.size));
    }
    page->number = number;
    return adopt_page(collection, page);
}

Q_FLATTEN Q_NOINLINE struct page *collection_child(struct collection *collection,
                                                   struct page *parent,
                                                   size_t index)
{
    struct child *child = &parent->children[index];
    if (child->page != NULL) {
        return child->page;
    }
    const uint64_t number = page_child_number(parent, index);
    collection->load_count++;
    struct page *page = load_page(collection, number);
    if (page == NULL || page->level + 1 != parent->level || page->entries != child->count) {
        note_error(collection, Q_ECORRUPT);
        return NULL;
    }
    child->page = page;
    parent->loaded_from = index < parent->loaded_from ? (uint8_t)index : parent->loaded_from;
    parent->loaded_end = index < parent->loaded_end ? parent->loaded_end : (uint8_t)(index + 1);
    return page;
}

/* Reads the sizes that follow the roots. */
Q_NOINLINE static void load_sizes(struct collection *collection, struct reader *r)
{
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree *tree = &collection->trees[i];
        if (!tree_is_in_key_row(tree)) {
            tree->bytes = page_varint_read(r);
            tree->unmeasured = page_varint_read(r);
            r->failed = r->failed || tree->unmeasured > tree->count;
        }
    }
}

Q_FLATTEN Q_NOINLINE static void load(struct collection *collection, struct bytes contents)
{
    struct reader r = reader_of(contents);
    collection->id = page_varint_read(&r);
    collection->last_page = page_varint_read(&r);
    const struct bytes header = read_bytes(&r, read_u8(&r));
    r.failed = r.failed || header.size > COLLECTION_HEADER_SIZE;
    if (!r.failed && header.size > 0) {
        memcpy(collection->header, header.data, header.size);
    }
    for (size_t i = 0; i < COLLECTION_TREES_MAX && !r.failed && reader_left(&r) > 0; i++) {
        struct tree *tree = &collection->trees[i];
        const struct bytes root = read_bytes(&r, page_varint_read(&r));
        if (root.size > 0) {
            struct page *page = decode_page(collection, ~i, root);
            tree->count = page != NULL ? page->entries : 0;
            tree->root = page != NULL ? adopt_page(collection, page) : NULL;
            r.failed = page == NULL || tree->count >> PAGE_NUMBER_BITS != 0;
            if (root.data[0] == 0) {
                tree->bytes = root.size - PAGE_HEADER_SIZE;
            } else {
                tree->unmeasured = tree->count;
            }
        }
    }
    if (!r.failed && reader_left(&r) > 0) {
        load_sizes(collection, &r);
    }
    note_error(collection, reader_is_done(&r) ? Q_OK : Q_ECORRUPT);
}

static void init_collection(struct collection *collection, struct engine *engine, group_id group)
{
    *collection = (struct collection){.engine = engine, .group = group};
    list_init(&collection->pages);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        collection->trees[i].collection = collection;
    }
}

void collection_open_new(struct collection *collection,
                         struct machine *machine,
                         struct bytes key,
                         uint8_t tag)
{
    init_collection(collection, machine->engine, machine->group);
    collection->machine = machine;
    collection->meter = machine->meter.limit != 0 ? &machine->meter : NULL;
    collection->key = key;
    collection->tag = tag;
    collection->replaces = true;
    collection->keeps_sizes = machine_eviction_policy(machine) != EVICTION_NONE;
    collection->shares_pages = shares_pages(machine);
}

void collection_open_value(struct collection *collection,
                           struct machine *machine,
                           struct bytes key,
                           uint8_t tag,
                           struct value *value)
{
    Q_CHECK(value_is_tree(tag) && (!value->exists || value->type == tag));
    collection_open_new(collection, machine, key, tag);
    collection->replaces = false;
    collection->row = *value;
    collection->exists = value->exists;
    collection->expires_ms = key_own_expiry(value->expires_ms, &value->field_times);
    collection->field_times = value->field_times;
    *value = (struct value){0};
    if (collection->exists) {
        load(collection, collection->row.contents);
    }
}

bool collection_open(struct collection *collection,
                     struct machine *machine,
                     struct bytes key,
                     uint8_t tag,
                     struct buf *reply)
{
    struct value value;
    const int err = value_read(machine, key, &value);
    const bool is_other = err == Q_OK && value.exists && value.type != tag;
    if (is_other) {
        reply_wrong_type(reply);
        value_release(machine, &value);
    }
    collection_open_value(collection, machine, key, tag, &value);
    note_error(collection, err);
    return !is_other && collection->err == Q_OK;
}

void collection_open_stored(struct collection *collection,
                            struct engine *engine,
                            struct engine_snapshot *snapshot,
                            group_id group,
                            struct bytes contents)
{
    init_collection(collection, engine, group);
    collection->snapshot = snapshot;
    collection->exists = true;
    load(collection, contents);
}

void collection_open_contents(struct collection *collection,
                              struct machine *machine,
                              struct bytes contents)
{
    collection_open_stored(collection, machine->engine, NULL, machine->group, contents);
    collection->machine = machine;
    collection->keeps_sizes = machine_eviction_policy(machine) != EVICTION_NONE;
}

Q_FLATTEN Q_NOINLINE int collection_close(struct collection *collection)
{
    const int err = collection->err;
    if (collection->engine == NULL) {
        return err;
    }
    for (struct list *link = list_first(&collection->pages); link != NULL;
         link = list_first(&collection->pages)) {
        collection_drop_page(collection, LIST_ITEM(link, struct page, link));
        if (collection->machine != NULL) {
            (void)slice_spend(&collection->machine->slice, SLICE_COST_LOOKUP); /* Frees them all. */
        }
    }
    collection_refund(collection, collection->charged);
    buf_deinit(&collection->freed);
    if (collection->machine != NULL) {
        value_release(collection->machine, &collection->row);
    }
    *collection = (struct collection){0};
    return err;
}

/* ---- saving ---- */

/* Writes the page into the overlay. */
static void put_page(struct collection *collection, struct page *page)
{
    struct overlay *overlay = &collection->machine->overlay;
    struct page_origin *origin = &page->origin;
    if (origin->mark.operation > 0 && origin->number == page->number &&
        origin->id == collection->id && overlay_is_current(overlay, &origin->mark)) {
        overlay_put_marked(overlay, &origin->mark, page->bytes);
    } else {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        overlay_put(overlay,
                    storage_key_page(room, collection->group, collection->id, page->number),
                    page->bytes);
    }
    *origin = (struct page_origin){overlay_mark_last(overlay), collection->id, page->number};
    origin->mark.epoch = collection->shares_pages ? origin->mark.epoch : 0;
}

static void write_page(struct collection *collection, struct page *page)
{
    struct machine *machine = collection->machine;
    if (collection->id == 0) {
        collection->id = ++machine->meta.layout.last_id;
    }
    if (page->number == 0) {
        const uint64_t last = collection->last_page;
        page->number = last == ONE_BYTE_NUMBER_MAX ? THREE_BYTE_NUMBER_MIN : last + 1;
        collection->last_page = page->number;
    }
    Q_CHECK(page->count > 0 && page->count <= PAGE_ITEMS_MAX);
    page->is_dirty = false;
    if (collection->spill_count == 0 && meter_fits(machine, page->bytes.size)) {
        /* An interrupted command is undone, so its pages need not be written. */
        if (slice_spend(&machine->slice, slice_cost_of_row(page->bytes.size))) {
            put_page(collection, page);
        } else {
            page->origin.mark.epoch = 0;
        }
        return;
    }
    page->origin.mark.epoch = 0;
    if (collection->spill_count > 0) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        collection_write_spilled(
            collection, storage_key_page(room, collection->group, collection->id, page->number),
            page->bytes);
    }
}

/* Returns the index of the first loaded child from `index` on; page->count if there is none. */
static size_t next_loaded(const struct page *page, size_t index)
{
    const size_t end = page->loaded_end < page->count ? page->loaded_end : page->count;
    for (index = index > page->loaded_from ? index : page->loaded_from; index < end; index++) {
        if (page->children[index].page != NULL) {
            return index;
        }
    }
    return page->count;
}

/* Writes the changed pages below `root`, children first, because a new page gets its number when it
 * is written. A parent is written only if a child's number or count has changed. */
static void write_below(struct collection *collection, struct page *root)
{
    struct step steps[PAGE_LEVELS_MAX];
    steps[0] = (struct step){root, 0};
    for (size_t depth = 1;;) {
        struct step *step = &steps[depth - 1];
        struct page *page = step->page;
        step->index = next_loaded(page, step->index);
        if (step->index < page->count) {
            steps[depth++] = (struct step){page->children[step->index].page, 0};
            continue;
        }
        if (--depth == 0) {
            return;
        }
        if (page->is_dirty || page->number == 0) {
            write_page(collection, page);
        }
        struct step *parent = &steps[depth - 1];
        page->entries = parent->page->children[parent->index].count;
        page->saved_edits = collection->edits;
        page_update_child(parent->page, parent->index++);
    }
}

/* Returns the number of trees up to and including the last one that has entries. */
static size_t trees_in_use(const struct collection *collection)
{
    size_t count = COLLECTION_TREES_MAX;
    while (count > 0 && collection->trees[count - 1].root == NULL) {
        count--;
    }
    return count;
}

Q_FLATTEN Q_NOINLINE void collection_write_trees(struct collection *collection)
{
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct page *root = collection->trees[i].root;
        if (root == NULL) {
            continue;
        }
        if (root->level > 0) {
            write_below(collection, root);
        }
        root->entries = collection->trees[i].count;
        root->saved_edits = collection->edits;
    }
}

/* Writes all but the key's row. Returns an upper bound of the size of that row's contents. */
static size_t write_rows(struct collection *collection)
{
    struct machine *machine = collection->machine;
    Q_CHECK(collection->err == Q_OK);
    machine->meta.layout.is_on = true;
    collection_write_trees(collection);
    machine->meter.has_saved_spill |= collection->spill_count > 0;
    if (buf_size(&collection->freed) > 0) {
        garbage_add(machine, collection->id, buf_bytes(&collection->freed));
        buf_clear(&collection->freed);
    }
    size_t size =
        (2 + 3 * COLLECTION_TREES_MAX) * PAGE_VARINT_SIZE_MAX + 1 + COLLECTION_HEADER_SIZE;
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        size += collection->trees[i].root != NULL ? collection->trees[i].root->bytes.size : 0;
    }
    return size;
}

/* Returns the size of the header without its trailing zeros. */
static size_t header_size_of(const struct collection *collection)
{
    uint64_t word = 0;
#pragma GCC unroll 8
    for (size_t size = COLLECTION_HEADER_SIZE; size > 0; size -= sizeof word) {
        memcpy(&word, collection->header + size - sizeof word, sizeof word);
        if (word != 0) {
            return size - (size_t)__builtin_clzll(word) / 8;
        }
    }
    return 0;
}

/* Lists the trees from `listed` on as empty, and appends the sizes of those that have pages. Does
 * nothing if no tree has pages. Returns the new end. */
Q_NOINLINE static uint8_t *encode_sizes(const struct collection *collection,
                                        size_t listed,
                                        uint8_t *end)
{
    uint8_t *const first = end + (COLLECTION_TREES_MAX - listed);
    uint8_t *at = first;
    memset(end, 0, COLLECTION_TREES_MAX - listed);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        const struct tree *tree = &collection->trees[i];
        if (!tree_is_in_key_row(tree)) {
            at = page_varint_put(page_varint_put(at, tree->bytes), tree->unmeasured);
        }
    }
    return at > first ? at : end;
}

/* `room` has the size that write_rows has returned. */
static struct bytes encode_contents(const struct collection *collection, uint8_t *room)
{
    uint8_t *at = page_varint_put(page_varint_put(room, collection->id), collection->last_page);
    *at = (uint8_t)header_size_of(collection);
    memcpy(at + 1, collection->header, COLLECTION_HEADER_SIZE);
    at += 1 + *at;
    const size_t trees = trees_in_use(collection);
    for (size_t i = 0; i < trees; i++) {
        const struct page *root = collection->trees[i].root;
        at = page_varint_put(at, root != NULL ? root->bytes.size : 0);
        if (root != NULL) {
            memcpy(at, root->bytes.data, root->bytes.size);
            at += root->bytes.size;
        }
    }
    at = collection->keeps_sizes ? encode_sizes(collection, trees, at) : at;
    return bytes_of(room, (size_t)(at - room));
}

void collection_write_pages(struct collection *collection, struct buf *out_contents)
{
    uint8_t *room = buf_reserve(out_contents, write_rows(collection));
    buf_added(out_contents, encode_contents(collection, room).size);
}

void collection_save(struct collection *collection)
{
    struct machine *machine = collection->machine;
    if (collection->err == Q_OK && collection->replaces) {
        note_error(collection, key_delete_one(machine, collection->key, NULL));
        collection->replaces = false;
        collection_spill_rest(collection);
    }
    if (collection->err != Q_OK) {
        return;
    }
    uint8_t usual[3 * PAGE_WEIGHT_MAX];
    const size_t size = write_rows(collection);
    uint8_t *large = size > sizeof usual ? heap_alloc_raw(size) : NULL;
    const struct bytes contents = encode_contents(collection, large != NULL ? large : usual);
    const bool stays = collection->keeps_empty || trees_in_use(collection) > 0;
    struct value *row = &collection->row;
    const struct field_times times = stays ? collection->field_times : (struct field_times){0};
    const uint64_t expires_ms = stays ? field_times_end(&times, collection->expires_ms) : 0;
    if (stays) {
        const struct value value = {
            .type = collection->tag, .contents = contents, .field_times = times};
        value_write_timed(machine, collection->key, row, &value, collection->expires_ms);
    } else if (collection->exists) {
        expiry_move(machine, collection->key, row->expires_ms, 0);
        field_expiry_move(machine, collection->key, row->field_times.due_ms, 0);
        key_row_delete(machine, collection->key);
    }
    collection->exists = stays;
    row->expires_ms = expires_ms;
    row->field_times = times;
    heap_free(large);
}

/* ---- whole collections ---- */

void collection_free_pages(struct collection *collection)
{
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        tree_remove_range(&collection->trees[i], 0, UINT64_MAX);
    }
    garbage_add(collection->machine, collection->id, buf_bytes(&collection->freed));
    buf_clear(&collection->freed);
}

int collection_discard(struct machine *machine, struct bytes contents)
{
    if (collection_id(contents) == 0) {
        return Q_OK;
    }
    struct collection collection;
    collection_open_contents(&collection, machine, contents);
    collection_free_pages(&collection);
    return collection_close(&collection);
}

uint64_t collection_id(struct bytes contents)
{
    struct reader r = reader_of(contents);
    return page_varint_read(&r);
}

/* Reads the contents up to the roots. */
static struct bytes read_header(struct reader *r)
{
    (void)page_varint_read(r); /* Skips the id. */
    (void)page_varint_read(r); /* Skips last_page. */
    return read_bytes(r, read_u8(r));
}

struct bytes collection_stored_header(struct bytes contents)
{
    struct reader r = reader_of(contents);
    return read_header(&r);
}

void collection_stored_sizes(struct bytes contents,
                             struct live_size out_sizes[COLLECTION_TREES_MAX])
{
    struct reader r = reader_of(contents);
    (void)read_header(&r); /* Skips it. */
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        const struct bytes root = read_bytes(&r, reader_left(&r) > 0 ? page_varint_read(&r) : 0);
        const bool has_entries = root.size > PAGE_HEADER_SIZE;
        const bool has_pages = has_entries && root.data[0] > 0;
        out_sizes[i] = (struct live_size){
            .bytes = has_entries && !has_pages ? root.size - PAGE_HEADER_SIZE : 0,
            .is_partial = has_pages};
    }
    for (size_t i = 0; i < COLLECTION_TREES_MAX && !r.failed && reader_left(&r) > 0; i++) {
        if (out_sizes[i].is_partial) {
            out_sizes[i].bytes = page_varint_read(&r);
            out_sizes[i].is_partial = page_varint_read(&r) > 0;
        }
    }
}

void collection_change_id(struct bytes contents, uint64_t id, struct buf *out)
{
    struct reader r = reader_of(contents);
    (void)page_varint_read(&r); /* Skips the old id. */
    page_varint_append(out, id);
    buf_append(out, read_bytes(&r, reader_left(&r)));
}
