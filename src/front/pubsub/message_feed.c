#include "front/pubsub/message_feed.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/session/session.h"
#include "node/context/change_page.h"

#define POLL_MS  500
#define RETRY_MS 100
/* If a shard is removed after this long without an answer, it may have had unread messages. */
#define SILENCE_MS_MAX 3000
/* A removed shard is remembered until no announcement for it can still be in flight. */
#define REMOVED_KEEP_MS 60000

#define REMOVED_TEXT   "a shard was removed before they were read"
#define UNREACHED_TEXT "the node did not reach a shard at the time of the subscription"

struct shard_read {
    struct node_request request;
    uint64_t retry_at_ms;
    bool is_open;
};

enum shard_presence {
    SHARD_EXPECTED /* Not yet in this node's map. */,
    SHARD_PRESENT,
    SHARD_REMOVED
};

struct followed_shard {
    struct list link;
    struct hash_entry entry;
    struct message_feed *feed;
    struct buf records; /* Read, but not delivered yet. */
    hlc_time reached;
    hlc_time wanted;
    /* A log timestamp that a replica had applied before the first subscription; or 0. */
    hlc_time floor;
    hlc_time doubtful_to; /* Records up to this timestamp may predate the first subscription. */
    uint64_t heard_ms;
    struct shard_read poll;
    struct shard_read fetch; /* The read from the leader. */
    group_id group;
    enum shard_presence presence;
    bool has_position;
    bool is_aligned;   /* See message_feed.h. */
    bool fetch_aligns; /* The last fetch began when all shards had their starting positions. */
    bool needs_leader;
    bool has_asked_floor;
};

struct message_feed {
    struct front *front;
    struct message_feed_events events;
    struct list shards; /* Owned. */
    struct hash_table by_group;
    size_t starting_count; /* Shards without a starting position. */
    size_t unaligned_count;
    size_t bytes;
    uint64_t due_ms;
    uint64_t promised_ms; /* Time of the first confirmed subscription; UINT64_MAX = none. */
    uint64_t map_version;
    group_id next_group; /* The next group id of that map; 0 = no map seen yet. */
    const char *gap;
};

static struct followed_shard *shard_at(struct list *link)
{
    return LIST_ITEM(link, struct followed_shard, link);
}

static void note_gap(struct message_feed *feed, bool is_gap, const char *cause)
{
    feed->gap = is_gap ? cause : feed->gap;
}

/* ---- shards ---- */

static struct followed_shard *find_shard(const struct message_feed *feed, group_id group)
{
    for (struct hash_entry *at = hash_table_chain(&feed->by_group, group); at != NULL;
         at = at->next) {
        if (at->hash == group) {
            return LIST_ITEM(at, struct followed_shard, entry);
        }
    }
    return NULL;
}

/* A shard that appears after the feed's first map is read from its beginning. */
static struct followed_shard *need_shard(struct message_feed *feed, group_id group)
{
    struct followed_shard *shard = find_shard(feed, group);
    if (shard != NULL) {
        return shard;
    }
    shard = heap_alloc(sizeof *shard);
    shard->feed = feed;
    shard->group = group;
    shard->heard_ms = front_now_ms(feed->front);
    shard->has_position = feed->next_group != 0;
    shard->is_aligned = shard->has_position;
    feed->starting_count += !shard->has_position;
    feed->unaligned_count += !shard->is_aligned;
    list_append(&feed->shards, &shard->link);
    hash_table_add(&feed->by_group, &shard->entry, group);
    return shard;
}

static void free_shard(struct followed_shard *shard)
{
    struct router *router = shard->feed->front->node->router;
    if (shard->poll.is_open) {
        router_cancel(router, &shard->poll.request);
    }
    if (shard->fetch.is_open) {
        router_cancel(router, &shard->fetch.request);
    }
    list_remove(&shard->link);
    hash_table_remove(&shard->feed->by_group, &shard->entry);
    buf_deinit(&shard->records);
    heap_free(shard);
}

static void note_aligned(struct followed_shard *shard)
{
    shard->feed->unaligned_count -= !shard->is_aligned;
    shard->is_aligned = true;
}

/* Sets the shard's starting position to `reached`. The skipped messages are all at least `quiet_ms`
 * old. If one of them could be newer than the first subscription, the shard is read from `floor`
 * instead, to find out whether such a message exists. */
static void start_at(struct followed_shard *shard, hlc_time reached, uint64_t quiet_ms)
{
    struct message_feed *feed = shard->feed;
    const uint64_t owed_ms = front_now_ms(feed->front) - feed->promised_ms;
    shard->reached = reached;
    /* The quarter allows for clock drift. */
    if (feed->promised_ms != UINT64_MAX && quiet_ms <= owed_ms + owed_ms / 4 + 1) {
        note_gap(feed, shard->floor == 0, UNREACHED_TEXT);
        shard->reached = shard->floor;
        shard->doubtful_to = reached;
        shard->wanted = reached > shard->wanted ? reached : shard->wanted;
    }
    shard->has_position = true;
    feed->starting_count--;
    if (feed->by_group.count == 1) {
        note_aligned(shard);
    }
}

/* Marks a shard as removed. After a reshard, the shards that took its keys name the position up to
 * which it must have been read. */
static void note_removed(struct followed_shard *shard, uint64_t now_ms)
{
    if (!shard->has_position) {
        shard->floor = 0;
        start_at(shard, INT64_MAX, 0);
    }
    note_gap(shard->feed,
             shard->presence == SHARD_EXPECTED || now_ms > shard->heard_ms + SILENCE_MS_MAX,
             REMOVED_TEXT);
    shard->presence = SHARD_REMOVED;
    note_aligned(shard);
}

static void follow_map(struct message_feed *feed, const struct cluster_map *map, uint64_t now_ms)
{
    for (group_id group = feed->next_group; group != 0 && group < map->next_group; group++) {
        note_gap(feed, cluster_map_is_gone(map, CLUSTER_GONE_SHARD, group), REMOVED_TEXT);
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->group != CLUSTER_GROUP_ROOT &&
            cluster_map_keyspace(map, shard->keyspace)->engine == CLUSTER_ENGINE_RAFT) {
            need_shard(feed, shard->group)->presence = SHARD_PRESENT;
        }
    }
    for (struct list *at = feed->shards.next; at != &feed->shards; at = at->next) {
        struct followed_shard *shard = shard_at(at);
        if (shard->presence != SHARD_REMOVED && shard->group < map->next_group &&
            cluster_map_shard(map, shard->group) == NULL) {
            note_removed(shard, now_ms);
        }
    }
}

/* ---- reading ---- */

void message_feed_want(struct message_feed *feed, struct log_position position)
{
    struct followed_shard *shard = need_shard(feed, position.group);
    if (position.stamp > shard->wanted && position.stamp > shard->reached) {
        shard->wanted = position.stamp;
        feed->due_ms = 0;
    }
    if (shard->presence == SHARD_EXPECTED) {
        feed->map_version = 0; /* Recheck the map: the shard may be long gone. */
    }
}

/* Returns whether any message in the record follows an unconfirmed broadcast of its sender. With
 * transaction groups, a record has messages of several senders. */
static bool follows_unconfirmed(const struct message_record *record)
{
    struct reader r = reader_of(record->messages);
    struct publication publication;
    while (reader_left(&r) > 0 && publication_decode(read_sized(&r), &publication)) {
        if (publication.sender.follows_unconfirmed) {
            return true;
        }
    }
    return false;
}

/* The pages of a poll and of a fetch may overlap. */
static void take_records(struct followed_shard *shard, const struct message_page *page)
{
    struct message_feed *feed = shard->feed;
    const size_t before = buf_size(&shard->records);
    hlc_time last_message = 0;
    hlc_time last_early = 0;
    struct reader r = reader_of(page->records);
    struct message_record record;
    while (message_record_read(&r, &record)) {
        if (record.stamp <= shard->reached) {
            continue;
        }
        note_gap(feed, record.stamp <= shard->doubtful_to && record.messages.size > 0,
                 UNREACHED_TEXT);
        for (struct reader p = reader_of(record.predecessors); reader_left(&p) > 0;) {
            message_feed_want(feed, log_position_read(&p));
        }
        if (feed->promised_ms == UINT64_MAX) {
            record.messages = bytes_of(NULL, 0);
        }
        message_record_write(&shard->records, &record);
        if (follows_unconfirmed(&record)) {
            last_early = record.stamp;
        } else if (record.messages.size > 0) {
            last_message = record.stamp;
        }
    }
    feed->bytes += buf_size(&shard->records) - before;
    shard->reached = page->reached > shard->reached ? page->reached : shard->reached;
    if (last_message != 0) {
        Q_MARK_IF(MESSAGE_UNANNOUNCED, last_message > shard->wanted);
        feed->events.found(feed->front, (struct log_position){shard->group, last_message}, false);
    }
    if (last_early > last_message) {
        Q_MARK_IF(MESSAGE_DEFERRED, last_early > shard->wanted);
        feed->events.found(feed->front, (struct log_position){shard->group, last_early}, true);
    }
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct followed_shard *shard = request->owner;
    struct message_feed *feed = shard->feed;
    struct shard_read *read = LIST_ITEM(request, struct shard_read, request);
    read->is_open = false;
    feed->due_ms = 0;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    struct message_page page;
    if (!reply_read(&r, &item) || item.kind != REPLY_BULK ||
        !message_page_read(item.bytes, &page)) {
        shard->needs_leader = true;
        read->retry_at_ms = front_now_ms(feed->front) + RETRY_MS;
        return;
    }
    if (read == &shard->poll && request->request.a == 0) {
        shard->floor = feed->promised_ms == UINT64_MAX ? page.reached : 0;
        return;
    }
    shard->heard_ms = front_now_ms(feed->front);
    if (!shard->has_position) {
        start_at(shard, page.reached, page.quiet_ms);
    } else if ((hlc_time)request->request.a <= page.complete_after) {
        note_gap(feed, read == &shard->fetch && shard->reached < page.complete_after,
                 "a shard no longer remembers them");
        shard->needs_leader = true;
        return;
    } else {
        take_records(shard, &page);
        if (read == &shard->fetch && shard->fetch_aligns &&
            page.records.size < MESSAGE_PAGE_SIZE_FULL) {
            note_aligned(shard);
        }
    }
    shard->needs_leader = false;
}

static void submit_read(struct followed_shard *shard,
                        const struct cluster_map *map,
                        struct shard_read *read)
{
    const bool is_poll = read == &shard->poll;
    const struct bytes no_prefix = bytes_of(NULL, 0);
    read->is_open = true;
    read->request = (struct node_request){
        .request = {.op = OP_CHANGES,
                    .flags = CHANGES_AS_MESSAGES,
                    .level = is_poll ? LEVEL_LOCAL : LEVEL_LINEARIZABLE,
                    .keyspace = cluster_map_shard(map, shard->group)->keyspace,
                    .a = shard->has_position ? (int64_t)shard->reached + 1 : 0,
                    .b = is_poll && shard->has_position ? CHANGES_WAIT : 1,
                    .args = &no_prefix,
                    .arg_count = 1},
        .only_group = shard->group,
        .timeout_ms = is_poll ? POLL_MS : 0,
        .done = on_answer,
        .owner = shard};
    router_submit(shard->feed->front->node->router, &read->request);
}

static bool may_ask(struct message_feed *feed, const struct shard_read *read, uint64_t now_ms)
{
    if (now_ms < read->retry_at_ms && read->retry_at_ms < feed->due_ms) {
        feed->due_ms = read->retry_at_ms;
    }
    return !read->is_open && now_ms >= read->retry_at_ms;
}

static void advance_shard(struct followed_shard *shard,
                          const struct cluster_map *map,
                          uint64_t now_ms)
{
    const hlc_time before = shard->reached;
    if (!shard->has_position && !shard->has_asked_floor) {
        shard->has_asked_floor = true;
        submit_read(shard, map, &shard->poll);
    }
    /* No polls after a failed one: it may have timed out on a large page and a slow link, and more
     * polls would only send more copies. */
    if (shard->has_position && !shard->needs_leader && may_ask(shard->feed, &shard->poll, now_ms)) {
        submit_read(shard, map, &shard->poll);
    }
    const bool is_late = shard->wanted > shard->reached && shard->reached == before;
    const bool aligns = !shard->is_aligned && shard->feed->starting_count == 0 &&
                        shard->feed->promised_ms == UINT64_MAX;
    if ((!shard->has_position || shard->needs_leader || is_late || aligns) &&
        may_ask(shard->feed, &shard->fetch, now_ms)) {
        shard->fetch_aligns = aligns;
        submit_read(shard, map, &shard->fetch);
    }
}

void message_feed_turn(struct message_feed *feed, uint64_t now_ms)
{
    const struct cluster_map *map = node_map(feed->front->node->ctx);
    const bool is_due = now_ms >= feed->due_ms;
    feed->due_ms = is_due ? UINT64_MAX : feed->due_ms;
    if (map == NULL || (!is_due && map->version == feed->map_version)) {
        return;
    }
    if (map->version != feed->map_version) {
        follow_map(feed, map, now_ms);
    }
    feed->map_version = map->version;
    feed->next_group = map->next_group;
    for (struct list *at = feed->shards.next, *next = at->next; at != &feed->shards;
         at = next, next = at->next) {
        struct followed_shard *shard = shard_at(at);
        if (shard->presence == SHARD_PRESENT) {
            advance_shard(shard, map, now_ms);
        } else if (shard->presence == SHARD_REMOVED && shard->wanted > shard->reached) {
            feed->gap = REMOVED_TEXT;
        } else if (shard->presence == SHARD_REMOVED && buf_size(&shard->records) == 0 &&
                   now_ms > shard->heard_ms + REMOVED_KEEP_MS) {
            free_shard(shard);
        }
    }
}

/* ---- delivering ---- */

/* Returns the size of the shard's first record if its timestamp is at most `stamp`; else 0. */
static size_t peek_record(const struct followed_shard *shard,
                          hlc_time stamp,
                          struct message_record *out_record)
{
    struct reader r = reader_of(buf_bytes(&shard->records));
    return message_record_read(&r, out_record) && out_record->stamp <= stamp
               ? buf_size(&shard->records) - reader_left(&r)
               : 0;
}

static bool has_passed(const struct message_feed *feed, struct log_position position)
{
    const struct followed_shard *shard = find_shard(feed, position.group);
    struct message_record record;
    return shard == NULL ||
           (shard->reached >= position.stamp && peek_record(shard, position.stamp, &record) == 0);
}

static bool find_open_predecessor(const struct message_feed *feed,
                                  const struct message_record *record,
                                  struct log_position *out_position)
{
    for (struct reader r = reader_of(record->predecessors); reader_left(&r) > 0;) {
        const struct log_position position = log_position_read(&r);
        if (!has_passed(feed, position)) {
            Q_MARK(MESSAGE_AWAITS_SHARD);
            *out_position = position;
            return true;
        }
    }
    return false;
}

static void deliver_record(struct followed_shard *shard,
                           const struct message_record *record,
                           size_t size)
{
    for (struct reader r = reader_of(record->messages); !r.failed && reader_left(&r) > 0;) {
        struct publication publication;
        if (publication_decode(read_sized(&r), &publication)) {
            /* The receivers are counted when the message's announcement arrives. */
            (void)shard->feed->events.deliver(shard->feed->front, &publication);
        }
    }
    shard->feed->bytes -= size;
    buf_trim(&shard->records, size);
    if (buf_size(&shard->records) == 0) {
        buf_deinit(&shard->records);
    }
}

/* Delivers one record that is needed to reach `position`, following predecessors to other shards. A
 * predecessor was committed before the entry that names it, so no shard is visited twice. */
static bool deliver_next(struct message_feed *feed, struct log_position position)
{
    for (size_t steps = 0; steps < feed->by_group.count; steps++) {
        struct followed_shard *shard = find_shard(feed, position.group);
        struct message_record record;
        const size_t size = peek_record(shard, position.stamp, &record);
        if (size == 0) {
            return false;
        }
        if (!find_open_predecessor(feed, &record, &position)) {
            deliver_record(shard, &record, size);
            return true;
        }
    }
    return false;
}

bool message_feed_deliver(struct message_feed *feed, struct log_position position)
{
    while (!has_passed(feed, position)) {
        if (feed->gap != NULL || !deliver_next(feed, position)) {
            return false;
        }
    }
    return feed->gap == NULL;
}

void message_feed_trim(struct message_feed *feed)
{
    for (struct list *at = feed->shards.next; at != &feed->shards && feed->bytes > 0;
         at = at->next) {
        struct followed_shard *shard = shard_at(at);
        struct message_record record;
        struct log_position open;
        size_t size = peek_record(shard, shard->reached, &record);
        while (size > 0 && record.messages.size == 0 &&
               !find_open_predecessor(feed, &record, &open)) {
            deliver_record(shard, &record, size);
            size = peek_record(shard, shard->reached, &record);
        }
    }
}

/* ---- life cycle ---- */

struct message_feed *message_feed_new(struct front *front, struct message_feed_events events)
{
    struct message_feed *feed = heap_alloc(sizeof *feed);
    feed->front = front;
    feed->events = events;
    feed->promised_ms = UINT64_MAX;
    list_init(&feed->shards);
    message_feed_turn(feed, front_now_ms(feed->front));
    return feed;
}

void message_feed_free(struct message_feed *feed)
{
    if (feed == NULL) {
        return;
    }
    for (struct list *at = feed->shards.next, *next = at->next; at != &feed->shards;
         at = next, next = at->next) {
        free_shard(shard_at(at));
    }
    heap_free(feed);
}

uint64_t message_feed_deadline(const struct message_feed *feed)
{
    return feed->due_ms;
}

bool message_feed_is_starting(const struct message_feed *feed)
{
    return feed->unaligned_count > 0;
}

void message_feed_promise(struct message_feed *feed)
{
    if (feed->promised_ms == UINT64_MAX) {
        feed->promised_ms = front_now_ms(feed->front);
    }
}

const char *message_feed_gap(const struct message_feed *feed)
{
    return feed->gap;
}

size_t message_feed_bytes(const struct message_feed *feed)
{
    return feed->bytes;
}
