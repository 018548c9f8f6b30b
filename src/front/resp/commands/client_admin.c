#include "front/resp/commands/client_admin.h"

#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/resp/commands/pause.h"
#include "front/resp/commands/publish.h"
#include "front/resp/handlers.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"
#include "front/subcommand.h"
#include "node/links/broadcast.h"

enum client_type { CLIENT_ANY, CLIENT_NORMAL, CLIENT_PUBSUB, CLIENT_REPLICATION };

/* A parsed command, which borrows its words. Zeroed filters match all connections. */
struct order {
    enum command_id command;
    uint64_t caller;  /* The client id of the caller. */
    bool is_as_redis; /* False = use the format and defaults of cluster mode. */
    const struct bytes *ids;
    size_t id_count;
    const struct bytes *address;
    const struct bytes *local;
    const struct bytes *user;
    enum client_type type;
    int64_t age_s;
    bool skips_caller;
    bool is_error; /* UNBLOCK with ERROR. */
    int64_t pause_ms;
    bool pauses_all;
    bool is_reminder;
};

/* The combined result of all nodes. */
struct outcome {
    uint64_t count;
    struct buf lines; /* Owned. */
    bool is_too_big;
};

/* ---- parsing; these return false after printing an error ---- */

static bool refuse_word(struct call *call, const char *text, struct bytes word)
{
    resp_print_error_format(call->out, "ERR", "%s '%.*s'", text,
                            (int)(word.size < 128 ? word.size : 128), (const char *)word.data);
    return false;
}

/* Peer nodes are not clients, so the types MASTER and REPLICA match no connection. */
static bool parse_type(struct call *call, struct bytes word, enum client_type *out_type)
{
    if (bytes_equal_word(word, "NORMAL") || bytes_equal_word(word, "PUBSUB")) {
        *out_type = bytes_equal_word(word, "NORMAL") ? CLIENT_NORMAL : CLIENT_PUBSUB;
        return true;
    }
    *out_type = CLIENT_REPLICATION;
    return bytes_equal_word(word, "MASTER") || bytes_equal_word(word, "REPLICA") ||
           bytes_equal_word(word, "SLAVE") || refuse_word(call, "Unknown client type", word);
}

static bool parse_list(struct call *call, struct order *order)
{
    if (call->arg_count == 4 && bytes_equal_word(call->args[2], "TYPE")) {
        return parse_type(call, call->args[3], &order->type);
    }
    if (call->arg_count < 4 || !bytes_equal_word(call->args[2], "ID")) {
        return call->arg_count == 2 || call_syntax_error(call);
    }
    order->ids = call->args + 3;
    order->id_count = call->arg_count - 3;
    for (size_t i = 0; i < order->id_count; i++) {
        int64_t id = 0;
        if (!bytes_to_int64(order->ids[i], &id)) {
            return call_refuse(call, "Invalid client ID");
        }
    }
    return true;
}

/* `pair` is a name and its value. */
static bool parse_filter(struct call *call, const struct bytes *pair, struct order *order)
{
    if (bytes_equal_word(pair[0], "ID")) {
        int64_t id = 0;
        order->ids = &pair[1];
        order->id_count = 1;
        return (bytes_to_int64(pair[1], &id) && id > 0) ||
               call_refuse(call, "client-id should be greater than 0");
    }
    if (bytes_equal_word(pair[0], "MAXAGE")) {
        return call_integer(call, pair[1], &order->age_s) &&
               (order->age_s > 0 || call_refuse(call, "maxage should be greater than 0"));
    }
    if (bytes_equal_word(pair[0], "TYPE")) {
        return parse_type(call, pair[1], &order->type);
    }
    if (bytes_equal_word(pair[0], "ADDR")) {
        order->address = &pair[1];
    } else if (bytes_equal_word(pair[0], "LADDR")) {
        order->local = &pair[1];
    } else if (bytes_equal_word(pair[0], "USER")) {
        order->user = &pair[1];
    } else if (!bytes_equal_word(pair[0], "SKIPME") ||
               !(bytes_equal_word(pair[1], "YES") || bytes_equal_word(pair[1], "NO"))) {
        return call_syntax_error(call);
    }
    return true;
}

static bool parse_kill(struct call *call, struct order *order)
{
    if (call->arg_count == 3) {
        order->address = &call->args[2];
        return true;
    }
    if (call->arg_count % 2 == 1) {
        return call_syntax_error(call);
    }
    const struct bytes *skipme = NULL;
    for (size_t i = 2; i < call->arg_count; i += 2) {
        if (!parse_filter(call, &call->args[i], order)) {
            return false;
        }
        skipme = bytes_equal_word(call->args[i], "SKIPME") ? &call->args[i + 1] : skipme;
    }
    /* In cluster mode, a caller that names itself by id or address is closed. */
    const bool names_one = order->id_count > 0 || order->address != NULL;
    order->skips_caller =
        skipme != NULL ? bytes_equal_word(*skipme, "YES") : order->is_as_redis || !names_one;
    return true;
}

static bool parse_unblock(struct call *call, struct order *order)
{
    if (call->arg_count > 4) {
        return call_syntax_error(call);
    }
    order->is_error = call->arg_count == 4 && bytes_equal_word(call->args[3], "ERROR");
    if (call->arg_count == 4 && !order->is_error && !bytes_equal_word(call->args[3], "TIMEOUT")) {
        return call_refuse(call, "CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
    int64_t id = 0;
    order->ids = &call->args[2];
    order->id_count = 1;
    return call_integer(call, call->args[2], &id);
}

static bool parse_pause(struct call *call, struct order *order)
{
    if (call->arg_count > 4) {
        return call_syntax_error(call);
    }
    order->pauses_all = call->arg_count == 3 || bytes_equal_word(call->args[3], "ALL");
    if (!order->pauses_all && !bytes_equal_word(call->args[3], "WRITE")) {
        return call_refuse(call, "CLIENT PAUSE mode must be WRITE or ALL");
    }
    if (!bytes_to_int64(call->args[2], &order->pause_ms) || order->pause_ms > INT64_MAX / 2) {
        return call_refuse(call, "timeout is not an integer or out of range");
    }
    return order->pause_ms >= 0 || call_refuse(call, "timeout is negative");
}

/* `call` must be resolved to the subcommand, with a valid arity. It need not have a session. */
static bool parse(struct call *call, struct order *order)
{
    order->command = call->command->id;
    if (order->command == CMD_CLIENT_LIST) {
        return parse_list(call, order);
    }
    if (order->command == CMD_CLIENT_KILL) {
        return parse_kill(call, order);
    }
    if (order->command == CMD_CLIENT_UNBLOCK) {
        return parse_unblock(call, order);
    }
    return order->command == CMD_CLIENT_PAUSE ? parse_pause(call, order)
                                              : order->command == CMD_CLIENT_UNPAUSE;
}

/* Parses the command on the node that received it from the client. */
static bool parse_own(struct call *call, struct order *out_order)
{
    const struct session *session = call->resp->session;
    *out_order = (struct order){.caller = client_id(call->resp),
                                .is_as_redis = session->listener->mode != LISTENER_CLUSTER};
    if (!parse(call, out_order)) {
        return false;
    }
    const struct directory *directory = session->front->directory;
    const struct bytes *user = out_order->user;
    return user == NULL || bytes_equal(*user, bytes_of_text(USER_DEFAULT)) ||
           (directory != NULL && directory_find(directory, *user) != NULL) ||
           refuse_word(call, "No such user", *user);
}

/* ---- on each node ---- */

static bool is_unset_or(const struct bytes *filter, const char *text)
{
    return filter == NULL || bytes_equal(*filter, bytes_of_text(text));
}

static bool matches(const struct order *order, const struct resp_session *resp)
{
    const struct session *session = resp->session;
    const enum client_type type = subscriptions_are_there(resp) ? CLIENT_PUBSUB : CLIENT_NORMAL;
    return !session->is_killed && (order->type == CLIENT_ANY || order->type == type) &&
           !(order->skips_caller && client_id(resp) == order->caller) &&
           is_unset_or(order->address, session->peer) &&
           is_unset_or(order->local, session->local) &&
           is_unset_or(order->user, client_user_name(resp)) &&
           (order->age_s == 0 || (front_now_ms(session->front) - session->started_at_ms) / 1000 >=
                                     (uint64_t)order->age_s);
}

static void visit(const struct order *order,
                  struct resp_session *resp,
                  size_t room,
                  struct outcome *outcome)
{
    if (resp == NULL || outcome->is_too_big || !matches(order, resp)) {
        return;
    }
    if (order->command == CMD_CLIENT_LIST) {
        client_print_listed(&outcome->lines, resp, order->is_as_redis);
        outcome->is_too_big = buf_size(&outcome->lines) > room;
    } else if (order->command == CMD_CLIENT_UNBLOCK) {
        outcome->count +=
            order->is_error
                ? resp_blocking_refuse(resp, "UNBLOCKED", "client unblocked via CLIENT UNBLOCK")
                : resp_blocking_time_out(resp);
    } else if (client_id(resp) == order->caller) {
        outcome->count++;
        reply_queue_close(resp); /* The caller still gets this reply. */
    } else {
        outcome->count++;
        reply_queue_abort(resp);
    }
}

static void apply_order(struct front *front,
                        const struct order *order,
                        size_t room,
                        struct outcome *outcome)
{
    if (order->command == CMD_CLIENT_PAUSE) {
        if (!order->is_reminder || !front->pause.is_told) {
            outcome->count = pause_begin(front, (uint64_t)order->pause_ms, order->pauses_all);
        }
        front->pause.is_told |= !order->is_reminder;
        return;
    }
    if (order->command == CMD_CLIENT_UNPAUSE) {
        front->pause.is_told = true;
        pause_end(front);
        return;
    }
    for (size_t i = 0; i < order->id_count; i++) {
        int64_t id = 0;
        (void)bytes_to_int64(order->ids[i], &id); /* The parser has validated it. */
        visit(order, client_find(front, (uint64_t)id), room, outcome);
    }
    const struct list *end = &front->sessions;
    for (struct list *at = end->next; order->id_count == 0 && at != end; at = at->next) {
        visit(order, LIST_ITEM(at, struct session, link)->resp, room, outcome);
    }
}

void client_admin_print(
    struct buf *message, uint8_t flags, uint64_t caller, const struct bytes *words, size_t count)
{
    buf_append_uint(message, CLIENT_ADMIN_TAG, 1);
    buf_append_uint(message, flags, 1);
    buf_append_uint(message, caller, 8);
    buf_append_uint(message, count, 4);
    for (size_t i = 0; i < count; i++) {
        buf_append_sized(message, words[i]);
    }
}

void client_admin_receive(struct front *front,
                          struct bytes message,
                          size_t room,
                          struct buf *answer)
{
    struct reader r = reader_of(message);
    (void)read_u8(&r);
    const uint8_t flags = read_u8(&r);
    struct order order = {.is_as_redis = (flags & CLIENT_ADMIN_AS_REDIS) != 0,
                          .is_reminder = (flags & CLIENT_ADMIN_REMINDER) != 0};
    order.caller = read_u64(&r);
    const size_t count = read_u32(&r);
    if (count < 2 || count > reader_left(&r) / 4) {
        return;
    }
    struct buf error = {0};
    struct call call = {.command = &command_rows[CMD_CLIENT],
                        .args = heap_alloc_raw(count * sizeof(struct bytes)),
                        .arg_count = count,
                        .out = &error};
    for (size_t i = 0; i < count; i++) {
        call.args[i] = read_sized(&r);
    }
    if (reader_is_done(&r) && call_enter_subcommand(&call) && parse(&call, &order)) {
        struct outcome outcome = {0};
        apply_order(front, &order, room, &outcome);
        buf_append_uint(answer, outcome.is_too_big, 1);
        buf_append_uint(answer, outcome.count, 8);
        buf_append(answer, outcome.is_too_big ? (struct bytes){0} : buf_bytes(&outcome.lines));
        buf_deinit(&outcome.lines);
    }
    heap_free(call.args);
    buf_deinit(&error);
}

/* ---- replies ---- */

/* How the outcome is printed. */
struct form {
    const struct resp_session *resp;
    enum command_id command;
    int protocol;
    bool is_short_kill; /* The short form, CLIENT KILL ip:port. */
};

static struct form form_of(const struct call *call)
{
    return (struct form){call->resp, call->command->id, call->protocol,
                         call->command->id == CMD_CLIENT_KILL && call->arg_count == 3};
}

static void print_outcome(const struct form *form, const struct outcome *outcome, struct buf *out)
{
    if (outcome->is_too_big) {
        resp_print_error_format(out, "TOOBIG",
                                "a node's list of clients has more than 16 MiB; use TYPE or ID");
    } else if (form->command == CMD_CLIENT_LIST) {
        client_print_page(form->resp, form->protocol, out, buf_bytes(&outcome->lines));
    } else if (form->is_short_kill && outcome->count == 0) {
        resp_print_error_format(out, "ERR", "No such client");
    } else if (form->is_short_kill || form->command == CMD_CLIENT_PAUSE ||
               form->command == CMD_CLIENT_UNPAUSE) {
        resp_print_ok(out);
    } else {
        resp_print_integer(out, (int64_t)outcome->count);
    }
}

void answer_client_admin(struct call *call)
{
    struct order order;
    if (!parse_own(call, &order)) {
        return;
    }
    const struct form form = form_of(call);
    struct outcome outcome = {0};
    /* A list of ids may repeat ids, so it needs a size limit. Otherwise the number of connections
     * bounds the reply. */
    apply_order(call->resp->session->front, &order,
                order.id_count > 0 ? BROADCAST_ANSWERS_MAX : SIZE_MAX, &outcome);
    print_outcome(&form, &outcome, call->out);
    buf_deinit(&outcome.lines);
}

/* ---- on all nodes ---- */

struct survey {
    struct resp_task base;
    struct broadcast broadcast;
    struct form form;
    struct buf message; /* Owned. */
    struct outcome outcome;
    bool names_one; /* At most one client matches. */
};

static void free_survey(struct survey *survey)
{
    buf_deinit(&survey->message);
    buf_deinit(&survey->outcome.lines);
    heap_free(survey);
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct outcome *outcome = &LIST_ITEM(broadcast, struct survey, broadcast)->outcome;
    struct reader r = reader_of(answer);
    outcome->is_too_big |= read_u8(&r) != 0;
    outcome->count += read_u64(&r);
    buf_append(&outcome->lines, read_bytes(&r, reader_left(&r)));
}

/* Returns a node whose missing answer makes the reply incomplete, or NODE_NONE. A disconnected node
 * counts as stopped, except for CLIENT KILL and UNPAUSE, whose caller relies on its clients being
 * closed or released. */
static node_id missing_node(const struct survey *survey)
{
    const struct broadcast *broadcast = &survey->broadcast;
    const bool is_found = survey->outcome.count > 0 || buf_size(&survey->outcome.lines) > 0;
    if (survey->names_one && is_found) {
        return NODE_NONE;
    }
    const bool needs_all =
        survey->form.command == CMD_CLIENT_KILL || survey->form.command == CMD_CLIENT_UNPAUSE;
    return needs_all ? broadcast_missing_node(broadcast) : broadcast->silent;
}

static void on_done(struct broadcast *broadcast)
{
    struct survey *survey = LIST_ITEM(broadcast, struct survey, broadcast);
    struct buf out = {0};
    const node_id missing = missing_node(survey);
    if (missing == NODE_NONE) {
        print_outcome(&survey->form, &survey->outcome, &out);
    } else if (survey->form.command == CMD_CLIENT_LIST) {
        resp_print_error_format(&out, "TRYAGAIN",
                                "node %u does not answer, so the list would lack its clients",
                                (unsigned)missing);
    } else {
        resp_print_error_format(
            &out, "OUTCOMEUNKNOWN",
            "- node %u does not answer; the command took effect on the nodes that did",
            (unsigned)missing);
    }
    resp_task_ended(&survey->base, buf_bytes(&out));
    buf_deinit(&out);
    free_survey(survey);
}

static void run(struct resp_task *base)
{
    struct survey *survey = LIST_ITEM(base, struct survey, base);
    links_broadcast(survey->form.resp->session->front->node->links, &survey->broadcast,
                    buf_bytes(&survey->message));
}

static void abandon(struct resp_task *base)
{
    struct survey *survey = LIST_ITEM(base, struct survey, base);
    links_broadcast_cancel(survey->form.resp->session->front->node->links, &survey->broadcast);
    free_survey(survey);
}

bool client_admin_covers_cluster(const struct call *call)
{
    const struct session *session = call->resp->session;
    const struct command *sub = call_subcommand(call);
    if (sub == NULL || command_handlers[sub->id].answer != answer_client_admin) {
        return false;
    }
    return (session->listener->mode == LISTENER_STANDALONE || sub->id == CMD_CLIENT_PAUSE ||
            sub->id == CMD_CLIENT_UNPAUSE) &&
           node_map(session->front->node->ctx) != NULL;
}

struct resp_task *start_client_admin(struct call *call)
{
    struct order order;
    if (!call_enter_subcommand(call) || !parse_own(call, &order)) {
        return NULL;
    }
    if (order.command == CMD_CLIENT_PAUSE) {
        return start_pause(call, (uint64_t)order.pause_ms, order.pauses_all);
    }
    struct survey *survey = heap_alloc(sizeof *survey);
    survey->base = (struct resp_task){.run = run, .abandon = abandon, .runs_alone = true};
    survey->broadcast = (struct broadcast){.answered = on_answer, .done = on_done};
    survey->form = form_of(call);
    client_admin_print(&survey->message, order.is_as_redis ? CLIENT_ADMIN_AS_REDIS : 0,
                       order.caller, call->args, call->arg_count);
    survey->names_one = order.id_count == 1 || order.address != NULL;
    if (!call_can_broadcast(call, buf_size(&survey->message))) {
        free_survey(survey);
        return NULL;
    }
    return &survey->base;
}
