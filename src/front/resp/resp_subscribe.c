/* SUBSCRIBE and its kin, for Redis' notifications of changes:
 *
 *   __keyspace@<number>__:<key>     what was done to the key
 *   __keyevent@<number>__:<change>  to which keys it was done
 *
 * A subscriber is a feed (front/watch/feed.h) that is read again and again, as fast as the client
 * takes its messages: what waits for a slow one is a position, not a queue. Who is so slow that
 * changes are forgotten before he has read them is told so, and the connection is closed, as Redis
 * closes it.
 */
#include "front/resp/resp_subscribe.h"

#include "base/check.h"
#include "base/glob.h"
#include "base/os/heap.h"
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_session.h"
#include "front/watch/feed.h"

#include <stdio.h>

/* Unread messages past which no more are made. */
#define OUTPUT_MAX ((size_t)16 * 1024)
#define PAGE_COUNT 200
/* A key and what stands before it. */
#define CHANNEL_SIZE_MAX (KEY_SIZE_MAX + 64)
/* Then the feed is begun anew, and that is all. */
#define WAIT_MS (UINT64_C(10) * 60 * 1000)

struct subscription {
    struct buf channel; /* Owned: as the client wrote it. */
    bool is_pattern;
    struct followed *followed; /* Borrowed: the keyspace that it is about. */
};

/* A keyspace that somebody of this connection has subscribed to. */
struct followed {
    struct feed feed;
    struct resp_session *resp;
    uint16_t number;
    size_t users;
    bool is_paused; /* The client has to read first. */
    bool is_going;  /* Who calls meanwhile ... */
    bool goes_on;   /* ... has it go on. */
};

#define FOLLOWED_MAX 16

struct subscriptions {
    struct subscription *items; /* Owned. */
    size_t count;
    size_t capacity;
    struct followed *followed[FOLLOWED_MAX]; /* Owned; those without users are NULL. */
};

/* ---- messages ---- */

static void print_push(struct buf *out, int protocol, size_t count)
{
    buf_append_format(out, "%c%zu\r\n", protocol == RESP3 ? '>' : '*', count);
}

static void print_message(const struct resp_session *resp,
                          const struct subscription *subscription,
                          struct bytes channel,
                          struct bytes message)
{
    struct buf *out = &resp->session->output;
    print_push(out, resp->protocol, subscription->is_pattern ? 4 : 3);
    resp_print_text(out, subscription->is_pattern ? "pmessage" : "message");
    if (subscription->is_pattern) {
        resp_print_bulk(out, buf_bytes(&subscription->channel));
    }
    resp_print_bulk(out, channel);
    resp_print_bulk(out, message);
}

static bool wants(const struct subscription *subscription, struct bytes channel)
{
    const struct bytes own = buf_bytes(&subscription->channel);
    return subscription->is_pattern ? glob_matches(own, channel, GLOB_EXACT)
                                    : bytes_equal(own, channel);
}

/* To all who want it. `kind`: "keyspace" or "keyevent". */
static void publish(struct followed *followed,
                    const char *kind,
                    struct bytes about,
                    struct bytes message)
{
    const struct subscriptions *subscriptions = followed->resp->subscriptions;
    struct buf channel = {0};
    buf_append_format(&channel, "__%s@%u__:", kind, (unsigned)followed->number);
    buf_append(&channel, about);
    for (size_t i = 0; i < subscriptions->count; i++) {
        const struct subscription *subscription = &subscriptions->items[i];
        if (subscription->followed == followed && wants(subscription, buf_bytes(&channel))) {
            print_message(followed->resp, subscription, buf_bytes(&channel), message);
        }
    }
    buf_deinit(&channel);
}

/* ---- feeds ---- */

static void go_on(struct followed *followed)
{
    followed->goes_on = true;
    if (followed->is_going) {
        return;
    }
    followed->is_going = true;
    while (followed->goes_on && !followed->is_paused) {
        followed->goes_on = false;
        followed->is_paused = buf_size(&followed->resp->session->output) >= OUTPUT_MAX;
        if (!followed->is_paused) {
            feed_go(&followed->feed);
        }
    }
    followed->is_going = false;
}

static void end_connection(struct resp_session *resp, struct bytes why)
{
    resp_print_error(&resp->session->output, why);
    resp->is_closing = true;
}

static void on_done(struct feed *feed, struct bytes error)
{
    struct followed *followed = feed->owner;
    struct resp_session *resp = followed->resp;
    if (error.size > 0 || feed->has_missed) {
        end_connection(resp, error.size > 0
                                 ? error
                                 : bytes_of_text("BEHIND changes were forgotten before you read "
                                                 "them; subscribe again, or use Q.WATCH"));
        session_wake(resp->session);
        return;
    }
    struct reader r = reader_of(buf_bytes(&feed->found));
    struct change_event event;
    while (change_event_read(&r, &event)) {
        publish(followed, "keyspace", event.key, event.name);
        publish(followed, "keyevent", event.name, event.key);
    }
    const bool has_news = feed->found_count > 0;
    go_on(followed);
    if (has_news) {
        session_wake(resp->session);
    }
}

void subscriptions_resume(struct resp_session *resp)
{
    struct subscriptions *subscriptions = resp->subscriptions;
    for (size_t i = 0; subscriptions != NULL && !resp->is_closing && i < FOLLOWED_MAX; i++) {
        struct followed *followed = subscriptions->followed[i];
        if (followed != NULL && followed->is_paused) {
            followed->is_paused = false;
            go_on(followed);
        }
    }
}

bool subscriptions_are_paused(const struct resp_session *resp)
{
    const struct subscriptions *subscriptions = resp->subscriptions;
    bool is_any = false;
    for (size_t i = 0; subscriptions != NULL && i < FOLLOWED_MAX; i++) {
        is_any |= subscriptions->followed[i] != NULL && subscriptions->followed[i]->is_paused;
    }
    return is_any;
}

bool subscriptions_are_there(const struct resp_session *resp)
{
    return resp->subscriptions != NULL && resp->subscriptions->count > 0;
}

/* ---- subscribing ---- */

/* The keyspace of "__keyspace@7__:..."; without a number, as in the pattern "__key*__:*", it is the
 * connection's. False: such a channel has no messages, ever. */
static bool keyspace_of(struct call *call,
                        struct bytes channel,
                        const struct cluster_keyspace **out)
{
    static const char PREFIX[] = "__key";
    const struct node *node = call->resp->session->front->node;
    if (channel.size < sizeof PREFIX - 1 || memcmp(channel.data, PREFIX, sizeof PREFIX - 1) != 0) {
        return false;
    }
    const uint8_t *at = memchr(channel.data, '@', channel.size);
    const size_t left = at != NULL ? channel.size - (size_t)(at - channel.data) - 1 : 0;
    size_t digits = 0;
    while (digits < left && at[1 + digits] >= '0' && at[1 + digits] <= '9') {
        digits++;
    }
    int64_t number = call->resp->keyspace_number;
    if (digits > 0 && (!bytes_to_int64(bytes_of(at + 1, digits), &number) || number > UINT16_MAX)) {
        return false;
    }
    *out = node_keyspace_by_number(node, (uint16_t)number);
    return *out != NULL;
}

static struct followed *follow(struct call *call, const struct cluster_keyspace *keyspace)
{
    struct subscriptions *subscriptions = call->resp->subscriptions;
    struct followed **place = NULL;
    for (size_t i = 0; i < FOLLOWED_MAX; i++) {
        struct followed *followed = subscriptions->followed[i];
        if (followed != NULL && followed->feed.keyspace == keyspace->id) {
            followed->users++;
            return followed;
        }
        place = followed == NULL && place == NULL ? &subscriptions->followed[i] : place;
    }
    if (place == NULL) {
        return NULL;
    }
    struct followed *followed = heap_alloc(sizeof *followed);
    followed->resp = call->resp;
    followed->number = keyspace->number;
    followed->users = 1;
    followed->feed = (struct feed){.front = call->resp->session->front,
                                   .keyspace = keyspace->id,
                                   .count_max = PAGE_COUNT,
                                   .wait_ms = WAIT_MS,
                                   .wants_events = true,
                                   .done = on_done,
                                   .owner = followed};
    (void)feed_init(&followed->feed, (struct bytes){0}, (struct bytes){0});
    *place = followed;
    return followed;
}

static void leave(struct subscriptions *subscriptions, struct followed *followed)
{
    if (--followed->users > 0) {
        return;
    }
    for (size_t i = 0; i < FOLLOWED_MAX; i++) {
        if (subscriptions->followed[i] == followed) {
            subscriptions->followed[i] = NULL;
        }
    }
    feed_deinit(&followed->feed);
    heap_free(followed);
}

/* What all keys have in common that a subscription can be about. */
static struct bytes prefix_of(const struct subscription *subscription)
{
    static const char KEYSPACE[] = "__keyspace@";
    const struct bytes channel = buf_bytes(&subscription->channel);
    const bool is_about_keys = channel.size >= sizeof KEYSPACE - 1 &&
                               memcmp(channel.data, KEYSPACE, sizeof KEYSPACE - 1) == 0;
    const uint8_t *colon = is_about_keys ? memchr(channel.data, ':', channel.size) : NULL;
    if (colon == NULL) {
        return (struct bytes){0};
    }
    const size_t begin = (size_t)(colon - channel.data) + 1;
    size_t end = begin;
    while (end < channel.size &&
           (!subscription->is_pattern || strchr("*?[\\", channel.data[end]) == NULL)) {
        end++;
    }
    /* A pattern may have said what stands before the colon in its own way. */
    const bool is_literal = !subscription->is_pattern || memchr(channel.data, '*', begin) == NULL;
    return is_literal ? bytes_of(channel.data + begin, end - begin) : (struct bytes){0};
}

/* The fewer changes a feed is about, the less it costs. */
static void narrow(const struct subscriptions *subscriptions, struct followed *followed)
{
    struct bytes common = {0};
    bool is_first = true;
    for (size_t i = 0; i < subscriptions->count; i++) {
        if (subscriptions->items[i].followed != followed) {
            continue;
        }
        const struct bytes prefix = prefix_of(&subscriptions->items[i]);
        size_t same = 0;
        while (!is_first && same < common.size && same < prefix.size &&
               common.data[same] == prefix.data[same]) {
            same++;
        }
        common = is_first ? prefix : bytes_of(common.data, same);
        is_first = false;
    }
    feed_set_prefix(&followed->feed, common);
}

static size_t find(const struct subscriptions *subscriptions, struct bytes channel, bool is_pattern)
{
    size_t i = 0;
    while (i < subscriptions->count &&
           (subscriptions->items[i].is_pattern != is_pattern ||
            !bytes_equal(buf_bytes(&subscriptions->items[i].channel), channel))) {
        i++;
    }
    return i;
}

static struct subscription *add(struct subscriptions *subscriptions, struct bytes channel)
{
    if (subscriptions->count == subscriptions->capacity) {
        subscriptions->capacity = subscriptions->capacity == 0 ? 4 : subscriptions->capacity * 2;
        subscriptions->items = heap_realloc(subscriptions->items,
                                            subscriptions->capacity * sizeof(struct subscription));
    }
    struct subscription *subscription = &subscriptions->items[subscriptions->count++];
    *subscription = (struct subscription){0};
    buf_append(&subscription->channel, channel);
    return subscription;
}

static void remove_at(struct subscriptions *subscriptions, size_t i)
{
    struct subscription *subscription = &subscriptions->items[i];
    leave(subscriptions, subscription->followed);
    buf_deinit(&subscription->channel);
    *subscription = subscriptions->items[--subscriptions->count];
}

void subscriptions_free(struct subscriptions *subscriptions)
{
    if (subscriptions == NULL) {
        return;
    }
    while (subscriptions->count > 0) {
        remove_at(subscriptions, subscriptions->count - 1);
    }
    heap_free(subscriptions->items);
    heap_free(subscriptions);
}

/* ---- commands ---- */

static void print_state(struct call *call, const char *what, const struct bytes *channel)
{
    const struct subscriptions *subscriptions = call->resp->subscriptions;
    print_push(call->out, call->protocol, 3);
    resp_print_text(call->out, what);
    if (channel != NULL) {
        resp_print_bulk(call->out, *channel);
    } else {
        resp_print_nil(call->out, call->protocol);
    }
    resp_print_integer(call->out, subscriptions != NULL ? (int64_t)subscriptions->count : 0);
}

static void subscribe(struct call *call, bool is_pattern)
{
    struct resp_session *resp = call->resp;
    if (resp->subscriptions == NULL) {
        resp->subscriptions = heap_alloc(sizeof *resp->subscriptions);
    }
    struct subscriptions *subscriptions = resp->subscriptions;
    for (size_t i = 1; i < call->arg_count; i++) {
        const struct bytes channel = call->args[i];
        const struct cluster_keyspace *keyspace = NULL;
        if (find(subscriptions, channel, is_pattern) == subscriptions->count) {
            struct followed *followed = subscriptions->count < SUBSCRIPTIONS_MAX &&
                                                channel.size <= CHANNEL_SIZE_MAX &&
                                                keyspace_of(call, channel, &keyspace)
                                            ? follow(call, keyspace)
                                            : NULL;
            if (followed == NULL) {
                resp_print_error_format(
                    call->out, "ERR",
                    "there are messages about changes of keys only: "
                    "__keyspace@<number>__:<key> and __keyevent@<number>__:<change>, at most %d",
                    SUBSCRIPTIONS_MAX);
                return;
            }
            struct subscription *subscription = add(subscriptions, channel);
            subscription->is_pattern = is_pattern;
            subscription->followed = followed;
            narrow(subscriptions, followed);
            if (followed->users == 1) {
                go_on(followed);
            }
        }
        print_state(call, is_pattern ? "psubscribe" : "subscribe", &channel);
    }
}

void answer_subscribe(struct call *call)
{
    subscribe(call, false);
}

void answer_psubscribe(struct call *call)
{
    subscribe(call, true);
}

static void unsubscribe(struct call *call, bool is_pattern)
{
    struct subscriptions *subscriptions = call->resp->subscriptions;
    const char *what = is_pattern ? "punsubscribe" : "unsubscribe";
    for (size_t i = 1; i < call->arg_count; i++) {
        const size_t at =
            subscriptions != NULL ? find(subscriptions, call->args[i], is_pattern) : 0;
        if (subscriptions != NULL && at < subscriptions->count) {
            remove_at(subscriptions, at);
        }
        print_state(call, what, &call->args[i]);
    }
    if (call->arg_count > 1) {
        return;
    }
    /* From all. */
    bool is_any = false;
    for (size_t i = subscriptions != NULL ? subscriptions->count : 0; i > 0; i--) {
        if (subscriptions->items[i - 1].is_pattern == is_pattern) {
            struct buf channel = {0};
            buf_append(&channel, buf_bytes(&subscriptions->items[i - 1].channel));
            const struct bytes name = buf_bytes(&channel);
            remove_at(subscriptions, i - 1);
            print_state(call, what, &name);
            buf_deinit(&channel);
            is_any = true;
        }
    }
    if (!is_any) {
        print_state(call, what, NULL);
    }
}

void answer_unsubscribe(struct call *call)
{
    unsubscribe(call, false);
}

void answer_punsubscribe(struct call *call)
{
    unsubscribe(call, true);
}
