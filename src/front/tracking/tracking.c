#include "front/tracking/tracking.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "front/resp/causal.h"
#include "front/resp/reply_queue.h"
#include "front/tracking/private.h"

#define CHECK_EVERY_MS 100
/* Feeds stay open for this long after the last tracker has gone, because another tracker often
 * follows. */
#define LINGER_MS 5000

struct tracking *tracking_need(struct front *front)
{
    if (front->tracking == NULL) {
        struct tracking *tracking = heap_alloc(sizeof *tracking);
        tracking->front = front;
        list_init(&tracking->trackers);
        list_init(&tracking->broadcasters);
        list_init(&tracking->followed);
        list_init(&tracking->task_writes);
        list_init(&tracking->by_age);
        tracking->seed = hash_bytes_seeded(bytes_of_text(front->run_id), front->started_at_ms);
        front->tracking = tracking;
    }
    front->tracking->used_at_ms = front_now_ms(front);
    return front->tracking;
}

/* ---- commands ---- */

static bool asks_for_broadcast(const struct call *call)
{
    bool has_word = false;
    if (call->command->id == CMD_CLIENT && call->arg_count > 3 &&
        bytes_equal_word(call->args[1], "TRACKING")) {
        for (size_t i = 3; i < call->arg_count; i++) {
            has_word |= bytes_equal_word(call->args[i], "BCAST");
        }
    }
    return has_word;
}

static bool holds_ping(struct tracker *tracker)
{
    struct tracking *tracking = tracking_of(tracker);
    if (tracker->ping == 0) {
        tracker->ping = followed_await_all(tracking, NULL);
        tracking->has_work = true;
    }
    return !followed_have_served(tracking, tracker->ping);
}

bool tracking_holds_command(const struct call *call)
{
    const struct resp_session *resp = call->resp;
    struct front *front = resp->session->front;
    if (asks_for_broadcast(call)) {
        return !followed_need_all(tracking_need(front));
    }
    if (resp->tracker != NULL && call->command->id == CMD_PING) {
        return holds_ping(resp->tracker);
    }
    if (resp->tracker == NULL || !command_takes_options(call->command)) {
        return false;
    }
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, resp->keyspace);
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
           !followed_need(front->tracking, keyspace)->is_started;
}

static bool has_prefix_of(const struct tracker *tracker, struct bytes key)
{
    for (struct reader r = reader_of(buf_bytes(&tracker->prefixes.keys)); reader_left(&r) > 0;) {
        if (bytes_has_prefix(key, read_sized(&r))) {
            return true;
        }
    }
    return false;
}

static bool add_key(void *context, struct bytes key)
{
    struct tracker *tracker = context;
    if (!tracker->is_broadcast || has_prefix_of(tracker, key)) {
        key_list_add(&tracker->read_keys, key);
    }
    return true;
}

static bool is_tracked_read(const struct tracker *tracker, const struct call *call)
{
    const struct command *command = call->command;
    const bool reads =
        (command->flags & COMMAND_READONLY) != 0 || strcmp(command->group, "scripting") == 0;
    const bool is_wanted = tracker->is_opt_in ? tracker->has_caching : !tracker->has_caching;
    return is_wanted && command_takes_options(command) && reads && command->op != OP_VERSIONS &&
           call->arg_count >= (size_t)(command->arity < 0 ? -command->arity : command->arity) &&
           !call_may_wait(call);
}

void tracking_begin_command(const struct call *call)
{
    struct tracker *tracker = call->resp->tracker;
    const struct transaction *transaction = &call->resp->transaction;
    const enum command_id id = call->command->id;
    if (!transaction->is_open || transaction->is_aborted) {
        key_list_clear(&tracker->read_keys);
    }
    if (is_tracked_read(tracker, call)) {
        (void)command_each_key(call->command, call->args, call->arg_count, add_key, tracker);
    }
    const bool goes_on = transaction->is_open ? id != CMD_EXEC && id != CMD_DISCARD
                                              : id == CMD_MULTI || id == CMD_CLIENT;
    tracker->has_caching &= goes_on;
    tracker->ping = 0;
}

/* ---- requests ---- */

static void on_stamped(struct node_request *request, group_id shard, hlc_time version)
{
    const struct slot *slot = request->owner;
    if (slot->tracked != NULL) {
        buf_append_uint(&slot->tracked->stamps, shard, 4);
        buf_append_uint(&slot->tracked->stamps, version, 8);
    }
}

static struct tracked_request *new_request(struct slot *slot, size_t count)
{
    struct tracked_request *request =
        heap_alloc(sizeof *request + count * sizeof(struct registration *));
    request->slot = slot;
    list_init(&request->link);
    return request;
}

void tracking_submit(struct slot *slot, const struct call *call)
{
    struct tracker *tracker = slot->resp->tracker;
    const bool is_exec = call->request.op == OP_EXEC;
    const bool writes = is_exec ? slot->resp->has_queued_write : op_writes(call->request.op);
    const size_t count = tracker->read_keys.count;
    if (!writes && count == 0) {
        return;
    }
    const struct followed *followed = followed_find(tracking_of(tracker), call->keyspace->id);
    struct tracked_request *request = new_request(slot, count);
    request->writes = writes;
    request->has_task_write = request_crosses_keyspaces(&slot->node_request);
    const bool is_level_enough =
        is_exec || slot->level == CLUSTER_LEVEL_LINEARIZABLE ||
        (tracker->is_broadcast && call->keyspace->engine != CLUSTER_ENGINE_RAFT);
    request->is_cacheable = followed != NULL && !followed->is_lost && is_level_enough;
    request->count = count;
    struct reader r = reader_of(buf_bytes(&tracker->read_keys.keys));
    for (size_t i = 0; i < count; i++) {
        request->registrations[i] =
            registration_begin_read(tracker, call->keyspace->id, read_sized(&r));
    }
    key_list_clear(&tracker->read_keys);
    slot->tracked = request;
    slot->node_request.stamped = writes ? on_stamped : NULL;
}

void tracking_note_task_write(struct slot *slot, bool is_leaderless)
{
    slot->tracked = slot->tracked != NULL ? slot->tracked : new_request(slot, 0);
    slot->tracked->has_task_write = true;
    slot->tracked->has_leaderless_task_write |= is_leaderless;
}

static void end_reads(struct tracked_request *request, uint64_t version)
{
    for (size_t i = 0; i < request->count; i++) {
        registration_end_read(request->registrations[i], version, request->is_cacheable);
    }
    request->count = 0;
}

/* Queues a write behind the feeds that will report it. Returns false if there is none. */
static bool queue_write(struct tracking *tracking, struct tracked_request *request)
{
    if (request->has_task_write) {
        const struct token *past =
            request->has_leaderless_task_write ? resp_causal_token(request->slot->resp) : NULL;
        request->ticket = followed_await_all(tracking, past);
        list_append(&tracking->task_writes, &request->link);
        return true;
    }
    const struct node_request *asked = &request->slot->node_request;
    struct followed *followed = followed_find(tracking, asked->request.keyspace);
    if (!request->writes || followed == NULL || followed->is_lost) {
        return false;
    }
    request->ticket = followed_await_write(followed, asked->token);
    list_append(&followed->writes, &request->link);
    return true;
}

void tracking_answered(struct slot *slot, bool is_error)
{
    struct resp_session *resp = slot->resp;
    struct tracked_request *request = slot->tracked;
    struct tracking *tracking = tracking_of(resp->tracker);
    request->is_error = is_error;
    if (is_error || !queue_write(tracking, request)) {
        return;
    }
    resp->tracker->last_write = slot;
    if (resp->tracker->is_broadcast && slot == slot_at(resp, 0)) {
        end_reads(request, VERSION_UNKNOWN); /* Later invalidations follow this reply. */
    }
    resp->in_flight++;
    tracking->has_work = true;
}

bool tracking_holds_reply(const struct slot *slot)
{
    return !list_is_empty(&slot->tracked->link);
}

static void stop_holding(struct tracked_request *request)
{
    if (!list_is_empty(&request->link)) {
        list_remove(&request->link);
        request->slot->resp->in_flight--;
    }
}

void tracked_request_release(struct tracked_request *request)
{
    struct resp_session *resp = request->slot->resp;
    stop_holding(request);
    reply_queue_flush(resp);
    session_wake(resp->session);
}

/* `version` has the same meaning as in registration_end_read. */
static void end_request(struct slot *slot, uint64_t version)
{
    struct tracked_request *request = slot->tracked;
    struct tracker *tracker = slot->resp->tracker;
    tracker->last_write = tracker->last_write != slot ? tracker->last_write : NULL;
    stop_holding(request);
    end_reads(request, version);
    buf_deinit(&request->stamps);
    heap_free(request);
    slot->tracked = NULL;
}

void tracking_delivered(struct slot *slot)
{
    const struct tracked_request *request = slot->tracked;
    /* The node reports a version only for a single value. */
    const bool has_version = request->count == 1 && !op_writes(slot->node_request.request.op) &&
                             slot->node_request.version.hlc != 0;
    const uint64_t version = has_version ? slot->node_request.version.hlc : VERSION_UNKNOWN;
    end_request(slot, request->is_error ? 0 : version);
}

/* ---- trackers ---- */

void tracking_end(struct resp_session *resp)
{
    struct tracker *tracker = resp->tracker;
    if (tracker == NULL) {
        return;
    }
    for (size_t i = 0; i < resp->slot_count; i++) {
        if (slot_at(resp, i)->tracked != NULL) {
            end_request(slot_at(resp, i), 0);
        }
    }
    tracked_keys_forget(tracker);
    relay_end(tracker);
    key_list_clear(&tracker->prefixes);
    key_list_clear(&tracker->read_keys);
    list_remove(&tracker->link);
    heap_free(tracker);
    resp->tracker = NULL;
    reply_queue_flush(resp); /* Sends the replies that were held. */
}

void tracker_flush(struct tracker *tracker, struct slot *cause)
{
    invalidate(tracker, &(struct key_list){.is_all = true}, cause);
    tracked_keys_forget(tracker);
}

void tracking_flush_client(struct resp_session *resp)
{
    if (resp->tracker != NULL) {
        tracker_flush(resp->tracker, NULL);
    }
}

/* ---- the front end ---- */

static void run_relays(const struct list *trackers, uint64_t now_ms)
{
    for (struct list *at = trackers->next; at != trackers; at = at->next) {
        relay_turn(LIST_ITEM(at, struct tracker, link), now_ms);
    }
}

void tracking_turn(struct front *front, uint64_t now_ms)
{
    struct tracking *tracking = front->tracking;
    if (tracking == NULL || (!tracking->has_work && now_ms < tracking->check_at_ms)) {
        return;
    }
    if (!list_is_empty(&tracking->trackers) || !list_is_empty(&tracking->broadcasters)) {
        tracking->used_at_ms = now_ms;
    }
    tracking->has_work = false;
    tracking->check_at_ms = now_ms + CHECK_EVERY_MS;
    followed_turn(tracking, now_ms);
    if (now_ms >= tracking->used_at_ms + LINGER_MS) {
        /* followed_turn has woken the clients that waited this long for a feed to start. */
        _Static_assert(LINGER_MS >= TRACKING_SILENCE_MS,
                       "a silent feed is lost before it is freed");
        tracking_free(front);
        return;
    }
    tracked_keys_trim(tracking); /* The limit may have been lowered. */
    if (tracking->has_relays) {
        tracking->has_relays = false;
        run_relays(&tracking->trackers, now_ms);
        run_relays(&tracking->broadcasters, now_ms);
    }
}

uint64_t tracking_deadline(const struct front *front)
{
    if (front->tracking == NULL) {
        return UINT64_MAX;
    }
    return front->tracking->has_work ? 0 : front->tracking->check_at_ms;
}

void tracking_free(struct front *front)
{
    if (front->tracking != NULL) {
        followed_free_all(front->tracking);
        heap_free(front->tracking);
        front->tracking = NULL;
    }
}

struct tracking_counts tracking_counts(const struct front *front)
{
    const struct tracking *tracking = front->tracking;
    if (tracking == NULL) {
        return (struct tracking_counts){0};
    }
    struct tracking_counts counts = {.keys = tracking->keys.count,
                                     .items = tracking->registrations.count};
    const struct list *const lists[] = {&tracking->trackers, &tracking->broadcasters};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        for (struct list *at = lists[i]->next; at != lists[i]; at = at->next) {
            counts.clients++;
            counts.prefixes += LIST_ITEM(at, struct tracker, link)->prefixes.count;
        }
    }
    return counts;
}
