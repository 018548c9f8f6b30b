#include "db/types/list/list_store.h"

#include "base/err.h"
#include "db/old_data/elements.h"
#include "db/types/work.h"

#define SEQ_MIDDLE ((uint64_t)1 << 63)

/* In the row layout of release 0.1.0, the key's row holds {count, head, tail}. */
static bool list_size(struct bytes contents, struct extent *out_extent)
{
    struct reader r = reader_of(contents);
    out_extent->count = read_u64(&r);
    out_extent->from = read_u64(&r);
    out_extent->end = read_u64(&r);
    return reader_is_done(&r) && out_extent->end - out_extent->from == out_extent->count;
}

static struct bytes list_dump(struct reader *row)
{
    return read_bytes(row, reader_left(row));
}

static struct bytes list_dump_entry(const struct tree_entry *entry,
                                    size_t part,
                                    struct buf *scratch)
{
    (void)part;
    (void)scratch;
    return entry->value;
}

const struct type type_list = {.tag = VALUE_LIST,
                               .tree_tag = VALUE_LIST_TREE,
                               .name = "list",
                               .encoding = "quicklist",
                               .scan_flag = REQUEST_SCAN_LIST,
                               .record = RECORD_LIST,
                               .size = list_size,
                               .dump = list_dump,
                               .dump_entry = list_dump_entry,
                               .dump_width = 1,
                               .restore = "RPUSH"};

static void note_error(struct list_store *list, int err)
{
    list->collection.err = list->collection.err == Q_OK ? err : list->collection.err;
}

static void open_rows(struct list_store *list, const struct value *value)
{
    struct extent extent = {.from = SEQ_MIDDLE, .end = SEQ_MIDDLE};
    if (value->type == VALUE_LIST && !list_size(value->contents, &extent)) {
        note_error(list, Q_ECORRUPT);
    }
    list->has_rows = true;
    list->head = extent.from;
    list->tail = extent.end;
    list->count_read = extent.count;
    list->collection.expires_ms = value->expires_ms;
}

bool list_store_open(struct list_store *list,
                     struct machine *machine,
                     struct bytes key,
                     uint32_t flags,
                     struct buf *reply)
{
    *list = (struct list_store){.machine = machine, .key = key};
    struct value value;
    list->collection.err = value_read(machine, key, &value);
    if (list->collection.err != Q_OK) {
        return false;
    }
    list->exists = value.exists;
    const bool is_empty =
        !value.exists || (value.contents.size == 0 && (flags & REQUEST_EMPTY_LIST) != 0);
    bool is_list = true;
    if (value.type == VALUE_LIST || (is_empty && !machine_has_trees(machine))) {
        open_rows(list, &value);
    } else if (value.type == VALUE_LIST_TREE || !value.exists) {
        collection_open_value(&list->collection, machine, key, VALUE_LIST_TREE, &value);
    } else if (is_empty) {
        collection_open_new(&list->collection, machine, key, VALUE_LIST_TREE);
        list->collection.expires_ms = value.expires_ms;
    } else {
        reply_wrong_type(reply);
        is_list = false;
    }
    value_release(machine, &value);
    return is_list && list->collection.err == Q_OK;
}

void list_store_save(struct list_store *list)
{
    if (!list->has_rows) {
        collection_save(&list->collection);
        return;
    }
    if (list->collection.err != Q_OK) {
        return;
    }
    uint8_t contents[24];
    struct writer w = writer_of(contents, sizeof contents);
    write_u64(&w, list->tail - list->head);
    write_u64(&w, list->head);
    write_u64(&w, list->tail);
    const struct value value = {.type = VALUE_LIST,
                                .contents = bytes_of(contents, sizeof contents),
                                .expires_ms = list->collection.expires_ms};
    collection_write(list->machine, list->key, &value, list->count_read);
}

int list_store_close(struct list_store *list)
{
    value_release(list->machine, &list->row);
    return collection_close(&list->collection);
}

uint64_t list_store_count(const struct list_store *list)
{
    if (!list->has_rows) {
        return tree_count(&list->collection.trees[0]);
    }
    return list->collection.err == Q_OK ? list->tail - list->head : 0;
}

bool list_store_at(struct list_store *list, uint64_t index, struct bytes *out_element)
{
    if (!list->has_rows) {
        struct tree_entry entry = {0};
        const bool is_there = tree_at(&list->collection.trees[0], index, &entry);
        *out_element = entry.value;
        return is_there;
    }
    if (index >= list_store_count(list)) {
        return false;
    }
    value_release(list->machine, &list->row);
    note_error(list, element_read(list->machine, list->key, list->head + index, &list->row));
    note_error(list, list->row.exists ? Q_OK : Q_ECORRUPT);
    *out_element = list->row.contents;
    return list->row.exists;
}

void list_store_print(
    struct list_store *list, uint64_t from, uint64_t end, size_t size_max, struct buf *reply)
{
    const size_t limit = buf_size(reply) + size_max;
    struct bytes element;
    uint64_t index = from;
    if (!list->has_rows) {
        while (index < end && buf_size(reply) <= limit && list_store_at(list, index++, &element)) {
            reply_bulk(reply, element);
        }
        return;
    }
    struct element_walk walk;
    uint64_t seq = 0;
    element_walk_begin(&walk, list->machine, list->key, list->head + from, list->head + end);
    for (; buf_size(reply) <= limit && element_walk_next(&walk, &seq, &element); index++) {
        reply_bulk(reply, element);
    }
    note_error(list, element_walk_end(&walk));
    note_error(list, index == end || buf_size(reply) > limit ? Q_OK : Q_ECORRUPT);
}

void list_store_push(struct list_store *list, enum list_end end, struct bytes element)
{
    struct tree *tree = &list->collection.trees[0];
    if (list->has_rows) {
        const uint64_t seq = end == LIST_RIGHT ? list->tail++ : --list->head;
        element_put(list->machine, list->key, seq, element);
    } else {
        tree_insert_at(tree, end == LIST_RIGHT ? tree_count(tree) : 0, element);
    }
}

void list_store_drop(struct list_store *list, enum list_end end, uint64_t count)
{
    const uint64_t length = list_store_count(list);
    const uint64_t dropped = count < length ? count : length;
    if (!list->has_rows) {
        const uint64_t from = end == LIST_RIGHT ? length - dropped : 0;
        tree_remove_range(&list->collection.trees[0], from, from + dropped);
        return;
    }
    for (uint64_t i = 0; i < dropped; i++) {
        element_delete(list->machine, list->key, end == LIST_RIGHT ? --list->tail : list->head++);
    }
}

void list_store_set(struct list_store *list, uint64_t index, struct bytes element)
{
    if (list->has_rows) {
        element_put(list->machine, list->key, list->head + index, element);
    } else {
        tree_set_at(&list->collection.trees[0], index, element);
    }
}

void list_store_trim(struct list_store *list, uint64_t from, uint64_t end)
{
    struct tree *tree = &list->collection.trees[0];
    if (!list->has_rows) {
        tree_remove_range(tree, end, tree_count(tree));
        tree_remove_range(tree, 0, from);
        return;
    }
    elements_delete_part(list->machine, list->key, list->head, list->head + from);
    elements_delete_part(list->machine, list->key, list->head + end, list->tail);
    list->tail = list->head + end;
    list->head += from;
}

struct tree *list_store_tree(struct list_store *list, struct work *work)
{
    struct tree *tree = &list->collection.trees[0];
    if (!list->has_rows || list->collection.err != Q_OK) {
        return tree;
    }
    const uint64_t expires_ms = list->collection.expires_ms;
    collection_open_new(&list->collection, list->machine, list->key, VALUE_LIST_TREE);
    list->collection.expires_ms = expires_ms;
    list->has_rows = false;
    struct element_walk walk;
    struct bytes element;
    uint64_t seq = 0;
    element_walk_begin(&walk, list->machine, list->key, list->head, list->tail);
    while (element_walk_next(&walk, &seq, &element) && work_write(work, element.size)) {
        tree_insert_at(tree, tree_count(tree), element);
    }
    note_error(list, element_walk_end(&walk));
    if (work_is_spent(work)) {
        return NULL;
    }
    note_error(list, tree_count(tree) == list->tail - list->head ? Q_OK : Q_ECORRUPT);
    return tree;
}
