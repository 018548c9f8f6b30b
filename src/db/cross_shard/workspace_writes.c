/* Divides what a cross-shard transaction has written in its workspace into one write set for each
 * shard.
 *
 * For a collection that stays in its shard, only the changed pages are sent. For one that is new,
 * or was renamed into another shard, all pages are sent, unless it is large (workspace_transfer.c).
 */
#include "base/array.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/collection/rows.h"
#include "db/command.h"
#include "db/cross_shard/workspace_group.h"
#include "db/cross_shard/workspace_private.h"
#include "db/keys/slot_set.h"
#include "db/machine/notify.h"
#include "db/pubsub/logged_messages.h"

#include <stdlib.h>

/* A page that was written, or a row of the garbage stack. */
struct page_write {
    uint64_t id;
    uint64_t number; /* Page number; 0 = a row of the garbage stack. */
    size_t order;
    struct bytes bytes;
};

struct collector {
    struct workspace *workspace;
    struct machine *machine;
    struct page_write *writes; /* Owned; sorted by id. */
    size_t write_count;
    struct buf row;
    struct buf pages;
    struct buf garbage;
    struct bytes request_id; /* Empty = the run has written no row for a request id. */
};

/* Whether operation `i` of the overlay is the last one on its row. */
static bool is_final(const struct overlay *overlay, size_t i, uint16_t *out_tag)
{
    return overlay->operations[i].kind != ENGINE_DELETE_RANGE && overlay_tag(overlay, i, out_tag);
}

static int compare_writes(const void *a, const void *b)
{
    const struct page_write *left = a;
    const struct page_write *right = b;
    if (left->id != right->id) {
        return left->id < right->id ? -1 : 1;
    }
    return left->order < right->order ? -1 : 1;
}

/* The collection's id in a key's row; 0 = it has no pages. */
static uint64_t id_in_row(struct bytes row, struct bytes *out_contents)
{
    const struct value value = value_of_row(row);
    *out_contents = value.contents;
    return value.exists && value_is_tree(value.type) ? collection_id(value.contents) : 0;
}

/* Returns the key that the collection `id` was loaded with, if that is in the same shard as `key`;
 * else NULL. */
static struct workspace_key *origin_of(const struct workspace *workspace,
                                       const struct workspace_key *key,
                                       uint64_t id)
{
    struct workspace_key *origin = id - 1 < workspace->key_count ? workspace->keys[id - 1] : NULL;
    return origin != NULL && origin->shard == key->shard ? origin : NULL;
}

/* Notes the pages that were written or freed, and the collections that stay where they are. */
static void note_changed_pages(struct collector *collector, size_t first)
{
    const struct overlay *overlay = &collector->machine->overlay;
    for (size_t i = first; i < overlay->operation_count; i++) {
        const struct engine_operation *operation = &overlay->operations[i];
        uint16_t tag = 0;
        if (operation->kind != ENGINE_PUT || !is_final(overlay, i, &tag)) {
            continue;
        }
        struct row_name name = workspace_row_name(operation->key);
        struct reader value = reader_of(operation->value);
        struct bytes contents;
        const uint64_t id = name.space == SPACE_KEY ? id_in_row(operation->value, &contents) : 0;
        struct workspace_key *origin =
            id != 0 ? origin_of(collector->workspace,
                                workspace_key_of(collector->workspace, name.text), id)
                    : NULL;
        if (origin != NULL) {
            origin->keeps_pages = true;
        }
        name.id = name.space == SPACE_WORK ? read_u64(&value) : name.id;
        if (name.space == SPACE_WORK || name.space == SPACE_PAGE) {
            collector->writes[collector->write_count++] = (struct page_write){
                name.id, name.number, i, read_bytes(&value, reader_left(&value))};
        }
    }
    qsort(collector->writes, collector->write_count, sizeof *collector->writes, compare_writes);
}

static void append_page(void *pages, uint64_t number, struct bytes page)
{
    buf_append_uint(pages, number, 8);
    buf_append_sized(pages, page);
}

static void gather_written_pages(struct collector *collector, uint64_t id)
{
    size_t at = LOWER_BOUND(i, collector->write_count, collector->writes[i].id < id);
    for (; at < collector->write_count && collector->writes[at].id == id; at++) {
        const struct page_write *write = &collector->writes[at];
        if (write->number != 0) {
            append_page(&collector->pages, write->number, write->bytes);
        } else {
            buf_append(&collector->garbage, write->bytes);
        }
    }
}

static int gather_all_pages(struct collector *collector, struct bytes contents)
{
    const size_t size_max = workspace_writes_max(collector->workspace);
    struct collection collection;
    collection_open_contents(&collection, collector->machine, contents);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree *tree = &collection.trees[i];
        for (uint64_t rank = 0;
             rank < tree_count(tree) && buf_size(&collector->pages) <= size_max;) {
            rank = tree_visit_pages(tree, rank, append_page, &collector->pages);
        }
    }
    const int err = collection_close(&collection);
    return buf_size(&collector->pages) > size_max ? Q_ETOOBIG : err;
}

/* Returns the operation that change feeds report for a row with this tag. */
static uint16_t reported_op(const struct workspace *workspace,
                            const struct workspace_key *key,
                            uint16_t tag)
{
    const uint16_t op = (uint16_t)(tag & ~NOTIFY_TAG_EXPIRED);
    if (workspace->destination.keyspace == KEYSPACE_NONE) {
        return op;
    }
    const enum op arrival = op == command_rows[CMD_MOVE].op ? OP_MOVE_TO : OP_KEY_IMPORT;
    return (uint16_t)(key == workspace->keys[0] ? arrival : OP_MOVE_FROM);
}

static int add_change(struct collector *collector,
                      struct bytes name,
                      struct bytes row,
                      uint16_t tag)
{
    const struct workspace_key *key = workspace_key_of(collector->workspace, name);
    struct key_change change = {.key = key->name,
                                .row = row,
                                .op = reported_op(collector->workspace, key, tag),
                                .keeps_old_pages = key->keeps_pages};
    struct bytes contents;
    const uint64_t id = id_in_row(row, &contents);
    const struct workspace_key *origin = origin_of(collector->workspace, key, id);
    int err = Q_OK;
    buf_clear(&collector->pages);
    buf_clear(&collector->garbage);
    uint64_t stored_id = origin != NULL ? origin->stored_id : 0;
    const bool is_transferred = origin == NULL && workspace_is_large(collector->workspace, id);
    if (is_transferred) {
        err = workspace_use_transfer(collector->workspace, id, key->shard, &stored_id);
    }
    if (origin != NULL || is_transferred || id > WORKSPACE_NEW_IDS) {
        gather_written_pages(collector, id);
    } else if (id != 0) {
        err = gather_all_pages(collector, contents);
    }
    if (stored_id != 0) {
        buf_clear(&collector->row);
        buf_append(&collector->row, bytes_of(row.data, row.size - contents.size));
        collection_change_id(contents, stored_id, &collector->row);
        change.row = buf_bytes(&collector->row);
    }
    change.needs_id = id != 0 && stored_id == 0;
    change.pages = buf_bytes(&collector->pages);
    change.garbage = buf_bytes(&collector->garbage);
    key_change_write(&key->shard->changes, &change);
    return trial_looks_ahead(collector->machine->engine, err) ? Q_OK : err;
}

/* Only placement by slots keeps a slot in one shard, so each shard gets the request id's row for
 * every slot in which it has a key. */
static void add_ids(const struct collector *collector, struct workspace_shard *shard)
{
    struct slot_set added = {0};
    for (const struct workspace_key *key = shard->keys; key != NULL; key = key->next) {
        const uint16_t slot = slot_of_key(key->name);
        struct storage_key name;
        struct bytes row;
        storage_key_id(&name, collector->machine->group, slot, collector->request_id);
        if (!slot_set_has(&added, slot) &&
            overlay_get(&collector->machine->overlay, storage_key_bytes(&name), &row) ==
                OVERLAY_VALUE) {
            slot_set_add_range(&added, slot, slot);
            buf_append_uint(&shard->ids, slot, 2);
            buf_append_sized(&shard->ids, collector->request_id);
            buf_append_sized(&shard->ids, row);
        }
    }
}

static int add_rows(struct collector *collector, size_t first)
{
    const struct overlay *overlay = &collector->machine->overlay;
    int err = Q_OK;
    for (size_t i = first; i < overlay->operation_count && err == Q_OK; i++) {
        const struct engine_operation *operation = &overlay->operations[i];
        uint16_t tag = 0;
        if (!is_final(overlay, i, &tag)) {
            continue;
        }
        const struct row_name name = workspace_row_name(operation->key);
        if (name.space == SPACE_KEY) {
            err = add_change(collector, name.text, operation->value, tag);
        } else if (name.space == SPACE_ID) {
            collector->request_id = name.text;
        }
    }
    if (collector->workspace->group != NULL) {
        member_ids_collect(collector->workspace->group, collector->machine);
        return err;
    }
    for (size_t i = 0; collector->request_id.size > 0 && i < collector->workspace->shard_count;
         i++) {
        add_ids(collector, collector->workspace->shards[i]);
    }
    return err;
}

static void add_events(struct workspace *workspace, struct machine *machine)
{
    struct reader r = notifications_take(machine);
    struct notification notification;
    while (notification_read(&r, &notification)) {
        const struct workspace_key *key = workspace_key_of(workspace, notification.key);
        notification_write(&key->shard->events, notification.events, key->name);
    }
}

static void gather_messages(struct workspace *workspace, struct buf *out)
{
    const struct workspace_group *group = workspace->group;
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        if (op_has(request_peek_op(workspace->request), COMMAND_MAY_HAVE_SCRIPT)) {
            messages_of_reply(
                workspace->request,
                buf_bytes(group != NULL ? &group->members[at - 1].reply : &workspace->reply), out);
        }
    }
}

/* Encodes each shard's write set; only the first shard's (the home's) has the Pub/Sub messages.
 * Returns Q_OK or Q_ETOOBIG. */
static int encode_sets(struct workspace *workspace, struct write_set set)
{
    struct buf messages = {0};
    gather_messages(workspace, &messages);
    set.messages = buf_bytes(&messages);
    set.flags |= set.messages.size > 0 ? WRITES_PUBLISH : 0;
    size_t size = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        struct workspace_shard *shard = workspace->shards[i];
        set.changes = buf_bytes(&shard->changes);
        set.ids = buf_bytes(&shard->ids);
        set.events = buf_bytes(&shard->events);
        struct write_set own = set;
        if (shard->is_hidden && (set.flags & WRITES_FLUSH) != 0) {
            own.flags &= (uint8_t) ~(WRITES_FLUSH | WRITES_SET_HOLD);
        } else if (shard->is_foreign) {
            own.flags &= WRITES_FLUSH | WRITES_PUBLISH;
        }
        buf_clear(&shard->writes);
        write_set_write(&shard->writes, &own);
        size += buf_size(&shard->writes);
        buf_deinit(&shard->changes);
        set.flags &= (uint8_t)~WRITES_PUBLISH;
    }
    buf_deinit(&messages);
    return size > workspace_writes_max(workspace) ? Q_ETOOBIG : Q_OK;
}

/* Returns the total size of the final values that the operations from `first` on write. */
static size_t final_size(const struct overlay *overlay, size_t first)
{
    size_t size = 0;
    for (size_t i = first; i < overlay->operation_count; i++) {
        size += overlay->notes[i].is_replaced ? 0 : overlay->operations[i].value.size;
    }
    return size;
}

int workspace_collect(struct workspace *workspace, struct machine *machine, uint64_t held_ms)
{
    const struct overlay *overlay = &machine->overlay;
    const size_t flushed = overlay->hidden[0]; /* What was written before a FLUSHDB is gone. */
    const int reserved = workspace->memory != NULL
                             ? workspace_reserve_writes(workspace, final_size(overlay, flushed))
                             : Q_OK;
    if (reserved != Q_OK) {
        return reserved; /* Fail before anything is copied. */
    }
    struct collector collector = {
        .workspace = workspace,
        .machine = machine,
        .writes = heap_alloc_raw((overlay->operation_count + 1) * sizeof *collector.writes)};
    for (size_t i = 0; i < workspace->key_count; i++) {
        workspace->keys[i]->keeps_pages = false;
    }
    for (size_t i = 0; i < workspace->shard_count; i++) {
        buf_clear(&workspace->shards[i]->changes);
        buf_clear(&workspace->shards[i]->ids);
        buf_clear(&workspace->shards[i]->events);
    }
    note_changed_pages(&collector, flushed);
    const int err = add_rows(&collector, flushed);
    heap_free(collector.writes);
    buf_deinit(&collector.row);
    buf_deinit(&collector.pages);
    buf_deinit(&collector.garbage);
    if (err != Q_OK) {
        return err;
    }
    if (overlay->operation_count > 0) {
        add_events(workspace, machine);
    }
    const uint64_t now_held_ms = machine->meta.layout.expiry_held_ms;
    const bool sets_hold = now_held_ms != held_ms || flushed > 0;
    return encode_sets(workspace,
                       (struct write_set){.flags = (uint8_t)((flushed > 0 ? WRITES_FLUSH : 0) |
                                                             (sets_hold ? WRITES_SET_HOLD : 0)),
                                          .expiry_held_ms = now_held_ms});
}
