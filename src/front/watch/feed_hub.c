/* Shares the waiting of change feeds. All feeds that wait for a keyspace on this node use one hub,
 * which keeps one request (a poll) open for each shard. The node answers a poll when the shard has
 * changed, or after POLL_MS. Polls are repeated as long as any feed waits. */
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/watch/feed.h"
#include "node/router/read/watch_changes.h"

/* How long one poll may wait. This is also the precision of the feeds' timeouts. */
#define POLL_MS 500

struct feed_hub {
    struct list link; /* In front->feed_hubs. */
    struct front *front;
    keyspace_id keyspace;
    struct list waiting; /* The waiting feeds. */
    struct list polls;   /* Owned. */
    uint64_t answers;    /* Counts the answers to polls, starting at 1. */
    struct buf error;    /* Owned: why a shard cannot be asked; empty = no error. */
    bool is_looking;     /* advance_hub is running. */
    bool looks_again;    /* advance_hub was re-entered, and must repeat. */
};

/* The repeated request for one shard and one change source of it. */
struct poll {
    struct list link;
    struct feed_hub *hub;
    group_id group;
    struct change_source source;
    uint64_t next; /* The shard has no entries from this one on yet; 0 = unknown. */
    uint64_t from; /* The entry that the last request started from. */
    struct node_request request;
    uint64_t asked_at_ms;
    bool is_asked;
    bool asks_leader; /* The local replica could not answer. */
    bool is_lost;     /* The last request found no leader, or too few replicas. */
    bool is_gone;     /* The shard or the source no longer exists. */
};

static struct feed *feed_at(struct list *link)
{
    return LIST_ITEM(link, struct feed, link);
}

static struct poll *poll_at(struct list *link)
{
    return LIST_ITEM(link, struct poll, link);
}

static struct feed_hub *find_hub(struct front *front, keyspace_id keyspace)
{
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

/* Returns NULL if there is no such poll. */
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

/* Whether the hub knows of entries that the feed has not read. A feed that was already woken for
 * the hub's latest answer and found nothing, because the replica that it asked lags, must wait for
 * the next answer. */
static bool is_behind(struct feed_hub *hub, const struct feed *feed)
{
    for (size_t i = 0; i < feed->place_count && feed->woken != hub->answers; i++) {
        if (feed->places[i].next < need_poll(hub, &feed->places[i])->next) {
            return true;
        }
    }
    return false;
}

/* Whether groups were created since the feed last read the map. The keyspace may then have shards
 * that nobody polls. */
static bool has_old_map(const struct feed *feed)
{
    const struct node_context *ctx = feed->front->node->ctx;
    const struct cluster_map *map = node_map(ctx);
    return map != NULL && feed->next_group < map->next_group &&
           node_keyspace(ctx, feed->keyspace) != NULL;
}

/* Wakes the feeds that have changes or whose time is up. After an error, wakes all feeds. */
static void wake_waiters(struct feed_hub *hub)
{
    struct buf said = hub->error;
    const struct bytes error = buf_bytes(&said);
    hub->error = (struct buf){0};
    const uint64_t now_ms = front_now_ms(hub->front);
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
    /* One at a time, because a woken feed's callback may end other feeds. */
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

/* The lowest position of any waiting feed in the poll's shard. Used while the poll has no position
 * of its own. */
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
    poll->asked_at_ms = front_now_ms(poll->hub->front);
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

/* Frees the polls that are gone, and the hub itself once no feed waits and no poll is in flight. */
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

/* Wakes the feeds that have news, and repeats the polls while any feed still waits. May free the
 * hub. */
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

/* The shard has advanced from poll->from to poll->next. A feed that was up to date and whose keys
 * did not change is advanced without being woken; the others get `has_news`. */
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

/* A woken feed may have found nothing, because the replica that it asked did not have the entry
 * yet. Such a feed reads again after each answer, even if the shard has not advanced since. */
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
    const bool has_waited = front_now_ms(poll->hub->front) > poll->asked_at_ms;
    poll->is_lost = has_waited && (request_outcome(request) == REPLY_OUTCOME_NO_LEADER ||
                                   node_shard_contact(router, poll->group) == SHARD_CUT_OFF);
    if (poll->is_gone || poll->is_lost) {
        /* The feeds must look for the new shards, or wait for an election with reads of their
         * own. */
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
        /* Skip entries that the shard no longer has. A feed that needed them learns of the gap when
         * it reads. */
        const bool is_whole = page.first <= poll->from;
        const uint64_t reached = is_whole ? page.next : page.first;
        if (reached > poll->next) {
            poll->next = reached;
            notify_waiters(poll, is_whole, reader_of(page.events));
        }
    }
    advance_hub(poll->hub);
}

/* Returns NULL if no feed waits for that place. */
static const struct poll *poll_for(const struct feed *feed, const struct feed_place *place)
{
    const struct list *hubs = &feed->front->feed_hubs;
    for (struct list *at = hubs->next; at != hubs; at = at->next) {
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
