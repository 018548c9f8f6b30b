/* Copies a range of slots to other shards while clients use its keys; slot_copy.h has the design.
 *
 * The range is scanned once. A row written after the scan has passed it is *dirty* and is sent
 * again. A *deferred* row is sent only once the range is frozen against writes. An *orphan* is a
 * collection whose key has gone.
 */
#include "db/machine/migration/slot_copy.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/hash_table.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"
#include "db/machine/migration/copy_format.h"
#include "db/machine/migration/slot_copy_state.h"

/* The work, in bytes, of reading a row that is not sent. */
#define VISIT_SIZE 32
/* Up to this page number, a collection is read and deleted page by page and not as a range. */
#define FEW_PAGES 127
/* The range also ends with the slot in which the deferred rows reach this size. */
#define DEFERRED_SIZE_MAX ((size_t)256 * 1024)
/* SLOT_COPY_DIRTY_ROWS_MAX with the tiny pages of tests (machine.purge_max). */
#define TINY_DIRTY_ROWS_MAX 16

/* ---- hash tables ---- */

static struct tracked_row *row_at(struct list *link)
{
    return LIST_ITEM(link, struct tracked_row, link);
}

static struct tracked_tree *tree_of(struct list *link)
{
    return LIST_ITEM(link, struct tracked_tree, link);
}

static void release_row(struct slot_copy *copy, struct tracked_row *row)
{
    if (row->tree == NULL && list_is_empty(&row->link)) {
        hash_table_remove(&copy->rows, &row->entry);
        heap_free(row);
    }
}

/* Each entry is the first member of its allocation. */
static void free_table(struct hash_table *table)
{
    size_t place = 0;
    struct hash_entry *at = hash_table_next_chain(table, &place);
    while (at != NULL) {
        struct hash_entry *next = at->next;
        heap_free(at);
        place += next == NULL;
        at = next != NULL ? next : hash_table_next_chain(table, &place);
    }
    hash_table_deinit(table);
}

/* ---- records ---- */

static void note_error(struct slot_copy *copy, int err)
{
    copy->err = copy->err == Q_OK ? err : copy->err;
}

static bool has_budget(const struct slot_copy *copy)
{
    return copy->work < copy->work_end && copy->err == Q_OK;
}

static void emit(struct slot_copy *copy, uint16_t target, struct copy_record record)
{
    struct buf *out = &copy->records[target];
    const size_t before = buf_size(out);
    copy_record_append(out, &record);
    copy->status.produced += buf_size(out) - before;
    copy->work += buf_size(out) - before;
}

static void emit_page(struct slot_copy *copy,
                      struct tracked_tree *tree,
                      uint64_t number,
                      struct bytes page)
{
    uint8_t name[sizeof number];
    struct writer w = writer_of(name, sizeof name);
    write_u64(&w, number);
    emit(copy, tree->target,
         (struct copy_record){COPY_PAGE, tree->number, bytes_of(name, sizeof name), page});
    tree->last_sent = number > tree->last_sent ? number : tree->last_sent;
}

static void emit_row(struct slot_copy *copy, uint16_t target, struct bytes name, struct bytes value)
{
    const struct bytes rest = bytes_of(name.data + sizeof(group_id), name.size - sizeof(group_id));
    emit(copy, target, (struct copy_record){COPY_ROW, 0, rest, value});
}

/* A request id names only its slot, so it goes to every shard that may get keys of that slot. */
static void emit_id(struct slot_copy *copy, struct bytes name, struct bytes value)
{
    const struct placement *after = &copy->ownership.tables->after;
    const uint32_t only = copy->ownership.tables->has_whole_slots
                              ? after->points[placement_place_of(after, slot_of_row(name))].index
                              : NO_TARGET;
    for (uint16_t target = 0; target < copy->target_count; target++) {
        if (copy->is_target[target] && (only == NO_TARGET || only == target)) {
            emit_row(copy, target, name, value);
        }
    }
}

/* ---- collections ---- */

static void disown_tree(struct slot_copy *copy, struct tracked_tree *tree)
{
    if (tree != NULL && tree->owner != NULL) {
        tree->owner->tree = NULL;
        tree->owner = NULL;
        list_remove(&tree->link);
        list_append(&copy->orphans, &tree->link);
    }
}

static void drop_orphan(struct slot_copy *copy, struct tracked_tree *tree)
{
    copy->status.resent += tree->scanned_size;
    if (tree->last_sent > FEW_PAGES) {
        emit(copy, tree->target,
             (struct copy_record){.kind = COPY_DROP, .collection = tree->number});
    } else {
        for (uint64_t number = 1; number <= tree->last_sent; number++) {
            emit_page(copy, tree, number, bytes_of(NULL, 0));
        }
    }
    list_remove(&tree->link);
    hash_table_remove(&copy->trees, &tree->entry);
    heap_free(tree);
}

/* Associates the key with the collection in `contents`, which a RENAME may have taken from another
 * key. */
static void adopt_tree(struct slot_copy *copy,
                       struct tracked_row *row,
                       uint16_t target,
                       struct bytes contents)
{
    struct reader r = reader_of(contents);
    const uint64_t id = page_varint_read(&r);
    struct tracked_tree *tree = find_tree(copy, id);
    disown_tree(copy, tree);
    if (tree != NULL && tree->target != target) {
        drop_orphan(copy, tree);
        tree = NULL;
    }
    if (tree == NULL) {
        tree = heap_alloc(sizeof *tree);
        *tree = (struct tracked_tree){.id = id,
                                      .scan_from = 1,
                                      .scan_end = page_varint_read(&r) + 1,
                                      .number = ++copy->tree_count,
                                      .target = target};
        list_init(&tree->link);
        hash_table_add(&copy->trees, &tree->entry, hash_of_id(id));
    }
    list_remove(&tree->link);
    if (tree->scan_from < tree->scan_end) {
        list_append(&copy->unscanned, &tree->link);
    }
    tree->owner = row;
    row->tree = tree;
}

static void scan_page_range(struct slot_copy *copy, struct tracked_tree *tree)
{
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const struct engine_ops *ops = copy->engine->ops;
    struct engine_iterator *iterator = ops->iterator_new(
        copy->engine, NULL, storage_key_page(rooms[0], copy->group, tree->id, tree->scan_from),
        storage_key_page(rooms[1], copy->group, tree->id, tree->scan_end));
    while (tree->scan_from < tree->scan_end && has_budget(copy)) {
        uint64_t id = 0;
        uint64_t number = tree->scan_end - 1;
        if (ops->iterator_next(iterator) &&
            storage_key_page_split(ops->iterator_key(iterator), &id, &number)) {
            emit_page(copy, tree, number, ops->iterator_value(iterator));
        }
        tree->scan_from = number + 1;
    }
    note_error(copy, ops->iterator_error(iterator));
    ops->iterator_free(iterator);
}

static void scan_pages(struct slot_copy *copy, struct tracked_tree *tree)
{
    const uint64_t before = copy->status.produced;
    if (tree->scan_end > FEW_PAGES + 1) {
        scan_page_range(copy, tree);
    }
    for (; tree->scan_from < tree->scan_end && has_budget(copy); tree->scan_from++) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        struct engine_value page;
        const int err = engine_get(
            copy->engine, storage_key_page(room, copy->group, tree->id, tree->scan_from), &page);
        if (err == Q_OK) {
            emit_page(copy, tree, tree->scan_from, page.bytes);
            engine_value_release(copy->engine, &page);
        }
        note_error(copy, err == Q_ENOTFOUND ? Q_OK : err);
    }
    tree->scanned_size += copy->status.produced - before;
    if (tree->scan_from == tree->scan_end) {
        list_remove(&tree->link);
    }
}

/* Sends or defers the row of a key that moves. An empty row means that the key is gone. */
static void copy_key(struct slot_copy *copy, struct tracked_row *row, struct bytes stored)
{
    const struct bytes key = key_of_row(name_of(row));
    const uint16_t target = target_of(copy, key);
    const struct value value = value_of_row(stored);
    if (!value.exists && stored.size > 0) {
        note_error(copy, Q_ECORRUPT);
        return;
    }
    disown_tree(copy, row->tree);
    if (value_is_tree(value.type) && collection_id(value.contents) != 0) {
        adopt_tree(copy, row, target, value.contents);
    }
    const bool has_elements = value_has_elements(value.type);
    if (copy->phase < PHASE_DEFERRED &&
        (has_elements || (row->tree != NULL && value.expires_ms != 0))) {
        const uint64_t elements = has_elements ? value_extent(value.type, value.contents).count : 0;
        copy->deferred_size += row->name_size + stored.size + elements * 2 * VISIT_SIZE;
        list_append(&copy->deferred, &row->link);
        return;
    }
    emit(copy, target,
         (struct copy_record){COPY_KEY, row->tree != NULL ? row->tree->number : 0, key, stored});
}

/* Sends the newest value of a dirty or deferred row. */
static void resend_row(struct slot_copy *copy, struct tracked_row *row)
{
    const uint64_t before = copy->status.produced;
    list_remove(&row->link);
    copy->status.dirty_count -= row->dirty_size > 0;
    copy->status.dirty_size -= row->dirty_size;
    row->dirty_size = 0;
    copy->work += VISIT_SIZE;
    struct value value;
    note_error(copy, row_read(copy->machine, name_of(row), &value));
    const struct bytes contents = value.exists ? value.contents : bytes_of_text("");
    uint64_t id = 0;
    uint64_t number = 0;
    if (storage_key_page_split(name_of(row), &id, &number)) {
        struct tracked_tree *tree = find_tree(copy, id);
        if (tree != NULL) {
            Q_MARK(SLOT_COPY_PAGE_RESENT);
            emit_page(copy, tree, number, contents);
        }
    } else if (row->name[sizeof(group_id)] == SPACE_KEY) {
        copy_key(copy, row, contents);
    } else if (value.exists) {
        emit_id(copy, name_of(row), contents);
    }
    copy->status.resent += copy->status.produced - before;
    value_release(copy->machine, &value);
    release_row(copy, row);
}

/* ---- scanning the range ---- */

static void set_end(struct slot_copy *copy, uint16_t end)
{
    copy->status.end = end;
    copy->status.is_end_final = true;
    migration_takers(&copy->ownership, copy->status.from, end, copy->is_target);
}

/* Extends the range to include `slot`. Returns false if the range ends before that slot. */
static bool extend_to(struct slot_copy *copy, uint16_t slot)
{
    struct slot_copy_status *status = &copy->status;
    if (slot < status->end) {
        return true;
    }
    if (status->produced >= copy->size_max || copy->deferred_size >= DEFERRED_SIZE_MAX) {
        set_end(copy, slot);
        return false;
    }
    status->end = (uint16_t)(slot + 1);
    return true;
}

static void visit(struct slot_copy *copy, enum space space, struct bytes name, struct bytes value)
{
    struct bytes key;
    if (space == SPACE_ID) {
        emit_id(copy, name, value);
    } else if (space == SPACE_ELEMENT) {
        if (storage_key_element_split(name, &key) && target_of(copy, key) != NO_TARGET) {
            emit_row(copy, target_of(copy, key), name, value);
        }
    } else if (target_of(copy, key_of_row(name)) != NO_TARGET) {
        struct tracked_row *row = find_or_add_row(copy, name);
        copy->work += copy->key_work;
        copy_key(copy, row, value);
        if (row->tree != NULL) {
            scan_pages(copy, row->tree);
        }
        release_row(copy, row);
    } else {
        copy->work += value.size / VISIT_SIZE; /* Reading a key that stays takes time, too. */
    }
}

static void skip_staying_slots(struct slot_copy *copy)
{
    const uint16_t slot = slot_of_row(storage_key_bytes(&copy->cursor));
    const uint16_t end = copy->status.is_end_final ? copy->status.end : SLOT_COUNT;
    const uint16_t next = slot_ownership_next_leaving(&copy->ownership, slot);
    if (next > slot && slot + 1 < end) {
        storage_key_slot(&copy->cursor, copy->group, SPACE_KEY,
                         next < end ? next : (uint16_t)(end - 1));
    }
}

/* Continues the scan from the cursor. Returns true at the end of the range. */
static bool scan_space(struct slot_copy *copy, enum space space)
{
    struct storage_key to;
    storage_key_slot(&to, copy->group, space,
                     copy->status.is_end_final ? copy->status.end : SLOT_COUNT);
    const struct engine_ops *ops = copy->engine->ops;
    struct engine_iterator *iterator = ops->iterator_new(
        copy->engine, NULL, storage_key_bytes(&copy->cursor), storage_key_bytes(&to));
    while (has_budget(copy) && ops->iterator_next(iterator) &&
           extend_to(copy, slot_of_row(ops->iterator_key(iterator)))) {
        const struct bytes name = ops->iterator_key(iterator);
        Q_CHECK(name.size < sizeof copy->cursor.data);
        memcpy(copy->cursor.data, name.data, name.size);
        copy->cursor.data[name.size] = 0;
        copy->cursor.size = name.size + 1;
        visit(copy, space, name, ops->iterator_value(iterator));
        copy->work += VISIT_SIZE;
    }
    note_error(copy, ops->iterator_error(iterator));
    ops->iterator_free(iterator);
    if (has_budget(copy) && !copy->status.is_end_final) {
        set_end(copy, SLOT_COUNT);
    }
    return has_budget(copy);
}

/* ---- pages that await their deletion ---- */

static struct tracked_tree *tree_of_garbage(const struct slot_copy *copy, struct reader *row)
{
    return find_tree(copy, read_u64(row));
}

/* Collects the references to pages that await deletion. The targets have these pages too, and from
 * now on will not hear of their deletion here. */
static void collect_garbage(struct slot_copy *copy)
{
    struct machine *machine = copy->machine;
    for (uint64_t i = 0; copy->trees.count > 0 && i < machine->meta.layout.garbage_rows; i++) {
        struct storage_key key;
        storage_key_garbage(&key, machine->group, i);
        struct value row;
        note_error(copy, row_read(machine, storage_key_bytes(&key), &row));
        struct reader r = reader_of(row.contents);
        if (tree_of_garbage(copy, &r) != NULL) {
            buf_append_sized(&copy->garbage, row.contents);
        }
        value_release(machine, &row);
    }
}

static void emit_garbage(struct slot_copy *copy)
{
    struct reader all = reader_of(buf_bytes(&copy->garbage));
    while (reader_left(&all) > 0 && has_budget(copy)) {
        struct reader r = reader_of(read_sized(&all));
        const struct tracked_tree *tree = tree_of_garbage(copy, &r);
        if (tree != NULL) {
            emit(copy, tree->target,
                 (struct copy_record){.kind = COPY_GARBAGE,
                                      .collection = tree->number,
                                      .value = read_bytes(&r, reader_left(&r))});
        }
    }
    copy->status.is_complete = reader_left(&all) == 0;
    buf_trim(&copy->garbage, buf_size(&copy->garbage) - reader_left(&all));
}

/* ---- steps ---- */

static void enter_phase(struct slot_copy *copy, enum phase phase, enum space space)
{
    copy->phase = phase;
    storage_key_slot(&copy->cursor, copy->group, space, copy->status.from);
}

/* Sends one change. Keys come before orphans, which a renamed key may adopt. Returns false if
 * nothing is dirty. */
static bool send_change(struct slot_copy *copy)
{
    if (!list_is_empty(&copy->dirty_keys)) {
        resend_row(copy, row_at(copy->dirty_keys.next));
    } else if (!list_is_empty(&copy->orphans)) {
        drop_orphan(copy, tree_of(copy->orphans.next));
    } else if (!list_is_empty(&copy->dirty_rows)) {
        resend_row(copy, row_at(copy->dirty_rows.next));
    } else {
        return false;
    }
    return true;
}

/* Does one step. Returns false if there is nothing to do now. */
static bool advance_copy(struct slot_copy *copy, bool is_frozen)
{
    if (copy->status.dirty_count >
        (copy->machine->purge_max > 0 ? TINY_DIRTY_ROWS_MAX : SLOT_COPY_DIRTY_ROWS_MAX)) {
        return send_change(copy);
    }
    if (slot_copy_needs_scan(copy)) {
        return false;
    }
    if (!list_is_empty(&copy->unscanned)) {
        scan_pages(copy, tree_of(copy->unscanned.next));
        return true;
    }
    if (send_change(copy)) {
        return true;
    }
    switch (copy->phase) {
    case PHASE_KEYS:
    case PHASE_IDS: return false;
    case PHASE_CHANGES:
        if (is_frozen) {
            collect_garbage(copy);
            copy->phase = PHASE_DEFERRED;
        }
        return is_frozen;
    case PHASE_DEFERRED:
        if (list_is_empty(&copy->deferred)) {
            enter_phase(copy, PHASE_ELEMENTS, SPACE_ELEMENT);
        } else {
            resend_row(copy, row_at(copy->deferred.next));
        }
        break;
    case PHASE_ELEMENTS:
        if (copy->machine->meta.list_count == 0 || scan_space(copy, SPACE_ELEMENT)) {
            copy->phase = PHASE_GARBAGE;
        }
        break;
    case PHASE_GARBAGE: emit_garbage(copy); break;
    }
    return !copy->status.is_complete;
}

struct slot_copy *slot_copy_new(struct machine *machine, uint16_t end, size_t size_max)
{
    const struct slot_ownership *ownership = &machine->ownership;
    Q_CHECK(machine->slot_copy == NULL && size_max > 0 && (end == 0 || end > ownership->passed));
    struct slot_copy *copy = heap_alloc(sizeof *copy);
    copy->machine = machine;
    copy->group = machine->group;
    slot_ownership_copy(&copy->ownership, ownership);
    copy->status.from = ownership->passed;
    copy->status.end = (uint16_t)(ownership->passed + 1);
    copy->size_max = size_max;
    copy->target_count = (uint16_t)ownership->tables->after.shard_count;
    copy->records = heap_alloc(copy->target_count * sizeof *copy->records);
    copy->is_target = heap_alloc(copy->target_count * sizeof *copy->is_target);
    copy->rows.buckets_min = 64;
    list_init(&copy->dirty_keys);
    list_init(&copy->dirty_rows);
    list_init(&copy->deferred);
    list_init(&copy->unscanned);
    list_init(&copy->orphans);
    enter_phase(copy, PHASE_KEYS, SPACE_KEY);
    if (end != 0) {
        set_end(copy, end);
    }
    machine->slot_copy = copy;
    return copy;
}

void slot_copy_free(struct slot_copy *copy)
{
    if (copy == NULL) {
        return;
    }
    copy->machine->slot_copy = NULL;
    free_table(&copy->rows);
    free_table(&copy->trees);
    for (size_t i = 0; i < copy->target_count; i++) {
        buf_deinit(&copy->records[i]);
    }
    buf_deinit(&copy->garbage);
    buf_deinit(&copy->writes);
    slot_ownership_deinit(&copy->ownership);
    heap_free(copy->records);
    heap_free(copy->is_target);
    heap_free(copy);
}

const struct slot_copy_status *slot_copy_status(const struct slot_copy *copy)
{
    return copy->is_scanning ? &copy->status_before : &copy->status;
}

bool slot_copy_has_target(const struct slot_copy *copy, uint16_t target)
{
    return copy->is_target[target];
}

struct buf *slot_copy_records(struct slot_copy *copy, uint16_t target)
{
    return &copy->records[target];
}

static int end_work(struct slot_copy *copy)
{
    copy->status.is_scanned = copy->phase >= PHASE_CHANGES && list_is_empty(&copy->unscanned);
    return copy->err;
}

int slot_copy_produce(struct slot_copy *copy, size_t size, bool is_frozen)
{
    Q_CHECK(copy->machine->overlay.operation_count == 0 && !copy->status.is_broken &&
            !copy->is_scanning);
    copy->engine = copy->machine->engine;
    copy->work_end = copy->work + size;
    while (has_budget(copy) && advance_copy(copy, is_frozen)) {
    }
    return end_work(copy);
}

/* A small collection that appears after the scan of the keys has just been written, so it is in
 * memory and needs no scan. */
bool slot_copy_needs_scan(const struct slot_copy *copy)
{
    return copy->phase < PHASE_CHANGES || (!list_is_empty(&copy->unscanned) &&
                                           tree_of(copy->unscanned.next)->scan_end > FEW_PAGES + 1);
}

void slot_copy_begin_scan(struct slot_copy *copy)
{
    Q_CHECK(copy->machine->overlay.operation_count == 0 && !copy->is_scanning);
    copy->status_before = copy->status;
    copy->is_scanning = true;
}

int slot_copy_scan(struct slot_copy *copy, struct engine *view, size_t size, size_t keys_max)
{
    copy->key_work = size / keys_max;
    copy->engine = view;
    copy->work_end = copy->work + size;
    while (slot_copy_needs_scan(copy) && has_budget(copy)) {
        if (!list_is_empty(&copy->unscanned)) {
            scan_pages(copy, tree_of(copy->unscanned.next));
        } else if (copy->phase == PHASE_KEYS) {
            skip_staying_slots(copy);
            if (scan_space(copy, SPACE_KEY)) {
                enter_phase(copy, PHASE_IDS, SPACE_ID);
            }
        } else if (scan_space(copy, SPACE_ID)) {
            enter_phase(copy, PHASE_CHANGES, SPACE_END);
        }
    }
    return end_work(copy);
}
