#include "db/script/evaluate.h"

#include "base/check.h"
#include "base/err.h"
#include "db/collection/rows.h"
#include "db/machine/contention.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/machine/prefetch.h"
#include "db/machine/transaction_work.h"
#include "db/machine/trial.h"
#include "db/parse.h"
#include "db/pubsub/logged_messages.h"
#include "db/pubsub/publication.h"
#include "db/script/calls.h"
#include "db/script/computed.h"
#include "db/transaction.h"
#include "db/types/encodings.h"
#include "db/types/stream/watch.h"
#include "db/types/work.h"

static bool is_script(size_t op)
{
    return op == OP_SCRIPT || op == OP_SCRIPT_RO;
}

static bool walks_keys(enum op op)
{
    return op >= OP_QUEUED_DBSIZE && op <= OP_QUEUED_SCAN;
}

void evaluation_deinit(struct evaluation *evaluation)
{
    buf_deinit(&evaluation->reply);
    buf_deinit(&evaluation->writes);
}

bool request_script_name(const struct request *script,
                         struct script_sha *out_sha,
                         struct bytes *out_function)
{
    struct reader r = reader_of(script->args[SCRIPT_ARG_SHA]);
    if (!script_sha_read(read_bytes(&r, SCRIPT_SHA_SIZE), out_sha)) {
        return false;
    }
    *out_function = read_bytes(&r, reader_left(&r));
    return true;
}

static bool has_script(const struct request *request, bool or_key_walk)
{
    for (size_t i = 0; request->op == OP_EXEC && i < transaction_command_count(request); i++) {
        const enum op op = request_peek_op(transaction_command(request, i));
        if (is_script(op) || (or_key_walk && walks_keys(op))) {
            return true;
        }
    }
    return is_script(request->op);
}

bool request_has_script(const struct request *request)
{
    return has_script(request, true);
}

bool request_runs_lua(const struct request *request)
{
    return has_script(request, false);
}

bool request_needs_evaluation(const struct request *request)
{
    return request_watches_absent_keys(request) || request_has_script(request);
}

/* ---- one script ---- */

static bool read_key_count(struct bytes text, size_t left, size_t *out_count, struct buf *error)
{
    int64_t count = 0;
    if (!parse_integer(text, &count, error)) {
        return false;
    }
    if (count > (int64_t)left) {
        return parse_refuse(error, "Number of keys can't be greater than number of args");
    }
    if (count < 0) {
        return parse_refuse(error, "Number of keys can't be negative");
    }
    *out_count = (size_t)count;
    return true;
}

/* The front end adds what only it knows to the request: front/resp/scripts/scripts.h. */
bool parse_eval(struct parse *parse)
{
    size_t count = 0;
    return read_key_count(parse->args[2], parse->arg_count - 3, &count, parse->error);
}

bool parse_fcall(struct parse *parse)
{
    int64_t count = 0;
    return bytes_to_int64(parse->args[2], &count)
               ? parse_eval(parse)
               : parse_refuse(parse->error, "Bad number of keys provided");
}

static void log_line(void *context, int level, struct bytes text)
{
    const struct calls *calls = context;
    const struct evaluation_host *host = calls->evaluation->host;
    if (!trial_has_missed(calls->evaluation->machine->engine)) {
        host->log(host->context, level, text);
    }
}

/* A library counts as a script with a shebang that has the flags of the called function. */
static bool read_library(const struct request *script,
                         struct bytes text,
                         struct script_source *out_source,
                         struct buf *error)
{
    struct library_source library;
    if (!library_source_read(text, &library, error)) {
        return false;
    }
    *out_source = (struct script_source){.code = library.code,
                                         .has_shebang = true,
                                         .allows_oom = (script->a & SCRIPT_ALLOWS_OOM) != 0,
                                         .is_read_only = (script->a & SCRIPT_NO_WRITES) != 0};
    return true;
}

/* Fills in `run` from the script's request. Returns false after appending an error. */
static bool describe_run(struct calls *calls, struct script_run *run, struct buf *error)
{
    const struct request *script = calls->script;
    struct script_source source;
    run->args = script->args + SCRIPT_ARG_KEYS;
    run->arg_count = script->arg_count - SCRIPT_ARG_KEYS;
    if (!request_script_name(script, &run->sha, &run->function)) {
        return parse_refuse(error, "this request is malformed; nothing was done");
    }
    const bool is_function = run->function.size > 0;
    run->kind = is_function ? SCRIPT_CALLS_FUNCTION : SCRIPT_RUNS_CODE;
    const struct evaluation_host *host = calls->evaluation->host;
    struct bytes text = script->args[SCRIPT_ARG_BODY];
    if ((script->a & SCRIPT_BY_HASH) != 0 && !host->find_text(host->context, &run->sha, &text)) {
        if (is_function) {
            return parse_refuse(error, "Function not found");
        }
        reply_error(error, "NOSCRIPT", "No matching script. Please use EVAL.");
        return false;
    }
    if (!read_key_count(script->args[SCRIPT_ARG_KEY_COUNT], run->arg_count, &run->key_count,
                        error) ||
        !(is_function ? read_library(script, text, &source, error)
                      : script_source_read(text, &source, error))) {
        return false;
    }
    if (script->op == OP_SCRIPT_RO && source.has_shebang && !source.is_read_only) {
        return parse_refuse(error, "Can not execute a script with write flag using *_ro command.");
    }
    run->code = source.code;
    calls->is_read_only = script->op == OP_SCRIPT_RO || source.is_read_only;
    calls->is_out_of_memory =
        ((script->a & SCRIPT_OUT_OF_MEMORY) != 0 || host->is_out_of_memory) && !source.allows_oom;
    if (calls->is_out_of_memory && source.has_shebang && !calls->is_read_only) {
        reply_error(error, "OOM", OUT_OF_MEMORY_TEXT);
        return false;
    }
    return true;
}

static void publish_trace(struct calls *calls)
{
    struct buf encoded = {0};
    publication_encode(&(struct publication){.is_trace = true, .message = buf_bytes(&calls->trace)},
                       &encoded);
    reply_write(&calls->publications,
                (struct reply_item){.kind = REPLY_PUBLICATION, .bytes = buf_bytes(&encoded)});
    calls->publication_count++;
    buf_clear(&calls->trace);
    buf_deinit(&encoded);
}

/* Puts the messages that the script has published before its reply, which starts at `start`. */
static void add_publications(struct calls *calls, size_t start, struct buf *reply)
{
    const struct bytes all = buf_bytes(reply);
    buf_append(&calls->publications, bytes_of(all.data + start, all.size - start));
    buf_chop_to(reply, start);
    reply_write(reply, (struct reply_item){.kind = REPLY_PUBLISHING,
                                           .integer = (int64_t)calls->publication_count});
    buf_append(reply, buf_bytes(&calls->publications));
    buf_clear(&calls->publications);
    calls->publication_count = 0;
}

static bool run_on_trial(struct calls *calls, const struct script_run *run, struct buf *reply)
{
    const struct engine *engine = calls->evaluation->machine->engine;
    const size_t start = buf_size(reply);
    if (trial_has_missed(engine)) {
        calls_limit_trial(calls);
    }
    const bool is_kept = sandbox_run(calls->evaluation->sandbox, run, reply);
    engine->trial->has_script_failed |= is_kept && buf_bytes(reply).data[start] == REPLY_ERROR;
    return is_kept;
}

/* Runs one script. Returns false if the request must end with nothing written. */
static bool run_script(struct calls *calls, const struct request *script, struct buf *reply)
{
    struct evaluation *evaluation = calls->evaluation;
    const struct script_host host = {calls_run, calls_check, log_line, calls};
    struct script_run run = {.seed = (uint64_t)script->b,
                             .has_legacy_numbers = evaluation->host->has_legacy_numbers,
                             .memory_max = calls_memory_max(calls),
                             .host = &host,
                             .usage = &evaluation->usage};
    const size_t start = buf_size(reply);
    calls->script = script;
    prng_init(&calls->random, ~run.seed);
    if (!describe_run(calls, &run, reply)) {
        return true;
    }
    if (!(evaluation->machine->engine->trial == NULL ? sandbox_run(evaluation->sandbox, &run, reply)
                                                     : run_on_trial(calls, &run, reply))) {
        return false;
    }
    if (buf_size(&calls->trace) > 0) {
        publish_trace(calls);
    }
    if (calls->publication_count > 0) {
        add_publications(calls, start, reply);
    }
    return true;
}

/* ---- a transaction ---- */

/* Prefetches the watched keys from index `first` on. Does nothing if only a few are left. */
static void prefetch_watched(const struct machine *machine,
                             const struct request *exec,
                             size_t first)
{
    if (first + PREFETCH_REQUESTS_MAX > (size_t)exec->a) {
        return;
    }
    struct placed_key keys[PREFETCH_REQUESTS_MAX];
    for (size_t i = 0; i < PREFETCH_REQUESTS_MAX; i++) {
        keys[i] = (struct placed_key){.key = transaction_watched(exec, first + i).key};
    }
    machine_prefetch(machine, keys, PREFETCH_REQUESTS_MAX);
}

static bool watches_hold(struct calls *calls, const struct request *exec)
{
    const struct evaluation_host *host = calls->evaluation->host;
    for (size_t i = 0; i < (size_t)exec->a; i++) {
        if (i % PREFETCH_REQUESTS_MAX == 0) {
            prefetch_watched(calls->evaluation->machine, exec, i);
        }
        const struct watched watched = transaction_watched(exec, i);
        const bool was_absent = version_is_absent_since(watched.version);
        struct value value;
        calls->err = value_read(calls->evaluation->machine, watched.key, &value);
        if (calls->err != Q_OK) {
            return false;
        }
        const bool holds =
            value_fits_watch(&value, was_absent ? VERSION_NONE : (int64_t)watched.version);
        value_release(calls->evaluation->machine, &value);
        if (!holds) {
            machine_note_conflict(calls->evaluation->machine, watched.key);
            return false;
        }
    }
    return host->has_watch_failed == NULL || !host->has_watch_failed(host->context, exec);
}

static bool run_queued(struct calls *calls, const struct request *command, struct buf *reply)
{
    if (walks_keys(command->op)) {
        return calls_walk_keys(calls, command, reply);
    }
    return (is_script(command->op) ? run_script : calls_operate)(calls, command, reply);
}

/* Returns false if the request must end with nothing written; any one command can cause that. */
static bool run_transaction(struct calls *calls, const struct request *exec, struct buf *reply)
{
    struct machine *machine = calls->evaluation->machine;
    machine->slowest = (struct slowest_command){0};
    if (!watches_hold(calls, exec)) {
        reply_nil(reply);
        return calls->err == Q_OK;
    }
    const size_t count = transaction_command_count(exec);
    const uint64_t work_before = machine->work_steps;
    const struct script_usage *usage = &calls->evaluation->usage;
    reply_array(reply, count);
    for (size_t i = 0; i < count && buf_size(reply) <= REQUEST_SIZE_MAX; i++) {
        struct request command;
        const int err = request_decode_inner(transaction_command(exec, i), &command,
                                             machine->args + exec->arg_count,
                                             REQUEST_ARGS_MAX - exec->arg_count);
        Q_CHECK(err == Q_OK); /* request_decode has validated it. */
        const size_t start = buf_size(reply);
        if (machine->work_steps - work_before > work_steps_max(machine)) {
            buf_clear(reply);
            reply_error(reply, "TOOBIG", "the transaction would take too long; nothing was done");
            return false;
        }
        const int64_t work = transaction_work(machine, reply, usage->steps);
        const bool goes_on = run_queued(calls, &command, reply);
        slowest_command_note(&machine->slowest, i,
                             transaction_work(machine, reply, usage->steps) - work);
        if (!goes_on && !trial_looks_ahead(machine->engine, calls->err)) {
            buf_trim(reply, start);
            return false;
        }
    }
    return true;
}

/* ---- requests ---- */

static struct calls calls_of(struct evaluation *evaluation, const struct request *request)
{
    const bool is_keyless_script =
        request->op != OP_EXEC &&
        bytes_equal(request->args[SCRIPT_ARG_KEY_COUNT], bytes_of("0", 1));
    return (struct calls){.evaluation = evaluation,
                          .home_key = request_first_key(request),
                          .has_home = !is_keyless_script};
}

static bool await_slice(void *context)
{
    struct evaluation *evaluation = context;
    return sandbox_await_slice(evaluation->sandbox, &evaluation->usage);
}

void evaluation_begin_slices(struct evaluation *evaluation, struct slice_plan *plan)
{
    const struct script_slice *slice = evaluation->usage.slice;
    if (slice != NULL && slice->commands != NULL) {
        const bool is_first_try = slice->extend == NULL;
        *plan = *slice->commands;
        plan->ms = is_first_try ? SCRIPT_FIRST_SLICE_MS : LATER_SLICE_MS;
        plan->extend = await_slice;
        plan->context = evaluation;
        slice_begin(&evaluation->machine->slice, plan);
        /* Unlike a command's first try, a script's has an `extend`. */
        evaluation->machine->slice.has_grace = is_first_try;
    }
}

static bool run_in_slices(struct calls *calls, const struct request *request, struct buf *reply)
{
    struct machine *machine = calls->evaluation->machine;
    struct slice_plan plan;
    evaluation_begin_slices(calls->evaluation, &plan);
    const bool is_kept =
        (request->op == OP_EXEC ? run_transaction : run_script)(calls, request, reply);
    if (!slice_end(&machine->slice)) {
        return is_kept;
    }
    calls->err = Q_OK;
    buf_clear(reply);
    reply_error(reply, "ERR", SCRIPT_KILLED_TEXT);
    return false;
}

/* Returns false if nothing is to be kept. A shard that turns the request away says so in
 * `reply`. */
static bool run_request(struct calls *calls, const struct request *request, struct buf *reply)
{
    struct evaluation *evaluation = calls->evaluation;
    calls->level = request->level;
    calls->request_size = calls_memory_max(calls) != 0 ? request_encoded_size(request) : 0;
    evaluation->is_turned_away = !machine_admits(evaluation->machine, request, reply);
    if (evaluation->is_turned_away) {
        return false;
    }
    const bool is_kept = run_in_slices(calls, request, reply);
    if (evaluation->is_turned_away) {
        buf_clear(reply);
        buf_append(reply, buf_bytes(&calls->reply));
    }
    return is_kept;
}

int evaluate_in_place(struct evaluation *evaluation,
                      const struct request *request,
                      struct buf *reply)
{
    struct machine *machine = evaluation->machine;
    const struct shard_meta meta = machine->meta;
    struct calls calls = calls_of(evaluation, request);
    effects_clear(&evaluation->writes);
    if (!run_request(&calls, request, reply)) {
        machine->meta = meta;
        overlay_rewind(&machine->overlay, 0);
        if (machine->notifications != NULL) {
            (void)notifications_take(machine); /* Drops the events of the undone writes. */
        }
    }
    calls_deinit(&calls);
    return calls.err;
}

/* What the entry will do besides its writes (purging keys, recording ids) is not visible to
 * commands, so it is left out here. */
int evaluate_write(struct evaluation *evaluation,
                   const struct request *request,
                   hlc_time stamp,
                   struct request *out_entry)
{
    struct machine *machine = evaluation->machine;
    struct buf *reply = &evaluation->reply;
    const struct shard_meta meta = machine->meta;
    Q_CHECK(machine->overlay.operation_count == 0 && stamp > meta.shard_time);
    struct calls calls = calls_of(evaluation, request);
    const bool does_only_this =
        meta.layout.is_on && request->request_id.size == 0 && !expiry_is_due(machine, stamp);
    machine->meta.applied_index++;
    machine->meta.applied_term = evaluation->host->term;
    machine->meta.shard_time = stamp;
    machine->entry_hlc = stamp;
    machine->entry_start = 0;
    machine->follows_version_3 = request->follows_version_3;
    machine->follows_version_4 = request->follows_version_4;
    machine->meta.layout.is_on = true; /* The entry will switch the layout on too. */
    effects_clear(&evaluation->writes);
    machine->has_met_overdue = false;
    computed_begin(machine);
    bool is_kept = run_request(&calls, request, reply);
    if (buf_size(reply) + buf_size(&evaluation->writes) > REQUEST_SIZE_MAX && is_kept) {
        is_kept = false;
        buf_clear(reply);
        reply_error(reply, "TOOBIG", "the writes and the reply exceed 32 MiB; nothing was done");
    }
    is_kept = is_kept && calls_fit_memory(&calls, buf_size(reply), reply, 0);
    if (!is_kept) {
        effects_clear(&evaluation->writes);
    }
    computed_end(machine, is_kept && does_only_this && calls.err == Q_OK);
    machine->meta = meta;
    machine->failure = Q_OK;
    overlay_clear(&machine->overlay);
    calls_deinit(&calls);
    evaluation->entry_args[EFFECTS_KEY] = calls.home_key;
    evaluation->entry_args[EFFECTS_REPLY] = buf_bytes(reply);
    evaluation->entry_args[EFFECTS_WRITES] = buf_bytes(&evaluation->writes);
    *out_entry = *request;
    out_entry->op = OP_EFFECTS;
    out_entry->flags |= meta.layout.is_on ? 0 : REQUEST_USE_TREES;
    out_entry->a = (int64_t)meta.applied_index + 1;
    out_entry->b = (int64_t)stamp;
    out_entry->args = evaluation->entry_args;
    out_entry->arg_count = EFFECTS_ARG_COUNT;
    evaluation->lacks_effect = effects_are_empty(&evaluation->writes) && meta.layout.is_on &&
                               !machine->has_met_overdue && !evaluation->is_turned_away &&
                               !evaluation->usage.is_interrupted &&
                               !request_has_message_record(out_entry, stamp, buf_bytes(reply));
    return calls.err;
}

int evaluate_read(struct evaluation *evaluation,
                  const struct request *request,
                  uint64_t now_ms,
                  uint64_t *out_due_ms)
{
    struct machine *machine = evaluation->machine;
    Q_CHECK(machine->overlay.operation_count == 0 && request->op == OP_SCRIPT_RO);
    struct calls calls = calls_of(evaluation, request);
    machine->follows_version_3 = request->follows_version_3;
    machine->follows_version_4 = request->follows_version_4;
    machine->read_now_ms = now_ms;
    machine->read_due_ms = 0;
    (void)run_request(&calls, request, &evaluation->reply); /* A read has nothing to undo. */
    *out_due_ms = machine->read_due_ms;
    machine->read_now_ms = 0;
    machine->read_due_ms = 0;
    machine->met_hlc = 0;
    machine->failure = Q_OK;
    calls_deinit(&calls);
    if (calls.err != Q_OK) {
        buf_clear(&evaluation->reply);
        reply_error(&evaluation->reply, "ERR", "storage: %s", err_text(calls.err));
    }
    return calls.err;
}
