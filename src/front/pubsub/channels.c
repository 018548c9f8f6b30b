#include "front/pubsub/channels.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/os/hash_table.h"
#include "base/os/heap.h"
#include "base/text/glob.h"
#include "db/pubsub/publication.h"
#include "front/pubsub/audience.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"

/* A channel or pattern that has subscribers. */
struct topic {
    struct hash_entry entry;
    struct list link; /* In channels.topics[kind]. */
    struct list subscriptions;
    size_t count;
    size_t size;
    enum topic_kind kind;
    uint8_t name[];
};

struct subscription {
    struct hash_entry entry;
    struct topic *topic;
    struct subscriber *subscriber;
    struct list topic_link;
    struct list subscriber_link;
};

struct channels {
    struct hash_table topic_table;
    struct hash_table subscription_table;
    struct list topics[TOPIC_KIND_COUNT];
    size_t topic_counts[TOPIC_KIND_COUNT];
    struct list subscribers;
    uint64_t map_version;
    uint64_t seed; /* Secret hash seed, since clients choose the names. */
};

/* ---- topics ---- */

static struct bytes name_of(const struct topic *topic)
{
    return bytes_of(topic->name, topic->size);
}

static uint64_t topic_hash(const struct channels *all, enum topic_kind kind, struct bytes name)
{
    return hash_bytes_seeded(name, all->seed + kind);
}

static struct topic *find_topic(const struct channels *all, enum topic_kind kind, struct bytes name)
{
    const uint64_t hash = topic_hash(all, kind, name);
    for (struct hash_entry *at = hash_table_chain(&all->topic_table, hash); at != NULL;
         at = at->next) {
        struct topic *topic = LIST_ITEM(at, struct topic, entry);
        if (at->hash == hash && topic->kind == kind && bytes_equal(name_of(topic), name)) {
            return topic;
        }
    }
    return NULL;
}

static struct topic *need_topic(struct channels *all, enum topic_kind kind, struct bytes name)
{
    struct topic *topic = find_topic(all, kind, name);
    if (topic != NULL) {
        return topic;
    }
    topic = heap_alloc(sizeof *topic + name.size);
    topic->kind = kind;
    topic->size = name.size;
    if (name.size > 0) {
        memcpy(topic->name, name.data, name.size);
    }
    list_init(&topic->subscriptions);
    list_append(&all->topics[kind], &topic->link);
    all->topic_counts[kind]++;
    hash_table_add(&all->topic_table, &topic->entry, topic_hash(all, kind, name));
    return topic;
}

size_t channels_count(const struct front *front, enum topic_kind kind)
{
    return front->channels != NULL ? front->channels->topic_counts[kind] : 0;
}

void channels_note_all(struct front *front)
{
    for (size_t kind = 0; front->channels != NULL && kind < TOPIC_KIND_COUNT; kind++) {
        const struct list *end = &front->channels->topics[kind];
        for (struct list *at = end->next; at != end; at = at->next) {
            const struct topic *topic = LIST_ITEM(at, struct topic, link);
            audience_note(front, topic->kind, name_of(topic), topic->count);
        }
    }
}

bool channels_note_new_map(struct front *front)
{
    const struct cluster_map *map = front->channels != NULL ? node_map(front->node->ctx) : NULL;
    if (map == NULL || map->version == front->channels->map_version) {
        return false;
    }
    front->channels->map_version = map->version;
    return true;
}

/* ---- subscriptions ---- */

static struct channels *channels_of(const struct subscriber *subscriber)
{
    return subscriber->resp->session->front->channels;
}

static uint64_t subscription_hash(const struct subscriber *subscriber, const struct topic *topic)
{
    const uint64_t id = subscriber->resp->session->id;
    return hash_bytes_seeded(bytes_of(&id, sizeof id), topic->entry.hash);
}

static size_t memory_of(const struct topic *topic)
{
    return sizeof(struct subscription) + sizeof *topic + topic->size;
}

struct subscription *subscription_find(const struct subscriber *subscriber,
                                       enum topic_kind kind,
                                       struct bytes name)
{
    const struct channels *all = channels_of(subscriber);
    const struct topic *topic = find_topic(all, kind, name);
    if (topic == NULL) {
        return NULL;
    }
    struct hash_entry *at =
        hash_table_chain(&all->subscription_table, subscription_hash(subscriber, topic));
    for (; at != NULL; at = at->next) {
        struct subscription *subscription = LIST_ITEM(at, struct subscription, entry);
        if (subscription->topic == topic && subscription->subscriber == subscriber) {
            return subscription;
        }
    }
    return NULL;
}

struct subscription *subscription_add(struct subscriber *subscriber,
                                      enum topic_kind kind,
                                      struct bytes name)
{
    struct channels *all = channels_of(subscriber);
    struct topic *topic = need_topic(all, kind, name);
    struct subscription *subscription = heap_alloc(sizeof *subscription);
    subscription->topic = topic;
    subscription->subscriber = subscriber;
    list_append(&topic->subscriptions, &subscription->topic_link);
    list_append(&subscriber->subscriptions[kind], &subscription->subscriber_link);
    hash_table_add(&all->subscription_table, &subscription->entry,
                   subscription_hash(subscriber, topic));
    topic->count++;
    audience_note(subscriber->resp->session->front, kind, name, topic->count);
    subscriber->counts[kind]++;
    subscriber->bytes += memory_of(topic);
    return subscription;
}

void subscription_remove(struct subscription *subscription)
{
    struct subscriber *subscriber = subscription->subscriber;
    struct channels *all = channels_of(subscriber);
    struct topic *topic = subscription->topic;
    subscriber->counts[topic->kind]--;
    subscriber->bytes -= memory_of(topic);
    list_remove(&subscription->topic_link);
    list_remove(&subscription->subscriber_link);
    hash_table_remove(&all->subscription_table, &subscription->entry);
    heap_free(subscription);
    audience_note(subscriber->resp->session->front, topic->kind, name_of(topic), topic->count - 1);
    if (--topic->count == 0) {
        all->topic_counts[topic->kind]--;
        list_remove(&topic->link);
        hash_table_remove(&all->topic_table, &topic->entry);
        heap_free(topic);
    }
}

struct subscription *subscription_first(const struct subscriber *subscriber, enum topic_kind kind)
{
    const struct list *end = &subscriber->subscriptions[kind];
    return end->next != end ? LIST_ITEM(end->next, struct subscription, subscriber_link) : NULL;
}

struct subscription *subscription_next(const struct subscription *subscription)
{
    const struct list *end = &subscription->subscriber->subscriptions[subscription->topic->kind];
    struct list *next = subscription->subscriber_link.next;
    return next != end ? LIST_ITEM(next, struct subscription, subscriber_link) : NULL;
}

struct bytes subscription_name(const struct subscription *subscription)
{
    return name_of(subscription->topic);
}

enum topic_kind subscription_kind(const struct subscription *subscription)
{
    return subscription->topic->kind;
}

/* ---- delivery ---- */

bool subscription_push(const struct subscription *subscription,
                       struct bytes channel,
                       struct bytes message)
{
    static const char *const NAMES[TOPIC_KIND_COUNT] = {"message", "pmessage", "smessage"};
    const struct topic *topic = subscription->topic;
    struct push push = {.words = {bytes_of_text(NAMES[topic->kind])}, .word_count = 1};
    if (topic->kind == TOPIC_PATTERN) {
        push.words[push.word_count++] = name_of(topic);
    }
    push.words[push.word_count++] = channel;
    push.words[push.word_count++] = message;
    return reply_queue_push(subscription->subscriber->resp, &push);
}

/* Returns whether the subscription counts as a receiver. */
typedef bool (*receive_fn)(const struct subscription *subscription,
                           struct bytes channel,
                           struct bytes message);

static bool only_count(const struct subscription *subscription,
                       struct bytes channel,
                       struct bytes message)
{
    (void)channel;
    (void)message;
    return reply_queue_takes_push(subscription->subscriber->resp);
}

static bool disconnect(const struct subscription *subscription,
                       struct bytes channel,
                       struct bytes message)
{
    (void)channel;
    (void)message;
    resp_drop(subscription->subscriber->resp, DROP_LATE_MESSAGE,
              "a message arrived after a later one of its publisher");
    return false;
}

static uint64_t deliver_to(const struct topic *topic,
                           const struct publication *publication,
                           receive_fn receive)
{
    uint64_t count = 0;
    for (struct list *at = topic->subscriptions.next; at != &topic->subscriptions; at = at->next) {
        const struct subscription *subscription = LIST_ITEM(at, struct subscription, topic_link);
        if (subscription->subscriber->resp->session->listener->mode != LISTENER_SENTINEL) {
            count += receive(subscription, publication->channel, publication->message);
        }
    }
    return count;
}

static uint64_t deliver_publication(const struct channels *all,
                                    const struct publication *publication,
                                    receive_fn receive)
{
    if (all == NULL || sentinel_reserves(publication->channel)) {
        return 0;
    }
    const enum topic_kind kind = publication->is_sharded ? TOPIC_SHARD_CHANNEL : TOPIC_CHANNEL;
    const struct topic *topic = find_topic(all, kind, publication->channel);
    uint64_t count = topic != NULL ? deliver_to(topic, publication, receive) : 0;
    const struct list *end = &all->topics[TOPIC_PATTERN];
    for (struct list *at = end->next; at != end && !publication->is_sharded; at = at->next) {
        const struct topic *pattern = LIST_ITEM(at, struct topic, link);
        if (glob_matches(name_of(pattern), publication->channel, GLOB_EXACT)) {
            count += deliver_to(pattern, publication, receive);
        }
    }
    return count;
}

uint64_t channels_deliver(const struct front *front, const struct publication *publication)
{
    return deliver_publication(front->channels, publication, subscription_push);
}

uint64_t channels_count_receivers(const struct front *front, const struct publication *publication)
{
    return deliver_publication(front->channels, publication, only_count);
}

void channels_disconnect_receivers(const struct front *front, const struct publication *publication)
{
    (void)deliver_publication(front->channels, publication, disconnect); /* Always 0. */
}

/* ---- answers to other nodes ---- */

static void answer_counts(const struct channels *all,
                          enum topic_kind kind,
                          struct reader *names,
                          struct buf *answer)
{
    while (reader_left(names) > 0 && !names->failed) {
        const struct topic *topic = find_topic(all, kind, read_sized(names));
        buf_append_uint(answer, topic != NULL ? topic->count : 0, 4);
    }
}

/* Stops once the answer has more than `size_max` bytes. */
static void answer_names(const struct list *topics,
                         struct bytes pattern,
                         size_t size_max,
                         struct buf *answer)
{
    for (struct list *at = topics->next; at != topics && buf_size(answer) <= size_max;
         at = at->next) {
        const struct bytes name = name_of(LIST_ITEM(at, struct topic, link));
        if (glob_matches(pattern, name, GLOB_EXACT)) {
            buf_append_sized(answer, name);
        }
    }
}

void pubsub_receive(const struct front *front,
                    struct bytes message,
                    size_t room,
                    struct buf *answer)
{
    const struct channels *all = front->channels;
    if (all == NULL) {
        return;
    }
    struct reader r = reader_of(message);
    const uint8_t question = read_u8(&r);
    const uint8_t kind = read_u8(&r);
    if (r.failed || kind >= TOPIC_KIND_COUNT) {
        return;
    }
    const size_t before = buf_size(answer);
    buf_append_uint(answer, 0, 1);
    if (question == QUESTION_NUMSUB) {
        answer_counts(all, (enum topic_kind)kind, &r, answer);
    } else if (question == QUESTION_LIST) {
        answer_names(&all->topics[kind], read_bytes(&r, reader_left(&r)), before + room, answer);
    }
    if (buf_size(answer) > before + room) {
        buf_chop_to(answer, before);
        buf_append_uint(answer, 1, 1);
    }
}

/* ---- subscribers ---- */

static void open_channels(struct front *front)
{
    struct channels *all = heap_alloc(sizeof *all);
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        list_init(&all->topics[kind]);
    }
    list_init(&all->subscribers);
    all->seed = hash_bytes_seeded(bytes_of_text(front->run_id), front->started_at_ms);
    front->channels = all;
}

static void close_channels(struct front *front)
{
    heap_free(front->channels);
    front->channels = NULL;
}

struct subscriber *subscriber_new(struct resp_session *resp)
{
    struct front *front = resp->session->front;
    if (front->channels == NULL) {
        open_channels(front);
    }
    struct subscriber *subscriber = heap_alloc(sizeof *subscriber);
    subscriber->resp = resp;
    subscriber->since_ms = front_now_ms(front);
    subscriber->since_wall_ms = front_wall_ms(front);
    subscriber->master_changes = front->failover.change_count;
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        list_init(&subscriber->subscriptions[kind]);
    }
    list_append(&front->channels->subscribers, &subscriber->link);
    return subscriber;
}

void subscriber_free(struct subscriber *subscriber)
{
    Q_CHECK(subscriber->notifier == NULL);
    struct front *front = subscriber->resp->session->front;
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        const struct list *end = &subscriber->subscriptions[kind];
        for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
            subscription_remove(LIST_ITEM(at, struct subscription, subscriber_link));
        }
    }
    list_remove(&subscriber->link);
    heap_free(subscriber);
    if (list_is_empty(&front->channels->subscribers)) {
        close_channels(front);
    }
}

struct subscriber *subscriber_next(const struct front *front, const struct subscriber *subscriber)
{
    if (front->channels == NULL) {
        return NULL;
    }
    const struct list *end = &front->channels->subscribers;
    struct list *link = subscriber != NULL ? subscriber->link.next : end->next;
    return link != end ? LIST_ITEM(link, struct subscriber, link) : NULL;
}
