#include "node/leaderless/hints/hint_store.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"

/* Kinds of log entries. The numbers continue those of replicas' entries (log_entry.h). */
#define ENTRY_HINT 68 /* Payload: an encoded hint. */
#define ENTRY_REMOVED                                                                              \
    69 /* Target 4 | group 4 | index 8: removes that queue's hints up to index.                    \
        */
#define REMOVED_SIZE 16

void hint_store_init(struct hint_store *store)
{
    *store = (struct hint_store){0};
    list_init(&store->hints);
    list_init(&store->queues);
}

struct hint_queue *hint_store_queue(const struct hint_store *store, node_id target, group_id group)
{
    for (struct list *link = store->queues.next; link != &store->queues; link = link->next) {
        struct hint_queue *queue = LIST_ITEM(link, struct hint_queue, link);
        if (queue->target == target && queue->group == group) {
            return queue;
        }
    }
    return NULL;
}

static struct hint_queue *get_queue(struct hint_store *store, node_id target, group_id group)
{
    struct hint_queue *queue = hint_store_queue(store, target, group);
    if (queue == NULL) {
        queue = heap_alloc(sizeof *queue);
        queue->target = target;
        queue->group = group;
        list_init(&queue->items);
        list_append(&store->queues, &queue->link);
    }
    return queue;
}

static void insert_hint(struct hint_store *store, const struct hint *hint, uint64_t index)
{
    struct stored_hint *stored =
        heap_alloc(sizeof *stored + hint->target_count * sizeof stored->items[0]);
    stored->index = index;
    stored->record = payload_copy_of(hint->record);
    stored->item_count = hint->target_count;
    for (size_t i = 0; i < hint->target_count; i++) {
        struct hint_queue *queue = get_queue(store, hint->targets[i], hint->group);
        queue->map_version = max_u64(queue->map_version, hint->map_version);
        stored->items[i] = (struct hint_item){.queue = queue, .hint = stored};
        list_append(&queue->items, &stored->items[i].link);
    }
    list_append(&store->hints, &stored->link);
    store->count += hint->target_count;
    store->bytes += hint->record.size + HINT_OVERHEAD;
}

/* Returns the stored hint with only the targets that still lack it. */
static struct hint hint_of(const struct stored_hint *stored)
{
    struct hint hint = {.record = payload_bytes(stored->record)};
    for (size_t i = 0; i < stored->item_count; i++) {
        const struct hint_queue *queue = stored->items[i].queue;
        if (queue != NULL) {
            hint.group = queue->group;
            hint.map_version = max_u64(hint.map_version, queue->map_version);
            hint.targets[hint.target_count++] = queue->target;
        }
    }
    return hint;
}

static void remove_item(struct hint_store *store, struct hint_item *item)
{
    struct stored_hint *stored = item->hint;
    list_remove(&item->link);
    item->queue = NULL;
    store->count--;
    if (hint_of(stored).target_count == 0) {
        store->bytes -= stored->record->size + HINT_OVERHEAD;
        list_remove(&stored->link);
        payload_unref(stored->record);
        heap_free(stored);
    }
}

/* Removes the items with an index up to `last` and returns their number. Frees the queue if it
 * empties. */
static size_t remove_up_to(struct hint_store *store, struct hint_queue *queue, uint64_t last)
{
    size_t count = 0;
    struct list *link = queue->items.next;
    while (link != &queue->items && LIST_ITEM(link, struct hint_item, link)->hint->index <= last) {
        struct hint_item *item = LIST_ITEM(link, struct hint_item, link);
        link = link->next;
        remove_item(store, item);
        count++;
    }
    if (link == &queue->items) {
        list_remove(&queue->link);
        heap_free(queue);
    }
    return count;
}

void hint_store_clear(struct hint_store *store)
{
    struct list *link = store->queues.next;
    while (link != &store->queues) {
        struct hint_queue *queue = LIST_ITEM(link, struct hint_queue, link);
        link = link->next;
        (void)remove_up_to(store, queue, UINT64_MAX);
    }
    Q_CHECK(store->count == 0 && store->bytes == 0);
}

static wal_lsn log_entry(struct hint_store *store,
                         struct wal *wal,
                         uint8_t kind,
                         struct bytes payload)
{
    const struct wal_entry entry = {.stream = GROUP_HINTS,
                                    .index = ++store->last_index,
                                    .term = 1,
                                    .kind = kind,
                                    .payload = payload};
    return wal_append_entry(wal, &entry);
}

static wal_lsn log_hint(struct hint_store *store, struct wal *wal, const struct hint *hint)
{
    const size_t most = HINT_HEAD_MAX + hint->record.size;
    struct writer w = writer_of(heap_alloc_raw(most), most);
    hint_write(&w, hint);
    Q_CHECK(!w.failed);
    const wal_lsn ticket = log_entry(store, wal, ENTRY_HINT, bytes_of(w.start, writer_size(&w)));
    heap_free(w.start);
    return ticket;
}

wal_lsn hint_store_add(struct hint_store *store, struct wal *wal, const struct hint *hint)
{
    const wal_lsn ticket = log_hint(store, wal, hint);
    insert_hint(store, hint, store->last_index);
    return ticket;
}

size_t hint_store_remove(struct hint_store *store,
                         struct wal *wal,
                         struct hint_queue *queue,
                         size_t count)
{
    Q_CHECK(count > 0);
    struct list *last = queue->items.next;
    for (size_t i = 1; i < count && last->next != &queue->items; i++) {
        last = last->next;
    }
    const uint64_t index = LIST_ITEM(last, struct hint_item, link)->hint->index;
    uint8_t payload[REMOVED_SIZE];
    struct writer w = writer_of(payload, sizeof payload);
    write_u32(&w, queue->target);
    write_u32(&w, queue->group);
    write_u64(&w, index);
    /* Nothing waits for this entry: if a crash loses it, the hints are redelivered, which is
     * harmless. */
    (void)log_entry(store, wal, ENTRY_REMOVED, bytes_of(payload, sizeof payload));
    const size_t removed = remove_up_to(store, queue, index);
    wal_release(wal, GROUP_HINTS,
                list_is_empty(&store->hints)
                    ? store->last_index
                    : LIST_ITEM(store->hints.next, struct stored_hint, link)->index - 1);
    return removed;
}

/* The reset and the new entries are in one batch of the log, so a crash keeps all or none. */
void hint_store_rewrite(struct hint_store *store, struct wal *wal)
{
    (void)wal_append_reset(wal, GROUP_HINTS);
    for (struct list *link = store->hints.next; link != &store->hints; link = link->next) {
        struct stored_hint *stored = LIST_ITEM(link, struct stored_hint, link);
        const struct hint hint = hint_of(stored);
        (void)log_hint(store, wal, &hint);
        stored->index = store->last_index;
    }
}

bool hint_store_replay(struct hint_store *store, const struct wal_entry *entry)
{
    struct reader r = reader_of(entry->payload);
    store->last_index = entry->index;
    if (entry->kind == ENTRY_HINT) {
        struct hint hint = {0};
        hint_read(&r, &hint);
        if (reader_is_done(&r)) {
            insert_hint(store, &hint, entry->index);
        }
        return reader_is_done(&r);
    }
    const node_id target = read_u32(&r);
    const group_id group = read_u32(&r);
    const uint64_t last = read_u64(&r);
    if (entry->kind != ENTRY_REMOVED || !reader_is_done(&r)) {
        return false;
    }
    struct hint_queue *queue = hint_store_queue(store, target, group);
    if (queue != NULL) {
        /* These deliveries were counted before the restart. */
        (void)remove_up_to(store, queue, last);
    }
    return true;
}
