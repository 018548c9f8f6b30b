/* Runs a blocking command, as a *waiter*, on the node that has its client's connection.
 *
 * The shard's leader *grants* the waiter an *attempt*: the command's non-blocking form. Only an
 * attempt takes an element, and only this node sends one. So a waiter that has been cancelled or
 * timed out takes nothing, and one whose attempt is under way ends with that attempt, which waits
 * for its outcome as long as the client does. A waiter with keys in several shards has a *child*
 * waiter for each key.
 *
 * A waiter's requests (*steps*) may be answered from within router_submit, which may free the
 * waiter. So sending a step is always a function's last action.
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/router/blocking/blocking.h"
#include "node/router/blocking/consumer_registration.h"
#include "node/router/blocking/unblock.h"
#include "node/router/blocking/waits.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/request/router_state.h"

/* Memory that a key of a waiter takes on the leader, besides its bytes. */
#define KEY_MEMORY 160
/* Pause before a waiter whose shard did not answer looks for the shard again. */
#define PLACE_PAUSE_MS 50
/* Limit on how often a waiter leaves a grant unused because a key listed earlier in its command has
 * an element. At the limit, the waiter tries all its keys. */
#define DEFERRALS_MAX 64

static size_t memory_of(const struct waiter *waiter)
{
    const size_t each = KEY_MEMORY + (waiter->children != NULL ? sizeof *waiter : 0);
    return sizeof *waiter + registration_memory(waiter) + waiter->blocking.memory +
           waiter->blocking.key_count * each;
}

static size_t child_count(const struct waiter *waiter)
{
    return waiter->children != NULL ? waiter->blocking.key_count : 0;
}

/* Returns the waiter that owns the client's request: the parent, or the waiter itself. */
static struct waiter *root_of(struct waiter *waiter)
{
    return waiter->parent != NULL ? waiter->parent : waiter;
}

struct waiter *waiter_find(struct router *router, uint64_t id)
{
    for (struct hash_entry *link = hash_table_chain(&waits_of(router)->waiters, id); link != NULL;
         link = link->next) {
        struct waiter *waiter = LIST_ITEM(link, struct waiter, id_link);
        if (waiter->id == id) {
            return waiter;
        }
    }
    return NULL;
}

/* ---- completion ---- */

static void withdraw_waiter(struct waiter *waiter)
{
    router_cancel(waiter->router, &waiter->step);
    channel_leave(waiter);
    hash_link_remove(&waiter->id_link);
}

/* Removes all references to the waiter. */
static void detach_waiter(struct waiter *waiter)
{
    struct waits *waits = waits_of(waiter->router);
    withdraw_waiter(waiter);
    for (size_t i = 0; i < child_count(waiter); i++) {
        withdraw_waiter(&waiter->children[i]);
    }
    registration_end(waiter);
    list_remove(&waiter->held_link);
    timer_heap_clear(&waits->timers, &waiter->timer);
    waits->memory -= memory_of(waiter);
    request_move(waiter->request, REQUEST_DONE);
}

/* `sign` is 1 for a new waiter, and -1 for one that ends. */
static void count_waiter(const struct waiter *waiter, int sign)
{
    struct waits *waits = waits_of(waiter->router);
    const struct blocking *blocking = &waiter->blocking;
    const size_t keys = (size_t)sign * blocking->key_count;
    waits->timed_count += blocking->timeout_ms > 0 ? (size_t)sign : 0;
    waits->key_count += keys;
    waits->group_key_count += wait_is_for_group(blocking->condition.a) ? keys : 0;
}

static void waiter_free(struct waiter *waiter)
{
    count_waiter(waiter, -1);
    blocking_deinit(&waiter->blocking);
    buf_deinit(&waiter->last_reply);
    buf_deinit(&waiter->missed);
    heap_free(waiter->children);
    heap_free(waiter);
}

static void finish_waiter(struct waiter *waiter, struct bytes reply)
{
    struct node_request *request = waiter->request;
    detach_waiter(waiter);
    request_answer(request, reply_error_code(reply), reply);
    waiter_free(waiter);
}

/* Ends the waiter with a reply that has not passed through the client's pipeline. An error may halt
 * that pipeline. */
static void interrupt_pipeline(struct waiter *waiter, struct bytes reply)
{
    const enum reply_outcome outcome = reply_outcome_of(reply);
    if (outcome != REPLY_OUTCOME_DONE && waiter->request->pipeline != NULL) {
        pipeline_note_outcome(waiter->request->pipeline, outcome);
    }
    finish_waiter(waiter, reply);
}

static void time_out(struct waiter *waiter)
{
    const uint8_t nil = REPLY_NIL_ARRAY;
    finish_waiter(waiter, bytes_of(&nil, 1));
}

static void refuse_waiter(struct waiter *waiter, enum error_code error, const char *text)
{
    struct node_request *request = waiter->request;
    detach_waiter(waiter);
    waiter_free(waiter);
    request_refuse_unsubmitted(request, error, text);
}

static void cancel_waiter(struct router *router, struct node_request *request)
{
    struct waiter *waiter = request->work.state;
    Q_CHECK(waiter != NULL && waiter->router == router);
    detach_waiter(waiter);
    waiter_free(waiter);
}

bool router_unblock(struct router *router, struct node_request *request, struct bytes reply)
{
    struct waiter *waiter = request->state == REQUEST_BLOCKED ? request->work.state : NULL;
    if (waiter == NULL || buf_size(&waiter->last_reply) > 0) {
        return false;
    }
    Q_CHECK(waiter->router == router && reply.size > 0);
    if (waiter->state == WAITER_TRYING && list_is_empty(&waiter->held_link)) {
        buf_append(&waiter->last_reply, reply);
    } else {
        interrupt_pipeline(waiter, reply);
    }
    return true;
}

static bool may_write_when_held(const struct waiter *waiter)
{
    return waiter->parent == NULL && op_writes(waiter->blocking.command.op) &&
           (!waiter->is_blocked || waiter->request->is_taking || registration_is_pending(waiter));
}

size_t router_hold_pops(struct router *router, bool is_held)
{
    struct waits *waits = waits_of(router);
    waits->holds_pops = is_held;
    if (!is_held && !list_is_empty(&waits->held)) {
        waits_tick_within(router, 0);
    }
    size_t count = 0;
    struct hash_entry *link = NULL;
    for (size_t at = 0; (link = hash_table_next_chain(&waits->waiters, &at)) != NULL; at++) {
        for (; link != NULL; link = link->next) {
            count += may_write_when_held(LIST_ITEM(link, struct waiter, id_link));
        }
    }
    return count;
}

/* ---- steps ---- */

static void on_step(struct node_request *step, struct bytes reply);

static void on_stamped(struct node_request *step, group_id shard, hlc_time version)
{
    const struct waiter *waiter = step->owner;
    waiter->request->stamped(waiter->request, shard, version);
}

/* An attempt in doubt may have taken an element, which only its reply can deliver. The command
 * counts as blocked from now on, so that it is unblocked when its client leaves. */
static bool awaits_outcome(struct node_request *step)
{
    struct waiter *waiter = step->owner;
    waiter_blocked(waiter); /* Does not free a waiter that is TRYING. */
    return buf_size(&waiter->last_reply) == 0;
}

static void send_step(struct waiter *waiter, enum waiter_state state, struct request request)
{
    router_cancel(waiter->router, &waiter->step);
    waiter->state = state;
    waiter->step = (struct node_request){
        .request = request, .done = on_step, .owner = waiter, .token = waiter->request->token};
    waiter->step.pipeline = waiter->parent == NULL ? waiter->request->pipeline : NULL;
    waiter->step.may_skip_log = waiter->parent == NULL && waiter->request->may_skip_log;
    waiter->step.stamped = waiter->request->stamped != NULL ? on_stamped : NULL;
    if (op_writes(request.op)) {
        waiter->step.awaits_outcome = awaits_outcome;
        waiter->request->is_taking = true;
    }
    dispatch_submit(waiter->router, &waiter->step);
}

/* `key` is 0 or WAIT_ALL_KEYS: a pop may take from a later key only in the step that finds the
 * earlier ones empty. */
static void send_attempt(struct waiter *waiter, uint32_t key)
{
    struct waits *waits = waits_of(waiter->router);
    if (waits->holds_pops && op_writes(waiter->blocking.command.op)) {
        router_cancel(waiter->router, &waiter->step);
        waiter->state = WAITER_TRYING;
        waiter->held_key = key;
        list_append(&waits->held, &waiter->held_link);
        waiter_blocked(waiter);
        return;
    }
    struct bytes room[BLOCKING_ATTEMPT_WORDS];
    const bool takes_first = key == 0 && !waiter->is_overdue;
    send_step(waiter, WAITER_TRYING, blocking_attempt(&waiter->blocking, takes_first, room));
}

static void locate_last_ids(struct waiter *waiter)
{
    struct request read = waiter->blocking.condition;
    read.a = blocking_needs_last_ids(&waiter->blocking) ? WAIT_LAST_ID : read.a;
    send_step(waiter, WAITER_LOCATING, read);
}

/* Confirms by a read that no element is there before timing out. The lack of a grant does not show
 * that, because the leader may have been deposed. */
static void send_check(struct waiter *waiter)
{
    if (waiter->children != NULL) {
        waiter->is_overdue = true; /* Only a transaction sees all its keys at one time. */
        send_attempt(waiter, WAIT_ALL_KEYS);
    } else {
        send_step(waiter, WAITER_CHECKING, waiter->blocking.condition);
    }
}

static void on_registered(struct waiter *waiter)
{
    if (waiter->state == WAITER_WAITING || waiter->state == WAITER_UNPLACED) {
        send_check(waiter);
    }
}

/* An XREADGROUP's consumer is created before its client is told of the timeout. */
static void check_before_timeout(struct waiter *waiter)
{
    if (!registration_await(waiter, on_registered)) {
        send_check(waiter);
    }
}

static void put_aside(struct waiter *waiter, uint64_t pause_ms)
{
    waiter->state = WAITER_UNPLACED;
    list_remove(&waiter->link);
    list_append(&waits_of(waiter->router)->unplaced, &waiter->link);
    waits_tick_within(waiter->router, pause_ms);
}

static void take_place(struct waiter *waiter)
{
    if (waiter->channel == NULL) {
        put_aside(waiter, 0);
    } else {
        waiter->state = WAITER_WAITING;
        channel_register(waiter);
    }
}

static bool pops_first_key(const struct waiter *waiter)
{
    const int64_t kind = waiter->blocking.condition.a;
    return kind == WAIT_LIST || kind == WAIT_SORTED_SET;
}

/* The attempt for a later key would take an element of an earlier one, which may be due to another
 * waiter. So the earlier keys are read first. */
static void use_grant(struct waiter *waiter, size_t key)
{
    if (key == 0 || key >= waiter->blocking.key_count || waiter->is_overdue ||
        !pops_first_key(waiter)) {
        send_attempt(waiter, key == 0 ? 0 : WAIT_ALL_KEYS);
        return;
    }
    struct request read = waiter->blocking.condition;
    read.arg_count = 2 * key;
    waiter->is_looking = true;
    send_step(waiter, WAITER_TRYING, read);
}

/* Starts an attempt for the first child that has a grant (such a child is TRYING). Returns true if
 * there was one. */
static bool take_next_grant(struct waiter *parent)
{
    if (parent->granted != NULL) {
        take_place(parent->granted);
        parent->granted = NULL;
    }
    for (size_t i = 0; i < child_count(parent); i++) {
        struct waiter *child = &parent->children[i];
        if (child->state == WAITER_TRYING) {
            parent->granted = child;
            use_grant(parent, i);
            return true;
        }
        if (child->is_new) {
            const group_id group =
                keyspace_group_of(child->router->ctx, &child->blocking.condition);
            child->is_new = false;
            channel_join(child, group, channel_known_leader(child->router, group));
            take_place(child);
        }
    }
    parent->state = WAITER_WAITING;
    return false;
}

/* Continues after a step that has not ended the waiter. */
static void resume_waiting(struct waiter *waiter)
{
    if (waiter->must_try_all) {
        waiter->must_try_all = false;
        send_attempt(waiter, WAIT_ALL_KEYS);
        return;
    }
    if (waiter->children == NULL) {
        take_place(waiter);
    } else if (node_keyspace(waiter->router->ctx, waiter->blocking.command.keyspace) == NULL) {
        /* The keyspace is gone, so this ends the waiter with an error. */
        send_attempt(waiter, WAIT_ALL_KEYS);
        return;
    } else if (take_next_grant(waiter)) {
        return;
    }
    if (waiter->is_expired && !timer_is_set(&waiter->timer)) {
        check_before_timeout(waiter);
    }
}

static bool is_in_several_shards(const struct waiter *waiter)
{
    const struct request *condition = &waiter->blocking.condition;
    if (condition->arg_count == 2 ||
        node_keyspace(waiter->router->ctx, condition->keyspace) == NULL) {
        return false;
    }
    const group_id first = keyspace_group_of(waiter->router->ctx, condition);
    for (size_t i = 2; i < condition->arg_count; i += 2) {
        if (node_group_of_key(waiter->router->ctx, condition->keyspace, condition->args[i]) !=
            first) {
            return true;
        }
    }
    return false;
}

/* Splits a waiter into one child for each key. A new command first tries its first key, which often
 * decides without a transaction. */
static void add_children(struct waiter *parent)
{
    struct router *router = parent->router;
    struct waits *waits = waits_of(router);
    if (!keyspace_crosses_shards(node_keyspace(router->ctx, parent->blocking.command.keyspace))) {
        refuse_waiter(
            parent, ERROR_CROSSSLOT,
            "the keys of this command have been moved to different shards; nothing was done");
        return;
    }
    waits->memory -= memory_of(parent);
    parent->children = heap_alloc(parent->blocking.key_count * sizeof *parent->children);
    waits->memory += memory_of(parent);
    for (size_t i = 0; i < child_count(parent); i++) {
        struct waiter *child = &parent->children[i];
        *child = (struct waiter){.router = router,
                                 .request = parent->request,
                                 .parent = parent,
                                 .blocking = {.command = parent->blocking.command,
                                              .condition = parent->blocking.condition,
                                              .key_count = 1},
                                 .id = ++waits->last_id,
                                 .began_ms = parent->began_ms,
                                 .is_new = true};
        child->blocking.condition.args += 2 * i;
        child->blocking.condition.arg_count = 2;
        list_init(&child->link);
        hash_link_add(&waits->waiters, &child->id_link, child->id);
    }
    parent->must_try_all = parent->is_new && pops_first_key(parent);
    if (parent->is_new) {
        send_attempt(parent, 0);
    } else {
        resume_waiting(parent);
    }
}

/* Whether a blocked command should keep waiting after its step has failed for a transient reason. A
 * shard without a leader for a whole request timeout is not such a reason: the client should ask
 * another node. */
static bool can_outlast(const struct waiter *waiter, const struct node_request *step)
{
    const struct pipeline *pipeline = waiter->request->pipeline;
    return waiter->is_blocked && !waiter->is_expired && buf_size(&waiter->last_reply) == 0 &&
           (pipeline == NULL || !pipeline->is_halted) && step->error == ERROR_TRYAGAIN;
}

static bool has_lost_group(const struct waiter *waiter, const struct node_request *step)
{
    return wait_is_for_group(waiter->blocking.condition.a) && !waiter->is_new &&
           (step->error == ERROR_NOGROUP || step->error == ERROR_WRONGTYPE);
}

static void take_location(struct waiter *waiter, struct bytes reply)
{
    if (waiter->must_follow) {
        waiter->must_follow = false;
        waiter->began_ms =
            waiter->router->ctx->env->monotonic_ms(waiter->router->ctx->env->context);
        waiter->router->ctx->now_ms = waiter->began_ms;
    }
    if (waiter->step.request.a == WAIT_LAST_ID) {
        blocking_take_last_ids(&waiter->blocking, reply);
    }
    if (is_in_several_shards(waiter)) {
        add_children(waiter);
        return;
    }
    const group_id group = waiter->step.group;
    if (cluster_map_shard(waiter->router->ctx->view.map, group) != NULL) {
        channel_join(waiter, group, channel_leader_of_read(waiter->router, &waiter->step));
    }
    resume_waiting(waiter);
}

/* Handles the read before a timeout. An element that is there may be meant for an earlier waiter.
 * If it is still there after a while, this waiter takes it without a grant. */
static void take_check(struct waiter *waiter, struct bytes reply)
{
    struct router *router = waiter->router;
    if (!condition_holds(reply)) {
        time_out(waiter);
        return;
    }
    waiter->state = waiter->channel != NULL ? WAITER_WAITING : WAITER_UNPLACED;
    waiter->is_overdue = true;
    timer_heap_set(&waits_of(router)->timers, &waiter->timer,
                   router->ctx->now_ms + waits_ping_ms(router->ctx));
}

static void take_nothing(struct waiter *waiter)
{
    waiter->is_new = false;
    if (buf_size(&waiter->last_reply) > 0) {
        interrupt_pipeline(waiter, buf_bytes(&waiter->last_reply));
    } else if (waiter->is_overdue && !timer_is_set(&waiter->timer)) {
        time_out(waiter);
    } else {
        resume_waiting(waiter);
    }
}

/* Handles the read of the earlier keys. An element there will be granted either to this waiter, or
 * to one that came before it. */
static void take_look(struct waiter *waiter, struct bytes reply)
{
    if (buf_size(&waiter->last_reply) > 0) {
        interrupt_pipeline(waiter, buf_bytes(&waiter->last_reply));
    } else if (!condition_holds(reply) || ++waiter->deferrals % DEFERRALS_MAX == 0) {
        send_attempt(waiter, WAIT_ALL_KEYS);
    } else {
        resume_waiting(waiter);
    }
}

static void on_step(struct node_request *step, struct bytes reply)
{
    struct waiter *waiter = step->owner;
    struct node_request *request = waiter->request;
    request->group = step->group;
    request->decided_in = step->decided_in;
    request->forwarded_to = step->forwarded_to;
    request->is_taking &= step->awaits_outcome == NULL;
    const bool has_failed = step->error != ERROR_NONE;
    const bool has_looked = waiter->is_looking;
    waiter->is_looking = false;
    const struct bytes missed = buf_bytes(&waiter->missed);
    if (missed.size > 0 && !blocking_has_entries(reply, missed)) {
        finish_waiter(waiter, missed);
    } else if (waiter->parent != NULL && has_failed && waiter->parent->state != WAITER_TRYING &&
               !can_outlast(waiter->parent, step)) {
        interrupt_pipeline(waiter->parent, reply);
    } else if (waiter->parent != NULL
                   ? has_failed
                   : can_outlast(waiter, step) && waiter->state == WAITER_LOCATING) {
        put_aside(waiter, PLACE_PAUSE_MS);
    } else if (can_outlast(waiter, step)) {
        resume_waiting(waiter);
    } else if (step->error == ERROR_TRYAGAIN && buf_size(&waiter->last_reply) > 0) {
        interrupt_pipeline(waiter, buf_bytes(&waiter->last_reply));
    } else if (has_lost_group(waiter, step)) {
        refuse_waiter(
            waiter, ERROR_NOGROUP,
            "the stream key or consumer group this client was blocked on no longer exists");
    } else if (has_failed) {
        finish_waiter(waiter, reply);
    } else if (has_looked) {
        take_look(waiter, reply);
    } else if (waiter->state == WAITER_LOCATING) {
        take_location(waiter, reply);
    } else if (waiter->state == WAITER_CHECKING) {
        take_check(waiter, reply);
    } else if (blocking_found_nothing(reply)) {
        take_nothing(waiter);
    } else {
        request->version = step->version;
        finish_waiter(waiter, reply);
    }
}

/* ---- events ---- */

void blocking_submit(struct router *router, struct node_request *request)
{
    if (request->request.request_id.size > 0) {
        request_refuse_unsubmitted(request, ERROR_ERR,
                                   "a blocking command cannot have a REQID; nothing was done");
        return;
    }
    struct waits *waits = waits_of(router);
    struct waiter *waiter = heap_alloc(sizeof *waiter);
    const bool fits = blocking_init(&waiter->blocking, &request->request);
    router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    waiter->router = router;
    count_waiter(waiter, 1);
    waiter->request = request;
    waiter->id = ++waits->last_id;
    waiter->timer.rank = waiter->id;
    waiter->began_ms = router->ctx->now_ms;
    waiter->is_new = true;
    list_init(&waiter->link);
    list_init(&waiter->held_link);
    hash_link_add(&waits->waiters, &waiter->id_link, waiter->id);
    waits->memory += memory_of(waiter);
    request_begin_work(request, REQUEST_BLOCKED, waiter, cancel_waiter);
    if (!fits) {
        refuse_waiter(waiter, ERROR_TOOBIG,
                      "a blocking command may wait for at most 16384 keys of 4 MiB in all");
        return;
    }
    if (waits->memory > WAITING_BYTES_MAX) {
        refuse_waiter(waiter, ERROR_BUSY, "too many blocking commands are waiting on this node");
        return;
    }
    if (waiter->blocking.timeout_ms > 0) {
        /* Add 1, because part of the current millisecond has passed already. */
        timer_heap_set(&waits->timers, &waiter->timer,
                       router->ctx->now_ms + waiter->blocking.timeout_ms + 1);
    }
    /* A stream reader must not be shown entries that its own earlier commands add and delete. */
    waiter->must_follow = waiter->blocking.condition.a == WAIT_STREAM &&
                          request->pipeline != NULL && request->pipeline->queued_count > 0;
    if (is_in_several_shards(waiter) && !waiter->must_follow &&
        !blocking_needs_last_ids(&waiter->blocking)) {
        add_children(waiter);
        return;
    }
    const group_id group = keyspace_group_of(router->ctx, &waiter->blocking.condition);
    const node_id leader = channel_known_leader(router, group);
    const bool is_halted = request->pipeline != NULL && request->pipeline->is_halted;
    if (leader == NODE_NONE || is_halted || waiter->must_follow ||
        blocking_needs_last_ids(&waiter->blocking)) {
        locate_last_ids(waiter);
        return;
    }
    channel_join(waiter, group, leader);
    resume_waiting(waiter);
}

void waiter_granted(struct waiter *waiter, uint32_t key)
{
    if (waiter->parent != NULL) {
        waiter->state = WAITER_TRYING;
        if (waiter->parent->state != WAITER_TRYING) {
            (void)take_next_grant(waiter->parent); /* Always finds a grant. */
        }
    } else if (waiter->state != WAITER_TRYING) {
        use_grant(waiter, key);
    }
}

void waiter_blocked(struct waiter *waiter)
{
    if (waiter->parent != NULL && !waiter->is_blocked) {
        waiter->is_blocked = true;
        waiter->parent->blocked_children++;
    }
    waiter = root_of(waiter);
    /* A blocked XREAD must get each new entry, which a leader can keep only once it knows the
     * reader. So it counts as blocked only when all its children are registered. */
    const bool is_registering = waiter->blocking.condition.a == WAIT_STREAM &&
                                waiter->blocked_children < child_count(waiter);
    if (!waiter->is_blocked && !is_registering) {
        waiter->is_blocked = true;
        registration_schedule(waiter);
        waiter->request->blocked(waiter->request);
    }
}

void waiter_keep_missed(struct waiter *waiter, struct bytes reply)
{
    waiter = root_of(waiter);
    if (waiter->blocking.condition.a == WAIT_STREAM && buf_size(&waiter->missed) == 0 &&
        !blocking_limit_entries(&waiter->blocking, reply, &waiter->missed)) {
        buf_clear(&waiter->missed);
    }
}

void waiter_missed(struct waiter *waiter, struct bytes reply)
{
    waiter_keep_missed(waiter, reply);
    waiter = root_of(waiter);
    /* An attempt may still find these entries, together with those of its other streams. */
    if (buf_size(&waiter->missed) > 0 && waiter->state != WAITER_TRYING) {
        finish_waiter(waiter, buf_bytes(&waiter->missed));
    }
}

void waiter_cut_off(struct waiter *waiter)
{
    waiter = root_of(waiter);
    if (waiter->state == WAITER_TRYING) {
        return; /* The attempt ends the waiter, or else a later call does. */
    }
    Q_MARK(WAITER_CUT_OFF);
    refuse_waiter(
        waiter, ERROR_CLUSTERDOWN,
        "no leader has answered this node while the command was blocked; nothing was done");
}

void waiter_displace(struct waiter *waiter)
{
    waiter->channel = NULL;
    list_remove(&waiter->link);
    if (waiter->state == WAITER_WAITING) {
        put_aside(waiter, 0);
    }
}

void waiters_place(struct router *router)
{
    struct waits *waits = waits_of(router);
    while (!waits->holds_pops && !list_is_empty(&waits->held)) {
        struct waiter *waiter = LIST_ITEM(waits->held.next, struct waiter, held_link);
        list_remove(&waiter->held_link);
        send_attempt(waiter, waiter->held_key);
    }
    /* Detach the list first: a waiter that is refused at once goes to the end of the same list. */
    struct list due;
    list_take_all(&due, &waits->unplaced);
    while (!list_is_empty(&due)) {
        struct waiter *waiter = LIST_ITEM(due.next, struct waiter, link);
        list_remove(&waiter->link);
        if (waiter->state == WAITER_UNPLACED) {
            locate_last_ids(waiter);
        }
    }
}

void waiters_expire(struct router *router)
{
    struct waits *waits = waits_of(router);
    for (struct timer *timer = timer_heap_take(&waits->timers, router->ctx->now_ms); timer != NULL;
         timer = timer_heap_take(&waits->timers, router->ctx->now_ms)) {
        if (registration_take_timer(router, timer)) {
            continue;
        }
        struct waiter *waiter = LIST_ITEM(timer, struct waiter, timer);
        waiter->is_expired = true;
        if (waiter->state != WAITER_WAITING && waiter->state != WAITER_UNPLACED) {
            continue; /* The waiter ends with the step that is under way, or after it. */
        }
        if (waiter->is_overdue) {
            send_attempt(waiter, WAIT_ALL_KEYS);
        } else {
            check_before_timeout(waiter);
        }
    }
}

void waiters_stop(struct router *router)
{
    struct hash_table *waiters = &waits_of(router)->waiters;
    size_t place = 0;
    while (waiters->count > 0) {
        struct hash_entry *link = hash_table_next_chain(waiters, &place);
        if (link != NULL) {
            refuse_waiter(root_of(LIST_ITEM(link, struct waiter, id_link)), ERROR_CLUSTERDOWN,
                          "this node is stopping; nothing was done");
        } else {
            place = 0; /* The table has shrunk. */
        }
    }
}
