/* Opening, saving and closing a collection: between its rows and its pages in memory. */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/collection/private.h"

#define COPIES_BLOCK_SIZE 1000

struct copies {
    struct copies *next;
    size_t left; /* The first so many bytes are free. */
    uint8_t data[];
};

static void fail(struct collection *collection, int err)
{
    collection->err = collection->err == Q_OK ? err : collection->err;
}

/* ---- memory ---- */

uint8_t *collection_copy(struct collection *collection, struct bytes bytes)
{
    struct copies *block = collection->copies;
    if (block == NULL || block->left < bytes.size) {
        const size_t size = bytes.size > COPIES_BLOCK_SIZE ? bytes.size : COPIES_BLOCK_SIZE;
        block = heap_alloc_raw(sizeof *block + size);
        block->next = collection->copies;
        block->left = size;
        collection->copies = block;
    }
    block->left -= bytes.size;
    if (bytes.size > 0) {
        memcpy(block->data + block->left, bytes.data, bytes.size);
    }
    return block->data + block->left;
}

struct page *collection_new_page(struct collection *collection, uint8_t level)
{
    struct page *page = heap_alloc(sizeof *page);
    page->level = level;
    list_init(&page->link);
    list_append(&collection->pages, &page->link);
    return page;
}

void collection_drop_page(struct collection *collection, struct page *page)
{
    if (page->is_pinned) {
        engine_value_release(collection->engine, &page->row);
    } else if (collection->snapshot != NULL) {
        heap_free(page->row.pin);
    }
    list_remove(&page->link);
    page_deinit(page);
    heap_free(page);
}

/* ---- loading ---- */

/* A snapshot is only read through iterators. The page gets a copy, which it owns as its pin. */
static int read_from_snapshot(struct collection *collection, uint64_t number, struct page *page)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_page(&from, collection->group, collection->id, number);
    storage_key_page(&to, collection->group, collection->id, number + 1);
    const struct engine_ops *ops = collection->engine->ops;
    struct engine_iterator *iterator = ops->iterator_new(
        collection->engine, collection->snapshot, storage_key_bytes(&from), storage_key_bytes(&to));
    if (ops->iterator_next(iterator) && ops->iterator_value(iterator).size > 0) {
        const struct bytes row = ops->iterator_value(iterator);
        page->row.pin = memcpy(heap_alloc_raw(row.size), row.data, row.size);
        page->row.bytes = bytes_of(page->row.pin, row.size);
    }
    const int err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    return err;
}

/* A missing row leaves page->row empty. */
static int read_row(struct collection *collection, uint64_t number, struct page *page)
{
    if (collection->snapshot != NULL) {
        return read_from_snapshot(collection, number, page);
    }
    struct storage_key key;
    storage_key_page(&key, collection->group, collection->id, number);
    if (collection->machine == NULL) {
        const int err = engine_get(collection->engine, storage_key_bytes(&key), &page->row);
        page->is_pinned = err == Q_OK;
        return err == Q_ENOTFOUND ? Q_ECORRUPT : err;
    }
    struct value value;
    const int err = row_read(collection->machine, storage_key_bytes(&key), &value);
    page->row = (struct engine_value){.bytes = value.contents, .pin = value.pinned.pin};
    page->is_pinned = value.is_pinned;
    return err;
}

struct page *collection_child(struct collection *collection, struct page *parent, size_t index)
{
    struct cell *cell = &parent->cells[index];
    if (cell->child != NULL) {
        return cell->child;
    }
    struct page *page = collection_new_page(collection, 0);
    fail(collection, read_row(collection, cell->number, page));
    if (collection->err != Q_OK || !page_decode(page, page->row.bytes) ||
        page->level + 1 != parent->level || page_entries(page) != cell->count) {
        fail(collection, Q_ECORRUPT);
        return NULL;
    }
    cell->child = page;
    return page;
}

static void load(struct collection *collection, struct bytes contents)
{
    struct reader r = reader_of(contents);
    collection->id = varint_read(&r);
    collection->last_page = varint_read(&r);
    const struct bytes header = read_bytes(&r, read_u8(&r));
    r.failed = r.failed || header.size > COLLECTION_HEADER_SIZE;
    if (!r.failed) {
        memcpy(collection->header, header.data, header.size);
    }
    for (size_t i = 0; i < COLLECTION_TREES_MAX && !r.failed && reader_left(&r) > 0; i++) {
        struct tree *tree = &collection->trees[i];
        const struct bytes root = read_bytes(&r, varint_read(&r));
        if (root.size > 0) {
            tree->root = collection_new_page(collection, 0);
            r.failed = !page_decode(tree->root, root);
            tree->count = page_entries(tree->root);
            r.failed = r.failed || tree->count >> PAGE_NUMBER_BITS != 0;
        }
    }
    fail(collection, reader_is_done(&r) ? Q_OK : Q_ECORRUPT);
}

static void init(struct collection *collection, struct engine *engine, group_id group)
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
    init(collection, machine->engine, machine->group);
    collection->machine = machine;
    collection->key = key;
    collection->tag = tag;
    collection->replaces = true;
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
    collection->expires_ms = value->expires_ms;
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
    fail(collection, err);
    return !is_other && collection->err == Q_OK;
}

void collection_open_stored(struct collection *collection,
                            struct engine *engine,
                            struct engine_snapshot *snapshot,
                            group_id group,
                            struct bytes contents)
{
    init(collection, engine, group);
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
}

int collection_close(struct collection *collection)
{
    const int err = collection->err;
    if (collection->engine == NULL) {
        return err;
    }
    for (struct list *link = list_first(&collection->pages); link != NULL;
         link = list_first(&collection->pages)) {
        collection_drop_page(collection, LIST_ITEM(link, struct page, link));
    }
    while (collection->copies != NULL) {
        struct copies *block = collection->copies;
        collection->copies = block->next;
        heap_free(block);
    }
    buf_deinit(&collection->freed);
    if (collection->machine != NULL) {
        value_release(collection->machine, &collection->row);
    }
    *collection = (struct collection){0};
    return err;
}

/* ---- saving ---- */

static void write_child(struct collection *collection, struct cell *cell, struct buf *scratch)
{
    struct machine *machine = collection->machine;
    if (collection->id == 0) {
        collection->id = ++machine->meta.layout.last_id;
    }
    if (cell->number == 0) {
        cell->number = ++collection->last_page;
    }
    struct storage_key key;
    storage_key_page(&key, collection->group, collection->id, cell->number);
    buf_clear(scratch);
    page_encode(cell->child, scratch);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(scratch));
    cell->child->is_dirty = false;
}

/* The first child from `index` on that is to be written; the count if there is none. */
static size_t next_unwritten(const struct page *page, size_t index)
{
    for (; page->level > 0 && index < page->count; index++) {
        const struct cell *cell = &page->cells[index];
        if (cell->child != NULL && (cell->child->is_dirty || cell->number == 0)) {
            return index;
        }
    }
    return page->count;
}

/* Children first: a new page gets its number when it is written. */
static void write_below(struct collection *collection, struct page *root, struct buf *scratch)
{
    struct step steps[PAGE_LEVELS_MAX];
    steps[0] = (struct step){root, 0};
    for (size_t depth = 1;;) {
        struct step *step = &steps[depth - 1];
        step->index = next_unwritten(step->page, step->index);
        if (step->index < step->page->count) {
            steps[depth++] = (struct step){step->page->cells[step->index].child, 0};
        } else if (--depth > 0) {
            step = &steps[depth - 1];
            write_child(collection, &step->page->cells[step->index++], scratch);
        } else {
            return;
        }
    }
}

/* Up to the last one that has entries. */
static size_t trees_in_use(const struct collection *collection)
{
    size_t count = COLLECTION_TREES_MAX;
    while (count > 0 && collection->trees[count - 1].root == NULL) {
        count--;
    }
    return count;
}

void collection_write_pages(struct collection *collection, struct buf *out_contents)
{
    struct machine *machine = collection->machine;
    struct buf *scratch = &machine->value;
    const size_t trees = trees_in_use(collection);
    Q_CHECK(collection->err == Q_OK);
    machine->meta.layout.is_on = true;
    for (size_t i = 0; i < trees; i++) {
        if (collection->trees[i].root != NULL) {
            write_below(collection, collection->trees[i].root, scratch);
        }
    }
    garbage_add(machine, collection->id, buf_bytes(&collection->freed));
    buf_clear(&collection->freed);
    size_t header_size = COLLECTION_HEADER_SIZE;
    while (header_size > 0 && collection->header[header_size - 1] == 0) {
        header_size--;
    }
    varint_append(out_contents, collection->id);
    varint_append(out_contents, collection->last_page);
    buf_append_uint(out_contents, header_size, 1);
    buf_append(out_contents, bytes_of(collection->header, header_size));
    for (size_t i = 0; i < trees; i++) {
        buf_clear(scratch);
        if (collection->trees[i].root != NULL) {
            page_encode(collection->trees[i].root, scratch);
        }
        varint_append(out_contents, buf_size(scratch));
        buf_append(out_contents, buf_bytes(scratch));
    }
}

void collection_save(struct collection *collection)
{
    struct machine *machine = collection->machine;
    if (collection->err == Q_OK && collection->replaces) {
        int64_t removed = 0;
        fail(collection, key_delete_one(machine, collection->key, &removed));
        collection->replaces = false;
    }
    if (collection->err != Q_OK) {
        return;
    }
    struct buf contents = {0};
    (void)buf_reserve(&contents, (size_t)2 * PAGE_WEIGHT_MAX);
    collection_write_pages(collection, &contents);
    const bool stays = collection->keeps_empty || trees_in_use(collection) > 0;
    const uint64_t expires_ms = stays ? collection->expires_ms : 0;
    expiry_move(machine, collection->key, collection->row.expires_ms, expires_ms);
    if (stays) {
        const struct value value = {.type = collection->tag, .contents = buf_bytes(&contents)};
        value_write_expiry(machine, collection->key, &value, expires_ms);
    } else if (collection->exists) {
        key_row_delete(machine, collection->key);
    }
    collection->exists = stays;
    collection->row.expires_ms = expires_ms;
    buf_deinit(&contents);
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
    return varint_read(&r);
}

void collection_change_id(struct bytes contents, uint64_t id, struct buf *out)
{
    struct reader r = reader_of(contents);
    (void)varint_read(&r); /* The old one. */
    varint_append(out, id);
    buf_append(out, read_bytes(&r, reader_left(&r)));
}
