#include "db/script/calls.h"

#include "base/err.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/workspace.h"
#include "db/keys/access_rules.h"
#include "db/machine/machine_private.h"
#include "db/machine/prefetch.h"
#include "db/parse.h"
#include "db/pubsub/publication.h"
#include "db/redis_version.h"
#include "db/transaction.h"

/* Script steps charged for a unit of work, a row read and a row written. A write costs more,
 * because every replica executes it again. */
#define WORK_STEPS      1
#define READ_ROW_STEPS  50
#define WRITE_ROW_STEPS 100

/* The most bytes of one request's calls that MONITOR shows. They travel in the request's reply. */
#define TRACE_BYTES_MAX ((size_t)1024 * 1024)

void calls_deinit(struct calls *calls)
{
    buf_deinit(&calls->reply);
    buf_deinit(&calls->publications);
    buf_deinit(&calls->trace);
    walk_layer_deinit(&calls->walk);
    if (calls->samples != NULL) {
        reply_samples_free(calls->samples);
    }
}

/* ---- checks; each returns false after appending an error to calls->reply ---- */

static bool refuse_call(struct calls *calls, const char *text)
{
    return parse_refuse(&calls->reply, text);
}

static bool is_about_subscriptions(enum command_id id)
{
    return id == CMD_PUBSUB_CHANNELS || id == CMD_PUBSUB_NUMPAT || id == CMD_PUBSUB_NUMSUB ||
           id == CMD_PUBSUB_SHARDCHANNELS || id == CMD_PUBSUB_SHARDNUMSUB;
}

static bool walks_keys(enum command_id id)
{
    return id == CMD_KEYS || id == CMD_RANDOMKEY || id == CMD_DBSIZE || id == CMD_SCAN;
}

static bool is_served_here(const struct command *command)
{
    const enum command_id id = command->id;
    return id == CMD_PING || id == CMD_ECHO || id == CMD_TIME || id == CMD_INFO ||
           id == CMD_SELECT || walks_keys(id) || is_about_subscriptions(id);
}

static bool is_callable(struct calls *calls, const struct command *command, size_t arg_count)
{
    const uint64_t flags = command != NULL ? command->flags : 0;
    if (command == NULL) {
        return refuse_call(calls, "Unknown Redis command called from script");
    }
    if (!command_arity_fits(command, arg_count)) {
        return refuse_call(calls, "Wrong number of args calling Redis command from script");
    }
    if (command->id == CMD_FLUSHALL && !calls->evaluation->host->is_only_database) {
        return refuse_call(calls,
                           "FLUSHALL in a script cannot empty the other databases; use FLUSHDB");
    }
    command = command->id == CMD_FLUSHALL ? &command_rows[CMD_FLUSHDB] : command;
    if (!is_served_here(command) &&
        (!transaction_takes(command->op) || (flags & COMMAND_NO_SCRIPT) != 0)) {
        return refuse_call(calls, "This Redis command is not allowed from script");
    }
    const struct request call = {.parsed_at_version = calls->evaluation->host->cluster_version};
    return parse_needs_version(&call, op_cluster_version(command->op), op_infos[command->op].name,
                               &calls->reply);
}

static bool is_permitted(struct calls *calls,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count)
{
    const char *refusal = script_rights_refusal(calls->script, command, args, arg_count);
    if (refusal != NULL) {
        reply_error(&calls->reply, "ERR", "The user executing the script %s", refusal);
        return false;
    }
    command = command->id == CMD_FLUSHALL ? &command_rows[CMD_FLUSHDB] : command;
    if (calls->is_read_only && command->op != OP_NOTHING &&
        (op_writes(command->op) || op_publishes(command->op))) {
        return refuse_call(calls, "Write commands are not allowed from read-only scripts.");
    }
    if (calls->is_out_of_memory && command_adds_data(command) && !calls->has_written) {
        reply_error(&calls->reply, "OOM", OUT_OF_MEMORY_TEXT);
        return false;
    }
    const struct evaluation_host *host = calls->evaluation->host;
    if (command_is_about_all_keys(command) && host->are_together != NULL) {
        reply_error(&calls->reply, "ERR", "'%s' in a script needs a keyspace of one shard",
                    command->name);
        return false;
    }
    return true;
}

static bool key_is_reachable(void *context, struct bytes key)
{
    struct calls *calls = context;
    const struct evaluation_host *host = calls->evaluation->host;
    if (key.size > KEY_SIZE_MAX) {
        reply_error(&calls->reply, "TOOBIG", "a key may have at most %zu bytes", KEY_SIZE_MAX);
        return false;
    }
    if (host->are_together != NULL &&
        (!calls->has_home || !host->are_together(host->context, calls->home_key, key))) {
        reply_error(&calls->reply, "CROSSSLOT",
                    "in a keyspace of several shards a script can use only the hash slot of the "
                    "keys that it declares");
        return false;
    }
    if (calls->evaluation->note_key != NULL) {
        (void)calls->evaluation->note_key(calls->evaluation->note_context, key);
    }
    if (!calls->evaluation->is_cross_slot) {
        const uint16_t slot = slot_of_key(key);
        calls->evaluation->is_cross_slot = calls->has_slot && slot != calls->slot;
        calls->has_slot = true;
        calls->slot = slot;
    }
    return true;
}

static bool value_fits(struct calls *calls, uint64_t size)
{
    const uint64_t limit = calls->evaluation->host->value_size_max;
    if (size > limit) {
        reply_error(&calls->reply, "TOOBIG", "a value may have at most %llu bytes (value-size-max)",
                    (unsigned long long)limit);
    }
    return size <= limit;
}

static bool arguments_fit(struct calls *calls,
                          const struct command *command,
                          const struct bytes *args,
                          size_t arg_count)
{
    bool do_fit = command_each_key(command, args, arg_count, key_is_reachable, calls);
    for (size_t i = 1; i < arg_count && do_fit; i++) {
        do_fit = !command_word_is_value(command, i) || value_fits(calls, args[i].size);
    }
    return do_fit;
}

/* Describes the size limit that the last command has exceeded; NULL = none. */
static const char *exceeded_limit(const struct calls *calls, size_t reply_size)
{
    const struct evaluation *evaluation = calls->evaluation;
    if (buf_size(&evaluation->writes) + buf_size(&calls->publications) > REQUEST_SIZE_MAX) {
        return "the write commands and messages of a script or its transaction exceed 32 MiB";
    }
    if (reply_size > REPLY_SIZE_MAX) {
        return "the reply to a command of a script or its transaction exceeds 64 MiB";
    }
    if (evaluation->machine->overlay.bytes > TRANSACTION_WRITES_MAX) {
        return "a script or its transaction changes more than 128 MiB of stored data";
    }
    return NULL;
}

/* ---- execution ---- */

static bool run_operation(struct calls *calls,
                          const struct request *request,
                          struct placed_key key,
                          struct buf *reply)
{
    struct evaluation *evaluation = calls->evaluation;
    struct machine *machine = evaluation->machine;
    const size_t before = buf_size(reply);
    const size_t operations = machine->overlay.operation_count;
    const uint64_t held_ms = machine->meta.layout.expiry_held_ms;
    /* The log entry does not repeat a read, so a read must not remove the expired keys that it
     * meets. */
    machine->is_applying = op_writes(request->op);
    calls->has_written |= machine->is_applying;
    machine->meter.is_exceeded = false;
    calls->err = calls_memory_max(calls) != 0
                     ? calls_operate_metered(calls, request, key, reply)
                     : machine_operate_placed(machine, request, key, reply);
    calls->err = calls->err == Q_OK ? machine->failure : calls->err;
    machine->is_applying = false;
    if (calls->err != Q_OK || machine->meter.is_exceeded) {
        return false;
    }
    const struct bytes own = bytes_of(buf_bytes(reply).data + before, buf_size(reply) - before);
    /* Q.HOLDEXPIRY is a write too, although it changes only the shard's metadata and no row. */
    if (op_writes(request->op) && (machine->overlay.operation_count > operations ||
                                   machine->meta.layout.expiry_held_ms != held_ms)) {
        effects_add(&evaluation->writes, request, own);
        overlay_recycle(&machine->overlay, 0);
    }
    const char *limit = exceeded_limit(calls, own.size);
    if (limit != NULL) {
        buf_chop_to(reply, before);
        reply_error(reply, "TOOBIG", "%s; nothing was done", limit);
        return false;
    }
    return calls_fit_memory(calls, 0, reply, before);
}

/* Splits a DEL into one for each key, so that only the keys that exist are logged. Queue libraries
 * delete several keys for each job, most of which do not exist. */
static bool delete_each(struct calls *calls, const struct request *request, struct buf *reply)
{
    const size_t before = buf_size(reply);
    struct request one = *request;
    int64_t removed = 0;
    one.arg_count = 1;
    struct placed_key keys[PREFETCH_REQUESTS_MAX];
    for (size_t i = 0; i < request->arg_count; i++) {
        one.args = &request->args[i];
        if (i % PREFETCH_REQUESTS_MAX == 0) {
            machine_prefetch_keys(calls->evaluation->machine, one.args, request->arg_count - i,
                                  keys);
        }
        if (!run_operation(calls, &one, keys[i % PREFETCH_REQUESTS_MAX], reply)) {
            return false;
        }
        struct reader r = reader_of(buf_bytes(reply));
        struct reply_item item = {0};
        (void)read_bytes(&r, before);
        removed += reply_read(&r, &item) ? item.integer : 0;
        buf_chop_to(reply, before);
    }
    reply_integer(reply, removed);
    return true;
}

bool calls_operate(struct calls *calls, const struct request *request, struct buf *reply)
{
    const bool deletes_many = request->op == OP_DEL && request->arg_count > 1;
    return deletes_many ? delete_each(calls, request, reply)
                        : run_operation(calls, request, (struct placed_key){0}, reply);
}

/* Answers INFO with the fields that scripts ask for, and that are the same on every node. */
static void reply_info(struct calls *calls, const struct bytes *args, size_t count)
{
    const char *const sections[][3] = {{"SERVER", "# Server\r\nredis_version", REDIS_VERSION_TEXT},
                                       {"REPLICATION", "# Replication\r\nrole", "master"}};
    struct buf text = {0};
    buf_append_text(&text, "txt:");
    const size_t empty = buf_size(&text);
    for (size_t i = 0; i < sizeof sections / sizeof sections[0]; i++) {
        bool is_wanted = count == 1;
        for (size_t j = 1; j < count; j++) {
            is_wanted |= bytes_equal_word(args[j], sections[i][0]) ||
                         bytes_equal_word(args[j], "DEFAULT") || bytes_equal_word(args[j], "ALL") ||
                         bytes_equal_word(args[j], "EVERYTHING");
        }
        if (is_wanted) {
            buf_append_text(&text, buf_size(&text) > empty ? "\r\n" : "");
            buf_append_format(&text, "%s:%s\r\n", sections[i][1], sections[i][2]);
        }
    }
    if (buf_size(&text) > empty) {
        reply_verbatim(&calls->reply, buf_bytes(&text));
    } else {
        (void)refuse_call(calls, "INFO in a script has only the sections server and replication");
    }
    buf_deinit(&text);
}

static void select_database(struct calls *calls, struct bytes text)
{
    int64_t number = 0;
    if (!parse_integer(text, &number, &calls->reply)) {
        return;
    }
    const struct cluster_keyspace *keyspace = calls->evaluation->host->keyspace;
    if (keyspace != NULL && number == keyspace->number) {
        reply_status(&calls->reply, "OK");
    } else if (number < 0 || number > 15) {
        (void)refuse_call(calls, "DB index is out of range");
    } else {
        (void)refuse_call(calls, "a script cannot SELECT another database");
    }
}

/* Asks the node about subscriptions. Returns false, with no reply, if the node does not know the
 * cluster's subscriptions. */
static bool ask_audience(struct calls *calls,
                         enum command_id id,
                         const struct bytes *args,
                         size_t count)
{
    const struct evaluation_host *host = calls->evaluation->host;
    struct buf question = {0};
    buf_append_uint(&question, AUDIENCE_QUESTION_TAG, 1);
    buf_append_uint(&question, id, 2);
    trace_append(&question, args, count);
    if (host->ask_audience != NULL) {
        host->ask_audience(host->context, buf_bytes(&question), &calls->reply);
    }
    buf_deinit(&question);
    calls->steps += buf_size(&calls->reply);
    return buf_size(&calls->reply) > 0;
}

/* Serves the commands that have no operation in the state machine. */
static void serve_here(struct calls *calls, enum command_id id, struct bytes *args, size_t count)
{
    if (id == CMD_TIME) {
        (void)calls_operate(calls, &(struct request){.op = OP_TIME}, &calls->reply);
    } else if (id == CMD_INFO) {
        reply_info(calls, args, count);
    } else if (id == CMD_SELECT) {
        select_database(calls, args[1]);
    } else if (id == CMD_KEYS) {
        calls_list_keys(calls, args[1]);
    } else if (id == CMD_RANDOMKEY) {
        calls_random_key(calls);
    } else if (id == CMD_DBSIZE) {
        calls_count_keys(calls);
    } else if (is_about_subscriptions(id)) {
        if (!ask_audience(calls, id, args + 2, count - 2)) {
            (void)refuse_call(calls, "this node does not know the subscriptions");
        }
    } else if (count == 1) {
        reply_status(&calls->reply, "PONG");
    } else if (count == 2) {
        reply_bulk(&calls->reply, args[1]);
    } else {
        (void)refuse_call(calls, "wrong number of arguments for 'ping' command");
    }
}

/* Keeps the message of a PUBLISH. It leaves with the script's reply, so its receivers are counted
 * beforehand. */
static void keep_publication(struct calls *calls, const struct parse *parse)
{
    if (buf_size(&calls->reply) == 0 || buf_bytes(&calls->reply).data[0] != REPLY_PUBLICATION) {
        return;
    }
    const struct bytes channel = parse->args[1];
    buf_append(&calls->publications, buf_bytes(&calls->reply));
    calls->publication_count++;
    calls->steps += buf_size(&calls->reply);
    buf_clear(&calls->reply);
    if (!ask_audience(calls, parse->command->id, &channel, 1)) {
        reply_integer(&calls->reply, 0);
    }
}

/* Whether this shard may run the command now. If not, puts the reason into calls->reply. */
static bool is_admitted(struct calls *calls, const struct request *command)
{
    struct evaluation *evaluation = calls->evaluation;
    const struct evaluation_host *host = evaluation->host;
    struct request at_level = *command;
    at_level.level = calls->level;
    const bool may_span = host->is_in_shard != NULL;
    const bool is_here =
        (!may_span || (!request_reaches_all_keys(command) &&
                       request_all_keys(command, NULL, 0, host->is_in_shard, host->context))) &&
        machine_has_keys(evaluation->machine, command, &calls->reply);
    if (is_here) {
        evaluation->is_turned_away = !machine_admits(evaluation->machine, &at_level, &calls->reply);
        return !evaluation->is_turned_away;
    }
    buf_clear(&calls->reply);
    evaluation->is_turned_away = may_span;
    if (may_span) {
        reply_redirect(&calls->reply, (struct reply_redirect){.cause = REDIRECT_SPANS});
    } else {
        reply_error(&calls->reply, "CROSSSLOT",
                    "a key of the script is being moved to another shard; nothing was done");
    }
    return false;
}

/* Returns false if the script must end. */
static bool execute_command(struct calls *calls, struct parse *parse)
{
    const enum command_id id = parse->command->id;
    struct evaluation *evaluation = calls->evaluation;
    if (walks_keys(id) && !calls_see_all_keys(calls)) {
        return false;
    }
    if (is_served_here(parse->command) && id != CMD_SCAN) {
        serve_here(calls, id, parse->args, parse->arg_count);
        return calls->err == Q_OK;
    }
    parse->may_read_any_key =
        (id == CMD_SORT || id == CMD_SORT_RO) &&
        script_may_read_any_key(calls->script, parse->command, parse->args, parse->arg_count);
    if (id == CMD_FLUSHALL) {
        parse->command = &command_rows[CMD_FLUSHDB]; /* There is no other database. */
    }
    if (!command_parse(parse) || !value_fits(calls, parse->value_size)) {
        parse->adapt = NULL;
        return true;
    }
    if (!is_admitted(calls, parse->request)) {
        return false;
    }
    if (id == CMD_SCAN) {
        calls_scan(calls, parse->request);
        return calls->err == Q_OK;
    }
    const bool goes_on = evaluation->machine->engine->trial == NULL
                             ? calls_operate(calls, parse->request, &calls->reply)
                             : calls_operate_on_trial(calls, parse);
    keep_publication(calls, parse);
    return goes_on;
}

static void trace_call(struct calls *calls, const struct bytes *args, size_t arg_count)
{
    if ((calls->script->a & SCRIPT_TRACES_CALLS) == 0 || calls->traced_bytes > TRACE_BYTES_MAX) {
        return;
    }
    const size_t before = buf_size(&calls->trace);
    trace_append(&calls->trace, args, arg_count);
    calls->traced_bytes += buf_size(&calls->trace) - before;
    if (calls->traced_bytes > TRACE_BYTES_MAX) {
        const struct bytes note = bytes_of_text("(the remaining calls are not shown)");
        buf_chop_to(&calls->trace, before);
        trace_append(&calls->trace, &note, 1);
    }
}

static const struct command *find_command(const struct bytes *args, size_t arg_count)
{
    const struct command *command = commands_find_line(args, arg_count);
    const struct command *sub = command != NULL && command->id == CMD_PUBSUB && arg_count > 1
                                    ? commands_find_sub(command, args[1])
                                    : NULL;
    return sub != NULL ? sub : command;
}

static uint64_t steps_so_far(const struct machine *machine)
{
    return WORK_STEPS * machine->work_steps + READ_ROW_STEPS * machine->rows_read +
           WRITE_ROW_STEPS * machine->overlay.operation_count;
}

struct script_reply calls_run(void *context, struct bytes *args, size_t arg_count)
{
    struct calls *calls = context;
    const struct machine *machine = calls->evaluation->machine;
    const struct command *command = find_command(args, arg_count);
    const uint64_t before = steps_so_far(machine);
    struct request request = {0};
    struct parse parse = {.command = command,
                          .args = args,
                          .arg_count = arg_count,
                          .seed = prng_next(&calls->random),
                          .request = &request,
                          .error = &calls->reply,
                          .keyspace = calls->evaluation->host->keyspace,
                          .is_run_at_once = true,
                          .cluster_version = calls->evaluation->host->cluster_version,
                          .bitmap_size_max = calls->evaluation->host->bitmap_size_max,
                          .may_cross_shards = calls->evaluation->host->has_several_shards &&
                                              calls->evaluation->host->are_together == NULL,
                          .value_size_max = calls->evaluation->host->value_size_max};
    buf_clear(&calls->reply);
    calls->steps = calls->script->args[SCRIPT_ARG_COMMANDS].size / 8;
    const bool is_valid = is_callable(calls, command, arg_count) &&
                          is_permitted(calls, command, args, arg_count) &&
                          arguments_fit(calls, command, args, arg_count);
    if (is_valid) {
        trace_call(calls, args, arg_count);
    }
    const bool ends_script = is_valid && !execute_command(calls, &parse);
    const bool may_go_on =
        !ends_script && (buf_size(&calls->publications) == 0 || calls_await_memory(calls));
    return (struct script_reply){.reply = buf_bytes(&calls->reply),
                                 .adapt = parse.adapt,
                                 .steps = calls->steps + steps_so_far(machine) - before,
                                 .ends_script = !may_go_on};
}

struct script_reply calls_check(void *context, struct bytes *args, size_t arg_count)
{
    struct calls *calls = context;
    const struct command *command = find_command(args, arg_count);
    buf_clear(&calls->reply);
    if (command == NULL) {
        (void)refuse_call(calls, "Invalid command passed to redis.acl_check_cmd()");
    } else if (!command_arity_fits(command, arg_count)) {
        (void)refuse_call(calls, "Wrong number of args for redis.acl_check_cmd()");
    } else {
        reply_integer(&calls->reply,
                      script_rights_refusal(calls->script, command, args, arg_count) == NULL);
    }
    return (struct script_reply){.reply = buf_bytes(&calls->reply)};
}
