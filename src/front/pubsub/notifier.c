#include "front/pubsub/notifier.h"

#include "base/os/heap_array.h"
#include "base/text/glob.h"
#include "db/keys/slot_set.h"
#include "db/machine/notify.h"
#include "db/pubsub/notification_channel.h"
#include "front/acl/directory.h"
#include "front/acl/selectors.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/session.h"
#include "front/watch/feed.h"
#include "node/groups/changes.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>

/* No more messages are produced while the unread output exceeds this. */
#define OUTPUT_MAX ((size_t)16 * 1024)
#define PAGE_COUNT 200
/* Wait of one read of a feed. After it, the read is simply repeated. */
#define WAIT_MS (UINT64_C(10) * 60 * 1000)

/* A summary of all subscriptions that can match notifications of the same keyspaces. */
struct candidate {
    int64_t number;   /* The keyspace number that they name, or NOTIFICATION_DATABASE_ANY. */
    bool is_explicit; /* Their names begin with "__key". */
    size_t count;
    struct buf prefix; /* Owned. A common prefix of their keys; not lengthened after a removal. */
};

enum following {
    FOLLOWING_STARTS, /* The first read finds the position of each shard. */
    FOLLOWING_READS,
    FOLLOWING_PAUSED, /* Waits for the client to read its output. */
    FOLLOWING_HELD    /* Waits for a SWAPDB to end, which decides the number of further events. */
};

/* A keyspace that a candidate can match. */
struct followed {
    struct list link;
    struct feed feed;
    struct subscriber *subscriber;
    enum following state;
    uint64_t settles_for; /* The hold (cluster_keyspace.held) for which it is read to its end. */
    uint64_t read_for;    /* `settles_for` when the last read began. */
    uint16_t number;
    bool is_owed;  /* It was begun for a confirmed subscription. */
    bool is_named; /* A subscription names it by number, not by a wildcard. */
    bool is_going; /* advance_feed is on the stack. */
    bool goes_on;  /* advance_feed should start another read. */
};

struct notifier {
    struct candidate *candidates; /* Owned. */
    size_t count;
    size_t capacity;
    struct list followed;  /* Owned. */
    keyspace_id known_max; /* Keyspaces above it were created after the last update. */
    uint64_t map_version;  /* At the last update; 0 = there was none. */
};

static struct followed *followed_at(struct list *link)
{
    return LIST_ITEM(link, struct followed, link);
}

/* ---- what a subscription can match ---- */

static int64_t number_of(enum topic_kind kind, struct bytes name)
{
    return kind == TOPIC_SHARD_CHANNEL ? NOTIFICATION_DATABASE_NONE
                                       : notification_database(name, kind == TOPIC_PATTERN);
}

/* Notifications are on by default, unlike in Redis. So a pattern like `*` gets them only after
 * CONFIG SET has enabled them explicitly, and only if its user may read all keys. */
static bool is_active(const struct subscriber *subscriber, bool is_explicit)
{
    const struct session *session = subscriber->resp->session;
    const struct settings *settings = &session->front->settings;
    if ((!settings_notify(settings, 'K') && !settings_notify(settings, 'E')) ||
        session->listener->mode == LISTENER_SENTINEL) {
        return false;
    }
    if (is_explicit) {
        return true;
    }
    const struct user *user = session->front->checks_access ? session_user(session) : NULL;
    return settings->has_notify_flags &&
           (!session->front->checks_access ||
            (user != NULL && selectors_allow_prefix(user, NULL, bytes_of(NULL, 0))));
}

static bool is_about(const struct subscriber *subscriber,
                     const struct candidate *candidate,
                     uint16_t number)
{
    return (candidate->number == NOTIFICATION_DATABASE_ANY || candidate->number == number) &&
           is_active(subscriber, candidate->is_explicit);
}

/* ---- messages ---- */

/* `kind` is "keyspace" or "keyevent". */
static void publish(const struct followed *followed,
                    const char *kind,
                    struct bytes about,
                    struct bytes message)
{
    const struct subscriber *subscriber = followed->subscriber;
    struct buf text = {0};
    buf_append_format(&text, "__%s@%u__:", kind, (unsigned)followed->number);
    buf_append(&text, about);
    const struct bytes channel = buf_bytes(&text);
    const struct subscription *exact = subscription_find(subscriber, TOPIC_CHANNEL, channel);
    if (exact != NULL) {
        (void)subscription_push(exact, channel, message);
    }
    const struct subscription *pattern = subscription_first(subscriber, TOPIC_PATTERN);
    for (; pattern != NULL; pattern = subscription_next(pattern)) {
        const struct bytes name = subscription_name(pattern);
        if (glob_matches(name, channel, GLOB_EXACT) &&
            is_active(subscriber, is_notification_channel(name))) {
            (void)subscription_push(pattern, channel, message);
        }
    }
    buf_deinit(&text);
}

static void publish_found(const struct followed *followed)
{
    const struct settings *settings = &followed->feed.front->settings;
    struct reader r = reader_of(buf_bytes(&followed->feed.found));
    const struct slot_set *slots = topology_slots(followed->subscriber->resp);
    struct change_event event;
    while (change_event_read(&r, &event)) {
        const bool is_wanted = settings_notify(settings, event_class(event.name)) &&
                               (slots == NULL || slot_set_has(slots, slot_of_key(event.key)));
        if (is_wanted && settings_notify(settings, 'K')) {
            publish(followed, "keyspace", event.key, event.name);
        }
        if (is_wanted && settings_notify(settings, 'E')) {
            publish(followed, "keyevent", event.name, event.key);
        }
    }
}

/* ---- feeds ---- */

static uint64_t hold_of(const struct followed *followed)
{
    const struct cluster_keyspace *keyspace =
        node_keyspace(followed->feed.front->node->ctx, followed->feed.keyspace);
    return keyspace != NULL ? keyspace->held : 0;
}

/* A held keyspace is read only for notifiers_settle: at its leaders, until a page is not full. */
static void advance_feed(struct followed *followed)
{
    followed->goes_on = true;
    if (followed->is_going) {
        return;
    }
    followed->is_going = true;
    while (followed->goes_on) {
        followed->goes_on = false;
        const bool starts = followed->state == FOLLOWING_STARTS;
        const uint64_t held = hold_of(followed);
        const bool has_ended = followed->read_for == held &&
                               followed->feed.found_count < PAGE_COUNT &&
                               buf_size(&followed->feed.found) < CHANGES_PAGE_SIZE;
        if (!starts && held != 0 && (followed->settles_for != held || has_ended)) {
            followed->state = FOLLOWING_HELD;
        } else if (!starts && held == 0 &&
                   buf_size(followed->subscriber->resp->session->output) >= OUTPUT_MAX) {
            followed->state = FOLLOWING_PAUSED;
        } else {
            followed->read_for = followed->settles_for;
            followed->feed.is_linearizable = held != 0;
            followed->feed.wait_ms = starts || held != 0 ? 0 : WAIT_MS;
            feed_start(&followed->feed);
        }
    }
    followed->is_going = false;
}

static void resume_feed(struct followed *followed)
{
    followed->state = FOLLOWING_READS;
    advance_feed(followed);
}

static void on_done(struct feed *feed, struct bytes error)
{
    struct followed *followed = feed->owner;
    const struct node_context *ctx = feed->front->node->ctx;
    struct resp_session *resp = followed->subscriber->resp;
    if (followed->state == FOLLOWING_STARTS) {
        followed->state = FOLLOWING_READS;
        session_wake(resp->session);
    }
    if (error.size > 0 && !followed->is_named && node_keyspace(ctx, feed->keyspace) == NULL) {
        return; /* The keyspace was dropped. */
    }
    if (error.size > 0) {
        char cause[256];
        (void)snprintf(cause, sizeof cause, "%.*s", (int)error.size, (const char *)error.data);
        resp_drop(resp, DROP_MISSED_NOTIFICATIONS, cause);
    } else if (restore_mark_find(node_map(ctx), node_keyspace(ctx, feed->keyspace)) != NULL) {
        advance_feed(followed); /* As in Redis, loading a key is no event. */
    } else if (feed->has_missed) {
        resp_drop(resp, DROP_MISSED_NOTIFICATIONS, "a shard no longer remembers its changes");
    } else {
        publish_found(followed);
        advance_feed(followed);
    }
}

static void unfollow(struct followed *followed)
{
    if (followed->state == FOLLOWING_STARTS && followed->subscriber->resp->is_held) {
        session_wake(followed->subscriber->resp->session);
    }
    list_remove(&followed->link);
    feed_deinit(&followed->feed);
    heap_free(followed);
}

static struct followed *follow_keyspace(struct subscriber *subscriber,
                                        const struct cluster_keyspace *keyspace)
{
    struct notifier *notifier = subscriber->notifier;
    /* A leaderless replica of release 0.7.0 does not say whether it has its first changes. */
    const bool has_first =
        keyspace->engine == CLUSTER_ENGINE_RAFT ||
        node_has_version(subscriber->resp->session->front->node->ctx, CLUSTER_VERSION_8);
    struct followed *followed = heap_alloc(sizeof *followed);
    followed->subscriber = subscriber;
    followed->number = keyspace->number;
    followed->feed = (struct feed){.front = subscriber->resp->session->front,
                                   .keyspace = keyspace->id,
                                   .count_max = PAGE_COUNT,
                                   .wants_events = true,
                                   .outlasts_restore = true,
                                   .from_first = notifier->map_version != 0 &&
                                                 keyspace->id > notifier->known_max && has_first,
                                   .done = on_done,
                                   .owner = followed};
    (void)feed_init(&followed->feed, (struct bytes){0}, (struct bytes){0});
    list_append(&notifier->followed, &followed->link);
    return followed;
}

static size_t common_size(struct bytes a, struct bytes b)
{
    size_t same = 0;
    while (same < a.size && same < b.size && a.data[same] == b.data[same]) {
        same++;
    }
    return same;
}

/* What the candidates want of one keyspace. */
struct interest {
    struct bytes prefix; /* The fewer keys a feed covers, the less it costs. */
    bool is_any;
    bool is_named;
    bool is_confirmed; /* A confirmed subscription is about its present number. */
};

/* A held keyspace may get the number of the other one, and is followed for that in advance. */
static struct interest interest_in(const struct subscriber *subscriber,
                                   const struct cluster_keyspace *keyspace)
{
    const uint16_t *held = subscriber->resp->session->front->swapping.numbers;
    const uint16_t number = keyspace->number;
    const uint16_t next_number = keyspace->held != 0 ? held[held[0] == number] : number;
    struct interest interest = {0};
    for (size_t i = 0; i < subscriber->notifier->count && number != CLUSTER_NUMBER_NONE; i++) {
        const struct candidate *candidate = &subscriber->notifier->candidates[i];
        const bool is_present = is_about(subscriber, candidate, number);
        if (!is_present && !is_about(subscriber, candidate, next_number)) {
            continue;
        }
        const struct bytes prefix = buf_bytes(&candidate->prefix);
        const size_t same = common_size(interest.prefix, prefix);
        interest.prefix = interest.is_any ? bytes_of(interest.prefix.data, same) : prefix;
        interest.is_any = true;
        interest.is_named |= candidate->number == number;
        interest.is_confirmed |= is_present && candidate->count > 0;
    }
    return interest;
}

static void update_keyspace(struct subscriber *subscriber,
                            const struct cluster_keyspace *keyspace,
                            bool is_new_map)
{
    const struct list *end = &subscriber->notifier->followed;
    struct list *at = end->next;
    while (at != end && followed_at(at)->feed.keyspace != keyspace->id) {
        at = at->next;
    }
    const struct interest interest = interest_in(subscriber, keyspace);
    if (!interest.is_any || !session_has_keyspace(subscriber->resp->session, keyspace)) {
        if (at != end) {
            unfollow(followed_at(at));
        }
        return;
    }
    struct followed *followed = at != end ? followed_at(at) : follow_keyspace(subscriber, keyspace);
    followed->number = keyspace->number;
    followed->is_named = interest.is_named;
    feed_set_prefix(&followed->feed, interest.prefix);
    if (at != end) {
        return;
    }
    /* Nodes that got the map earlier may have taken writes already. */
    if (is_new_map && interest.is_confirmed && !followed->feed.from_first) {
        resp_drop(subscriber->resp, DROP_MISSED_NOTIFICATIONS, "it now covers another keyspace");
    }
    followed->is_owed = interest.is_confirmed;
    advance_feed(followed);
}

void notifier_update(struct subscriber *subscriber)
{
    struct notifier *notifier = subscriber->notifier;
    if (notifier == NULL || notifier->count == 0) {
        notifier_free(subscriber);
        return;
    }
    const struct node_context *ctx = subscriber->resp->session->front->node->ctx;
    const struct list *end = &notifier->followed;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        /* A dropped keyspace that was named by number keeps its feed, whose error informs the
         * client. */
        if (!followed_at(at)->is_named &&
            node_keyspace(ctx, followed_at(at)->feed.keyspace) == NULL) {
            unfollow(followed_at(at));
        }
    }
    const uint64_t map_version = subscriber->resp->session->front->swapping.map_version;
    keyspace_id known_max = notifier->known_max;
    const size_t count = node_keyspace_count(ctx);
    for (size_t i = 0; i < count; i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(ctx, i);
        update_keyspace(subscriber, keyspace, map_version != notifier->map_version);
        known_max = keyspace->id > known_max ? keyspace->id : known_max;
    }
    notifier->known_max = known_max;
    notifier->map_version = map_version;
    for (struct list *at = end->next; at != end; at = at->next) {
        if (followed_at(at)->state == FOLLOWING_HELD) {
            resume_feed(followed_at(at));
        }
    }
}

void notifiers_update(struct front *front)
{
    struct subscriber *subscriber = subscriber_next(front, NULL);
    for (; subscriber != NULL; subscriber = subscriber_next(front, subscriber)) {
        notifier_update(subscriber);
    }
}

void notifiers_turn(struct front *front)
{
    if (channels_note_new_map(front)) {
        notifiers_update(front);
    }
}

/* Returns whether `is_done` is true of all feeds, and calls it for each. */
static bool visit_feeds(struct front *front, bool (*is_done)(struct followed *followed))
{
    bool are_done = true;
    struct subscriber *subscriber = subscriber_next(front, NULL);
    for (; subscriber != NULL; subscriber = subscriber_next(front, subscriber)) {
        if (subscriber->notifier == NULL || subscriber->resp->is_closing ||
            resp_is_dropped(subscriber->resp)) {
            continue;
        }
        const struct list *end = &subscriber->notifier->followed;
        for (struct list *at = end->next; at != end; at = at->next) {
            are_done &= is_done(followed_at(at));
        }
    }
    return are_done;
}

static bool settle_feed(struct followed *followed)
{
    const uint64_t held = hold_of(followed);
    if (held != 0 && followed->settles_for != held) {
        followed->settles_for = held;
        if (followed->state == FOLLOWING_HELD || followed->state == FOLLOWING_PAUSED) {
            resume_feed(followed);
        } else {
            feed_stop_waiting(&followed->feed);
        }
    }
    return held == 0 || followed->state == FOLLOWING_HELD;
}

bool notifiers_settle(struct front *front)
{
    notifiers_turn(front);
    return visit_feeds(front, settle_feed);
}

static bool has_started(struct followed *followed)
{
    return !followed->is_owed || followed->state != FOLLOWING_STARTS;
}

bool notifiers_have_started(struct front *front)
{
    return visit_feeds(front, has_started);
}

void notifier_resume(struct subscriber *subscriber)
{
    if (subscriber->notifier == NULL || subscriber->resp->is_closing) {
        return;
    }
    const struct list *end = &subscriber->notifier->followed;
    for (struct list *at = end->next; at != end; at = at->next) {
        if (followed_at(at)->state == FOLLOWING_PAUSED) {
            resume_feed(followed_at(at));
        }
    }
}

static bool has_feed(const struct subscriber *subscriber, enum following state)
{
    if (subscriber->notifier == NULL) {
        return false;
    }
    const struct list *end = &subscriber->notifier->followed;
    bool is_any = false;
    for (struct list *at = end->next; at != end; at = at->next) {
        is_any |= followed_at(at)->state == state;
    }
    return is_any;
}

bool notifier_is_paused(const struct subscriber *subscriber)
{
    return has_feed(subscriber, FOLLOWING_PAUSED);
}

bool notifier_is_starting(const struct subscriber *subscriber)
{
    return has_feed(subscriber, FOLLOWING_STARTS);
}

/* ---- candidates ---- */

static struct candidate *find_candidate(const struct notifier *notifier,
                                        int64_t number,
                                        bool is_explicit)
{
    for (size_t i = 0; i < notifier->count; i++) {
        struct candidate *candidate = &notifier->candidates[i];
        if (candidate->number == number && candidate->is_explicit == is_explicit) {
            return candidate;
        }
    }
    return NULL;
}

static struct candidate *new_candidate(struct notifier *notifier, int64_t number, bool is_explicit)
{
    ARRAY_RESERVE(notifier->candidates, notifier->count, notifier->capacity, 4);
    struct candidate *candidate = &notifier->candidates[notifier->count++];
    *candidate = (struct candidate){.number = number, .is_explicit = is_explicit};
    return candidate;
}

/* Returns NULL if the name can match no notification. */
static struct candidate *need_candidate(struct subscriber *subscriber,
                                        enum topic_kind kind,
                                        struct bytes name)
{
    const int64_t number = number_of(kind, name);
    if (number == NOTIFICATION_DATABASE_NONE || number > CLUSTER_NUMBER_MAX) {
        return NULL;
    }
    if (subscriber->notifier == NULL) {
        subscriber->notifier = heap_alloc(sizeof *subscriber->notifier);
        list_init(&subscriber->notifier->followed);
    }
    const bool is_explicit = is_notification_channel(name);
    const struct bytes prefix = notification_key_prefix(name, kind == TOPIC_PATTERN);
    struct candidate *candidate = find_candidate(subscriber->notifier, number, is_explicit);
    if (candidate == NULL) {
        candidate = new_candidate(subscriber->notifier, number, is_explicit);
        buf_append(&candidate->prefix, prefix);
    }
    buf_chop_to(&candidate->prefix, common_size(buf_bytes(&candidate->prefix), prefix));
    return candidate;
}

void notifier_expect(struct subscriber *subscriber, enum topic_kind kind, struct bytes name)
{
    (void)need_candidate(subscriber, kind, name); /* It counts no subscription yet. */
}

void notifier_add(struct subscriber *subscriber, const struct subscription *subscription)
{
    struct candidate *candidate = need_candidate(subscriber, subscription_kind(subscription),
                                                 subscription_name(subscription));
    if (candidate != NULL) {
        candidate->count++;
    }
}

void notifier_remove(struct subscriber *subscriber, const struct subscription *subscription)
{
    struct notifier *notifier = subscriber->notifier;
    const struct bytes name = subscription_name(subscription);
    const int64_t number = number_of(subscription_kind(subscription), name);
    struct candidate *candidate =
        notifier != NULL ? find_candidate(notifier, number, is_notification_channel(name)) : NULL;
    if (candidate != NULL && --candidate->count == 0) {
        buf_deinit(&candidate->prefix);
        *candidate = notifier->candidates[--notifier->count];
    }
}

void notifier_free(struct subscriber *subscriber)
{
    struct notifier *notifier = subscriber->notifier;
    if (notifier == NULL) {
        return;
    }
    const struct list *end = &notifier->followed;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        unfollow(followed_at(at));
    }
    for (size_t i = 0; i < notifier->count; i++) {
        buf_deinit(&notifier->candidates[i].prefix);
    }
    heap_free(notifier->candidates);
    heap_free(notifier);
    subscriber->notifier = NULL;
}
