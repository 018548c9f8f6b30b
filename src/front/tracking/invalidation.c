/* Sends invalidation messages to a tracking connection, or to its REDIRECT target, which may be a
 * client of another node (docs/formats/peer-messages.md). */
#include "front/resp/reply_queue.h"
#include "front/tracking/private.h"

#define CHANNEL "__redis__:invalidate"
/* A key count that stands for all keys. */
#define COUNT_ALL UINT32_MAX
/* If more bytes of keys wait for another node, they are replaced by a flush of the whole cache. */
#define RELAY_SIZE_MAX ((size_t)4 * 1024 * 1024)
#define RELAY_RETRY_MS 500

/* Answers to a relayed invalidation. Only the node that owns the client id answers. */
enum { ANSWER_NONE, ANSWER_DELIVERED, ANSWER_GONE };

void key_list_add(struct key_list *list, struct bytes key)
{
    buf_append_sized(&list->keys, key);
    list->count++;
}

void key_list_clear(struct key_list *list)
{
    buf_deinit(&list->keys);
    *list = (struct key_list){0};
}

static void print_keys(struct buf *out, int protocol, size_t count, struct bytes keys)
{
    if (count == COUNT_ALL) {
        resp_print_nil(out, protocol);
        return;
    }
    resp_print_array(out, count);
    struct reader r = reader_of(keys);
    for (size_t i = 0; i < count; i++) {
        resp_print_bulk(out, read_sized(&r));
    }
}

static void push(struct resp_session *resp, size_t count, struct bytes keys, struct slot *cause)
{
    struct buf printed = {0};
    print_keys(&printed, resp->protocol, count, keys);
    struct push frame = {.words = {bytes_of_text("invalidate")}, .word_count = 1};
    if (resp->protocol == RESP2) {
        frame = (struct push){.words = {bytes_of_text("message"), bytes_of_text(CHANNEL)},
                              .word_count = 2};
    }
    frame.last = buf_bytes(&printed);
    /* As in Redis, the reply to a write comes before the invalidations that it causes. */
    if (cause != NULL && cause->resp == resp && !cause->is_done) {
        frame.after = cause;
    } else if (resp->tracker != NULL) {
        frame.after = resp->tracker->last_write;
    }
    (void)reply_queue_push(resp, &frame); /* Skipped if closing, or not subscribed in RESP2. */
    buf_deinit(&printed);
}

static void report_broken_redirect(struct tracker *tracker)
{
    tracker->is_redirect_broken = true;
    if (tracker->resp->protocol == RESP3) {
        struct buf id = {0};
        resp_print_integer(&id, (int64_t)tracker->redirect);
        const struct push frame = {.words = {bytes_of_text("tracking-redir-broken")},
                                   .word_count = 1,
                                   .last = buf_bytes(&id)};
        (void)reply_queue_push(tracker->resp, &frame); /* Fails only on a closing connection. */
        buf_deinit(&id);
    }
}

static void relay_add(struct tracker *tracker, const struct key_list *list)
{
    struct key_list *waiting = &tracker->relay.waiting;
    if (list->is_all || waiting->is_all ||
        buf_size(&waiting->keys) + buf_size(&list->keys) > RELAY_SIZE_MAX) {
        key_list_clear(waiting);
        waiting->is_all = true;
    } else {
        buf_append(&waiting->keys, buf_bytes(&list->keys));
        waiting->count += list->count;
    }
    tracking_of(tracker)->has_relays = true;
    tracking_of(tracker)->has_work = true;
}

void invalidate(struct tracker *tracker, const struct key_list *list, struct slot *cause)
{
    const struct front *front = tracker->resp->session->front;
    if (tracker->redirect != 0 && !client_id_is_local(front, tracker->redirect)) {
        relay_add(tracker, list);
        return;
    }
    struct resp_session *target =
        tracker->redirect != 0 ? client_find(front, tracker->redirect) : tracker->resp;
    if (target == NULL) {
        report_broken_redirect(tracker);
    } else if (tracker->redirect != 0 || target->protocol == RESP3) {
        push(target, list->is_all ? COUNT_ALL : list->count, buf_bytes(&list->keys), cause);
    }
}

void invalidate_key(struct tracker *tracker, struct bytes key, struct slot *cause)
{
    struct key_list list = {0};
    key_list_add(&list, key);
    invalidate(tracker, &list, cause);
    key_list_clear(&list);
}

/* ---- to and from other nodes ---- */

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    if (answer.size == 1) {
        LIST_ITEM(broadcast, struct relay, broadcast)->answer = answer.data[0];
    }
}

/* The message may have been lost, so the client's whole cache is flushed as soon as its node
 * answers again. If that takes too long, closing the tracking connection is the only way to tell
 * the client. */
static void retry_with_flush(struct tracker *tracker, uint64_t now_ms)
{
    struct relay *relay = &tracker->relay;
    relay->failing_since_ms = relay->failing_since_ms != 0 ? relay->failing_since_ms : now_ms;
    relay->retry_at_ms = now_ms + RELAY_RETRY_MS;
    relay_add(tracker, &(struct key_list){.is_all = true});
    if (now_ms >= relay->failing_since_ms + TRACKING_SILENCE_MS) {
        resp_drop(tracker->resp, DROP_MISSED_INVALIDATIONS,
                  "the node of its REDIRECT connection does not answer");
    }
}

static void on_done(struct broadcast *broadcast)
{
    struct relay *relay = LIST_ITEM(broadcast, struct relay, broadcast);
    struct tracker *tracker = LIST_ITEM(relay, struct tracker, relay);
    const struct front *front = tracker->resp->session->front;
    const node_id owner = (node_id)(tracker->redirect / CLIENT_IDS_PER_NODE);
    relay->is_in_flight = false;
    tracking_of(tracker)->has_work = true;
    if (relay->answer == ANSWER_GONE || node_address(front->node->links, owner) == NULL) {
        report_broken_redirect(tracker);
    } else if (relay->answer == ANSWER_DELIVERED) {
        relay->failing_since_ms = 0;
    } else {
        retry_with_flush(tracker, front_now_ms(front));
    }
}

void relay_turn(struct tracker *tracker, uint64_t now_ms)
{
    struct relay *relay = &tracker->relay;
    if (relay->waiting.count == 0 && !relay->waiting.is_all) {
        return;
    }
    struct links *links = tracker->resp->session->front->node->links;
    if (relay->is_in_flight || now_ms < relay->retry_at_ms ||
        !links_broadcast_has_room(links, buf_size(&relay->waiting.keys))) {
        tracking_of(tracker)->has_relays = true;
        return;
    }
    struct buf message = {0};
    buf_append_uint(&message, TRACKING_REDIRECT_TAG, 1);
    buf_append_uint(&message, tracker->redirect, 8);
    buf_append_uint(&message, relay->waiting.is_all ? COUNT_ALL : relay->waiting.count, 4);
    buf_append(&message, buf_bytes(&relay->waiting.keys));
    key_list_clear(&relay->waiting);
    relay->broadcast = (struct broadcast){.answered = on_answer, .done = on_done};
    relay->answer = ANSWER_NONE;
    relay->is_in_flight = true;
    links_broadcast(links, &relay->broadcast, buf_bytes(&message));
    buf_deinit(&message);
}

void relay_end(struct tracker *tracker)
{
    if (tracker->relay.is_in_flight) {
        links_broadcast_cancel(tracker->resp->session->front->node->links,
                               &tracker->relay.broadcast);
    }
    key_list_clear(&tracker->relay.waiting);
    tracker->relay = (struct relay){0};
}

void tracking_receive(struct front *front, struct bytes message, struct buf *answer)
{
    struct reader r = reader_of(message);
    (void)read_u8(&r);
    const uint64_t id = read_u64(&r);
    const uint32_t count = read_u32(&r);
    struct reader keys = r;
    for (uint32_t i = 0; count != COUNT_ALL && i < count && !r.failed; i++) {
        (void)read_sized(&r);
    }
    if (!reader_is_done(&r) || !client_id_is_local(front, id)) {
        return;
    }
    struct resp_session *target = client_find(front, id);
    if (target != NULL) {
        push(target, count, read_bytes(&keys, reader_left(&keys)), NULL);
    }
    buf_append_uint(answer, target != NULL ? ANSWER_DELIVERED : ANSWER_GONE, 1);
}
