/* Reads the change feeds of the keyspaces that tracking clients use, and detects when a feed
 * fails. */
#include "base/min_max.h"
#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/acl/selectors.h"
#include "front/tracking/private.h"
#include "node/control/health/local_status.h"

/* A pass that finds no changes ends after this time, so that a hanging feed is noticed. */
#define WAIT_MS  500
#define RETRY_MS 200
/* A page of changes that is larger than this may have been truncated. */
#define PAGE_SIZE_WHOLE ((size_t)512 * 1024)

static struct followed *followed_at(struct list *link)
{
    return LIST_ITEM(link, struct followed, link);
}

/* ---- changes ---- */

/* Whether the request in `slot` made this write. Each shard has its own clock, so a version
 * identifies a write only together with its shard. */
static bool has_written(const struct slot *slot, group_id shard, struct dot version)
{
    for (struct reader r = reader_of(buf_bytes(&slot->tracked->stamps)); reader_left(&r) > 0;) {
        const group_id stamped = read_u32(&r);
        if (read_u64(&r) == version.hlc && stamped == shard) {
            return true;
        }
    }
    const struct node_request *request = &slot->node_request;
    return slot->is_done && request->group == shard && dot_compare(request->version, version) == 0;
}

struct slot *followed_own_write(const struct followed *followed,
                                const struct tracker *tracker,
                                const struct change_event *change)
{
    const struct resp_session *resp = tracker->resp;
    /* An expiry is never the client's own write, although a transaction removes the expired keys
     * that it finds under its own version. */
    if (resp->slot_count == 0 || bytes_equal_word(change->name, "EXPIRED") ||
        bytes_equal_word(change->name, "HEXPIRED")) {
        return NULL;
    }
    const group_id shard =
        node_group_of_key(followed->feed.front->node->ctx, followed->feed.keyspace, change->key);
    for (size_t i = 0; i < resp->slot_count; i++) {
        struct slot *slot = slot_at(resp, i);
        if (slot->tracked != NULL && slot->tracked->writes &&
            has_written(slot, shard, change->version)) {
            return slot;
        }
    }
    return NULL;
}

static bool is_for(const struct tracker *tracker,
                   const struct change_event *change,
                   struct bytes prefix)
{
    const struct session *session = tracker->resp->session;
    return bytes_has_prefix(change->key, prefix) &&
           (!session->front->checks_access ||
            selectors_allow_key(session_user(session), NULL, change->key, KEY_ACCESS_READ));
}

/* Sends one message for each prefix and write, which is how Redis groups invalidations when it is
 * not busy. */
static void notify_prefix(struct tracker *tracker,
                          const struct followed *followed,
                          struct bytes prefix)
{
    struct key_list list = {0};
    uint64_t version = 0;
    struct slot *cause = NULL;
    struct reader r = reader_of(buf_bytes(&followed->feed.found));
    struct change_event change;
    while (change_event_read(&r, &change)) {
        if (!is_for(tracker, &change, prefix)) {
            continue;
        }
        struct slot *own = followed_own_write(followed, tracker, &change);
        if (tracker->skips_own && own != NULL) {
            continue;
        }
        if (list.count > 0 && (change.version.hlc != version || own != cause)) {
            invalidate(tracker, &list, cause);
            key_list_clear(&list);
        }
        cause = own;
        version = change.version.hlc;
        key_list_add(&list, change.key);
    }
    if (list.count > 0) {
        invalidate(tracker, &list, cause);
    }
    key_list_clear(&list);
}

static bool may_read(const struct tracker *tracker, const struct followed *followed)
{
    const struct session *session = tracker->resp->session;
    const struct front *front = session->front;
    return (!front->checks_access || session_user(session) != NULL) &&
           session_has_keyspace(session, node_keyspace(front->node->ctx, followed->feed.keyspace));
}

static void notify_broadcaster(struct tracker *tracker, const struct followed *followed)
{
    if (!may_read(tracker, followed)) {
        return;
    }
    struct reader r = reader_of(buf_bytes(&tracker->prefixes.keys));
    for (size_t i = 0; i < tracker->prefixes.count; i++) {
        notify_prefix(tracker, followed, read_sized(&r));
    }
}

static void notify_changes(struct tracking *tracking, const struct followed *followed)
{
    struct reader r = reader_of(buf_bytes(&followed->feed.found));
    struct change_event change;
    while (tracking->keys.count > 0 && change_event_read(&r, &change)) {
        tracked_keys_changed(tracking, followed, &change);
    }
    const struct list *end = &tracking->broadcasters;
    for (struct list *at = end->next; at != end; at = at->next) {
        notify_broadcaster(LIST_ITEM(at, struct tracker, link), followed);
    }
}

/* Returns the connection's cross-shard transaction that is being committed and has no reply yet, or
 * NULL. */
static struct slot *committing_write(const struct resp_session *resp)
{
    for (size_t i = 0; i < resp->slot_count; i++) {
        struct slot *slot = slot_at(resp, i);
        if (!slot->is_done && slot->tracked != NULL && buf_size(&slot->tracked->stamps) > 0) {
            return slot;
        }
    }
    return NULL;
}

/* Flushes the caches of all tracking clients, as Redis does after FLUSHDB of any database. A feed
 * shows FLUSHDB only as a gap, so after a gap a connection first gets the reply to its transaction
 * that may have caused the gap.
 *
 * NEEDSWORK: an unrelated transaction also delays the flush until its reply. If the feed reported
 * the version of FLUSHDB, followed_own_write could decide.
 */
static void flush_all(struct tracking *tracking, bool is_gap)
{
    const struct list *const lists[] = {&tracking->trackers, &tracking->broadcasters};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (struct list *at = lists[i]->next; at != lists[i]; at = at->next) {
            struct tracker *tracker = LIST_ITEM(at, struct tracker, link);
            tracker_flush(tracker, is_gap ? committing_write(tracker->resp) : NULL);
        }
    }
}

/* ---- passes ---- */

static bool has_waiting_writes(const struct followed *followed)
{
    return followed->write_ticket > followed->served_ticket;
}

static bool needs_leaders(const struct followed *followed)
{
    return followed->leader_ticket > followed->served_ticket;
}

static bool is_awaited(const struct followed *followed)
{
    return has_waiting_writes(followed) || needs_leaders(followed);
}

static void release_writes(struct list *writes, uint64_t up_to_ticket)
{
    while (!list_is_empty(writes)) {
        struct tracked_request *write = LIST_ITEM(list_first(writes), struct tracked_request, link);
        if (write->ticket > up_to_ticket) {
            return;
        }
        tracked_request_release(write);
    }
}

/* Releases the feed's writes up to this ticket, and wakes the sessions whose PING is held. */
static void serve_tickets(struct tracking *tracking, struct followed *followed, uint64_t up_to)
{
    const bool may_hold_pings = needs_leaders(followed);
    followed->served_ticket = max_u64(followed->served_ticket, up_to);
    release_writes(&followed->writes, up_to);
    if (!may_hold_pings) {
        return;
    }
    const struct list *const lists[] = {&tracking->trackers, &tracking->broadcasters};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (struct list *at = lists[i]->next; at != lists[i]; at = at->next) {
            const struct tracker *tracker = LIST_ITEM(at, struct tracker, link);
            if (tracker->ping != 0) {
                session_wake(tracker->resp->session);
            }
        }
    }
}

/* Marks the feed as started, and wakes the sessions whose commands may be waiting for that. */
static void note_started(struct followed *followed)
{
    const struct list *end = &followed->feed.front->sessions;
    for (struct list *at = end->next; !followed->is_started && at != end; at = at->next) {
        struct session *session = LIST_ITEM(at, struct session, link);
        if (session->resp != NULL && session->resp->is_held) {
            session_wake(session);
        }
    }
    followed->is_started = true;
}

/* Repeats the flush of BCAST clients while the feed is lost. Such a client may refill its cache
 * through other connections, whose reads are not tracked. */
static void flush_broadcasters_again(struct tracking *tracking,
                                     struct followed *followed,
                                     uint64_t now_ms)
{
    const bool is_due = now_ms >= followed->flushed_at_ms + TRACKING_SILENCE_MS;
    if (!is_due && !needs_leaders(followed)) {
        return;
    }
    followed->flushed_at_ms = is_due ? now_ms : followed->flushed_at_ms;
    const struct list *end = &tracking->broadcasters;
    for (struct list *at = end->next; at != end; at = at->next) {
        struct tracker *tracker = LIST_ITEM(at, struct tracker, link);
        if ((is_due || tracker->ping > followed->served_ticket) && may_read(tracker, followed)) {
            tracker_flush(tracker, NULL);
        }
    }
}

static void release_waiters(struct tracking *tracking, struct followed *followed)
{
    serve_tickets(tracking, followed, tracking->last_ticket);
    note_started(followed);
}

static void on_feed_lost(struct tracking *tracking, struct followed *followed, uint64_t now_ms)
{
    if (followed->is_lost) {
        flush_broadcasters_again(tracking, followed, now_ms);
    } else {
        followed->is_lost = true;
        followed->flushed_at_ms = now_ms;
        flush_all(tracking, false);
    }
    release_waiters(tracking, followed);
}

/* May be called from inside the node, so the result is handled in the next turn. */
static void on_done(struct feed *feed, struct bytes error)
{
    struct followed *followed = feed->owner;
    followed->is_reading = false;
    followed->has_result = true;
    followed->has_failed = error.size > 0;
    feed->front->tracking->has_work = true;
    if (!followed->has_failed) {
        note_started(followed);
    }
}

static void begin_pass(struct followed *followed)
{
    const bool has_writes = has_waiting_writes(followed);
    followed->pass_ticket = followed->feed.front->tracking->last_ticket;
    followed->feed.is_linearizable = needs_leaders(followed);
    followed->pass_past = followed->writes_past;
    followed->feed.token = has_writes ? &followed->pass_past : NULL;
    followed->feed.wait_ms = is_awaited(followed) || !followed->is_started ? 0 : WAIT_MS;
    followed->is_reading = true;
    if (!has_writes) {
        followed->writes_past = (struct token){0};
    }
    feed_start(&followed->feed);
}

/* Whether the feed's answers can be trusted to be current. A replica without a leader still answers
 * a feed, but knows of no new changes. */
static bool is_in_contact(const struct feed *feed)
{
    const struct node *node = feed->front->node;
    const struct cluster_keyspace *keyspace = node_keyspace(node->ctx, feed->keyspace);
    for (size_t i = 0; keyspace->engine == CLUSTER_ENGINE_RAFT && i < feed->place_count; i++) {
        const struct cluster_shard *shard =
            cluster_map_shard(node_map(node->ctx), feed->places[i].group);
        const node_id leader = node_group_leader(node->control, feed->places[i].group);
        if (shard != NULL && cluster_members_have(&shard->replicas, node_self(node->ctx)) &&
            (leader == NODE_NONE || !node_is_alive(node->control, leader))) {
            return false;
        }
    }
    return !failover_is_isolated(feed->front);
}

static void take_result(struct tracking *tracking, struct followed *followed, uint64_t now_ms)
{
    const struct feed *feed = &followed->feed;
    followed->has_result = false;
    /* Even a failed pass has advanced in the shards that answered, so report what it found. */
    if (feed->has_missed) {
        flush_all(tracking, true);
    } else if (feed->found_count > 0) {
        notify_changes(tracking, followed);
    }
    if (followed->has_failed) {
        followed->retry_at_ms = now_ms + RETRY_MS;
        return;
    }
    if (feed->found_count < feed->count_max && buf_size(&feed->found) < PAGE_SIZE_WHOLE) {
        serve_tickets(tracking, followed, followed->pass_ticket);
    }
    if (now_ms >= followed->confirmed_at_ms + WAIT_MS / 2 && is_in_contact(feed)) {
        followed->confirmed_at_ms = now_ms;
        if (followed->is_lost) {
            followed->is_lost = false;
            flush_all(tracking, false); /* Drops what was cached while the feed was lost. */
        }
    }
}

static void unfollow(struct followed *followed)
{
    release_writes(&followed->writes, UINT64_MAX);
    list_remove(&followed->link);
    feed_deinit(&followed->feed);
    heap_free(followed);
}

static void advance_feed(struct tracking *tracking, struct followed *followed, uint64_t now_ms)
{
    if (followed->is_reading && is_awaited(followed)) {
        feed_stop_waiting(&followed->feed);
    }
    /* Loop twice, so that a pass which the local replica answers at once releases its writes in
     * this turn. */
    for (int i = 0; i < 2 && !followed->is_reading; i++) {
        if (followed->has_result) {
            take_result(tracking, followed, now_ms);
        }
        if (now_ms >= followed->retry_at_ms) {
            begin_pass(followed);
        }
    }
    if (now_ms >= followed->confirmed_at_ms + TRACKING_SILENCE_MS ||
        failover_is_isolated(tracking->front)) {
        on_feed_lost(tracking, followed, now_ms);
    }
}

/* ---- keyspaces ---- */

struct followed *followed_find(const struct tracking *tracking, keyspace_id keyspace)
{
    for (struct list *at = tracking->followed.next; at != &tracking->followed; at = at->next) {
        if (followed_at(at)->feed.keyspace == keyspace) {
            return followed_at(at);
        }
    }
    return NULL;
}

static struct followed *follow_keyspace(struct tracking *tracking,
                                        keyspace_id keyspace,
                                        bool from_first)
{
    struct followed *followed = heap_alloc(sizeof *followed);
    followed->feed = (struct feed){.front = tracking->front,
                                   .keyspace = keyspace,
                                   .count_max = FEED_COUNT_MAX,
                                   .from_first = from_first,
                                   .outlasts_restore = true,
                                   .done = on_done,
                                   .owner = followed};
    (void)feed_init(&followed->feed, (struct bytes){0}, (struct bytes){0});
    followed->confirmed_at_ms = front_now_ms(tracking->front);
    followed->is_raft =
        node_keyspace(tracking->front->node->ctx, keyspace)->engine == CLUSTER_ENGINE_RAFT;
    followed->served_ticket = tracking->last_ticket;
    list_init(&followed->writes);
    list_append(&tracking->followed, &followed->link);
    begin_pass(followed);
    return followed;
}

struct followed *followed_need(struct tracking *tracking, const struct cluster_keyspace *keyspace)
{
    struct followed *followed = followed_find(tracking, keyspace->id);
    return followed != NULL ? followed : follow_keyspace(tracking, keyspace->id, false);
}

/* If BCAST clients already exist, a new keyspace is read from its first entry, because it may have
 * been written before this node heard of it. */
bool followed_need_all(struct tracking *tracking)
{
    const struct node_context *ctx = tracking->front->node->ctx;
    const bool is_new = !list_is_empty(&tracking->broadcasters);
    bool are_started = true;
    for (size_t i = 0; i < node_keyspace_count(ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(ctx, i);
        const struct followed *followed = followed_find(tracking, keyspace->id);
        if (followed == NULL && keyspace->number != CLUSTER_NUMBER_NONE) {
            followed = follow_keyspace(tracking, keyspace->id,
                                       is_new && keyspace->engine == CLUSTER_ENGINE_RAFT);
        }
        are_started &= followed == NULL || followed->is_started;
    }
    return are_started;
}

static void await_write(struct followed *followed, uint64_t ticket, const struct token *past)
{
    followed->write_ticket = ticket;
    token_merge(&followed->writes_past, past);
}

uint64_t followed_await_write(struct followed *followed, const struct token *past)
{
    await_write(followed, ++followed->feed.front->tracking->last_ticket, past);
    return followed->write_ticket;
}

uint64_t followed_await_all(struct tracking *tracking, const struct token *past)
{
    const uint64_t ticket = ++tracking->last_ticket;
    for (struct list *at = tracking->followed.next; at != &tracking->followed; at = at->next) {
        struct followed *followed = followed_at(at);
        if (followed->is_raft) {
            followed->leader_ticket = ticket;
        } else if (past != NULL) {
            await_write(followed, ticket, past);
        }
    }
    return ticket;
}

bool followed_have_served(const struct tracking *tracking, uint64_t ticket)
{
    for (struct list *at = tracking->followed.next; at != &tracking->followed; at = at->next) {
        if (followed_at(at)->is_raft && followed_at(at)->served_ticket < ticket) {
            return false;
        }
    }
    return true;
}

void followed_turn(struct tracking *tracking, uint64_t now_ms)
{
    const struct node_context *ctx = tracking->front->node->ctx;
    const struct list *end = &tracking->followed;
    uint64_t served_by_all = tracking->last_ticket;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        if (node_keyspace(ctx, followed_at(at)->feed.keyspace) != NULL) {
            advance_feed(tracking, followed_at(at), now_ms);
            if (is_awaited(followed_at(at))) {
                served_by_all = min_u64(served_by_all, followed_at(at)->served_ticket);
            }
        } else {
            flush_all(tracking, false);
            release_waiters(tracking, followed_at(at));
            unfollow(followed_at(at));
        }
    }
    release_writes(&tracking->task_writes, served_by_all);
    const struct cluster_map *map = node_map(ctx);
    if (map != NULL && map->version != tracking->map_version &&
        !list_is_empty(&tracking->broadcasters)) {
        tracking->map_version = map->version;
        (void)followed_need_all(tracking);
    }
}

void followed_free_all(struct tracking *tracking)
{
    const struct list *end = &tracking->followed;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        unfollow(followed_at(at));
    }
}
