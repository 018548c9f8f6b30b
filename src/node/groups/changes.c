#include "node/groups/changes.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/machine/machine_private.h"
#include "db/machine/memory/long_entry.h"
#include "node/context/context.h"
#include "node/groups/private.h"

#include <stdlib.h>

/* A block is full at this size. Blocks are small, because each is forgotten as a whole. The size is
 * just below a power of two, so that the last entry rarely doubles the buffer. */
#define BLOCK_SIZE ((size_t)31 * 1024)
/* Bytes that a block takes besides its records. */
#define BLOCK_OVERHEAD sizeof(struct change_block)

/* Records: index u64 | hlc u64 | origin u32 | op u16 | flags u8 | events u32 | key size u16 | key.
 */
#define RECORD_HEAD_SIZE 29
enum { RECORD_GONE = 1, RECORD_ONLY_EVENT = 2 };

#define TIME_COUNT 8192 /* In change_memory.times. */

struct change_block {
    struct list link;       /* In changes->blocks. */
    struct list age_link;   /* In change_memory.blocks. */
    struct changes *owner;  /* Borrowed. */
    raft_index first_index; /* Entry index of the first record. */
    struct buf records;
    size_t counted; /* Bytes counted for this block in change_memory.bytes. */
};

static struct change_block *block_at(struct list *link)
{
    return LIST_ITEM(link, struct change_block, link);
}

void changes_init(struct changes *changes)
{
    *changes = (struct changes){0};
    list_init(&changes->blocks);
}

/* ---- remembering ---- */

static void forget_block(struct change_memory *memory, struct change_block *block)
{
    memory->bytes -= block->counted;
    list_remove(&block->link);
    list_remove(&block->age_link);
    buf_deinit(&block->records);
    heap_free(block);
}

/* Forgets all changes; recording continues at entry `first`. */
static void reset_changes(struct change_memory *memory, struct changes *changes, raft_index first)
{
    while (!list_is_empty(&changes->blocks)) {
        forget_block(memory, block_at(list_first(&changes->blocks)));
    }
    changes->first = first;
    changes->last = first - 1;
    changes->flushed = 0;
    changes->timed_from = 0;
}

void changes_clear(struct groups *groups, struct changes *changes)
{
    reset_changes(&groups->change_memory, changes, 1);
}

/* Frees the node's oldest blocks until the limit is met, but always keeps the newest block. */
static void keep_within_limit(struct change_memory *memory)
{
    while (memory->bytes > memory->bytes_max &&
           list_first(&memory->blocks)->next != &memory->blocks) {
        struct change_block *oldest =
            LIST_ITEM(list_first(&memory->blocks), struct change_block, age_link);
        struct changes *owner = oldest->owner;
        struct list *next = oldest->link.next;
        Q_MARK(CHANGES_FORGOTTEN);
        owner->first = next != &owner->blocks ? block_at(next)->first_index : owner->last + 1;
        forget_block(memory, oldest);
    }
}

static void count_block(struct change_memory *memory, struct change_block *block)
{
    memory->bytes -= block->counted;
    block->counted = BLOCK_OVERHEAD + block->records.capacity;
    memory->bytes += block->counted;
}

/* Returns the block for the next record of entry `index`. An entry's records never span blocks. */
static struct change_block *block_for(struct change_memory *memory,
                                      struct changes *changes,
                                      raft_index index)
{
    struct list *newest = changes->blocks.previous;
    if (newest != &changes->blocks) {
        struct buf *records = &block_at(newest)->records;
        if (buf_size(records) < BLOCK_SIZE || changes->last == index) {
            return block_at(newest);
        }
        buf_shrink(records);
        count_block(memory, block_at(newest));
    }
    struct change_block *block = heap_alloc(sizeof *block);
    block->owner = changes;
    block->first_index = index;
    list_append(&changes->blocks, &block->link);
    list_append(&memory->blocks, &block->age_link);
    return block;
}

static void append_change(struct change_memory *memory,
                          struct changes *changes,
                          const struct recent_change *change)
{
    struct change_block *block = block_for(memory, changes, change->index);
    changes->last = change->index;
    const size_t size = RECORD_HEAD_SIZE + change->key.size;
    struct writer w = writer_of(buf_reserve(&block->records, size), size);
    write_u64(&w, change->index);
    write_u64(&w, change->version.hlc);
    write_u32(&w, change->version.origin);
    write_u16(&w, (uint16_t)change->op);
    write_u8(&w, (uint8_t)((change->is_gone ? RECORD_GONE : 0) |
                           (change->is_only_event ? RECORD_ONLY_EVENT : 0)));
    write_u32(&w, change->events);
    write_u16(&w, (uint16_t)change->key.size);
    write_bytes(&w, change->key);
    Q_CHECK(!w.failed);
    buf_added(&block->records, size);
    count_block(memory, block);
}

void changes_add(struct groups *groups, struct changes *changes, const struct recent_change *change)
{
    Q_CHECK(change->index == changes->last + 1);
    struct recent_change with_events = *change;
    with_events.events = events_of(change->op, change->is_gone);
    append_change(&groups->change_memory, changes, &with_events);
    keep_within_limit(&groups->change_memory);
}

void changes_note(struct replica *replica, raft_index index)
{
    struct changes *changes = &replica->changes;
    if (index != changes->last + 1) {
        /* The state came by a snapshot, or this is the first entry since the start. */
        reset_changes(&replica->groups->change_memory, changes, index);
    }
    struct change_memory *memory = &replica->groups->change_memory;
    struct recent_change change = {.index = index,
                                   .version = {replica->machine.entry_hlc, ORIGIN_RAFT}};
    struct reader notifications = notifications_take(&replica->machine);
    struct notification next;
    bool has_next = notification_read(&notifications, &next);
    struct machine_change written;
    size_t at = 0;
    while (machine_next_change(&replica->machine, &at, &written)) {
        /* As a rule a change and its events share a record. */
        const bool is_same_key = has_next && bytes_equal(next.key, written.key);
        /* A transaction's writes have the timestamp of its lock; expirations in the same entry have
         * the shard's time. */
        const bool is_purged = written.op == OP_TICK || written.op == OP_EXPIRE_FIELDS;
        change.version.hlc =
            is_purged ? replica->machine.meta.shard_time : replica->machine.entry_hlc;
        change.op = written.op;
        change.is_gone = written.is_gone;
        change.key = written.key;
        change.events = is_same_key ? next.events : 0;
        if (changes->timed_from != 0) {
            hlc_time *time = &memory->times[hash_bytes(written.key) % TIME_COUNT];
            *time = max_u64(*time, replica->machine.meta.shard_time);
        }
        append_change(memory, changes, &change);
        has_next = is_same_key ? notification_read(&notifications, &next) : has_next;
    }
    change.is_only_event = true;
    for (; has_next; has_next = notification_read(&notifications, &next)) {
        change.key = next.key;
        change.events = next.events;
        append_change(memory, changes, &change);
    }
    if (machine_has_flushed(&replica->machine)) {
        changes->flushed = index;
        changes->timed_from = 0;
    }
    changes->last = index;
    keep_within_limit(&replica->groups->change_memory);
}

/* ---- answering ---- */

/* Returns the name of a change: the name of Redis's keyspace event, where there is one. */
static const char *change_name(enum op op, bool is_gone)
{
    if (is_gone) {
        const bool has_expired = op == OP_TICK || op_has(op, COMMAND_LOCKS);
        const char *other = op == OP_EVICT ? "evicted" : op == OP_RENAME ? "rename_from" : "del";
        return has_expired ? "expired" : other;
    }
    return op_infos[op].event != NULL ? op_infos[op].event : "changed";
}

static bool next_record(struct reader *r, struct recent_change *out_change)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_change->index = read_u64(r);
    out_change->version.hlc = read_u64(r);
    out_change->version.origin = read_u32(r);
    out_change->op = (enum op)read_u16(r);
    const uint8_t flags = read_u8(r);
    out_change->is_gone = (flags & RECORD_GONE) != 0;
    out_change->is_only_event = (flags & RECORD_ONLY_EVENT) != 0;
    out_change->events = read_u32(r);
    out_change->key = read_bytes(r, read_u16(r));
    Q_CHECK(!r->failed);
    return true;
}

struct changes_page {
    struct buf records; /* Encoded changes for the reply. */
    size_t count;
    size_t count_max;
    raft_index next;
    uint32_t view; /* CHANGES_AS_EVENTS, CHANGES_OF_ANY_KIND or neither. */
};

static void take_change(const struct recent_change *change, struct changes_page *page)
{
    struct change_event event = {.key = change->key, .version = change->version};
    if (page->view == CHANGES_AS_EVENTS) {
        for (event_list events = change->events; events != 0; events >>= 8) {
            event.name = bytes_of_text(event_name(events));
            change_event_print(&event, &page->records);
            page->count++;
        }
    } else if (page->view == CHANGES_OF_ANY_KIND || !change->is_only_event) {
        event.name = bytes_of_text(change_name(change->op, change->is_gone));
        change_event_print(&event, &page->records);
        page->count++;
    }
}

/* Adds the block's matching changes to the page. Returns false if the page is full. */
static bool take_block(const struct change_block *block,
                       raft_index from,
                       struct bytes prefix,
                       struct changes_page *page)
{
    struct reader r = reader_of(buf_bytes(&block->records));
    struct recent_change change;
    while (next_record(&r, &change)) {
        if (change.index < from) {
            continue;
        }
        const bool is_full =
            page->count >= page->count_max || buf_size(&page->records) >= CHANGES_PAGE_SIZE;
        if (is_full && change.index >= page->next) {
            page->next = change.index;
            return false;
        }
        if (bytes_has_prefix(change.key, prefix)) {
            take_change(&change, page);
        }
        page->next = change.index + 1;
    }
    return true;
}

/* Fills the page from entry `from` on, skipping the blocks that end earlier. */
static void fill_page(const struct changes *changes,
                      raft_index from,
                      struct bytes prefix,
                      struct changes_page *page)
{
    const struct list *end = &changes->blocks;
    for (struct list *link = end->next; link != end; link = link->next) {
        const bool is_before = link->next != end && block_at(link->next)->first_index <= from;
        if (!is_before && !take_block(block_at(link), from, prefix, page)) {
            return;
        }
    }
    page->next = changes->last + 1;
}

static int compare_absent(const void *a, const void *b)
{
    return bytes_compare(((const struct absent_key *)a)->key, ((const struct absent_key *)b)->key);
}

static bool block_touches(const struct change_block *block,
                          const struct absent_key *keys,
                          size_t count)
{
    struct reader r = reader_of(buf_bytes(&block->records));
    struct recent_change change;
    while (next_record(&r, &change)) {
        const struct absent_key wanted = {.key = change.key};
        const struct absent_key *found =
            bsearch(&wanted, keys, count, sizeof *keys, compare_absent);
        if (found != NULL && change.index > found->since) {
            return true;
        }
    }
    return false;
}

bool changes_may_have_touched(const struct replica *replica, struct absent_key *keys, size_t count)
{
    const struct changes *changes = &replica->changes;
    const raft_index applied = replica->machine.meta.applied_index;
    raft_index oldest = applied;
    for (size_t i = 0; i < count; i++) {
        oldest = keys[i].since < oldest ? keys[i].since : oldest;
    }
    if (oldest == applied) {
        return false;
    }
    if (changes->last != applied || changes->first > oldest + 1) {
        return true;
    }
    qsort(keys, count, sizeof *keys, compare_absent);
    for (struct list *link = changes->blocks.previous; link != &changes->blocks;
         link = link->previous) {
        if (block_touches(block_at(link), keys, count)) {
            return true;
        }
        if (block_at(link)->first_index <= oldest) {
            break;
        }
    }
    return false;
}

hlc_time changes_last_time(struct replica *replica, struct bytes key)
{
    struct changes *changes = &replica->changes;
    struct change_memory *memory = &replica->groups->change_memory;
    const struct machine *machine = &replica->machine;
    const hlc_time now = machine->meta.shard_time;
    /* A key that has left in one reshard and come back in another has changed elsewhere. */
    const uint64_t job = migration_job(&machine->ownership);
    if (changes->timed_from == 0 || changes->timed_job != job) {
        memory->times = memory->times != NULL ? memory->times : heap_alloc(TIME_COUNT * sizeof now);
        changes->timed_from = now;
        changes->timed_job = job;
    }
    if (changes->last != machine->meta.applied_index || expiry_is_due(machine, now)) {
        return now;
    }
    return min_u64(now, max_u64(changes->timed_from, memory->times[hash_bytes(key) % TIME_COUNT]));
}

uint64_t changes_expired_count(const struct groups *groups)
{
    return notifications_expired_count(groups->change_memory.notifications) +
           long_entry_expired_count(groups->long_entry);
}

uint64_t changes_expired_field_count(const struct groups *groups)
{
    return notifications_expired_field_count(groups->change_memory.notifications) +
           long_entry_expired_field_count(groups->long_entry);
}

void changes_skip_to(struct groups *groups, struct changes *changes, raft_index applied)
{
    if (changes->last != applied) {
        reset_changes(&groups->change_memory, changes, applied + 1);
    }
}

struct change_page changes_page(const struct changes *changes,
                                const struct request *asked,
                                struct buf *out_events)
{
    const raft_index from = asked->a > 0 ? (raft_index)asked->a : changes->last + 1;
    const size_t wanted = asked->b == CHANGES_WAIT ? CHANGES_WAIT_PAGE : (size_t)asked->b;
    struct changes_page page = {.next = from,
                                .count_max = wanted < CHANGES_PAGE_MAX ? wanted : CHANGES_PAGE_MAX,
                                .view = asked->flags & (CHANGES_AS_EVENTS | CHANGES_OF_ANY_KIND)};
    /* FLUSHDB leaves a gap in a change feed. It has no notifications, as in Redis. */
    const bool has_gap = page.view != CHANGES_AS_EVENTS && changes->flushed >= changes->first;
    const raft_index first = has_gap ? changes->flushed + 1 : changes->first;
    if (from >= first && from <= changes->last) {
        fill_page(changes, from, asked->args[0], &page);
    }
    Q_MARK_IF(CHANGES_TOO_OLD, from < changes->first);
    *out_events = page.records;
    return (struct change_page){.next = page.next,
                                .first = first,
                                .source = changes->source,
                                .count = page.count,
                                .events = buf_bytes(out_events)};
}
