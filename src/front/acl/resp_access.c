#include "front/acl/resp_access.h"

#include "base/err.h"
#include "db/access_rules.h"
#include "front/acl/directory.h"
#include "front/pubsub/notifier.h"
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_observe.h"
#include "front/resp/resp_options.h"
#include "front/resp/resp_select.h"
#include "front/resp/resp_sentinel.h"
#include "front/resp/resp_transfer.h"
#include "front/tracking/tracking.h"

#include <stdio.h>

/* ---- logging in ---- */

struct credentials {
    struct bytes name;
    struct bytes password;
};

/* False: the command has none. */
static bool find_credentials(const struct call *call, struct credentials *out)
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

static bool log_in(struct call *call, struct bytes name)
{
    struct session *session = call->resp->session;
    const struct directory *directory = session->front->directory;
    if (directory == NULL) {
        resp_print_error_format(call->out, "ERR",
                                "AUTH called, but this server has no users: connect without a "
                                "password");
        return false;
    }
    const struct user *user = directory_find(directory, name);
    if (call->arg_count == 2 && user != NULL && user->record.takes_any_password) {
        resp_print_error_format(call->out, "ERR",
                                "AUTH <password> called without any password configured for the "
                                "default user. Are you sure your configuration is correct?");
        return false;
    }
    if ((subscriptions_are_there(call->resp) || monitor_is_on(call->resp)) &&
        user != session_user(session)) {
        resp_print_error_format(call->out, "ERR", "unsubscribe before you log in as another user");
        return false;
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
    return true;
}

/* ---- commands ---- */

static bool may_run(const struct call *call, const struct user *user)
{
    const struct command *parent = call->parent;
    const struct command *command = call->command;
    const struct command *sub =
        call->arg_count > 1 ? commands_find_sub(command, call->args[1]) : NULL;
    if (sub != NULL) {
        parent = command;
        command = sub;
    }
    /* Tokens are a part of the reads and writes that they are about, and so are options. */
    if (command_set_has(&user->commands, parent, command) || command->id == CMD_Q_TOKEN ||
        command->id == CMD_Q_AFTER || command->id == CMD_Q_WITH ||
        command->id == CMD_CLIENT_ON_ERROR || command->id == CMD_CLIENT_TRAILING_OPTIONS) {
        return true;
    }
    const bool is_beyond = !user->has_all_keyspaces &&
                           ((command->flags & COMMAND_ADMIN) != 0 || command->id == CMD_FLUSHALL);
    resp_print_error_format(call->out, "NOPERM",
                            "this user has no permissions to run the '%s%s%s' command%s",
                            parent != NULL ? parent->name : "", parent != NULL ? "|" : "",
                            command->name, is_beyond ? ": it is limited to keyspaces" : "");
    return false;
}

/* ---- keyspaces ---- */

/* Of a database that SELECT would create, too. */
static bool has_database(const struct node *node, const struct user *user, int64_t number)
{
    if (user->has_all_keyspaces || number < 0 || number > CLUSTER_NUMBER_MAX) {
        return user->has_all_keyspaces;
    }
    const struct cluster_keyspace *keyspace = node_keyspace_by_number(node, (uint16_t)number);
    struct cluster_keyspace future = {.number = (uint16_t)number};
    if (keyspace == NULL && number < DATABASE_COUNT) {
        (void)snprintf(future.name.text, sizeof future.name.text, "db%u", future.number);
    }
    return user_has_keyspace(user, keyspace != NULL ? keyspace : &future);
}

static bool refuse_keyspace(const struct call *call, const char *which)
{
    resp_print_error_format(call->out, "NOPERM",
                            "this user has no permissions to access %s keyspace", which);
    return false;
}

static bool has_selected_keyspace(const struct call *call, const struct user *user)
{
    const struct resp_session *resp = call->resp;
    const struct node *node = resp->session->front->node;
    const struct cluster_keyspace *keyspace = node_keyspace(node, resp->keyspace);
    /* One that is gone may be replaced by whatever has its number. */
    return (keyspace != NULL ? user_has_keyspace(user, keyspace)
                             : has_database(node, user, resp->keyspace_number)) ||
           refuse_keyspace(call, "the selected");
}

/* What Q.EXPLAIN asks about is checked by resp_access_has_keys. */
static bool uses_keyspace(const struct command *command)
{
    return strcmp(command->group, "pubsub") != 0 &&
           command_handlers[command->id].start != start_function &&
           (command_takes_options(command) || command_handlers[command->id].start != NULL ||
            (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0);
}

static bool has_keyspace(const struct call *call, const struct user *user)
{
    const struct node *node = call->resp->session->front->node;
    int64_t number = 0;
    if (transfer_names_database(call, &number) && !has_database(node, user, number)) {
        return refuse_keyspace(call, "that");
    }
    if (call->command->id != CMD_SELECT || call->arg_count != 2) {
        return !uses_keyspace(call->command) || has_selected_keyspace(call, user);
    }
    const bool has_it = bytes_to_int64(call->args[1], &number)
                            ? has_database(node, user, number)
                            : user_has_keyspace(user, node_keyspace_by_name(node, call->args[1]));
    return has_it || refuse_keyspace(call, "that");
}

/* ---- commands that tell of keys which they do not name ---- */

static bool refuse_listing(const struct call *call)
{
    resp_print_error_format(call->out, "NOPERM",
                            "this user has no permissions to access all keys that '%s' could tell "
                            "of: ask for a prefix that it has",
                            call->command->name);
    return false;
}

/* Of "__keyspace@<number>__:<key>". Any other notification may tell of every key. */
static bool has_notified_keys(const struct user *user, struct bytes channel, bool is_pattern)
{
    static const char head[] = "__keyspace@";
    size_t at = sizeof head - 1;
    if (channel.size < at || memcmp(channel.data, head, at) != 0) {
        return false;
    }
    while (at < channel.size && channel.data[at] >= '0' && channel.data[at] <= '9') {
        at++;
    }
    if (channel.size - at < 3 || memcmp(channel.data + at, "__:", 3) != 0) {
        return false;
    }
    const struct bytes key = bytes_of(channel.data + at + 3, channel.size - at - 3);
    return is_pattern ? user_has_matches(user, key) : user_has_key(user, key);
}

static bool has_channel(const struct session *session, struct bytes channel, bool is_pattern)
{
    const struct user *user = session_user(session);
    /* Sentinel's events tell no more than the command SENTINEL. */
    if (user != NULL &&
        (session->listener->mode == LISTENER_SENTINEL || sentinel_reserves(channel))) {
        return true;
    }
    if (user == NULL || !user_has_channel(user, channel, is_pattern)) {
        return false;
    }
    /* A pattern for any keyspace gets the notifications of the user's own. */
    const int64_t number = notification_database(channel, is_pattern);
    return !is_notification_channel(channel) ||
           ((user->has_all_keys || has_notified_keys(user, channel, is_pattern)) &&
            (number < 0 || has_database(session->front->node, user, number)));
}

static bool has_channels(const struct call *call)
{
    const enum command_id id = call->command->id;
    const bool publishes = id == CMD_PUBLISH || id == CMD_SPUBLISH;
    const bool subscribes = id == CMD_SUBSCRIBE || id == CMD_PSUBSCRIBE || id == CMD_SSUBSCRIBE;
    for (size_t i = 1; i < call->arg_count && (subscribes || (publishes && i == 1)); i++) {
        if (!has_channel(call->resp->session, call->args[i], id == CMD_PSUBSCRIBE)) {
            resp_print_error_format(call->out, "NOPERM",
                                    "this user has no permissions to access one of the channels "
                                    "used as arguments");
            return false;
        }
    }
    return true;
}

static bool has_keys_of(const struct call *call, const struct user *user)
{
    return access_has_keys_of(bytes_of_text(user->record.keys), call->command, call->args,
                              call->arg_count);
}

/* A command on data without key positions needs all keys, unless it is known here. */
static bool has_unnamed_keys(const struct call *call, const struct user *user)
{
    const struct command *command = call->command;
    const bool has_argument = call->arg_count > 1; /* Else its arity is refused next. */
    if (strcmp(command->group, "pubsub") == 0) {
        return true; /* has_channels has looked. */
    }
    if (strcmp(command->group, "scripting") == 0) {
        return true; /* Loading code touches no key. */
    }
    if (command->id == CMD_MONITOR) {
        return refuse_listing(call);
    }
    if (command->id == CMD_Q_WATCH) {
        return !has_argument || user_has_prefix(user, call->args[1]) || refuse_listing(call);
    }
    return (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) == 0 ||
           (command_is_about_all_keys(command) && has_keys_of(call, user)) || refuse_listing(call);
}

/* ---- verdicts ---- */

static enum access_verdict refuse(struct call *call)
{
    call->resp->transaction.is_aborted |= call->resp->transaction.is_open;
    transaction_refuse_arguments(call);
    return ACCESS_REFUSED;
}

static enum access_verdict refuse_anonymous(struct call *call)
{
    resp_print_error_format(call->out, "NOAUTH", "Authentication required.");
    return refuse(call);
}

/* A node without a map has no keys and no users. Of itself it tells anybody, unless it has an
 * initial administrator. */
static enum access_verdict judge_without_map(struct call *call, bool logs_in)
{
    const struct command *command = call->command;
    if (front_awaits_users(call->resp->session->front) && (command->flags & COMMAND_NO_AUTH) == 0) {
        return refuse_anonymous(call);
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
                            node_keyspace_count(call->resp->session->front->node) > 0
                                ? "the cluster has not formed"
                                : "this node is not a member of a cluster");
    return refuse(call);
}

static bool is_permitted(const struct call *call, const struct user *user)
{
    /* What becomes a request is checked by resp_access_has_keys. */
    const bool is_request = command_takes_options(call->command) && call_start(call) == NULL;
    return may_run(call, user) && has_channels(call) &&
           (user->has_all_keyspaces || has_keyspace(call, user)) &&
           (user->has_all_keys || is_request || has_unnamed_keys(call, user));
}

static enum access_verdict judge(struct call *call)
{
    struct resp_session *resp = call->resp;
    struct session *session = resp->session;
    if (session->login.change != NULL) {
        return ACCESS_HELD;
    }
    if (call->command == NULL) {
        return ACCESS_GRANTED; /* It is told that there is no such command. */
    }
    struct credentials credentials = {0};
    const bool logs_in = find_credentials(call, &credentials);
    if (!session->front->directory->has_map) {
        return judge_without_map(call, logs_in);
    }
    if ((call->command->flags & COMMAND_NO_AUTH) != 0) {
        /* What is in flight stays with the user that has begun it. */
        const bool is_held =
            resp->in_flight > 0 ||
            (logs_in && !login_prepare(session, credentials.name, credentials.password));
        return is_held ? ACCESS_HELD : ACCESS_GRANTED;
    }
    const struct user *user = session_user(session);
    if (user == NULL) {
        return refuse_anonymous(call);
    }
    const bool is_granted = is_permitted(call, user);
    if (!is_granted) {
        audit_command_denied(call);
    }
    return is_granted ? ACCESS_GRANTED : refuse(call);
}

enum access_verdict resp_access_judge(const struct call *call)
{
    struct call judged = *call;
    judged.out = &call->resp->scratch;
    buf_clear(judged.out);
    return judge(&judged);
}

bool resp_access_has_keys(struct call *call)
{
    const struct user *user = session_user(call->resp->session);
    if (!may_run(call, user)) { /* It may be the command inside Q.EXPLAIN. */
        return false;
    }
    if (!user->has_all_keyspaces && !has_selected_keyspace(call, user)) {
        return false;
    }
    if (user->has_all_keys) {
        return true;
    }
    if (!key_spec_has_keys(&call->command->keys)) {
        return has_unnamed_keys(call, user);
    }
    const bool has_all = has_keys_of(call, user);
    if (!has_all) {
        resp_print_error_format(call->out, "NOPERM",
                                "this user has no permissions to access one of the keys used as "
                                "arguments");
    }
    return has_all;
}

bool resp_access_dry_run(struct call *call, const struct user *user)
{
    struct login *login = &call->resp->session->login;
    const struct user *own = login->user;
    login->user = user;
    const bool is_request = command_takes_options(call->command) && call_start(call) == NULL;
    call->arg_count = is_request ? resp_options_begin(call) : call->arg_count;
    const bool is_granted =
        (call->command->flags & COMMAND_NO_AUTH) != 0 ||
        (is_permitted(call, user) && (!is_request || resp_access_has_keys(call)));
    login->user = own;
    return is_granted;
}

bool resp_access_has_channel(const struct resp_session *resp, struct bytes channel)
{
    return !resp->session->front->checks_access || has_channel(resp->session, channel, false);
}

void resp_access_limit_input(struct resp_session *resp)
{
    struct session *session = resp->session;
    if (buf_size(&session->input) > ANONYMOUS_INPUT_MAX && resp->slot_count == 0 &&
        must_log_in(session) && session_is_mid_command(session)) {
        resp_print_error_format(&session->output, "NOAUTH", "Authentication required.");
        resp->is_closing = true;
        buf_clear(&session->input);
    }
}

void resp_access_revoke(struct resp_session *resp, bool is_logged_out)
{
    const bool was_subscribed = subscriptions_are_there(resp) || monitor_is_on(resp);
    subscriptions_end(resp);
    monitor_end(resp);
    tracking_flush_client(resp); /* It may not hear of changes to all that it has cached. */
    resp->transaction.is_aborted |= resp->transaction.queued_count > 0;
    (void)resp_blocking_refuse(resp, "NOPERM",
                               "this user has lost permissions while the command was waiting");
    for (size_t i = 0; i < resp->slot_capacity; i++) {
        struct resp_errand *errand = resp->slots[i] != NULL ? resp->slots[i]->errand : NULL;
        if (errand != NULL && errand->watches_keys) {
            resp_errand_ended(errand, bytes_of_text("-NOPERM this user has lost permissions while "
                                                    "the command was waiting\r\n"));
            errand->abandon(errand);
        }
    }
    if (was_subscribed || is_logged_out) {
        resp->is_closing = true;
        session_wake(resp->session);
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
