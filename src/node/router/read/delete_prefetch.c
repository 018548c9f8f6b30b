#include "node/router/read/delete_prefetch.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/collection/page.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/raft/replica.h"
#include "node/router/request/router_state.h"

/* The most bytes that one OP_CLEAN visits. The scan stays between one and two slices ahead of the
 * deletion. */
#define SLICE_SIZE  ((size_t)1024 * 1024)
#define SLICE_PAGES 64
/* Longest wait for the pacer before collection pages are read. Short, because the deletion waits
 * for those pages. */
#define PAGES_WAIT_MS 10
/* Reads at the follower wait behind the deletion, so after this time the deletion stops waiting for
 * the prefetch. */
#define HOLD_MS_MAX 1000
/* Pages beyond this size of the stack are left for the event loop to read. */
#define STACK_SIZE_MAX ((size_t)1024 * 1024)

struct inner_page {
    uint64_t collection;
    uint64_t number;
};

struct delete_prefetch {
    struct replica *replica;
    struct bulk_scan *scan; /* Owned. */
    group_id group;
    uint64_t reshard;
    uint64_t trigger; /* The next slice is read once the deletion has reached this key position. */
    uint64_t place;   /* Key position at which the next slice begins. */
    uint64_t ready;   /* The keys below this position have been read, with their inner pages. */
    uint64_t holds_until_ms; /* 0 = no entry has waited since `ready` was set. */
    bool has_hold_expired;
    bool keys_are_due;
    struct buf stack; /* Owned: the inner pages that have yet to be read. */
};

/* Deleting a collection reads its inner pages, but no leaves. */
static void push_children(struct delete_prefetch *ahead,
                          uint64_t collection,
                          const struct page *page)
{
    for (size_t i = 0; page != NULL && page->level > 1 && i < page->count &&
                       buf_size(&ahead->stack) < STACK_SIZE_MAX;
         i++) {
        const struct inner_page child = {collection, page_child_number(page, i)};
        buf_append(&ahead->stack, bytes_of(&child, sizeof child));
    }
}

static void push_roots(struct delete_prefetch *ahead, struct engine *view, struct bytes row)
{
    struct reader r = reader_of(row);
    struct value_header header;
    value_header_read(&r, &header);
    if (r.failed || !value_is_tree(header.type)) {
        return;
    }
    struct collection collection;
    collection_open_stored(&collection, view, NULL, ahead->group, bytes_of(r.at, reader_left(&r)));
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        push_children(ahead, collection.id, collection.trees[i].root);
    }
    (void)collection_close(&collection); /* The deletion reports any damage. */
}

static int read_pages(struct delete_prefetch *ahead, struct engine *view)
{
    for (int i = 0; i < SLICE_PAGES && buf_size(&ahead->stack) > 0; i++) {
        struct inner_page top;
        const size_t rest = buf_size(&ahead->stack) - sizeof top;
        memcpy(&top, buf_bytes(&ahead->stack).data + rest, sizeof top);
        buf_chop_to(&ahead->stack, rest);
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        struct engine_value row;
        const int err = engine_get(
            view, storage_key_page(room, ahead->group, top.collection, top.number), &row);
        if (err == Q_OK) {
            struct page *page = page_read(row.bytes);
            push_children(ahead, top.collection, page);
            page_free(page);
            engine_value_release(view, &row);
        } else if (err != Q_ENOTFOUND) {
            return err;
        }
    }
    return Q_OK;
}

static int read_keys(struct delete_prefetch *ahead, struct engine *view)
{
    const struct engine_ops *ops = view->ops;
    struct storage_key from;
    struct storage_key to;
    storage_key_at_place(&from, ahead->group, ahead->place);
    storage_key_space(&to, ahead->group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        ops->iterator_new(view, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    size_t size = 0;
    while (size < SLICE_SIZE && ops->iterator_next(iterator)) {
        size += ops->iterator_key(iterator).size + ops->iterator_value(iterator).size;
        push_roots(ahead, view, ops->iterator_value(iterator));
    }
    struct bytes key;
    uint64_t last = 0;
    const bool has_more =
        size >= SLICE_SIZE && storage_key_split(ops->iterator_key(iterator), &last, &key);
    ahead->place = has_more ? last + 1 : KEY_PLACE_END;
    const int err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    return err;
}

static int read_slice(void *owner, struct engine *view)
{
    struct delete_prefetch *ahead = owner;
    return ahead->keys_are_due ? read_keys(ahead, view) : read_pages(ahead, view);
}

static void on_slice_read(void *owner, int err)
{
    struct delete_prefetch *ahead = owner;
    ahead->keys_are_due = false;
    if (err == Q_OK && buf_size(&ahead->stack) > 0) {
        bulk_scan_request(ahead->scan, PAGES_WAIT_MS);
    } else {
        buf_deinit(&ahead->stack);
        ahead->ready = ahead->place;
        ahead->holds_until_ms = 0;
    }
    if (ahead->replica->awaits_scan) {
        replica_touch(ahead->replica);
    }
    if (err == Q_OK) {
        delete_prefetch_follow(ahead->replica);
    }
}

static struct delete_prefetch *state_of(struct replica *replica)
{
    static const struct bulk_scan_ops ops = {.read = read_slice, .end = on_slice_read};
    if (replica->requests->clean_ahead == NULL) {
        struct delete_prefetch *ahead = heap_alloc(sizeof *ahead);
        ahead->replica = replica;
        ahead->group = replica->group;
        ahead->scan = bulk_scan_new(replica->ctx, JOB_FOLLOWER, &ops, ahead);
        replica->requests->clean_ahead = ahead;
    }
    return replica->requests->clean_ahead;
}

void delete_prefetch_follow(struct replica *replica)
{
    const struct slot_ownership *ownership = &replica->machine.ownership;
    if (ownership->tables == NULL || ownership->cleaned >= KEY_PLACE_END ||
        replica->raft.role == RAFT_LEADER || replica->ctx->env->fetcher == NULL) {
        return;
    }
    struct delete_prefetch *ahead = state_of(replica);
    if (bulk_scan_is_running(ahead->scan) || ahead->keys_are_due) {
        return;
    }
    if (ahead->reshard != migration_job(ownership)) {
        ahead->reshard = migration_job(ownership);
        ahead->trigger = 0;
        ahead->place = 0;
        ahead->ready = 0;
    }
    if (ownership->cleaned < ahead->trigger) {
        return;
    }
    ahead->trigger = max_u64(ahead->place, ownership->cleaned);
    const uint16_t slot =
        slot_ownership_next_leaving(ownership, (uint16_t)(ahead->trigger >> KEY_PLACE_HASH_BITS));
    ahead->place = max_u64(ahead->trigger, (uint64_t)slot << KEY_PLACE_HASH_BITS);
    if (slot < SLOT_COUNT) {
        ahead->keys_are_due = true;
        bulk_scan_request(ahead->scan, 0);
    }
}

bool delete_prefetch_holds(struct replica *replica, const struct raft_entry *entry)
{
    const enum op op =
        entry->kind == RAFT_ENTRY_COMMAND ? request_peek_op(entry->payload) : OP_LIMIT;
    if ((op != OP_CLEAN && op != OP_HAND_OVER) || replica->raft.role == RAFT_LEADER) {
        return false;
    }
    delete_prefetch_follow(replica);
    struct delete_prefetch *ahead = replica->requests->clean_ahead;
    /* An entry deletes only in slots that were frozen before it. */
    const struct slot_ownership *ownership = &replica->machine.ownership;
    const uint64_t end = (uint64_t)ownership->frozen << KEY_PLACE_HASH_BITS;
    if (ahead == NULL || bulk_scan_is_idle(ahead->scan) ||
        end <= max_u64(ahead->ready, ownership->cleaned)) {
        return false;
    }
    const uint64_t now_ms = replica->ctx->now_ms;
    if (ahead->holds_until_ms == 0) {
        Q_MARK(MIGRATION_AWAITS_SCAN);
        ahead->holds_until_ms = now_ms + HOLD_MS_MAX;
        ahead->has_hold_expired = false;
    } else if (now_ms >= ahead->holds_until_ms && !ahead->has_hold_expired) {
        ahead->has_hold_expired = true;
        bulk_scan_count_expired_hold(ahead->scan);
    }
    bulk_scan_request(ahead->scan, 0);
    return !ahead->has_hold_expired;
}

void delete_prefetch_free(struct delete_prefetch *ahead)
{
    if (ahead != NULL) {
        bulk_scan_free(ahead->scan);
        buf_deinit(&ahead->stack);
        heap_free(ahead);
    }
}
