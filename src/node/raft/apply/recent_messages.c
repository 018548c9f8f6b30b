#include "node/raft/apply/recent_messages.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/pubsub/logged_messages.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/raft/private.h"

struct kept_record {
    struct list link;     /* In its owner's records. */
    struct list age_link; /* In message_memory.records. */
    struct recent_messages *owner;
    hlc_time stamp;
    size_t size;
    uint8_t bytes[];
};

static struct kept_record *record_at(struct list *link)
{
    return LIST_ITEM(link, struct kept_record, link);
}

static uint64_t clock_ms(const struct replica *replica)
{
    return 1 + replica->ctx->env->monotonic_ms(replica->ctx->env->context);
}

static void forget_record(struct message_memory *memory, struct kept_record *record)
{
    if (record->size > MESSAGE_RECORD_EMPTY_SIZE) {
        record->owner->complete_after = record->stamp;
    }
    memory->bytes -= sizeof *record + record->size;
    list_remove(&record->link);
    list_remove(&record->age_link);
    heap_free(record);
}

/* Adds a record, and evicts the node's oldest ones to fit the limit. The new record stays, whatever
 * its size. */
static void keep_record(struct replica *replica, hlc_time stamp, struct bytes encoded)
{
    struct message_memory *memory = &replica->groups->message_memory;
    struct kept_record *record = heap_alloc_raw(sizeof *record + encoded.size);
    *record =
        (struct kept_record){.owner = &replica->messages, .stamp = stamp, .size = encoded.size};
    memcpy(record->bytes, encoded.data, encoded.size);
    memory->bytes += sizeof *record + encoded.size;
    for (struct list *at = memory->records.next, *next = at->next;
         at != &memory->records && memory->bytes > replica->groups->change_memory.bytes_max;
         at = next, next = at->next) {
        forget_record(memory, LIST_ITEM(at, struct kept_record, age_link));
    }
    list_append(&replica->messages.records, &record->link);
    list_append(&memory->records, &record->age_link);
}

void recent_messages_clear(struct replica *replica)
{
    const struct list *end = &replica->messages.records;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        forget_record(&replica->groups->message_memory, record_at(at));
    }
}

Q_NOINLINE static void skip_to(struct replica *replica, hlc_time stamp)
{
    struct recent_messages *messages = &replica->messages;
    const hlc_time last = message_stamp_bound(&replica->machine);
    const bool is_gap = last > messages->reached || stamp < messages->reached;
    if (is_gap && replica->group != CLUSTER_GROUP_ROOT) {
        recent_messages_clear(replica);
        messages->complete_after = last;
        messages->published_ms = last != 0 ? clock_ms(replica) : 0;
    }
    messages->reached = stamp;
}

void recent_messages_follow_state(struct replica *replica)
{
    if (replica->messages.reached != replica->machine.meta.shard_time) {
        skip_to(replica, replica->machine.meta.shard_time);
    }
}

uint32_t recent_messages_entry_flags(const struct replica *replica)
{
    const bool begins =
        !replica->machine.message_stamp.is_stored && replica->group != CLUSTER_GROUP_ROOT;
    return begins ? REQUEST_STAMP_MESSAGES : 0;
}

/* A change of leader or members gets an empty record. That record ends the readers' polls, so that
 * they advance past the range that a new replica has received by a snapshot. */
Q_NOINLINE static void note_record(struct replica *replica,
                                   const struct raft_entry *entry,
                                   struct bytes reply)
{
    struct buf encoded = {0};
    if (entry->kind == RAFT_ENTRY_COMMAND) {
        message_record_of_entry(entry, reply, replica->machine.args, &encoded);
    } else if (replica->group != CLUSTER_GROUP_ROOT) {
        message_record_write(&encoded, &(struct message_record){.stamp = entry->hlc});
    }
    struct reader r = reader_of(buf_bytes(&encoded));
    struct message_record record;
    if (!message_record_read(&r, &record)) {
        return;
    }
    if (record.messages.size + record.predecessors.size > 0) {
        replica->messages.published_ms = clock_ms(replica);
    }
    keep_record(replica, entry->hlc, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

void recent_messages_note(struct replica *replica,
                          const struct raft_entry *entry,
                          struct bytes reply)
{
    const struct message_stamp *stamp = &replica->machine.message_stamp;
    replica->messages.reached = entry->hlc;
    if (entry->kind != RAFT_ENTRY_COMMAND ||
        (!stamp->is_stored ? op_has_message_record(request_peek_op(entry->payload))
                           : stamp->last == entry->hlc)) {
        note_record(replica, entry, reply);
    }
}

bool recent_messages_have_news(struct replica *replica, hlc_time from)
{
    recent_messages_follow_state(replica);
    const struct list *records = &replica->messages.records;
    return from <= replica->messages.complete_after ||
           (!list_is_empty(records) && from <= record_at(records->previous)->stamp);
}

/* Returns the first record with a stamp of at least `from`, or the end of the list. */
static struct list *seek_record(struct recent_messages *messages, hlc_time from)
{
    struct list *end = &messages->records;
    struct list *at = end;
    while (at->previous != end && record_at(at->previous)->stamp >= from) {
        at = at->previous;
    }
    return at;
}

void recent_messages_print(struct replica *replica, hlc_time from, struct buf *reply)
{
    struct recent_messages *messages = &replica->messages;
    recent_messages_follow_state(replica);
    Q_MARK_IF(MESSAGE_GAP, from != 0 && from <= messages->complete_after);
    struct list *end = &messages->records;
    struct list *first = from > messages->complete_after ? seek_record(messages, from) : end;
    struct list *stop = first;
    size_t size = 0;
    for (; stop != end && size < MESSAGE_PAGE_SIZE_FULL; stop = stop->next) {
        size += record_at(stop)->size;
    }
    const struct message_page head = {
        .complete_after = messages->complete_after,
        .reached = stop != end ? record_at(stop)->stamp - 1 : messages->reached,
        .quiet_ms =
            messages->published_ms != 0 ? clock_ms(replica) - messages->published_ms : UINT64_MAX};
    reply_bulk_head(reply, MESSAGE_PAGE_HEAD_SIZE + size);
    message_page_write(reply, &head);
    for (struct list *at = first; at != stop; at = at->next) {
        buf_append(reply, bytes_of(record_at(at)->bytes, record_at(at)->size));
    }
}
