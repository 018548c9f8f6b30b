#include "front/acl/resp_permission.h"

#include "base/inline.h"
#include "db/keys/access_rules.h"
#include "db/pubsub/notification_channel.h"
#include "front/acl/directory.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/commands/select.h"
#include "front/resp/handlers.h"
#include "front/subcommand.h"

/* ---- commands ---- */

/* The subcommand, if there is one; *out_parent is NULL if not. */
static const struct command *row_of(const struct call *call, const struct command **out_parent)
{
    const struct command *sub = call_subcommand(call);
    *out_parent = sub != NULL ? call->command : call->parent;
    return sub != NULL ? sub : call->command;
}

static bool may_run(const struct call *call, const struct user *user)
{
    const struct command *parent = NULL;
    const struct command *command = row_of(call, &parent);
    /* Commands for tokens and options are always allowed: they only modify other reads and
     * writes. */
    return command_set_has(&user->commands, parent, command) || command->id == CMD_Q_TOKEN ||
           command->id == CMD_Q_AFTER || command->id == CMD_Q_WITH ||
           command->id == CMD_Q_IDENTITY || command->id == CMD_CLIENT_MAX_IDLE ||
           command->id == CMD_CLIENT_ON_ERROR || command->id == CMD_CLIENT_ORDER ||
           command->id == CMD_CLIENT_TRAILING_OPTIONS;
}

/* ---- keyspaces ---- */

static bool has_database(const struct node_context *ctx, const struct user *user, int64_t number)
{
    if (user->has_all_keyspaces || number < 0 || number > CLUSTER_NUMBER_MAX) {
        return user->has_all_keyspaces;
    }
    return user_has_database(user, (uint16_t)number,
                             node_keyspace_by_number(ctx, (uint16_t)number));
}

Q_NOINLINE static bool has_selected_keyspace(const struct call *call, const struct user *user)
{
    const struct resp_session *resp = call->resp;
    const struct node_context *ctx = resp->session->front->node->ctx;
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, resp->keyspace);
    /* If the selected keyspace was dropped, another one may take its number, so check the
     * number. */
    return keyspace != NULL ? user_has_keyspace(user, keyspace)
                            : has_database(ctx, user, resp->keyspace_number);
}

/* The command inside Q.EXPLAIN is checked later, when it is prepared. */
static bool uses_keyspace(const struct command *command)
{
    return strcmp(command->group, "pubsub") != 0 &&
           command_handlers[command->id].start != start_function &&
           command->id != CMD_FUNCTION_KILL &&
           (command_takes_options(command) || command_handlers[command->id].start != NULL ||
            (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0);
}

Q_NOINLINE static bool has_keyspace(const struct call *call, const struct user *user)
{
    if (call->command->id != CMD_SELECT || call->arg_count != 2) {
        return has_selected_keyspace(call, user) || !uses_keyspace(call->command);
    }
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    int64_t number = 0;
    return bytes_to_int64(call->args[1], &number)
               ? has_database(ctx, user, number)
               : user_has_keyspace(user, node_keyspace_by_name(ctx, call->args[1]));
}

/* Checks the destination database of MOVE and COPY. */
Q_NOINLINE static bool has_destination(const struct call *call, const struct user *user)
{
    int64_t number = 0;
    return !call_names_database(call, &number) ||
           has_database(call->resp->session->front->node->ctx, user, number);
}

/* ---- channels ---- */

static bool reads_all_keys(const struct user *user)
{
    return user->has_all_keys || user_has_prefix(user, bytes_of(NULL, 0));
}

static bool has_notified_keys(const struct user *user, struct bytes channel, bool is_pattern)
{
    struct bytes key;
    return !is_notification_channel(channel) || reads_all_keys(user) ||
           (notification_key(channel, &key) &&
            (is_pattern ? user_has_matches(user, key) : user_has_key(user, key)));
}

Q_NOINLINE static enum denial_reason check_channel(const struct session *session,
                                                   const struct user *user,
                                                   struct bytes channel,
                                                   bool is_pattern)
{
    /* Sentinel's events reveal no more than the command SENTINEL. */
    if (session->listener->mode == LISTENER_SENTINEL || sentinel_reserves(channel)) {
        return DENIED_NOTHING;
    }
    /* A pattern that matches any database is allowed, and gets only the notifications of the user's
     * keyspaces. */
    const int64_t number =
        is_notification_channel(channel) ? notification_database(channel, is_pattern) : -1;
    if (!user_has_channel(user, channel, is_pattern) ||
        (number >= 0 && !has_database(session->front->node->ctx, user, number))) {
        return DENIED_CHANNEL;
    }
    return has_notified_keys(user, channel, is_pattern) ? DENIED_NOTHING : DENIED_NOTIFIED_KEYS;
}

/* Finds the first channel that the user may not use. */
static struct denial check_channels(const struct call *call, const struct user *user)
{
    const enum command_id id = call->command->id;
    const bool publishes = id == CMD_PUBLISH || id == CMD_SPUBLISH;
    const bool subscribes = id == CMD_SUBSCRIBE || id == CMD_PSUBSCRIBE || id == CMD_SSUBSCRIBE;
    for (size_t i = 1; i < call->arg_count && (subscribes || (publishes && i == 1)); i++) {
        const enum denial_reason reason =
            check_channel(call->resp->session, user, call->args[i], id == CMD_PSUBSCRIBE);
        if (reason != DENIED_NOTHING) {
            return (struct denial){reason, call->args[i], i};
        }
    }
    return (struct denial){0};
}

/* ---- keys ---- */

/* Checks a command without key positions, which may still reveal keys. */
Q_NOINLINE static bool has_unnamed_keys(const struct call *call, const struct user *user)
{
    const struct command *command = call->command;
    if (strcmp(command->group, "scripting") == 0) {
        return true; /* Loading code touches no key. */
    }
    if (command->id == CMD_MONITOR) {
        return reads_all_keys(user);
    }
    if (command->id == CMD_Q_WATCH) { /* Without an argument, the arity check fails later. */
        return call->arg_count < 2 || user_has_prefix(user, call->args[1]);
    }
    return !command_is_about_all_keys(command) ||
           access_has_keys_of(bytes_of_text(user->record.keys), command, call->args,
                              call->arg_count);
}

static struct denial check_keys(const struct call *call, const struct user *user)
{
    struct denial denial = {0};
    if (!key_spec_has_keys(&call->command->keys)) {
        denial.reason = has_unnamed_keys(call, user) ? DENIED_NOTHING : DENIED_LISTING;
    } else if (access_find_denied_key(bytes_of_text(user->record.keys), call->command, call->args,
                                      call->arg_count, &denial.object)) {
        denial.reason = DENIED_KEY;
        while (denial.position < call->arg_count &&
               call->args[denial.position].data != denial.object.data) {
            denial.position++;
        }
    }
    return denial;
}

/* ---- verdicts ---- */

/* Checks one set of permissions: the user's own, or one selector's. */
static struct denial check_set(const struct call *call, const struct user *user, bool checks_keys)
{
    if (!may_run(call, user)) {
        return (struct denial){.reason = DENIED_COMMAND};
    }
    const struct denial of_channel = check_channels(call, user);
    if (of_channel.reason != DENIED_NOTHING) {
        return of_channel;
    }
    if (!user->has_all_keyspaces && !has_destination(call, user)) {
        return (struct denial){.reason = DENIED_KEYSPACE, .position = 1};
    }
    if (!user->has_all_keyspaces &&
        !(checks_keys ? has_selected_keyspace(call, user) : has_keyspace(call, user))) {
        return (struct denial){.reason = DENIED_KEYSPACE};
    }
    if (user->has_all_keys || (!checks_keys && permission_defers_keys(call))) {
        return (struct denial){0};
    }
    return check_keys(call, user);
}

bool permission_defers_keys(const struct call *call)
{
    return command_takes_options(call->command) && call_start(call) == NULL;
}

/* Tries the selectors, after the user's own rules have denied the command with `closest`. */
Q_NOINLINE static struct denial check_selectors(const struct call *call,
                                                const struct user *user,
                                                bool checks_keys,
                                                struct denial closest)
{
    for (const struct user *set = user->selector; set != NULL && closest.reason != DENIED_NOTHING;
         set = set->selector) {
        const struct denial denial = check_set(call, set, checks_keys);
        if (denial.reason == DENIED_NOTHING || denial.reason > closest.reason ||
            (denial.reason == closest.reason && denial.position > closest.position)) {
            closest = denial;
        }
    }
    return closest;
}

struct denial permission_check(const struct call *call, const struct user *user, bool checks_keys)
{
    const struct denial denial = check_set(call, user, checks_keys);
    return denial.reason == DENIED_NOTHING ? denial
                                           : check_selectors(call, user, checks_keys, denial);
}

/* ---- messages ---- */

/* "get" or "config|set". */
static void append_command(struct buf *out, const struct call *call)
{
    const struct command *parent = NULL;
    const struct command *command = row_of(call, &parent);
    buf_append_format(out, "%s%s%s", parent != NULL ? parent->name : "", parent != NULL ? "|" : "",
                      command->name);
}

/* Appends the text that follows "no permissions to". */
static void append_cause(struct buf *out,
                         const struct call *call,
                         const struct user *user,
                         const struct denial *denial)
{
    const struct command *parent = NULL;
    const struct command *command = row_of(call, &parent);
    const bool is_beyond = !user->has_cluster_commands &&
                           ((command->flags & COMMAND_ADMIN) != 0 || command->id == CMD_FLUSHALL);
    switch (denial->reason) {
    case DENIED_NOTHING: break;
    case DENIED_COMMAND:
        buf_append_text(out, "run the '");
        append_command(out, call);
        buf_append_text(out, is_beyond ? "' command: it is limited to keyspaces" : "' command");
        break;
    case DENIED_KEYSPACE:
        buf_append_text(out, command->id == CMD_SELECT || denial->position > 0
                                 ? "access that keyspace"
                                 : "access the selected keyspace");
        break;
    case DENIED_LISTING:
        buf_append_format(out,
                          "access all keys that '%s' could tell of: ask for a prefix that it has",
                          call->command->name);
        break;
    case DENIED_KEY: buf_append_text(out, "access one of the keys used as arguments"); break;
    case DENIED_CHANNEL:
        buf_append_text(out, "access one of the channels used as arguments");
        break;
    case DENIED_NOTIFIED_KEYS:
        buf_append_text(out, "access all keys that the channel could tell of: subscribe to "
                             "__keyspace@N__: and a prefix that it has, or give it %R~*");
        break;
    }
}

static void add_to_log(const struct call *call,
                       const struct user *user,
                       const struct denial *denial)
{
    static const enum acl_reason reasons[] = {
        [DENIED_COMMAND] = ACL_REASON_COMMAND, [DENIED_KEYSPACE] = ACL_REASON_KEYSPACE,
        [DENIED_LISTING] = ACL_REASON_COMMAND, [DENIED_KEY] = ACL_REASON_KEY,
        [DENIED_CHANNEL] = ACL_REASON_CHANNEL, [DENIED_NOTIFIED_KEYS] = ACL_REASON_KEY};
    struct buf command = {0};
    append_command(&command, call);
    acl_log_add(call->resp->session, user->record.name, reasons[denial->reason],
                denial->reason >= DENIED_KEY ? denial->object : buf_bytes(&command));
    buf_deinit(&command);
}

/* Libraries probe new connections with subcommands of newer servers. Redis does not log them. */
static bool has_unknown_subcommand(const struct call *call)
{
    return call->command->subcommands != NULL && call->arg_count > 1 &&
           commands_find_sub(call->command, call->args[1]) == NULL;
}

Q_NOINLINE void permission_refuse(const struct call *call,
                                  const struct user *user,
                                  const struct denial *denial)
{
    struct buf cause = {0};
    append_cause(&cause, call, user, denial);
    resp_print_error_format(call->out, "NOPERM", "this user has no permissions to %.*s",
                            (int)buf_size(&cause), (const char *)buf_bytes(&cause).data);
    buf_deinit(&cause);
    if (!has_unknown_subcommand(call)) {
        add_to_log(call, user, denial);
    }
}

void permission_print_verdict(const struct call *call,
                              const struct user *user,
                              const struct denial *denial)
{
    if (denial->reason == DENIED_NOTHING) {
        resp_print_ok(call->out);
        return;
    }
    struct buf text = {0};
    buf_append_text(&text, "This user has no permissions to ");
    if (denial->reason == DENIED_KEY || denial->reason == DENIED_CHANNEL) {
        buf_append_text(&text, "access the '");
        buf_append(&text, denial->object);
        buf_append_text(&text, denial->reason == DENIED_KEY ? "' key" : "' channel");
    } else {
        append_cause(&text, call, user, denial);
    }
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
}
