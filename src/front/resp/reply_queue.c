#include "front/resp/reply_queue.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "front/resp/observe.h"
#include "front/tracking/tracking.h"

#define SLOTS_FIRST 4
/* Slots that stay allocated after a longer pipeline has drained. */
#define SLOTS_KEEP 32

_Static_assert((SESSION_PIPELINE_MAX & (SESSION_PIPELINE_MAX - 1)) == 0,
               "the ring is a power of 2");

struct reply_queue {
    struct buf output;
    uint64_t place_count;       /* Commands that have taken their place in the reply order. */
    size_t push_bytes;          /* Appended to `output` since the last reply. */
    bool is_printing;           /* An immediate reply is being printed into `output`. */
    struct buf deferred_pushes; /* Pushes that came during that reply. */
    size_t slow_note_bytes;     /* The capacity of the slow_notes of all slots. */
};

static void slot_free(struct slot *slot)
{
    if (slot != NULL) {
        buf_deinit(&slot->text);
        buf_deinit(&slot->pushes);
        heap_free(slot->adapters);
        buf_deinit(&slot->slow_notes);
        heap_free(slot);
    }
}

void reply_queue_init(struct resp_session *resp)
{
    resp->queue = heap_alloc(sizeof *resp->queue);
}

void reply_queue_deinit(struct resp_session *resp)
{
    for (size_t i = 0; i < resp->slot_capacity; i++) {
        slot_free(resp->slots[i]);
    }
    heap_free(resp->slots);
    buf_deinit(&resp->queue->output);
    buf_deinit(&resp->queue->deferred_pushes);
    heap_free(resp->queue);
}

struct buf *reply_queue_output(struct resp_session *resp)
{
    return &resp->queue->output;
}

/* ---- replies ---- */

static void take_place(struct resp_session *resp)
{
    resp->queue->place_count++;
    Q_CHECK(resp->queue->place_count == resp->served);
}

Q_NOINLINE static void grow_slots(struct resp_session *resp)
{
    const size_t capacity = resp->slot_capacity == 0 ? SLOTS_FIRST : resp->slot_capacity * 2;
    Q_CHECK(capacity <= SESSION_PIPELINE_MAX);
    Q_MARK_IF(FRONT_SLOTS_GROW, resp->slot_capacity > 0);
    struct slot **slots = heap_alloc(capacity * sizeof(struct slot *));
    for (size_t i = 0; i < resp->slot_capacity; i++) {
        slots[i] = slot_at(resp, i);
    }
    heap_free(resp->slots);
    resp->slots = slots;
    resp->slot_capacity = capacity;
    resp->slot_first = 0;
}

struct slot *slot_open(struct resp_session *resp)
{
    Q_CHECK(resp->slot_count < SESSION_PIPELINE_MAX);
    take_place(resp);
    if (resp->slot_count == resp->slot_capacity) {
        grow_slots(resp);
    } else if (resp->slot_count == 0) {
        resp->slot_first = 0; /* Reuse the first slot, which is probably in the CPU cache. */
    }
    const size_t index = (resp->slot_first + resp->slot_count) & (resp->slot_capacity - 1);
    if (resp->slots[index] == NULL) {
        resp->slots[index] = heap_alloc(sizeof(struct slot));
        resp->slots_made++;
    }
    struct slot *slot = resp->slots[index];
    slot->resp = resp;
    slot->is_done = false;
    slot->is_silent = false;
    slot->protocol = resp->protocol;
    Q_CHECK(slot->adapters == NULL);
    resp->slot_count++;
    return slot;
}

struct buf *slot_reply(struct slot *slot)
{
    Q_CHECK(!slot->is_done);
    /* The first in line waits for no other reply, which saves a copy. */
    const bool is_next = slot == slot_at(slot->resp, 0) && slot->tracked == NULL;
    return is_next ? &slot->resp->queue->output : &slot->text;
}

void slot_finish(struct slot *slot)
{
    struct resp_session *resp = slot->resp;
    slot->is_done = true;
    resp->waiting_bytes += buf_size(&slot->text);
    Q_MARK_IF(FRONT_REPLY_EARLY, slot != slot_at(resp, 0));
    if (slot == slot_at(resp, 0)) {
        reply_queue_flush(resp);
    }
}

static void move_to_output(struct resp_session *resp, struct buf *waiting)
{
    const size_t size = buf_size(waiting);
    buf_append(&resp->queue->output, buf_bytes(waiting));
    Q_CHECK(resp->waiting_bytes >= size);
    resp->waiting_bytes -= size;
    buf_recycle(waiting, SESSION_BUF_KEEP);
}

/* Frees the slots beyond SLOTS_KEEP. No slot may be in use. */
Q_NOINLINE static void release_slots(struct resp_session *resp)
{
    for (size_t i = SLOTS_KEEP; i < resp->slot_capacity && resp->slots_made > SLOTS_KEEP; i++) {
        if (resp->slots[i] != NULL) {
            slot_free(resp->slots[i]);
            resp->slots[i] = NULL;
            resp->slots_made--;
        }
    }
}

void reply_queue_flush(struct resp_session *resp)
{
    while (resp->slot_count > 0 && slot_at(resp, 0)->is_done) {
        struct slot *slot = slot_at(resp, 0);
        if (slot->tracked != NULL && tracking_holds_reply(slot)) {
            break;
        }
        if (slot->text.data != NULL) {
            move_to_output(resp, &slot->text);
        }
        if (slot->pushes.data != NULL) {
            move_to_output(resp, &slot->pushes);
        }
        resp->queue->push_bytes = 0;
        if (slot->tracked != NULL) {
            tracking_delivered(slot);
        }
        resp->slot_first = (resp->slot_first + 1) & (resp->slot_capacity - 1);
        resp->slot_count--;
    }
    if (resp->slot_count == 0 && resp->slots_made > SLOTS_KEEP) {
        release_slots(resp);
    }
}

bool reply_queue_only_awaits_exec(const struct resp_session *resp)
{
    const struct slot *exec = resp->slot_count > 0 ? slot_at(resp, 0) : NULL;
    if (exec == NULL || exec->adapters == NULL) {
        return false;
    }
    const struct bytes output = buf_bytes(&resp->queue->output);
    const struct bytes first = bytes_of_text("+OK\r\n");
    return output.size == first.size + exec->adapter_count * strlen("+QUEUED\r\n") &&
           bytes_equal(bytes_of(output.data, first.size), first);
}

void slot_take_slow_notes(struct slot *slot, struct buf *notes)
{
    Q_CHECK(slot->slow_notes.capacity == 0);
    slot->resp->queue->slow_note_bytes += notes->capacity;
    slot->slow_notes = *notes;
    *notes = (struct buf){0};
}

void slot_drop_slow_notes(struct slot *slot)
{
    slot->resp->queue->slow_note_bytes -= slot->slow_notes.capacity;
    buf_deinit(&slot->slow_notes);
}

size_t reply_queue_slot_memory(const struct resp_session *resp)
{
    return resp->slots_made * sizeof(struct slot) + resp->waiting_bytes +
           resp->queue->slow_note_bytes;
}

struct immediate_reply reply_queue_begin(struct resp_session *resp)
{
    if (resp->slot_count > 0) {
        struct slot *slot = slot_open(resp);
        return (struct immediate_reply){.out = &slot->text, .slot = slot};
    }
    take_place(resp);
    struct reply_queue *queue = resp->queue;
    queue->is_printing = true;
    return (struct immediate_reply){.out = &queue->output, .start = buf_size(&queue->output)};
}

void reply_queue_end(struct resp_session *resp, struct immediate_reply reply, bool is_silent)
{
    if (is_silent) {
        buf_chop_to(reply.out, reply.start);
    }
    if (reply.slot != NULL) {
        slot_finish(reply.slot);
        return;
    }
    struct reply_queue *queue = resp->queue;
    queue->is_printing = false;
    queue->push_bytes = 0;
    if (queue->deferred_pushes.data != NULL) {
        move_to_output(resp, &queue->deferred_pushes);
    }
}

/* ---- pushes ---- */

/* Frees the unsent pushes after the connection's last reply. This may truncate a frame that is
 * partly sent, so no reply may be pending. */
static void discard_last_pushes(struct reply_queue *queue)
{
    const struct bytes unsent = buf_bytes(&queue->output);
    struct buf kept = {0};
    if (unsent.size > queue->push_bytes) {
        buf_append(&kept, bytes_of(unsent.data, unsent.size - queue->push_bytes));
    }
    buf_deinit(&queue->output);
    queue->output = kept;
}

bool reply_queue_takes_push(struct resp_session *resp)
{
    struct reply_queue *queue = resp->queue;
    if (!resp->is_closing && buf_size(&queue->output) > PUSH_OUTPUT_MAX) {
        resp_drop(resp, DROP_SLOW_READER, "more than 32 MiB of output are unread");
        if (resp->slot_count == 0 && !queue->is_printing && queue->place_count == resp->served) {
            discard_last_pushes(queue);
        }
    }
    return !resp->is_closing;
}

static struct buf *push_target(struct reply_queue *queue, struct slot *after)
{
    if (after != NULL) {
        return &after->pushes;
    }
    return queue->is_printing ? &queue->deferred_pushes : &queue->output;
}

static void count_push(struct resp_session *resp, const struct buf *target, size_t size)
{
    if (target == &resp->queue->output) {
        resp->queue->push_bytes += size;
    } else {
        resp->waiting_bytes += size;
    }
    session_wake(resp->session);
}

bool reply_queue_push(struct resp_session *resp, const struct push *push)
{
    if ((resp->protocol == RESP2 && !subscriptions_are_there(resp)) ||
        !reply_queue_takes_push(resp)) {
        return false;
    }
    struct buf *out = push_target(resp->queue, push->after);
    const size_t before = buf_size(out);
    resp_print_push(out, resp->protocol, push->word_count + (push->last.size > 0));
    for (size_t i = 0; i < push->word_count; i++) {
        resp_print_bulk(out, push->words[i]);
    }
    buf_append(out, push->last);
    count_push(resp, out, buf_size(out) - before);
    return true;
}

void reply_queue_push_lines(struct resp_session *resp, struct bytes lines)
{
    Q_CHECK(monitor_is_on(resp));
    if (reply_queue_takes_push(resp)) {
        struct buf *out = push_target(resp->queue, NULL);
        buf_append(out, lines);
        count_push(resp, out, lines.size);
    }
}

/* ---- closing ---- */

void reply_queue_close(struct resp_session *resp)
{
    if (!resp->is_closing) {
        resp->is_closing = true;
        session_wake(resp->session);
    }
}

void reply_queue_abort(struct resp_session *resp)
{
    resp->is_closing = true;
    resp->session->is_killed = true;
    session_wake(resp->session);
}
