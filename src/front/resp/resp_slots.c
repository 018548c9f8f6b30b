#include "front/resp/resp_slots.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "front/tracking/tracking.h"

#define SLOTS_FIRST 4
/* After a longer pipeline the rest is given back. */
#define SLOTS_KEEP 32

_Static_assert((SESSION_PIPELINE_MAX & (SESSION_PIPELINE_MAX - 1)) == 0,
               "the ring is a power of 2");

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
    if (resp->slot_count == resp->slot_capacity) {
        grow_slots(resp);
    } else if (resp->slot_count == 0) {
        resp->slot_first = 0; /* The slot that was used last time may be in a cache. */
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

static void move_text_to_output(struct resp_session *resp, struct slot *slot)
{
    const size_t size = buf_size(&slot->text);
    buf_append(&resp->session->output, buf_bytes(&slot->text));
    Q_CHECK(resp->waiting_bytes >= size);
    resp->waiting_bytes -= size;
    buf_clear(&slot->text);
    if (slot->text.capacity > SESSION_BUF_KEEP) {
        buf_deinit(&slot->text);
    }
}

/* None is in use. */
Q_NOINLINE static void release_slots(struct resp_session *resp)
{
    for (size_t i = SLOTS_KEEP; i < resp->slot_capacity && resp->slots_made > SLOTS_KEEP; i++) {
        if (resp->slots[i] != NULL) {
            buf_deinit(&resp->slots[i]->text);
            heap_free(resp->slots[i]);
            resp->slots[i] = NULL;
            resp->slots_made--;
        }
    }
}

void slots_flush(struct resp_session *resp)
{
    while (resp->slot_count > 0 && slot_at(resp, 0)->is_done) {
        struct slot *slot = slot_at(resp, 0);
        if (slot->tracked != NULL && tracking_holds_reply(slot)) {
            break;
        }
        if (slot->text.data != NULL) {
            move_text_to_output(resp, slot);
        }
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

void slots_free(struct resp_session *resp)
{
    for (size_t i = 0; i < resp->slot_capacity; i++) {
        if (resp->slots[i] != NULL) {
            buf_deinit(&resp->slots[i]->text);
            heap_free(resp->slots[i]->adapters);
            heap_free(resp->slots[i]);
        }
    }
    heap_free(resp->slots);
}
