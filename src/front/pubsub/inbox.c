#include "front/pubsub/inbox.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "front/pubsub/channels.h"
#include "front/pubsub/message_feed.h"
#include "front/pubsub/send_order.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"

/* How long the feed outlives the last subscriber. Lock and RPC libraries subscribe briefly and
 * often. */
#define LINGER_MS  10000
#define QUEUE_KEEP ((size_t)4096)

struct inbox {
    struct message_feed *feed; /* Owned. If NULL, the queue is empty. */
    /* Items: a log position, and a sized publication that, if not empty, is used instead. */
    struct buf queue;
    struct buf deferred; /* Items: the time to join the queue u64, and a position. */
    struct send_order order;
    uint64_t added_count;
    uint64_t taken_count;
    uint64_t moved_ms; /* When the head of the queue last changed. */
    uint64_t used_ms;
    uint64_t start_by_ms; /* Subscriptions wait for the feed until then; 0 = no wait. */
    struct list held;     /* Sessions whose command waits. */
};

/* Returns the number of receivers. */
static uint64_t deliver_publication(struct front *front, const struct publication *publication)
{
    struct inbox *inbox = front->inbox;
    const struct message_sender *sender = &publication->sender;
    if (inbox == NULL) {
        return channels_deliver(front, publication);
    }
    if (send_order_is_overtaken(&inbox->order, sender)) {
        Q_MARK(MESSAGE_OVERTAKEN);
        channels_disconnect_receivers(front, publication);
        return 0;
    }
    const uint64_t receivers = channels_deliver(front, publication);
    if (receivers > 0) {
        send_order_note(&inbox->order, sender);
    }
    return receivers;
}

/* ---- the queue ---- */

static void add_item(struct front *front, struct log_position position, struct bytes publication)
{
    struct inbox *inbox = front->inbox;
    if (buf_size(&inbox->queue) == 0) {
        inbox->moved_ms = front_now_ms(front);
    }
    log_position_write(&inbox->queue, position);
    buf_append_sized(&inbox->queue, publication);
    inbox->added_count++;
}

static void add_position(struct front *front, struct log_position position)
{
    add_item(front, position, bytes_of(NULL, 0));
}

/* A position that may be ahead of its writer's earlier broadcasts is deferred for as long as those
 * can still arrive. Its announcement normally delivers it sooner. */
static void on_found(struct front *front, struct log_position position, bool is_early)
{
    if (is_early) {
        buf_append_uint(&front->inbox->deferred, front_now_ms(front) + BROADCAST_KEEP_MS, 8);
        log_position_write(&front->inbox->deferred, position);
    } else {
        add_position(front, position);
    }
}

/* Needs no deadline: the feed's polls cause turns. */
static void add_deferred(struct front *front, uint64_t now_ms)
{
    struct buf *deferred = &front->inbox->deferred;
    while (buf_size(deferred) > 0) {
        struct reader r = reader_of(buf_bytes(deferred));
        if (now_ms < read_u64(&r)) {
            return;
        }
        add_position(front, log_position_read(&r));
        buf_trim(deferred, buf_size(deferred) - reader_left(&r));
    }
    buf_recycle(deferred, QUEUE_KEEP);
}

/* Without a feed, positions are skipped. */
static void deliver_items(struct front *front, uint64_t now_ms)
{
    struct inbox *inbox = front->inbox;
    while (buf_size(&inbox->queue) > 0) {
        struct reader r = reader_of(buf_bytes(&inbox->queue));
        const struct log_position position = log_position_read(&r);
        struct publication publication;
        if (publication_decode(read_sized(&r), &publication)) {
            (void)deliver_publication(front, &publication); /* Receivers were counted on arrival. */
        } else if (inbox->feed != NULL && !message_feed_deliver(inbox->feed, position)) {
            return;
        }
        buf_trim(&inbox->queue, buf_size(&inbox->queue) - reader_left(&r));
        inbox->taken_count++;
        inbox->moved_ms = now_ms;
    }
    buf_recycle(&inbox->queue, QUEUE_KEEP);
}

void inbox_receive(struct front *front, struct bytes message, struct buf *answer)
{
    struct inbox *inbox = front->inbox;
    struct reader r = reader_of(message);
    const bool is_announcement = read_u8(&r) == ANNOUNCEMENT_TAG;
    const struct log_position position =
        is_announcement ? log_position_read(&r) : (struct log_position){0};
    struct publication publication;
    if (r.failed || !publication_decode(is_announcement ? read_bytes(&r, reader_left(&r)) : message,
                                        &publication)) {
        return;
    }
    const bool is_empty = inbox == NULL || buf_size(&inbox->queue) == 0;
    if (!is_announcement && is_empty) {
        buf_append_uint(answer, deliver_publication(front, &publication), 8);
        return;
    }
    const uint64_t receivers = channels_count_receivers(front, &publication);
    buf_append_uint(answer, receivers, 8);
    if (!is_announcement && receivers > 0) {
        Q_MARK(MESSAGE_QUEUED);
        add_item(front, position, message);
    } else if (is_announcement && inbox != NULL && inbox->feed != NULL) {
        message_feed_want(inbox->feed, position);
        if (!is_empty || !message_feed_deliver(inbox->feed, position)) {
            add_position(front, position);
        }
    }
}

/* ---- subscribers ---- */

/* Returns false for Sentinel's channels, which no client's message can reach. */
static bool needs_feed(const struct resp_session *resp, struct bytes name)
{
    return resp->session->listener->mode != LISTENER_SENTINEL && !sentinel_reserves(name);
}

static bool subscriber_needs_feed(const struct subscriber *subscriber)
{
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        const struct subscription *at = subscription_first(subscriber, (enum topic_kind)kind);
        for (; at != NULL; at = subscription_next(at)) {
            if (needs_feed(subscriber->resp, subscription_name(at))) {
                return true;
            }
        }
    }
    return false;
}

static struct inbox *need_feed(struct front *front)
{
    if (front->inbox == NULL) {
        front->inbox = heap_alloc(sizeof *front->inbox);
        list_init(&front->inbox->held);
        send_order_init(&front->inbox->order);
    }
    struct inbox *inbox = front->inbox;
    inbox->used_ms = front_now_ms(front);
    if (inbox->feed == NULL) {
        inbox->feed =
            message_feed_new(front, (struct message_feed_events){on_found, deliver_publication});
        inbox->start_by_ms =
            message_feed_is_starting(inbox->feed) ? inbox->used_ms + INBOX_START_MS_MAX : 0;
    }
    return inbox;
}

/* Drops the connections that have been subscribed for `least_ms` or longer. */
static void drop_subscribers(struct front *front, uint64_t least_ms, const char *cause)
{
    struct subscriber *subscriber = subscriber_next(front, NULL);
    for (; subscriber != NULL; subscriber = subscriber_next(front, subscriber)) {
        /* The monotonic clock stands still while the machine is suspended. A wall clock that was
         * set back gives a huge age, which is safe. */
        const uint64_t age_ms = max_u64(front_now_ms(front) - subscriber->since_ms,
                                        front_wall_ms(front) - subscriber->since_wall_ms);
        if (age_ms >= least_ms && subscriber_needs_feed(subscriber)) {
            Q_MARK(MESSAGE_MISSED);
            resp_drop(subscriber->resp, DROP_MISSED_MESSAGES, cause);
        }
    }
}

void inbox_note_loss(struct front *front, struct bytes notice)
{
    struct reader r = reader_of(notice);
    (void)read_u8(&r);
    const uint64_t age_ms = read_u64(&r);
    /* The quarter allows for clock drift, and the last ms for rounding. */
    drop_subscribers(front, minus_u64(age_ms, age_ms / 4 + 1),
                     "a message of another node has not arrived");
}

static void end_feed(struct front *front, const char *cause, uint64_t now_ms)
{
    drop_subscribers(front, 0, cause);
    message_feed_free(front->inbox->feed);
    front->inbox->feed = NULL;
    buf_deinit(&front->inbox->deferred);
    front->inbox->start_by_ms = 0;
    deliver_items(front, now_ms);
}

void inbox_note_subscription(const struct resp_session *resp, struct bytes name)
{
    if (needs_feed(resp, name)) {
        message_feed_promise(need_feed(resp->session->front)->feed);
    }
}

/* ---- held commands ---- */

static bool subscribes_to_feed(const struct call *call)
{
    const enum command_id id = call->command->id;
    const bool subscribes = id == CMD_SUBSCRIBE || id == CMD_PSUBSCRIBE || id == CMD_SSUBSCRIBE;
    for (size_t i = 1; subscribes && i < call->arg_count; i++) {
        if (needs_feed(call->resp, call->args[i])) {
            return true;
        }
    }
    return false;
}

bool inbox_holds_command(const struct call *call)
{
    struct resp_session *resp = call->resp;
    const bool subscribes = subscribes_to_feed(call);
    struct inbox *inbox =
        subscribes ? need_feed(resp->session->front) : resp->session->front->inbox;
    if (inbox == NULL || (!subscribes && resp->subscriber == NULL)) {
        return false;
    }
    const uint64_t before_count =
        resp->awaited_item != 0 ? resp->awaited_item - 1 : inbox->added_count;
    const bool waits = inbox->taken_count < before_count || (subscribes && inbox->start_by_ms != 0);
    if (!waits) {
        inbox_release(resp);
    } else if (resp->awaited_item == 0) {
        list_append(&inbox->held, &resp->inbox_link);
        resp->awaited_item = inbox->added_count + 1;
    }
    return waits;
}

void inbox_release(struct resp_session *resp)
{
    if (resp->awaited_item != 0) {
        list_remove(&resp->inbox_link);
        resp->awaited_item = 0;
    }
}

/* ---- turns ---- */

static size_t bytes_max(const struct front *front)
{
    const struct budget *memory = front->share.memory;
    return memory != NULL && memory->limit < INBOX_BYTES_MAX ? memory->limit : INBOX_BYTES_MAX;
}

void inbox_turn(struct front *front, uint64_t now_ms)
{
    struct inbox *inbox = front->inbox;
    if (inbox == NULL || inbox->feed == NULL) {
        return;
    }
    const uint64_t taken_before = inbox->taken_count;
    const uint64_t start_before_ms = inbox->start_by_ms;
    message_feed_turn(inbox->feed, now_ms);
    add_deferred(front, now_ms);
    deliver_items(front, now_ms);
    const size_t queued = buf_size(&inbox->queue);
    if (queued == 0) {
        message_feed_trim(inbox->feed);
    }
    if (now_ms >= inbox->start_by_ms || !message_feed_is_starting(inbox->feed)) {
        inbox->start_by_ms = 0;
    }
    inbox->used_ms = front->channels != NULL ? now_ms : inbox->used_ms;
    if (message_feed_gap(inbox->feed) != NULL) {
        end_feed(front, message_feed_gap(inbox->feed), now_ms);
    } else if ((queued > 0 && now_ms >= inbox->moved_ms + INBOX_STALL_MS_MAX) ||
               queued + message_feed_bytes(inbox->feed) > bytes_max(front)) {
        end_feed(front, "a shard does not answer in time", now_ms);
    } else if (now_ms >= inbox->used_ms + LINGER_MS) {
        end_feed(front, "nobody was subscribed", now_ms);
    }
    const bool has_moved =
        inbox->taken_count != taken_before || inbox->start_by_ms != start_before_ms;
    for (struct list *at = inbox->held.next; has_moved && at != &inbox->held; at = at->next) {
        session_wake(LIST_ITEM(at, struct resp_session, inbox_link)->session);
    }
}

uint64_t inbox_deadline(const struct front *front)
{
    const struct inbox *inbox = front->inbox;
    if (inbox == NULL || inbox->feed == NULL) {
        return UINT64_MAX;
    }
    const uint64_t stall_ms =
        buf_size(&inbox->queue) > 0 ? inbox->moved_ms + INBOX_STALL_MS_MAX : UINT64_MAX;
    const uint64_t own_ms = inbox->start_by_ms != 0 ? inbox->start_by_ms : stall_ms;
    const uint64_t feed_ms = message_feed_deadline(inbox->feed);
    return feed_ms < own_ms ? feed_ms : own_ms;
}

void inbox_free(struct front *front)
{
    struct inbox *inbox = front->inbox;
    if (inbox != NULL) {
        message_feed_free(inbox->feed);
        buf_deinit(&inbox->queue);
        buf_deinit(&inbox->deferred);
        send_order_deinit(&inbox->order);
        heap_free(inbox);
        front->inbox = NULL;
    }
}
