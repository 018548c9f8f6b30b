/* Feeds that wait: whoever watches a keyspace by way of this node waits for the same few
 * requests, one for each of its shards, which the node answers when something has changed there, or
 * after a while. They are asked as long as anybody waits.
 */
#include "base/check.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/watch/feed.h"
#include "node/router/read/watch_changes.h"

/* How long one request may wait; feeds end when their time is up, to that precision. */
#define POLL_MS 500

struct feed_hub {
    struct list link; /* In front->feed_hubs. */
    struct front *front;
    keyspace_id keyspace;
    struct list waiting; /* Watches. */
    struct list polls;   /* Owned. */
    uint64_t answers;    /* So far, from 1. */
    struct buf error;    /* Owned: why a shard cannot be asked; empty = all can. */
    bool is_looking;     /* Who calls meanwhile ... */
    bool looks_again;    /* ... has it look again. */
};

/* Of one shard, and one source of it. */
struct poll {
    struct list link;
    struct feed_hub *hub;
    group_id group;
    struct change_source source;
    uint64_t next; /* There is nothing yet from that entry on; 0 = nobody knows. */
    uint64_t from; /* That it was asked for last. */
    struct node_request request;
    uint64_t asked_at_ms;
    bool is_asked;
    bool asks_leader; /* The replica here would not answer. */
    bool is_lost;     /* Its last request found no leader, or too few replicas. */
    bool is_gone;     /* The keyspace has other shards now, or the source is no more. */
};

static struct feed *feed_at(struct list *link)
{
    return LIST_ITEM(link, struct feed, link);
}

static struct poll *poll_at(struct list *link)
{
    return LIST_ITEM(link, struct poll, link);
}

static uint64_t clock_ms(const struct feed_hub *hub)
{
    const struct env *env = hub->front->env;
    return env->monotonic_ms(env->context);
}

static struct feed_hub *find_hub(struct front *front, keyspace_id keyspace)
{
    if (front->feed_hubs.next == NULL) {
        list_init(&front->feed_hubs);
    }
    for (struct list *at = front->feed_hubs.next; at != &front->feed_hubs; at = at->next) {
        struct feed_hub *hub = LIST_ITEM(at, struct feed_hub, link);
        if (hub->keyspace == keyspace) {
            return hub;
        }
    }
    struct feed_hub *hub = heap_alloc(sizeof *hub);
    hub->front = front;
    hub->keyspace = keyspace;
    hub->answers = 1;
    list_init(&hub->waiting);
    list_init(&hub->polls);
    list_append(&front->feed_hubs, &hub->link);
    return hub;
}

static bool is_for(const struct poll *poll, const struct feed_place *place)
{
    return poll->group == place->group && change_source_is_same(poll->source, place->source);
}

/* NULL when there is none. */
static struct poll *find_poll(struct feed_hub *hub, const struct feed_place *place)
{
    for (struct list *at = hub->polls.next; at != &hub->polls; at = at->next) {
        if (is_for(poll_at(at), place) && !poll_at(at)->is_gone) {
            return poll_at(at);
        }
    }
    return NULL;
}

static struct poll *need_poll(struct feed_hub *hub, const struct feed_place *place)
{
    struct poll *poll = find_poll(hub, place);
    if (poll == NULL) {
        poll = heap_alloc(sizeof *poll);
        poll->hub = hub;
        poll->group = place->group;
        poll->source = place->source;
        list_append(&hub->polls, &poll->link);
    }
    return poll;
}

/* ---- waking ---- */

/* He knows less of some shard than the hub. Somebody who was woken in vain, because the shard is
 * now asked elsewhere and is behind there, has to wait for the next answer. */
static bool is_behind(struct feed_hub *hub, const struct feed *feed)
{
    for (size_t i = 0; i < feed->place_count && feed->woken != hub->answers; i++) {
        if (feed->places[i].next < need_poll(hub, &feed->places[i])->next) {
            return true;
        }
    }
    return false;
}

/* Groups were created since the feed followed the map: it may have shards that nobody polls. */
static bool has_old_map(const struct feed *feed)
{
    const struct node_context *ctx = feed->front->node->ctx;
    const struct cluster_map *map = node_map(ctx);
    return map != NULL && feed->next_group < map->next_group &&
           node_keyspace(ctx, feed->keyspace) != NULL;
}

/* Wakes those for whom there is something, or whose time is up; with an error all of them. */
static void wake_waiters(struct feed_hub *hub)
{
    struct buf said = hub->error;
    const struct bytes error = buf_bytes(&said);
    hub->error = (struct buf){0};
    const uint64_t now_ms = clock_ms(hub);
    struct list woken;
    list_init(&woken);
    for (struct list *at = hub->waiting.next, *next = at->next; at != &hub->waiting;
         at = next, next = at->next) {
        if (error.size > 0 || feed_at(at)->until_ms <= now_ms || feed_at(at)->has_news ||
            has_old_map(feed_at(at))) {
            list_remove(at);
            list_append(&woken, at);
        }
    }
    /* One at a time: whoever is woken may end others. */
    while (!list_is_empty(&woken)) {
        struct feed *feed = feed_at(list_first(&woken));
        list_remove(&feed->link);
        feed->has_news = false;
        feed->woken = hub->answers;
        feed_woken(feed, error);
    }
    buf_deinit(&said);
}

/* ---- asking ---- */

static void on_answer(struct node_request *request, struct bytes reply);

/* As long as nothing is known of a shard: the least that anybody who waits knows of it. */
static uint64_t first_place(const struct poll *poll)
{
    uint64_t least = UINT64_MAX;
    const struct list *end = &poll->hub->waiting;
    for (struct list *at = end->next; at != end; at = at->next) {
        const struct feed *feed = feed_at(at);
        for (size_t i = 0; i < feed->place_count; i++) {
            if (is_for(poll, &feed->places[i]) && feed->places[i].next < least) {
                least = feed->places[i].next;
            }
        }
    }
    return least <= INT64_MAX ? least : 0;
}

static void submit_poll(struct poll *poll)
{
    uint8_t source[CHANGE_SOURCE_SIZE];
    const struct bytes args[] = {bytes_of(NULL, 0), change_source_encode(poll->source, source)};
    poll->is_asked = true;
    poll->asked_at_ms = clock_ms(poll->hub);
    poll->from = poll->next > 0 ? poll->next : first_place(poll);
    poll->request = (struct node_request){
        .request = {.op = OP_CHANGES,
                    .flags = CHANGES_OF_ANY_KIND,
                    .level = poll->asks_leader ? LEVEL_LINEARIZABLE : LEVEL_LOCAL,
                    .keyspace = poll->hub->keyspace,
                    .a = (int64_t)poll->from,
                    .b = CHANGES_WAIT,
                    .args = args,
                    .arg_count = 2},
        .only_group = poll->group,
        .timeout_ms = POLL_MS,
        .done = on_answer,
        .owner = poll,
    };
    router_submit(poll->hub->front->node->router, &poll->request);
}

/* Lets go of polls that are gone, and ends when nobody waits. */
static void release_polls(struct feed_hub *hub)
{
    bool is_idle = true;
    for (struct list *at = hub->polls.next, *next = at->next; at != &hub->polls;
         at = next, next = at->next) {
        is_idle = is_idle && !poll_at(at)->is_asked;
        if (poll_at(at)->is_gone) {
            list_remove(at);
            heap_free(poll_at(at));
        }
    }
    if (!is_idle || !list_is_empty(&hub->waiting)) {
        return;
    }
    while (!list_is_empty(&hub->polls)) {
        struct poll *poll = poll_at(list_first(&hub->polls));
        list_remove(&poll->link);
        heap_free(poll);
    }
    list_remove(&hub->link);
    buf_deinit(&hub->error);
    heap_free(hub);
}

/* Tells those who wait what is new, and asks on as long as anybody does. The hub may be gone then.
 */
static void advance_hub(struct feed_hub *hub)
{
    hub->looks_again = hub->is_looking;
    if (hub->is_looking) {
        return;
    }
    hub->is_looking = true;
    do {
        hub->looks_again = false;
        wake_waiters(hub);
        for (struct list *at = hub->polls.next; at != &hub->polls && !list_is_empty(&hub->waiting);
             at = at->next) {
            if (!poll_at(at)->is_asked && !poll_at(at)->is_gone) {
                submit_poll(poll_at(at));
            }
        }
    } while (hub->looks_again);
    hub->is_looking = false;
    release_polls(hub);
}

/* Whether any of the changes in an answer is about the feed's keys. */
static bool is_about(const struct feed *feed, struct reader changes)
{
    struct change_event event;
    while (change_event_read(&changes, &event)) {
        if (bytes_has_prefix(event.key, buf_bytes(&feed->prefix))) {
            return true;
        }
    }
    return false;
}

/* A shard has gone on from poll->from to poll->next. Whoever was there and is not concerned goes
 * along without being woken. */
static void notify_waiters(struct poll *poll, bool is_whole, struct reader changes)
{
    const struct list *end = &poll->hub->waiting;
    for (struct list *at = end->next; at != end; at = at->next) {
        struct feed *feed = feed_at(at);
        for (size_t i = 0; i < feed->place_count; i++) {
            struct feed_place *place = &feed->places[i];
            if (!is_for(poll, place) || place->next >= poll->next) {
                continue;
            }
            if (is_whole && place->next >= poll->from && !is_about(feed, changes)) {
                place->next = poll->next;
            } else {
                feed->has_news = true;
            }
        }
    }
}

/* A feed that was woken may have found nothing, because the replica that it asked did not have the
 * entry yet. It looks again after each answer, also when the shard has not moved since. */
static void wake_lagging(const struct poll *poll)
{
    const struct list *end = &poll->hub->waiting;
    for (struct list *at = end->next; at != end; at = at->next) {
        struct feed *feed = feed_at(at);
        for (size_t i = 0; i < feed->place_count; i++) {
            feed->has_news |= is_for(poll, &feed->places[i]) && feed->places[i].next < poll->next;
        }
    }
}

static void wake_all(struct feed_hub *hub)
{
    for (struct list *at = hub->waiting.next; at != &hub->waiting; at = at->next) {
        feed_at(at)->has_news = true;
    }
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct poll *poll = request->owner;
    struct change_page page = {0};
    struct bytes error = {0};
    const bool is_error = !change_page_read(reply, &page, &error);
    poll->is_gone =
        is_error ? cluster_map_shard(node_map(poll->hub->front->node->ctx), poll->group) == NULL
                 : page.next != 0 && !change_source_is_same(page.source, poll->source);
    const struct router *router = poll->hub->front->node->router;
    /* An immediate refusal, as from a node that is stopping, counts as an error: a lost poll is
     * repeated, and that would never end. */
    const bool has_waited = clock_ms(poll->hub) > poll->asked_at_ms;
    poll->is_lost = has_waited && (reply_outcome_of(reply) == REPLY_OUTCOME_NO_LEADER ||
                                   node_shard_contact(router, poll->group) == SHARD_CUT_OFF);
    if (poll->is_gone || poll->is_lost) {
        /* They have to look for the new shards, or wait for an election by reads of their own. */
        wake_all(poll->hub);
    } else if (is_error && poll->asks_leader) {
        buf_clear(&poll->hub->error);
        buf_append(&poll->hub->error, error);
    }
    poll->asks_leader = is_error && !poll->asks_leader && !poll->is_lost;
    poll->is_asked = false;
    poll->hub->answers++;
    if (!is_error && !poll->is_gone) {
        wake_lagging(poll);
        /* What is forgotten is passed over: who was before it is told when he asks. */
        const bool is_whole = page.first <= poll->from;
        const uint64_t reached = is_whole ? page.next : page.first;
        if (reached > poll->next) {
            poll->next = reached;
            notify_waiters(poll, is_whole, reader_of(page.events));
        }
    }
    advance_hub(poll->hub);
}

/* NULL when nobody waits for that place. */
static const struct poll *poll_for(const struct feed *feed, const struct feed_place *place)
{
    const struct list *hubs = &feed->front->feed_hubs;
    for (struct list *at = hubs->next; at != NULL && at != hubs; at = at->next) {
        struct feed_hub *hub = LIST_ITEM(at, struct feed_hub, link);
        if (hub->keyspace == feed->keyspace) {
            return find_poll(hub, place);
        }
    }
    return NULL;
}

bool feed_hub_has_nothing(const struct feed *feed, const struct feed_place *place)
{
    const struct poll *poll = poll_for(feed, place);
    return poll != NULL && poll->is_asked && !poll->is_lost && poll->next > 0 &&
           place->next >= poll->next;
}

bool feed_hub_is_ahead(const struct feed *feed, const struct feed_place *place)
{
    const struct poll *poll = poll_for(feed, place);
    return poll != NULL && poll->next > place->next;
}

bool feed_hub_has_lost(const struct feed *feed, const struct feed_place *place)
{
    const struct poll *poll = poll_for(feed, place);
    return poll != NULL && poll->is_lost;
}

void feed_hub_wait(struct feed *feed)
{
    struct feed_hub *hub = find_hub(feed->front, feed->keyspace);
    for (size_t i = 0; i < feed->place_count; i++) {
        (void)need_poll(hub, &feed->places[i]);
    }
    list_append(&hub->waiting, &feed->link);
    feed->has_news = is_behind(hub, feed);
    advance_hub(hub);
}
