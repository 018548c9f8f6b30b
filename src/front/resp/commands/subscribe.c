/* Handlers of the SUBSCRIBE and UNSUBSCRIBE commands. They wait for all earlier commands of their
 * connection, so their confirmations are sent at once. So no message overtakes its confirmation
 * and, as in Redis, CLIENT REPLY OFF does not hide confirmations. */
#include "front/resp/commands/subscribe.h"

#include "base/check.h"
#include "front/pubsub/inbox.h"
#include "front/pubsub/notifier.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"

/* Room for a key and the prefix of a notification's channel. */
#define NAME_SIZE_MAX (KEY_SIZE_MAX + 64)

void subscriptions_end(struct resp_session *resp)
{
    if (resp->subscriber != NULL) {
        notifier_free(resp->subscriber);
        subscriber_free(resp->subscriber);
        resp->subscriber = NULL;
    }
}

void subscriptions_resume(struct resp_session *resp)
{
    if (resp->subscriber != NULL) {
        notifier_resume(resp->subscriber);
    }
}

bool subscriptions_are_there(const struct resp_session *resp)
{
    return resp->subscriber != NULL && resp->subscriber->bytes > 0;
}

bool subscriptions_are_paused(const struct resp_session *resp)
{
    return resp->subscriber != NULL && notifier_is_paused(resp->subscriber);
}

size_t subscriptions_memory(const struct resp_session *resp)
{
    return resp->subscriber != NULL ? resp->subscriber->bytes : 0;
}

/* ---- commands ---- */

static void print_head(struct call *call, const struct bytes *name)
{
    Q_CHECK(call->resp->slot_count == 0);
    call->is_push = true;
    resp_print_push(call->out, call->protocol, 3);
    resp_print_text(call->out, call->command->name);
    if (name != NULL) {
        resp_print_bulk(call->out, *name);
    } else {
        resp_print_nil(call->out, call->protocol);
    }
}

/* Shard channels are counted apart from the others. */
static void print_count(struct call *call, enum topic_kind kind)
{
    const size_t *counts = call->resp->subscriber->counts;
    const size_t count =
        kind == TOPIC_SHARD_CHANNEL ? counts[kind] : counts[TOPIC_CHANNEL] + counts[TOPIC_PATTERN];
    resp_print_integer(call->out, (int64_t)count);
}

static struct subscriber *begin(struct resp_session *resp)
{
    if (resp->subscriber == NULL) {
        resp->subscriber = subscriber_new(resp);
    }
    return resp->subscriber;
}

static void end(struct resp_session *resp)
{
    if (resp->subscriber->bytes == 0) {
        subscriptions_end(resp);
    } else {
        notifier_update(resp->subscriber);
    }
}

/* False after printing an error. */
static bool has_room(struct call *call, struct bytes name)
{
    const struct budget *memory = call->resp->session->front->share.memory;
    const size_t half = memory != NULL ? memory->limit / 2 : 0;
    const size_t size_max = half > SUBSCRIPTIONS_BYTES_LEAST ? half : SUBSCRIPTIONS_BYTES_LEAST;
    if (name.size > NAME_SIZE_MAX) {
        resp_print_error_format(call->out, "ERR", "a channel or pattern may have at most %zu bytes",
                                NAME_SIZE_MAX);
        return false;
    }
    if (call->resp->subscriber->bytes >= size_max) {
        resp_print_error_format(call->out, "ERR",
                                "the subscriptions of a connection may take at most %zu MiB; raise "
                                "client-memory-max",
                                size_max >> 20);
        return false;
    }
    return true;
}

bool subscriptions_hold_command(const struct call *call)
{
    const enum command_id id = call->command->id;
    if (inbox_holds_command(call)) {
        return true;
    }
    if ((id != CMD_SUBSCRIBE && id != CMD_PSUBSCRIBE) || call->arg_count < 2 ||
        call->resp->transaction.is_open) {
        return false;
    }
    struct subscriber *subscriber = begin(call->resp);
    for (size_t i = 1; i < call->arg_count; i++) {
        notifier_expect(subscriber, id == CMD_SUBSCRIBE ? TOPIC_CHANNEL : TOPIC_PATTERN,
                        call->args[i]);
    }
    notifier_update(subscriber);
    /* A feed that has failed at once has dropped the connection. */
    return notifier_is_starting(subscriber) || resp_is_dropped(call->resp);
}

static void subscribe(struct call *call, enum topic_kind kind)
{
    struct subscriber *subscriber = begin(call->resp);
    for (size_t i = 1; i < call->arg_count; i++) {
        if (subscription_find(subscriber, kind, call->args[i]) == NULL) {
            if (!has_room(call, call->args[i])) {
                break;
            }
            inbox_note_subscription(call->resp, call->args[i]);
            notifier_add(subscriber, subscription_add(subscriber, kind, call->args[i]));
        }
        print_head(call, &call->args[i]);
        print_count(call, kind);
    }
    end(call->resp);
}

static void drop(struct subscriber *subscriber, struct subscription *subscription)
{
    if (subscription != NULL) {
        notifier_remove(subscriber, subscription);
        subscription_remove(subscription);
    }
}

static void unsubscribe(struct call *call, enum topic_kind kind)
{
    struct subscriber *subscriber = begin(call->resp);
    if (call->arg_count == 1 && subscriber->counts[kind] == 0) {
        print_head(call, NULL);
        print_count(call, kind);
    }
    while (call->arg_count == 1 && subscriber->counts[kind] > 0) {
        struct subscription *subscription = subscription_first(subscriber, kind);
        const struct bytes name = subscription_name(subscription);
        print_head(call, &name);
        drop(subscriber, subscription);
        print_count(call, kind);
    }
    for (size_t i = 1; i < call->arg_count; i++) {
        print_head(call, &call->args[i]);
        drop(subscriber, subscription_find(subscriber, kind, call->args[i]));
        print_count(call, kind);
    }
    end(call->resp);
}

void answer_subscribe(struct call *call)
{
    subscribe(call, TOPIC_CHANNEL);
}

void answer_psubscribe(struct call *call)
{
    subscribe(call, TOPIC_PATTERN);
}

void answer_ssubscribe(struct call *call)
{
    subscribe(call, TOPIC_SHARD_CHANNEL);
}

void answer_unsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_CHANNEL);
}

void answer_punsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_PATTERN);
}

void answer_sunsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_SHARD_CHANNEL);
}
