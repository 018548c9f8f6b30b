#include "node/router/blocking/wait_queues.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "db/types/stream/wait.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/router/blocking/stream_history.h"
#include "node/router/read/time_tick.h"
#include "node/router/request/router_state.h"

/* The longest delay of a queue's timer, because the shard's clock can be stepped. */
#define RECHECK_MS_MAX 10000
/* The idle time of a waiter that claims no pending entries. */
#define NO_CLAIM UINT64_MAX

struct wait_queue {
    struct hash_link bucket_link;
    struct list changed_link;
    struct list uncaptured_link;
    struct timer timer; /* In waits->queue_timers: when the key's supply grows by itself. */
    struct list places;
    struct list *last_added; /* Where the search for the next waiter's position begins. */
    /* The session (client node) whose waiters were granted an attempt to pop, but have not
     * confirmed sending it (WAIT_TRYING). Valid while `awaited_count` is above 0. */
    const struct wait_session *awaited;
    size_t awaited_count;
    int64_t demand;       /* Elements that all its waiters want. */
    int64_t promised;     /* Elements reserved for the waiters that were granted this key. */
    uint64_t idle_min_ms; /* The least `idle_ms` that any of its waiters has had. */
    struct bytes key;     /* Points into `text`. */
    struct bytes detail;  /* Points into `text`. */
    group_id group;
    enum wait_kind kind; /* WAIT_GROUP also for the waiters of WAIT_CLAIM. */
    uint8_t text[];
};

/* A waiter's place in the queue of one of its keys. */
struct wait_place {
    struct list link;
    struct wait_queue *queue;
    struct wait_entry *entry;
};

struct wait_entry {
    struct hash_link bucket_link;
    struct list session_link;
    struct wait_session *session;
    struct wait_queue *granted; /* The queue that has granted an attempt; NULL = still waiting. */
    /* For a stream reader: the reply that it would have had when it was woken. One reference; NULL
     * = none. */
    struct payload *captured;
    /* A log index from when the stream reader registered, or began to wait. Later entries were
     * committed after its command began, so even a deposed leader may show them. UINT64_MAX =
     * `captured` is never filled for this waiter. */
    raft_index since_index;
    uint64_t waiter;
    int64_t since_ms;
    int64_t demand;
    uint64_t idle_ms; /* It also takes pending entries that are idle for this long. */
    uint32_t place_count;
    bool is_awaited;
    bool is_captured_sent;
    struct wait_place places[];
};

static struct wait_place *place_at(struct list *link)
{
    return LIST_ITEM(link, struct wait_place, link);
}

/* ---- queues ---- */

static void mark_changed(struct waits *waits, struct wait_queue *queue)
{
    if (list_is_empty(&queue->changed_link)) {
        list_append(&waits->changed, &queue->changed_link);
    }
}

static void mark_uncaptured(struct waits *waits, struct wait_queue *queue)
{
    if (queue->kind == WAIT_STREAM && list_is_empty(&queue->uncaptured_link)) {
        list_append(&waits->uncaptured, &queue->uncaptured_link);
    }
}

static struct wait_queue *queue_for(
    struct waits *waits, group_id group, enum wait_kind kind, struct bytes key, struct bytes detail)
{
    for (struct hash_entry *link = hash_table_chain(&waits->queues, hash_bytes(key)); link != NULL;
         link = link->next) {
        struct wait_queue *queue = LIST_ITEM(link, struct wait_queue, bucket_link);
        if (queue->group == group && queue->kind == kind && bytes_equal(queue->key, key) &&
            bytes_equal(queue->detail, detail)) {
            return queue;
        }
    }
    struct wait_queue *queue = heap_alloc(sizeof *queue + key.size + detail.size);
    struct writer w = writer_of(queue->text, key.size + detail.size);
    write_bytes(&w, key);
    write_bytes(&w, detail);
    queue->key = bytes_of(queue->text, key.size);
    queue->detail = bytes_of(queue->text + key.size, detail.size);
    queue->group = group;
    queue->kind = kind;
    queue->idle_min_ms = NO_CLAIM;
    queue->timer.rank = ++waits->last_id;
    list_init(&queue->changed_link);
    list_init(&queue->uncaptured_link);
    list_init(&queue->places);
    queue->last_added = &queue->places;
    hash_link_add(&waits->queues, &queue->bucket_link, hash_bytes(key));
    return queue;
}

/* A queue is sorted by how long its waiters have waited, so that a new leader restores about the
 * same order. A node registers its waiters oldest first, which makes the search short. */
static void enqueue_place(struct wait_queue *queue, struct wait_place *place)
{
    const int64_t since_ms = place->entry->since_ms;
    struct list *end = &queue->places;
    struct list *after = end->previous;
    if (after != end && place_at(after)->entry->since_ms > since_ms) {
        after = queue->last_added;
    }
    while (after != end && place_at(after)->entry->since_ms > since_ms) {
        after = after->previous;
    }
    while (after->next != end && place_at(after->next)->entry->since_ms <= since_ms) {
        after = after->next;
    }
    list_append(after->next, &place->link);
    place->queue = queue;
    queue->last_added = &place->link;
    queue->demand += place->entry->demand;
    queue->idle_min_ms = min_u64(queue->idle_min_ms, place->entry->idle_ms);
}

static void dequeue_place(struct wait_place *place)
{
    struct wait_queue *queue = place->queue;
    if (queue->last_added == &place->link) {
        queue->last_added = place->link.previous;
    }
    queue->demand -= place->entry->demand;
    list_remove(&place->link);
    if (list_is_empty(&queue->places)) {
        Q_CHECK(queue->demand == 0 && queue->promised == 0 && queue->awaited_count == 0);
        timer_heap_clear(&waits_of(place->entry->session->router)->queue_timers, &queue->timer);
        hash_link_remove(&queue->bucket_link);
        list_remove(&queue->changed_link);
        list_remove(&queue->uncaptured_link);
        heap_free(queue);
    }
}

/* Sends a reader the stream entries captured for it. Returns false if there are none. */
static bool send_captured(struct wait_entry *entry)
{
    if (entry->captured == NULL) {
        return false;
    }
    entry->is_captured_sent = true;
    Q_MARK(WAITER_MISSED_ENTRIES);
    wait_session_send(entry->session,
                      (struct wait_message){.kind = WAIT_MISSED,
                                            .waiter = entry->waiter,
                                            .reply = payload_bytes(entry->captured)});
    return true;
}

static void send_captured_once(struct wait_entry *entry)
{
    if (!entry->is_captured_sent) {
        (void)send_captured(entry); /* There may be nothing to send. */
    }
}

void queues_send_captured(struct wait_session *session)
{
    for (struct list *link = session->entries.next; link != &session->entries; link = link->next) {
        send_captured_once(LIST_ITEM(link, struct wait_entry, session_link));
    }
}

static void send_all_captured(struct wait_queue *queue)
{
    for (struct list *link = queue->places.next;
         queue->kind == WAIT_STREAM && link != &queue->places; link = link->next) {
        send_captured_once(place_at(link)->entry);
    }
}

void queues_entries_removed(struct waits *waits, group_id group, struct bytes key)
{
    for (struct hash_entry *link = hash_table_chain(&waits->queues, hash_bytes(key)); link != NULL;
         link = link->next) {
        struct wait_queue *queue = LIST_ITEM(link, struct wait_queue, bucket_link);
        if (queue->group == group && bytes_equal(queue->key, key)) {
            send_all_captured(queue);
        }
    }
}

bool queues_key_changed(struct waits *waits, group_id group, struct bytes key)
{
    bool has_readers = false;
    for (struct hash_entry *link = hash_table_chain(&waits->queues, hash_bytes(key)); link != NULL;
         link = link->next) {
        struct wait_queue *queue = LIST_ITEM(link, struct wait_queue, bucket_link);
        if (queue->group != group || !bytes_equal(queue->key, key)) {
            continue;
        }
        mark_changed(waits, queue);
        mark_uncaptured(waits, queue);
        has_readers |= queue->kind == WAIT_STREAM;
    }
    return has_readers;
}

void queues_all_changed(struct waits *waits, group_id group)
{
    for (size_t i = 0; i < waits->queues.bucket_count; i++) {
        for (struct hash_entry *link = hash_table_next_chain(&waits->queues, &i); link != NULL;
             link = link->next) {
            struct wait_queue *queue = LIST_ITEM(link, struct wait_queue, bucket_link);
            if (queue->group == group) {
                mark_changed(waits, queue);
                send_all_captured(queue);
            }
        }
    }
}

void queues_expire(struct waits *waits, uint64_t now_ms)
{
    for (struct timer *timer = timer_heap_take(&waits->queue_timers, now_ms); timer != NULL;
         timer = timer_heap_take(&waits->queue_timers, now_ms)) {
        mark_changed(waits, LIST_ITEM(timer, struct wait_queue, timer));
    }
}

/* ---- grants ---- */

/* Returns the supply for the queue's waiters with that `idle_ms`, and makes the queue's timer due
 * by the time that it grows. A key that cannot be read is left to the waiter's attempt, which
 * reports the error. */
static int64_t supply_of(struct router *router,
                         struct replica *replica,
                         struct wait_queue *queue,
                         uint64_t idle_ms)
{
    struct supply supply;
    const int err =
        idle_ms == NO_CLAIM
            ? wait_supply(&replica->machine, queue->kind, queue->key, queue->detail, &supply)
            : stream_count_claimable(&replica->machine, queue->key, queue->detail, idle_ms,
                                     time_tick_clock_ms(router, replica), &supply);
    const uint64_t due_ms = router->ctx->now_ms + min_u64(supply.grows_in_ms, RECHECK_MS_MAX);
    if (supply.grows_in_ms > 0 && (!timer_is_set(&queue->timer) || due_ms < queue->timer.due_ms)) {
        timer_heap_set(&waits_of(router)->queue_timers, &queue->timer, due_ms);
    }
    return err == Q_OK ? supply.count : INT64_MAX;
}

static void grant_place(const struct replica *replica, struct wait_place *place, uint32_t key)
{
    struct wait_entry *entry = place->entry;
    entry->granted = place->queue;
    place->queue->promised += entry->demand;
    wait_session_send(entry->session,
                      (struct wait_message){.kind = WAIT_GRANT,
                                            .waiter = entry->waiter,
                                            .key = key,
                                            .term = replica->raft.hard.term,
                                            .shard_time = replica->machine.meta.shard_time});
}

static void stop_awaiting(struct wait_entry *entry)
{
    if (entry->is_awaited) {
        entry->is_awaited = false;
        entry->granted->awaited_count--;
        mark_changed(waits_of(entry->session->router), entry->granted);
    }
}

/* Revokes a waiter's grant. All its queues are served again, because they skipped it while it had
 * the grant. */
static void take_back_grant(struct wait_entry *entry)
{
    if (entry->granted == NULL) {
        return;
    }
    stop_awaiting(entry);
    entry->granted->promised -= entry->demand;
    entry->granted = NULL;
    for (size_t i = 0; i < entry->place_count; i++) {
        mark_changed(waits_of(entry->session->router), entry->places[i].queue);
    }
}

/* What the grant of a place covers: all keys, unless an earlier key has elements, which may be due
 * to other waiters. */
static uint32_t key_to_grant(struct router *router,
                             struct replica *replica,
                             const struct wait_place *place)
{
    const struct wait_entry *entry = place->entry;
    const struct wait_place *earlier = entry->places;
    while (earlier < place && supply_of(router, replica, earlier->queue, entry->idle_ms) <= 0) {
        earlier++;
    }
    return earlier < place || place == entry->places ? (uint32_t)(place - entry->places)
                                                     : WAIT_ALL_KEYS;
}

static void serve_queue(struct router *router, struct replica *replica, struct wait_queue *queue)
{
    uint64_t idle_ms = queue->idle_min_ms;
    int64_t supply = supply_of(router, replica, queue, idle_ms);
    /* As in Redis, only a consumer group's waiters are woken when their key has become unusable. */
    if (supply == WAIT_FAILS && queue->kind == WAIT_GROUP) {
        supply = INT64_MAX;
    }
    const int64_t supply_max = supply;
    for (struct list *link = queue->places.next;
         link != &queue->places && supply_max > queue->promised; link = link->next) {
        struct wait_place *place = place_at(link);
        struct wait_entry *entry = place->entry;
        if (entry->granted == NULL && entry->idle_ms != idle_ms && supply_max != INT64_MAX) {
            idle_ms = entry->idle_ms;
            supply = supply_of(router, replica, queue, idle_ms);
        }
        if (entry->granted != NULL || supply <= queue->promised) {
            continue;
        }
        if (queue->awaited_count > 0 && queue->awaited != entry->session) {
            return;
        }
        if (entry->demand > 0) {
            entry->is_awaited = true;
            queue->awaited = entry->session;
            queue->awaited_count++;
        }
        Q_MARK(WAITER_WOKEN);
        grant_place(replica, place, key_to_grant(router, replica, place));
    }
}

void queues_serve(struct router *router)
{
    struct list *changed = &waits_of(router)->changed;
    while (!list_is_empty(changed)) {
        struct wait_queue *queue = LIST_ITEM(changed->next, struct wait_queue, changed_link);
        list_remove(&queue->changed_link);
        struct replica *replica = groups_replica(router->groups, queue->group);
        /* A replica that fails this test is about to drop all its waiters, so it grants nothing. */
        if (replica != NULL && replica->raft.role == RAFT_LEADER &&
            !replica_is_installing(replica)) {
            serve_queue(router, replica, queue);
        }
    }
}

/* A command that has just arrived runs at once if it would fail, or if a key has more elements than
 * the earlier waiters want. The grant covers all its keys, unless that would let it take elements
 * that are due to those waiters. */
static bool grant_on_arrival(struct router *router,
                             struct replica *replica,
                             struct wait_entry *entry)
{
    bool has_passed_supply = false;
    for (uint32_t i = 0; i < entry->place_count; i++) {
        struct wait_queue *queue = entry->places[i].queue;
        const int64_t supply = supply_of(router, replica, queue, entry->idle_ms);
        if (supply == WAIT_FAILS || supply > queue->demand - entry->demand) {
            grant_place(replica, &entry->places[i], has_passed_supply ? i : WAIT_ALL_KEYS);
            return true;
        }
        if (supply > 0) {
            has_passed_supply = true;
            mark_changed(waits_of(router), entry->places[i].queue);
        }
    }
    return false;
}

/* ---- entries that stream readers could miss ---- */

static bool wants_capture(const struct wait_entry *entry, raft_index applied)
{
    return entry->captured == NULL && applied > entry->since_index;
}

/* Frees `reply`, and returns a copy of it if it has stream entries; otherwise NULL. */
static struct payload *keep_entries(struct buf *reply)
{
    struct payload *found = NULL;
    if (buf_size(reply) > 0 && buf_bytes(reply).data[0] == REPLY_ENTRIES) {
        found = payload_copy_of(buf_bytes(reply));
    }
    buf_deinit(reply);
    return found;
}

/* What the queue's readers would get before `next` is applied; NULL = nothing. */
static struct payload *read_stream(struct replica *replica,
                                   const struct wait_queue *queue,
                                   const struct raft_entry *next)
{
    struct bytes room[BLOCKING_ATTEMPT_WORDS];
    const struct request read = blocking_stream_read(queue->key, queue->detail, room);
    struct buf reply = {0};
    stream_history_capture(replica, next, &read, &reply);
    return keep_entries(&reply);
}

static bool has_keys(const struct replica *replica, const struct request *condition)
{
    struct buf elsewhere = {0};
    const bool has_all = machine_has_keys(&replica->machine, condition, &elsewhere);
    buf_deinit(&elsewhere);
    return has_all;
}

static bool has_moved(const struct replica *replica, const struct wait_entry *entry)
{
    for (size_t i = 0; i < entry->place_count; i++) {
        const struct request probe = {
            .op = OP_TYPE, .args = &entry->places[i].queue->key, .arg_count = 1};
        if (!has_keys(replica, &probe)) {
            return true;
        }
    }
    return false;
}

static void capture_entries(struct replica *replica,
                            struct wait_queue *queue,
                            raft_index applied,
                            const struct raft_entry *next)
{
    struct payload *found = NULL;
    for (struct list *link = queue->places.next; link != &queue->places; link = link->next) {
        struct wait_entry *entry = place_at(link)->entry;
        if (!wants_capture(entry, applied)) {
            continue;
        }
        found = found != NULL ? found : read_stream(replica, queue, next);
        if (found == NULL) {
            return;
        }
        entry->captured = payload_ref(found);
        if (has_moved(replica, entry)) {
            send_captured_once(entry);
        }
        if (entry->granted == NULL) {
            /* The stream may be empty again by the time that the queue is served. */
            grant_place(replica, place_at(link), (uint32_t)(place_at(link) - entry->places));
        }
    }
    payload_unref(found);
}

void queues_capture(struct router *router,
                    struct replica *replica,
                    raft_index index,
                    const struct raft_entry *next)
{
    struct list *all = &waits_of(router)->uncaptured;
    for (struct list *link = all->next; link != all;) {
        struct wait_queue *queue = LIST_ITEM(link, struct wait_queue, uncaptured_link);
        link = link->next;
        if (queue->group == replica->group) {
            list_remove(&queue->uncaptured_link);
            capture_entries(replica, queue, index - 1, next);
        }
    }
}

/* ---- waiters ---- */

static struct wait_entry *find_entry(const struct wait_session *session, uint64_t waiter)
{
    for (struct hash_entry *link = hash_table_chain(&waits_of(session->router)->entries,
                                                    wait_hash(session->origin, waiter));
         link != NULL; link = link->next) {
        struct wait_entry *entry = LIST_ITEM(link, struct wait_entry, bucket_link);
        if (entry->session == session && entry->waiter == waiter) {
            return entry;
        }
    }
    return NULL;
}

static struct wait_entry *entry_new(struct wait_session *session,
                                    const struct wait_message *message,
                                    const struct request *condition)
{
    struct router *router = session->router;
    const size_t count = condition->arg_count / 2;
    const enum wait_kind kind =
        wait_is_for_group(condition->a) ? WAIT_GROUP : (enum wait_kind)condition->a;
    struct wait_entry *entry = heap_alloc(sizeof *entry + count * sizeof *entry->places);
    entry->session = session;
    entry->waiter = message->waiter;
    entry->since_index = UINT64_MAX;
    entry->since_ms = (int64_t)(router->ctx->now_ms - message->waited_ms);
    entry->demand = condition->b;
    entry->place_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        entry->places[i].entry = entry;
        struct reader detail = reader_of(condition->args[2 * i + 1]);
        entry->idle_ms = condition->a == WAIT_CLAIM ? read_u64(&detail) & INT64_MAX : NO_CLAIM;
        enqueue_place(queue_for(waits_of(router), session->group, kind, condition->args[2 * i],
                                read_bytes(&detail, reader_left(&detail))),
                      &entry->places[i]);
    }
    hash_link_add(&waits_of(session->router)->entries, &entry->bucket_link,
                  wait_hash(session->origin, entry->waiter));
    list_append(&session->entries, &entry->session_link);
    return entry;
}

static void entry_free(struct wait_entry *entry)
{
    take_back_grant(entry);
    payload_unref(entry->captured);
    for (size_t i = 0; i < entry->place_count; i++) {
        dequeue_place(&entry->places[i]);
    }
    hash_link_remove(&entry->bucket_link);
    list_remove(&entry->session_link);
    heap_free(entry);
}

static bool keys_fit(const struct request *condition)
{
    for (size_t i = 0; i < condition->arg_count; i += 2) {
        if (condition->args[i].size > KEY_SIZE_MAX) {
            return false;
        }
    }
    return true;
}

static bool reads_streams(const struct wait_entry *entry)
{
    return entry->place_count > 0 && entry->places[0].queue->kind == WAIT_STREAM;
}

/* Starts capturing entries for a stream reader, including those that it has missed before it
 * registered here. */
static void begin_capture(const struct replica *replica,
                          struct wait_entry *entry,
                          uint64_t waited_ms)
{
    if (entry->since_index != UINT64_MAX || !reads_streams(entry)) {
        return;
    }
    struct router *router = entry->session->router;
    entry->since_index = stream_history_index(router, replica, waited_ms);
    const bool is_late = entry->since_index < replica->raft.log.last_index;
    for (size_t i = 0; is_late && entry->captured == NULL && i < entry->place_count; i++) {
        struct wait_queue *queue = entry->places[i].queue;
        const struct bytes pair[] = {queue->key, queue->detail};
        struct buf reply = {0};
        stream_history_read(router, replica->group, pair, entry->since_index, &reply);
        entry->captured = keep_entries(&reply);
        mark_uncaptured(waits_of(router), queue);
    }
}

/* Removes a waiter that has not asked to leave, and so may register again. */
static void evict_waiter(struct wait_entry *entry)
{
    if (reads_streams(entry) && !send_captured(entry)) {
        stream_history_record(entry->session->router, entry->session->group, UINT64_MAX);
    }
    entry_free(entry);
}

void queues_register(struct wait_session *session, const struct wait_message *message)
{
    struct router *router = session->router;
    struct replica *replica = groups_replica(router->groups, session->group);
    struct wait_message answer = {.kind = WAIT_QUEUED, .waiter = message->waiter};
    struct wait_entry *entry = find_entry(session, message->waiter);
    if (entry != NULL) {
        take_back_grant(entry);
        begin_capture(replica, entry, message->waited_ms);
        if (!send_captured(entry)) {
            wait_session_send(session, answer);
        }
        return;
    }
    struct request condition;
    if (request_decode(message->condition, &condition, router->ctx->args) != Q_OK ||
        condition.op != OP_PEEK || !keys_fit(&condition)) {
        return;
    }
    if (!has_keys(replica, &condition)) {
        answer.kind = WAIT_MOVED;
        wait_session_send(session, answer);
        return;
    }
    entry = entry_new(session, message, &condition);
    if (message->is_new && grant_on_arrival(router, replica, entry)) {
        return;
    }
    begin_capture(replica, entry, message->waited_ms);
    if (send_captured(entry)) {
        return;
    }
    for (size_t i = 0; !message->is_new && i < entry->place_count; i++) {
        mark_changed(waits_of(router), entry->places[i].queue);
    }
    wait_session_send(session, answer);
}

void queues_trying(struct wait_session *session, uint64_t waiter)
{
    struct wait_entry *entry = find_entry(session, waiter);
    if (entry != NULL) {
        stop_awaiting(entry);
    }
}

void queues_leave(struct wait_session *session, uint64_t waiter)
{
    struct wait_entry *entry = find_entry(session, waiter);
    if (entry != NULL) {
        entry_free(entry);
    }
}

void queues_leave_all(struct wait_session *session)
{
    while (!list_is_empty(&session->entries)) {
        evict_waiter(LIST_ITEM(session->entries.next, struct wait_entry, session_link));
    }
}

void queues_drop_moved(struct wait_session *session)
{
    const struct replica *replica = groups_replica(session->router->groups, session->group);
    for (struct list *link = session->entries.next; link != &session->entries;) {
        struct wait_entry *entry = LIST_ITEM(link, struct wait_entry, session_link);
        link = link->next;
        if (has_moved(replica, entry)) {
            const struct wait_message moved = {.kind = WAIT_MOVED, .waiter = entry->waiter};
            evict_waiter(entry);
            wait_session_send(session, moved);
        }
    }
}
