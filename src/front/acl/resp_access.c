#include "front/acl/resp_access.h"

#include "base/err.h"
#include "base/inline.h"
#include "db/transaction.h"
#include "front/acl/certificate_login.h"
#include "front/acl/directory.h"
#include "front/acl/resp_permission.h"
#include "front/acl/selectors.h"
#include "front/resp/dispatch.h"
#include "front/resp/handlers.h"
#include "front/resp/observe.h"
#include "front/resp/options.h"
#include "front/resp/reply_queue.h"
#include "front/tracking/tracking.h"

/* ---- logging in ---- */

struct credentials {
    struct bytes name;
    struct bytes password;
};

/* Returns false if the command carries no credentials. */
Q_NOINLINE static bool find_credentials(const struct call *call, struct credentials *out)
{
    const struct bytes *args = call->args;
    const size_t count = call->arg_count;
    if (call->command->id == CMD_AUTH && (count == 2 || count == 3)) {
        *out = (struct credentials){count == 3 ? args[1] : bytes_of_text(USER_DEFAULT),
                                    args[count - 1]};
        return true;
    }
    for (size_t i = 2; call->command->id == CMD_HELLO && i + 2 < count; i += 2) {
        if (bytes_equal_word(args[i], "AUTH")) {
            *out = (struct credentials){args[i + 1], args[i + 2]};
            return true;
        }
    }
    return false;
}

static bool must_log_in(const struct session *session)
{
    const struct front *front = session->front;
    return front_awaits_users(front) ||
           (front->checks_access && front->directory->has_map && session_user(session) == NULL);
}

/* Returns false after printing an error, if the connection is one too many. It then closes. */
static bool bind_to_user(struct call *call)
{
    if (usage_bind(call->resp->session)) {
        return true;
    }
    char text[USAGE_REFUSAL_SIZE];
    resp_print_error_format(call->out, "ERR", "%s", usage_refusal(call->resp->session, text));
    reply_queue_close(call->resp);
    return false;
}

static bool log_in(struct call *call, struct bytes name)
{
    struct session *session = call->resp->session;
    const struct directory *directory = session->front->directory;
    if (directory == NULL) {
        return call_refuse(call, "AUTH called, but this server has no users: connect without a "
                                 "password");
    }
    const struct user *user = directory_find(directory, name);
    if (call->arg_count == 2 && user != NULL && user->record.takes_any_password) {
        return call_refuse(call, "AUTH <password> called without any password configured for the "
                                 "default user. Are you sure your configuration is correct?");
    }
    if ((subscriptions_are_there(call->resp) || monitor_is_on(call->resp)) &&
        user != session_user(session)) {
        return call_refuse(call, "unsubscribe before you log in as another user");
    }
    const int err = login_finish(session, name);
    if (err == Q_EBUSY) {
        resp_print_error_format(call->out, "TRYAGAIN", LOGIN_BUSY_TEXT);
        return false;
    }
    if (err != Q_OK) {
        resp_print_error_format(call->out, "WRONGPASS",
                                "invalid username-password pair or user is disabled.");
        return false;
    }
    return bind_to_user(call);
}

/* ---- verdicts ---- */

Q_NOINLINE static enum access_verdict refuse_call(struct call *call)
{
    call->resp->transaction.is_aborted |= call->resp->transaction.is_open;
    transaction_refuse_arguments(call);
    return ACCESS_REFUSED;
}

Q_NOINLINE static enum access_verdict refuse_anonymous(struct call *call)
{
    buf_append_text(call->out, "-NOAUTH Authentication required.");
    certificate_login_explain(call->resp->session, call->out);
    buf_append_text(call->out, "\r\n");
    return refuse_call(call);
}

/* A node without a map has no keys and no users. Anybody may query the node itself, unless it has
 * an initial administrator. */
Q_NOINLINE static enum access_verdict judge_without_map(struct call *call, bool logs_in)
{
    const struct command *command = call->command;
    if (front_awaits_users(call->resp->session->front) && (command->flags & COMMAND_NO_AUTH) == 0) {
        if (call->resp->session->login.certificate == NULL) {
            return refuse_anonymous(call);
        }
        logs_in = true; /* The certificate may be that of a user. */
    }
    const struct command *sub =
        call->arg_count > 1 ? commands_find_sub(command, call->args[1]) : NULL;
    const bool changes_node =
        sub != NULL &&
        (sub->id == CMD_CONFIG_SET || sub->id == CMD_CLIENT_KILL || sub->id == CMD_CLIENT_PAUSE ||
         sub->id == CMD_CLIENT_UNPAUSE || sub->id == CMD_CLIENT_TRACKING);
    const bool needs_map =
        logs_in || changes_node || command->id == CMD_MONITOR || command_takes_options(command) ||
        command_handlers[command->id].start != NULL || command->id == CMD_Q_EXPLAIN ||
        strcmp(command->group, "pubsub") == 0 || strcmp(command->name, "acl") == 0;
    if (!needs_map) {
        return ACCESS_GRANTED;
    }
    if (session_awaits_map(call->resp->session)) {
        return ACCESS_HELD;
    }
    resp_print_error_format(call->out, "CLUSTERDOWN", "%s yet; see /status",
                            node_keyspace_count(call->resp->session->front->node->ctx) > 0
                                ? "the cluster has not formed"
                                : "this node is not a member of a cluster");
    return refuse_call(call);
}

/* False after printing an error. */
static bool is_permitted(const struct call *call, const struct user *user, bool checks_keys)
{
    const struct denial denial = permission_check(call, user, checks_keys);
    if (denial.reason != DENIED_NOTHING) {
        permission_refuse(call, user, &denial);
    }
    return denial.reason == DENIED_NOTHING;
}

static enum access_verdict check_access(struct call *call)
{
    struct resp_session *resp = call->resp;
    struct session *session = resp->session;
    if (session->login.change != NULL) {
        return ACCESS_HELD;
    }
    if (call->command == NULL) {
        return ACCESS_GRANTED; /* The dispatcher reports the unknown command. */
    }
    struct credentials credentials = {0};
    if (!session->front->directory->has_map) {
        return judge_without_map(call, find_credentials(call, &credentials));
    }
    if ((call->command->flags & COMMAND_NO_AUTH) != 0) {
        /* Wait for commands in flight, so that they finish under the user that began them. */
        const bool is_held = resp->in_flight > 0 ||
                             (find_credentials(call, &credentials) &&
                              !login_prepare(session, credentials.name, credentials.password));
        return is_held ? ACCESS_HELD : ACCESS_GRANTED;
    }
    const struct user *user = session_user(session);
    if (user == NULL) {
        return refuse_anonymous(call);
    }
    const bool is_granted = is_permitted(call, user, false);
    if (!is_granted) {
        audit_command_denied(call);
    }
    return is_granted ? ACCESS_GRANTED : refuse_call(call);
}

/* A connection that does not log in counts for `default` from its first command that needs a user,
 * so the limits of `default` keep nobody from logging in. */
Q_NOINLINE static enum access_verdict check_unbound(struct call *call)
{
    struct session *session = call->resp->session;
    const bool needs_user = call->command == NULL || (call->command->flags & COMMAND_NO_AUTH) == 0;
    if (needs_user && !bind_to_user(call)) {
        return ACCESS_REFUSED;
    }
    return usage_admits(&session->meter) ? ACCESS_GRANTED : ACCESS_HELD;
}

enum access_verdict resp_access_check(struct call *call)
{
    const struct session *session = call->resp->session;
    struct buf *out = call->out;
    call->out = &call->resp->scratch;
    buf_clear(call->out);
    enum access_verdict verdict =
        session->meter.usage == NULL ? check_unbound(call) : ACCESS_GRANTED;
    if (verdict == ACCESS_GRANTED && session->front->checks_access) {
        verdict = check_access(call);
    }
    call->out = out;
    return verdict;
}

bool resp_access_has_keys(struct call *call)
{
    /* The command is checked again, because it may be the one inside Q.EXPLAIN. */
    return is_permitted(call, session_user(call->resp->session), true);
}

void resp_access_dry_run(struct call *call, const struct user *user)
{
    const bool is_request = permission_defers_keys(call);
    call->arg_count = is_request ? resp_options_begin(call) : call->arg_count;
    const struct denial denial = (call->command->flags & COMMAND_NO_AUTH) != 0
                                     ? (struct denial){0}
                                     : permission_check(call, user, is_request);
    permission_print_verdict(call, user, &denial);
}

void resp_access_limit_input(struct resp_session *resp)
{
    struct session *session = resp->session;
    if (buf_size(&session->input) > ANONYMOUS_INPUT_MAX && resp->slot_count == 0 &&
        must_log_in(session) && session_is_mid_command(session)) {
        dispatch_refuse_input(resp, bytes_of_text("-NOAUTH Authentication required.\r\n"));
        buf_clear(&session->input);
    }
}

struct key_check {
    const struct user *user;
    const struct command *command;
};

static bool allows_key(void *context, struct bytes key)
{
    const struct key_check *check = context;
    const bool writes = (check->command->flags & COMMAND_WRITE) != 0;
    return selectors_allow_key(check->user, check->command->name, key,
                               writes ? KEY_ACCESS_BOTH : KEY_ACCESS_READ);
}

static bool has_lost_command(const struct user *before,
                             const struct user *user,
                             const struct command *command)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    const struct command *parent = NULL;
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < all[i].subcommand_count; j++) {
            parent = all[i].subcommands[j].id == command->id ? &all[i] : parent;
        }
    }
    return command_set_has(&before->commands, parent, command) &&
           !command_set_has(&user->commands, parent, command);
}

/* Whether the user certainly may still run the command in flight. That is not known of a script or
 * a transaction. After a change of its key rules, it is known only of a command that names all its
 * keys, and that the node has not split up. */
static bool is_still_allowed(const struct slot *slot,
                             const struct user *before,
                             const struct user *user)
{
    const struct command *command = slot->command;
    const struct node_request *request = &slot->node_request;
    if (user == NULL || command->id == CMD_EXEC || has_lost_command(before, user, command) ||
        (key_spec_has_keys(&command->keys) && strcmp(command->group, "scripting") == 0)) {
        return false;
    }
    if (strcmp(before->record.keys, user->record.keys) == 0) {
        return true;
    }
    const bool has_arguments =
        request->payload != NULL || request->request.args == request->inline_args;
    if (slot->task != NULL || !has_arguments || !key_spec_has_keys(&command->keys) ||
        command->op != request->request.op || command->id == CMD_SORT ||
        command->id == CMD_SORT_RO || request_crosses_keyspaces(request)) {
        return false;
    }
    const struct node_context *ctx = slot->resp->session->front->node->ctx;
    struct key_check check = {user, command};
    return user_has_keyspace(user, node_keyspace(ctx, request->request.keyspace)) &&
           request_all_keys(&request->request, NULL, 0, allows_key, &check);
}

/* Commands in flight may have arrived after the change was answered, if this node has learnt of it
 * late. Their outcome is unknown, so the connection ends with them. */
static void cancel_forbidden(struct resp_session *resp,
                             const struct slot *unblocked,
                             const struct user *before,
                             const struct user *user)
{
    for (size_t i = 0; i < resp->slot_count && resp->session->login.change == NULL; i++) {
        const struct slot *slot = slot_at(resp, i);
        if (!slot->is_done && slot != unblocked && !is_still_allowed(slot, before, user)) {
            resp_drop(resp, DROP_PERMISSIONS, "a command in flight may have lost its permissions");
            resp->drop.reason = DROP_PERMISSIONS; /* It cuts an earlier drop's grace short. */
            reply_queue_abort(resp);
            dispatch_cancel_all(resp);
            return;
        }
    }
}

void resp_access_revoke(struct resp_session *resp, const struct user *before, bool is_logged_out)
{
    const bool was_subscribed = subscriptions_are_there(resp) || monitor_is_on(resp);
    subscriptions_end(resp);
    monitor_end(resp);
    /* The client may no longer hear of changes to keys that it has cached. */
    tracking_flush_client(resp);
    resp->transaction.is_aborted |= resp->transaction.queued_count > 0;
    const bool was_blocked = resp_blocking_refuse(
        resp, "NOPERM", "this user has lost permissions while the command was waiting");
    for (size_t i = 0; i < resp->slot_capacity; i++) {
        struct resp_task *task = resp->slots[i] != NULL ? resp->slots[i]->task : NULL;
        if (task != NULL && task->watches_keys) {
            resp_task_ended(task, bytes_of_text("-NOPERM this user has lost permissions while "
                                                "the command was waiting\r\n"));
            task->abandon(task);
        }
    }
    cancel_forbidden(resp, was_blocked ? resp->blocking.slot : NULL, before,
                     is_logged_out ? NULL : session_user(resp->session));
    if (was_subscribed) {
        resp_drop(resp, DROP_PERMISSIONS, "its user has lost permissions");
    } else if (is_logged_out) {
        reply_queue_close(resp);
    }
}

bool resp_access_log_in(struct call *call)
{
    struct credentials credentials;
    if (find_credentials(call, &credentials)) {
        return log_in(call, credentials.name);
    }
    if (must_log_in(call->resp->session)) {
        resp_print_error_format(call->out, "NOAUTH",
                                "HELLO must be called with the client already authenticated, "
                                "otherwise the HELLO AUTH <user> <pass> option can be used to "
                                "authenticate the client and select the RESP protocol version at "
                                "the same time");
        return false;
    }
    return true;
}
