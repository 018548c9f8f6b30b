/* The checks that a command on data passes on its way to becoming a request. */
#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "db/parse.h"
#include "front/acl/directory.h"
#include "front/acl/resp_access.h"
#include "front/acl/selectors.h"
#include "front/memory_limit.h"
#include "front/resp/cluster/cluster.h"
#include "front/resp/commands/select.h"
#include "front/resp/handlers.h"
#include "front/resp/options.h"
#include "front/resp/session.h"
#include "node/links/upgrade.h"

bool call_arity_fits(struct call *call)
{
    if (command_arity_fits(call->command, call->arg_count)) {
        return true;
    }
    Q_MARK(FRONT_WRONG_ARITY);
    resp_print_error_format(call->out, "ERR", "wrong number of arguments for '%s%s%s' command",
                            call->parent != NULL ? call->parent->name : "",
                            call->parent != NULL ? "|" : "", call->command->name);
    return false;
}

static bool key_fits(void *context, struct bytes key)
{
    struct call *call = context;
    if (key.size > KEY_SIZE_MAX) {
        Q_MARK(FRONT_KEY_TOO_BIG);
        resp_print_error_format(call->out, "TOOBIG", "a key may have at most %zu bytes",
                                KEY_SIZE_MAX);
    }
    return key.size <= KEY_SIZE_MAX;
}

Q_NOINLINE static void refuse_value(struct call *call, uint64_t limit, const char *lead)
{
    Q_MARK(FRONT_VALUE_TOO_BIG);
    if (limit < call->resp->session->front->value_size_max) {
        resp_print_error_format(
            call->out, "TOOBIG",
            "%sa value in keyspace '%s' may have at most %llu bytes (value-size-max)", lead,
            call->keyspace->name.text, (unsigned long long)limit);
    } else {
        resp_print_error_format(call->out, "TOOBIG",
                                "%sa value may have at most %llu bytes (value-size-max)", lead,
                                (unsigned long long)limit);
    }
}

/* Checks the size of each key and value. Keys come first, because their limit is smaller. */
Q_NOINLINE static bool large_words_fit(struct call *call, uint64_t value_size_max)
{
    if (!command_each_key(call->command, call->args, call->arg_count, key_fits, call)) {
        return false;
    }
    for (size_t i = 1; i < call->arg_count; i++) {
        if (call->args[i].size > value_size_max && command_word_is_value(call->command, i)) {
            refuse_value(call, value_size_max, "");
            return false;
        }
    }
    return true;
}

static bool sizes_fit(struct call *call, uint64_t value_size_max)
{
    size_t size = 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        size += call->args[i].size;
    }
    return (size <= KEY_SIZE_MAX && size <= value_size_max) ||
           large_words_fit(call, value_size_max);
}

bool call_has_map(struct call *call)
{
    const bool has_map = node_map(call->resp->session->front->node->ctx) != NULL;
    if (!has_map) {
        resp_print_error_format(call->out, "CLUSTERDOWN",
                                "the cluster has not formed yet; see /status");
    }
    return has_map;
}

/* The keyspace that the connection selected may have been dropped since. */
bool call_find_keyspace(struct call *call)
{
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    call->keyspace = node_keyspace(ctx, call->resp->keyspace);
    if (call->keyspace == NULL) {
        enum error_code error = ERROR_NONE;
        const char *text = node_keyspace_missing(ctx, call->resp->keyspace, &error);
        resp_print_error_format(call->out, error_prefix(error), "%s", text);
        return false;
    }
    call->request.keyspace = call->keyspace->id;
    return true;
}

/* False after printing that the keyspace is missing. */
static bool find_scope(struct call *call, struct call_scope *out_scope)
{
    if (!call_find_keyspace(call)) {
        return false;
    }
    const struct session *session = call->resp->session;
    const struct node_context *ctx = session->front->node->ctx;
    const uint64_t here = session->front->value_size_max;
    *out_scope = (struct call_scope){
        .keyspace = call->keyspace,
        .level = resp_options_default_level(call),
        .value_size_max =
            call->keyspace->value_size_max < here ? call->keyspace->value_size_max : here,
        .may_redirect = call_may_redirect(call),
        .has_newer_replies = session->listener->mode != LISTENER_CLUSTER,
        /* A node without a map has the version 0, which would allow every option. */
        .cluster_version = (uint16_t)max_u64(node_cluster_version(ctx), CLUSTER_VERSION_MIN),
        .crosses_shards = keyspace_crosses_shards(call->keyspace)};
    return true;
}

/* Only SORT needs this, and the check is slow, so other commands skip it. */
static bool may_read_any_key(const struct call *call)
{
    const struct command *command = call->command;
    return (command->id == CMD_SORT || command->id == CMD_SORT_RO) &&
           selectors_allow_prefix(session_user(call->resp->session), command->name,
                                  bytes_of(NULL, 0));
}

/* Returns false after printing that `maxmemory` is reached. A script is checked only when it
 * writes. */
static bool memory_admits(struct call *call)
{
    struct front *front = call->resp->session->front;
    struct transaction *transaction = &call->resp->transaction;
    if (front->settings.memory_max == 0 && !transaction->is_open) {
        return true;
    }
    const bool adds =
        call->command->id == CMD_EXEC ? transaction->adds_data : command_adds_data(call->command);
    transaction->adds_data |= adds && transaction->is_open;
    if (!adds || !memory_limit_is_reached(front)) {
        return true;
    }
    /* The error of EXEC becomes part of an EXECABORT, without its own prefix. */
    resp_print_error_format(call->out, call->command->id == CMD_EXEC ? "ERR OOM" : "OOM",
                            OUT_OF_MEMORY_TEXT);
    return false;
}

static bool parse_arguments(struct call *call, const struct call_scope *scope)
{
    const struct command *command = call->command;
    struct session *session = call->resp->session;
    struct buf error = {0};
    struct parse parse = {
        .command = command,
        .args = call->args,
        .arg_count = call->arg_count,
        .seed = (command->flags & COMMAND_RANDOM) != 0 ? resp_session_random(call->resp) : 0,
        .request = &call->request,
        .error = &error,
        .keyspace = call->keyspace,
        .value_size_max = scope->value_size_max,
        .has_newer_replies = scope->has_newer_replies,
        .cluster_version = scope->cluster_version,
        .bitmap_size_max = session->front->bitmap_size_max,
        .may_cross_shards = scope->crosses_shards && (command->flags & COMMAND_FAST) == 0,
        .may_read_any_key = !session->front->checks_access || may_read_any_key(call)};
    if (!command_parse(&parse)) {
        resp_print_reply(call->out, call->protocol, NULL, buf_bytes(&error));
        buf_deinit(&error);
        return false;
    }
    call->adapt = parse.adapt;
    if (session->listener->observes && !op_writes(call->request.op) &&
        call->keyspace->engine == CLUSTER_ENGINE_RAFT &&
        scope->cluster_version >= CLUSTER_VERSION_8) {
        call->request.flags |= REQUEST_OBSERVES;
    }
    if (parse.reads_any_key && !keyspace_has_several_shards(call->keyspace)) {
        keyspace_note_cross_slot(session->front->node->router, call->keyspace->id);
    }
    if (parse.value_size > scope->value_size_max) {
        refuse_value(call, scope->value_size_max, "string exceeds maximum allowed size: ");
        return false;
    }
    const bool is_whole = key_spec_has_many(&command->keys) && !request_splits(&call->request);
    return !is_whole || call_one_slot(call);
}

static bool is_admissible(struct call *call, struct call_scope *scope)
{
    if (scope->keyspace == NULL && !find_scope(call, scope)) {
        return false;
    }
    call->keyspace = scope->keyspace;
    call->request.keyspace = scope->keyspace->id;
    return resp_options_take(call, scope->level) && call_arity_fits(call) &&
           (!call->resp->session->front->checks_access || resp_access_has_keys(call)) &&
           sizes_fit(call, scope->value_size_max) && memory_admits(call) &&
           !(scope->may_redirect && call_redirects(call));
}

bool resp_session_prepare(struct call *call)
{
    struct call_scope scope = {0};
    return resp_session_prepare_in(call, &scope);
}

bool resp_session_prepare_in(struct call *call, struct call_scope *scope)
{
    call->request = (struct request){.op = call->command->op};
    if (!is_admissible(call, scope)) {
        transaction_refuse_arguments(call);
        return false;
    }
    int64_t database = 0;
    if ((call->command->id == CMD_MOVE || call_names_database(call, &database)) &&
        !call->resp->transaction.is_open) {
        return call_find_destination(call);
    }
    if (!parse_arguments(call, scope)) {
        return false;
    }
    if (call->command->id == CMD_EXEC) {
        return prepare_exec(call);
    }
    return call->command->id != CMD_WATCH || prepare_watch(call);
}

bool call_fits_any_key(const struct call *call, const struct call_scope *scope)
{
    const struct command *command = call->command;
    return call->resp->arg_count == 2 && command->arity == 2 && command->keys.first == 1 &&
           (command->flags & (COMMAND_READONLY | COMMAND_RANDOM)) == COMMAND_READONLY &&
           scope->value_size_max >= KEY_SIZE_MAX && !scope->may_redirect &&
           !call->resp->session->front->checks_access;
}
