#include "front/resp/commands/pause.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "compat/ring/front/ring_session.h"
#include "front/http/session.h"
#include "front/resp/commands/client_admin.h"
#include "front/resp/commands/publish.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"
#include "node/links/peers.h"
#include "node/router/blocking/unblock.h"
#include "node/router/cross_shard/pause.h"

#include <inttypes.h>
#include <stdio.h>

#define ASK_EVERY_MS 5
/* While writes are in flight, a shorter pause is extended to this, or new ones would keep coming.
 */
#define DRAIN_MS_MIN    100
#define REMIND_EVERY_MS 500
#define REMINDER_MS_MAX 2000

/* ---- on each node ---- */

static bool slot_writes(const struct slot *slot)
{
    if (slot->is_done || slot == slot->resp->blocking.slot) {
        return false;
    }
    if (slot->command->id == CMD_EXEC) {
        /* Its task runs after the commit, and may be this very CLIENT PAUSE. */
        return slot->has_write && slot->task == NULL;
    }
    return (slot->command->flags & COMMAND_WRITE) != 0;
}

/* Blocking commands are left to the router. */
static bool session_writes(const struct session *session)
{
    if (session->kind == SESSION_HTTP) {
        return session->http->is_waiting && session->http->is_write;
    }
    if (session->kind == SESSION_RING) {
        return session->ring->is_waiting && ring_call_writes(session->ring);
    }
    for (size_t i = 0; i < session->resp->slot_count; i++) {
        if (slot_writes(slot_at(session->resp, i))) {
            return true;
        }
    }
    return false;
}

size_t pause_begin(struct front *front, uint64_t duration_ms, bool holds_all)
{
    if (duration_ms == 0) {
        return 0;
    }
    front->pause.until_ms = max_u64(front->pause.until_ms, front_now_ms(front) + duration_ms);
    front->pause.holds_all |= holds_all;
    size_t count = router_hold_pops(front->node->router, true);
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        count += session_writes(s);
    }
    return count;
}

void pause_end(struct front *front)
{
    front->pause.until_ms = 0;
    front->pause.holds_all = false;
    (void)router_hold_pops(front->node->router, false); /* Nobody waits for the writes. */
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        if (s->kind == SESSION_RESP && s->resp->is_paused) {
            pause_release(s->resp);
            session_wake(s);
        } else if (s->kind == SESSION_HTTP && s->http->awaits_pause) {
            session_wake(s);
        } else if (s->kind == SESSION_RING && s->ring->awaits_pause) {
            s->ring->awaits_pause = false;
            session_wake(s);
        }
    }
}

bool pause_applies(const struct front *front, bool is_write)
{
    return front->pause.until_ms != 0 && (front->pause.holds_all || is_write);
}

bool pause_takes_for_write(const struct command *command)
{
    return command->id != CMD_EXEC &&
           ((command->flags & COMMAND_WRITE) != 0 || command->id == CMD_PUBLISH ||
            command->id == CMD_SPUBLISH || command->id == CMD_WAIT);
}

/* An operator must be able to log in and end the pause, and sentinels must go on answering. */
static bool is_exempt(const struct call *call)
{
    return (call->command->flags & COMMAND_NO_AUTH) != 0 ||
           call->resp->session->listener->mode == LISTENER_SENTINEL ||
           (call->command->id == CMD_CLIENT && call->arg_count > 1 &&
            bytes_equal_word(call->args[1], "UNPAUSE"));
}

bool pause_holds(const struct call *call)
{
    struct resp_session *resp = call->resp;
    struct front *front = resp->session->front;
    if (is_exempt(call)) {
        return false;
    }
    const bool holds =
        pause_applies(front, pause_takes_for_write(call->command) ||
                                 (call->command->id == CMD_EXEC && resp->has_queued_write));
    if (holds && !resp->is_paused) {
        resp->is_paused = true;
        front->blocked_clients++;
    }
    return holds;
}

void pause_release(struct resp_session *resp)
{
    resp->session->front->blocked_clients -= resp->is_paused ? 1 : 0;
    resp->is_paused = false;
}

/* ---- on all nodes ---- */

/* One broadcast of a pause. */
struct pause_round {
    struct broadcast broadcast;
    uint64_t writer_count; /* Clients with writes in flight, on the nodes that have answered. */
    bool is_open;
};

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct reader r = reader_of(answer);
    (void)read_u8(&r);
    LIST_ITEM(broadcast, struct pause_round, broadcast)->writer_count += read_u64(&r);
}

static void on_done(struct broadcast *broadcast)
{
    LIST_ITEM(broadcast, struct pause_round, broadcast)->is_open = false;
}

static void begin_round(struct front *front,
                        struct pause_round *round,
                        uint64_t duration_ms,
                        bool holds_all,
                        bool is_reminder)
{
    char duration[24];
    (void)snprintf(duration, sizeof duration, "%" PRIu64, duration_ms);
    const struct bytes words[] = {bytes_of_text("CLIENT"), bytes_of_text("PAUSE"),
                                  bytes_of_text(duration),
                                  bytes_of_text(holds_all ? "ALL" : "WRITE")};
    struct buf message = {0};
    client_admin_print(&message, is_reminder ? CLIENT_ADMIN_REMINDER : 0, 0, words,
                       sizeof words / sizeof words[0]);
    *round = (struct pause_round){
        .broadcast = {.answered = on_answer, .done = on_done, .is_advisory = is_reminder},
        .is_open = true};
    links_broadcast(front->node->links, &round->broadcast, buf_bytes(&message));
    buf_deinit(&message);
}

static void cancel_round(struct front *front, struct pause_round *round)
{
    if (round->is_open) {
        links_broadcast_cancel(front->node->links, &round->broadcast);
    }
}

static bool sends_reminders(const struct front *front)
{
    return front->pause.until_ms != 0 && front->pause.is_told &&
           node_has_version(front->node->ctx, CLUSTER_VERSION_8);
}

/* A lost peer gets a reminder at once. That waits in the queue, and is the first that the peer's
 * next process hears. */
static void remind_peers(struct front *front, uint64_t now_ms)
{
    struct client_pause *pause = &front->pause;
    size_t connected_count = 0;
    for (size_t i = 0; i < links_peer_count(front->node->links); i++) {
        connected_count += links_peer_at(front->node->links, i)->connected;
    }
    if (now_ms >= pause->remind_at_ms || connected_count != pause->connected_count) {
        pause->remind_at_ms = now_ms + REMIND_EVERY_MS;
        pause->connected_count = connected_count;
        struct pause_round round;
        begin_round(front, &round, min_u64(pause->until_ms - now_ms, REMINDER_MS_MAX),
                    pause->holds_all, true);
        cancel_round(front, &round);
    }
}

/* What a CLIENT PAUSE has begun last; see pause.h. */
enum pause_stage { STAGE_DRAIN, STAGE_LOCK, STAGE_RENEW };

struct pause_command {
    struct resp_task base;
    struct front *front;
    struct list link; /* In front->pause.commands. */
    struct pause_round round;
    struct write_pause lock;
    uint64_t duration_ms;
    uint64_t gives_up_at_ms;
    uint64_t asks_at_ms; /* The earliest time for another round in STAGE_DRAIN. */
    enum pause_stage stage;
    bool holds_all;
    bool is_locking;
};

static void abandon(struct resp_task *base)
{
    struct pause_command *command = LIST_ITEM(base, struct pause_command, base);
    cancel_round(command->front, &command->round);
    if (command->stage == STAGE_LOCK) {
        node_pause_cancel(command->front->node->router, &command->lock);
    }
    list_remove(&command->link);
    heap_free(command);
}

/* `problem` is NULL for OK. */
static void finish_command(struct pause_command *command, const char *problem)
{
    struct buf out = {0};
    if (problem == NULL) {
        resp_print_ok(&out);
    } else {
        resp_print_error_format(&out, "OUTCOMEUNKNOWN",
                                "- %s, so the data may still change; the nodes that have answered "
                                "are paused",
                                problem);
    }
    resp_task_ended(&command->base, buf_bytes(&out));
    buf_deinit(&out);
    abandon(&command->base);
}

static void ask_nodes(struct pause_command *command, enum pause_stage stage, uint64_t duration_ms)
{
    command->stage = stage;
    command->asks_at_ms = front_now_ms(command->front) + ASK_EVERY_MS;
    begin_round(command->front, &command->round, duration_ms, command->holds_all, false);
}

static void on_locked(struct write_pause *lock)
{
    LIST_ITEM(lock, struct pause_command, lock)->is_locking = false;
}

/* An earlier release does not wait for its writes in flight, so there a lock would prove nothing.
 */
static bool needs_lock(const struct pause_command *command)
{
    const struct node_context *ctx = command->front->node->ctx;
    bool has_raft = false;
    for (size_t i = 0; i < node_keyspace_count(ctx); i++) {
        has_raft |= node_keyspace_at(ctx, i)->engine == CLUSTER_ENGINE_RAFT;
    }
    return has_raft && command->duration_ms > 0 && node_has_version(ctx, CLUSTER_VERSION_8);
}

static uint64_t step_at_ms(const struct pause_command *command)
{
    if (command->round.is_open || command->is_locking) {
        return UINT64_MAX;
    }
    return command->round.writer_count > 0 ? command->asks_at_ms : 0;
}

static void take_step(struct pause_command *command, uint64_t now_ms)
{
    const struct node *node = command->front->node;
    const node_id missing = broadcast_missing_node(&command->round.broadcast);
    if (missing != NODE_NONE) {
        char problem[48];
        (void)snprintf(problem, sizeof problem, "node %u does not answer", (unsigned)missing);
        finish_command(command, problem);
    } else if (command->round.writer_count > 0 && now_ms >= command->gives_up_at_ms) {
        finish_command(command, "earlier writes or scripts have not ended");
    } else if (command->round.writer_count > 0) {
        ask_nodes(command, STAGE_DRAIN, max_u64(command->duration_ms, DRAIN_MS_MIN));
    } else if (command->stage == STAGE_DRAIN && needs_lock(command)) {
        command->stage = STAGE_LOCK;
        command->is_locking = true;
        command->lock = (struct write_pause){.done = on_locked};
        node_pause_begin(node->router, &command->lock, KEYSPACE_NONE,
                         node_request_timeout_ms(node->ctx));
    } else if (command->stage == STAGE_LOCK && command->lock.is_held) {
        node_pause_cancel(node->router, &command->lock);
        ask_nodes(command, STAGE_RENEW, command->duration_ms);
    } else {
        finish_command(command,
                       command->stage == STAGE_LOCK ? "a shard is busy or has no leader" : NULL);
    }
}

static void run(struct resp_task *base)
{
    struct pause_command *command = LIST_ITEM(base, struct pause_command, base);
    ask_nodes(command, STAGE_DRAIN, command->duration_ms);
}

struct resp_task *start_pause(struct call *call, uint64_t duration_ms, bool holds_all)
{
    if (!call_can_broadcast(call, 0)) {
        return NULL;
    }
    struct front *front = call->resp->session->front;
    struct pause_command *command = heap_alloc(sizeof *command);
    *command = (struct pause_command){.base = {.run = run, .abandon = abandon, .runs_alone = true},
                                      .front = front,
                                      .duration_ms = duration_ms,
                                      .gives_up_at_ms = front_now_ms(front) +
                                                        node_request_timeout_ms(front->node->ctx),
                                      .holds_all = holds_all};
    list_append(&front->pause.commands, &command->link);
    return &command->base;
}

void pause_turn(struct front *front, uint64_t now_ms)
{
    const struct list *end = &front->pause.commands;
    for (struct list *at = end->next; at != end;) {
        struct pause_command *command = LIST_ITEM(at, struct pause_command, link);
        at = at->next;
        if (now_ms >= step_at_ms(command)) {
            take_step(command, now_ms);
        }
    }
    if (front->pause.until_ms != 0 && now_ms >= front->pause.until_ms) {
        pause_end(front);
    }
    if (sends_reminders(front)) {
        remind_peers(front, now_ms);
    }
}

uint64_t pause_deadline(const struct front *front)
{
    uint64_t at_ms = front->pause.until_ms != 0 ? front->pause.until_ms : UINT64_MAX;
    at_ms = sends_reminders(front) ? min_u64(at_ms, front->pause.remind_at_ms) : at_ms;
    const struct list *end = &front->pause.commands;
    for (struct list *at = end->next; at != end; at = at->next) {
        at_ms = min_u64(at_ms, step_at_ms(LIST_ITEM(at, struct pause_command, link)));
    }
    return at_ms;
}
