#include "front/resp/scripts/scripts.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/script/cache.h"
#include "db/script/evaluate.h"
#include "db/script/registry.h"
#include "front/acl/directory.h"
#include "front/memory_limit.h"
#include "front/resp/handlers.h"
#include "front/resp/observe.h"
#include "front/resp/options.h"
#include "front/resp/scripts/script_caches.h"
#include "front/resp/session.h"

/* After a call has asked the registry, later calls trust the cache for this long. */
#define TRUST_MS 250
/* How much longer the cache is trusted when the registry did not answer. */
#define TRUST_IN_OUTAGE_MS 5000
/* A script whose text is known runs even if the registry does not answer within this time. */
#define OPTIONAL_TIMEOUT_MS 1000

#define FEW_ARGS_MAX 16

/* The state of the script command that is being served. */
struct script_call {
    struct resp_session *resp;
    struct buf answer;
    struct script_sha sha;
    struct bytes body; /* Borrowed from the command, the cache or the answer. */
    bool has_body;
    bool has_asked;
    bool is_waiting;
    bool only_checks; /* The request only checks the registry's generation. */
    uint64_t asked_ms;
    struct buf function; /* For FCALL of an existing function: the request's SCRIPT_ARG_SHA. */
    uint8_t function_flags;
    struct buf many_args;
    /* The remaining fields are large, so they are not initialised until they are used. */
    /* The request's arguments, unless they need `many_args`. */
    struct bytes few_args[FEW_ARGS_MAX];
    struct node_request question;
};

static bool command_runs_script(const struct command *command)
{
    return command->op == OP_SCRIPT || command->op == OP_SCRIPT_RO;
}

static bool names_sha(const struct command *command)
{
    return command->id == CMD_EVALSHA || command->id == CMD_EVALSHA_RO;
}

static bool names_function(const struct command *command)
{
    return command->id == CMD_FCALL || command->id == CMD_FCALL_RO;
}

/* Returns the SHA-1 of a script. Tries the recent scripts first, because comparing the text with a
 * cached one is many times faster than hashing it. */
static struct script_sha sha_of_text(struct front *front, struct bytes text)
{
    struct front_scripts *scripts = script_caches_of(front);
    struct script_sha *recent = &scripts->recent[hash_bytes(text) % RECENT_SCRIPT_COUNT];
    struct bytes cached;
    if (!script_cache_get(&scripts->bodies, recent, &cached) || !bytes_equal(cached, text)) {
        *recent = script_sha_of(text);
    }
    return *recent;
}

/* ---- asking the registry ---- */

/* Reads the generation from the registry's answer and leaves `r` at the next item. Returns false if
 * the answer is an error. */
static bool read_answer(const struct script_call *script,
                        struct reader *r,
                        uint64_t *out_generation)
{
    struct reply_item item;
    *r = reader_of(buf_bytes(&script->answer));
    if (!reply_read(r, &item) || item.kind != REPLY_ARRAY || !reply_read(r, &item)) {
        return false;
    }
    *out_generation = (uint64_t)item.integer;
    return true;
}

static void on_answer(struct node_request *question, struct bytes reply)
{
    struct script_call *script = question->owner;
    struct front_scripts *scripts = script_caches_of(script->resp->session->front);
    struct reader r;
    uint64_t generation = 0;
    script->is_waiting = false;
    buf_append(&script->answer, reply);
    if (!read_answer(script, &r, &generation)) {
        scripts->trusted_until_ms += script->only_checks ? TRUST_IN_OUTAGE_MS : 0;
    } else if (generation != scripts->generation) {
        script_cache_clear(&scripts->bodies);
        scripts->generation = generation;
    }
    session_wake(script->resp->session);
}

static void submit_request(struct script_call *script, struct request request, uint32_t timeout_ms)
{
    struct front *front = script->resp->session->front;
    script->has_asked = true;
    script->is_waiting = true;
    script->only_checks = request.op == OP_SCRIPT_FETCH && request.arg_count == 0;
    buf_clear(&script->answer);
    script->question = (struct node_request){
        .request = request, .timeout_ms = timeout_ms, .done = on_answer, .owner = script};
    if (script_caches_of(front)->trusted_until_ms < front_now_ms(front) + TRUST_MS) {
        script_caches_of(front)->trusted_until_ms = front_now_ms(front) + TRUST_MS;
    }
    router_submit(front->node->router, &script->question);
}

static void store(struct script_call *script, struct bytes body, enum script_queue queue)
{
    const struct bytes args[] = {script_sha_bytes(&script->sha), body};
    submit_request(
        script, (struct request){.op = OP_SCRIPT_STORE, .a = queue, .args = args, .arg_count = 2},
        queue == SCRIPT_QUEUE_EVALUATED ? OPTIONAL_TIMEOUT_MS : 0);
}

/* Caches the script that the registry has just confirmed, unless the registry has been flushed
 * since. */
static void cache_script(const struct script_call *script)
{
    struct front_scripts *scripts = script_caches_of(script->resp->session->front);
    struct reader r;
    uint64_t generation = 0;
    if (script->has_body && read_answer(script, &r, &generation) &&
        generation == scripts->generation) {
        script_cache_put(&scripts->bodies, &script->sha, script->body);
    }
}

/* Sends the next request to the registry, if the command needs another one. */
static void ask_for_script(struct script_call *script, const struct call *call)
{
    struct front *front = call->resp->session->front;
    struct front_scripts *scripts = script_caches_of(front);
    const struct bytes sha = script_sha_bytes(&script->sha);
    struct bytes cached;
    if (script_cache_get(&scripts->bodies, &script->sha, &cached)) {
        if (!script->has_asked && front_now_ms(front) >= scripts->trusted_until_ms) {
            submit_request(script, (struct request){.op = OP_SCRIPT_FETCH}, TRUST_MS);
        }
    } else if (script->has_asked && !script->only_checks) {
        return;
    } else if (names_sha(call->command)) {
        submit_request(script,
                       (struct request){.op = OP_SCRIPT_FETCH, .args = &sha, .arg_count = 1}, 0);
    } else {
        store(script, call->args[1], SCRIPT_QUEUE_EVALUATED);
    }
}

static void find_body(struct script_call *script, const struct call *call)
{
    struct reader r;
    struct reply_item item;
    uint64_t generation = 0;
    script->has_body = true;
    if (!names_sha(call->command)) {
        script->body = call->args[1];
    } else if (read_answer(script, &r, &generation) && reply_read(&r, &item)) {
        script->has_body = item.kind == REPLY_BULK;
        script->body = item.bytes;
    } else {
        script->has_body = script_cache_get(&script_caches_of(call->resp->session->front)->bodies,
                                            &script->sha, &script->body);
    }
    cache_script(script);
}

/* ---- finding a function ---- */

static void on_catalog(struct node_request *question, struct bytes reply)
{
    struct script_call *script = question->owner;
    struct function_cache *cache = &script_caches_of(script->resp->session->front)->functions;
    script->is_waiting = false;
    function_cache_answer(cache, &question->request, script->asked_ms, reply);
    const bool may_use_old = question->request.level == LEVEL_LOCAL && cache->generation != 0;
    if (reply_error_text(reply).size > 0 && !may_use_old) {
        buf_append(&script->answer, reply);
    }
    session_wake(script->resp->session);
}

/* Whether the command is an FCALL_RO at level local. Errors in the options are reported later, when
 * the request is prepared. */
static bool is_local_read(const struct call *call)
{
    struct buf ignored = {0};
    struct call trial = *call;
    trial.out = &ignored;
    trial.request = (struct request){.op = call->command->op};
    const bool is_local = call->command->id == CMD_FCALL_RO && call_find_keyspace(&trial) &&
                          resp_options_take(&trial, resp_options_default_level(&trial)) &&
                          trial.request.level == LEVEL_LOCAL;
    buf_deinit(&ignored);
    return is_local;
}

/* Looks up the function of an FCALL. Returns true while the command must wait for the registry. */
static bool find_function(struct script_call *script, const struct call *call)
{
    struct front *front = call->resp->session->front;
    struct function_cache *cache = &script_caches_of(front)->functions;
    if (!script->has_asked) {
        script->has_asked = true;
        script->asked_ms = front_now_ms(front);
        const bool is_leased = function_cache_is_fresh(cache, false, script->asked_ms);
        const bool is_local = !is_leased && is_local_read(call);
        if (!is_leased && !function_cache_is_fresh(cache, is_local, script->asked_ms)) {
            script->is_waiting = true;
            script->question = (struct node_request){
                .request = function_cache_ask(cache, is_local, script->asked_ms),
                .timeout_ms = is_local && cache->generation != 0 ? TRUST_MS : 0,
                .done = on_catalog,
                .owner = script};
            router_submit(front->node->router, &script->question);
        }
    }
    const struct function_entry *entry = function_index_find(&cache->index, call->args[1]);
    if (!script->is_waiting && !script->has_body && buf_size(&script->answer) == 0 &&
        entry != NULL) {
        script->has_body = true;
        script->function_flags = entry->flags;
        buf_append(&script->function, entry->sha);
        buf_append(&script->function, entry->name);
    }
    return script->is_waiting;
}

/* ---- holding a command ---- */

/* Returns the SCRIPT subcommand of the call. NULL for any other command, or a wrong number of
 * arguments. */
static const struct command *subcommand_of(const struct call *call)
{
    Q_CHECK(call->command != NULL);
    if (call->parent != NULL) {
        return call->parent->id == CMD_SCRIPT ? call->command : NULL;
    }
    const struct command *sub = call->command->id == CMD_SCRIPT && call->arg_count > 1
                                    ? commands_find_sub(call->command, call->args[1])
                                    : NULL;
    return sub != NULL && command_arity_fits(sub, call->arg_count) ? sub : NULL;
}

static bool is_flush_valid(const struct call *call)
{
    return call->arg_count == 2 ||
           (call->arg_count == 3 &&
            (bytes_equal_word(call->args[2], "SYNC") || bytes_equal_word(call->args[2], "ASYNC")));
}

static bool text_fits(const struct call *call, struct bytes text)
{
    return text.size <= call->resp->session->front->value_size_max;
}

static void ask_for_subcommand(struct script_call *script,
                               const struct call *call,
                               enum command_id id)
{
    if (id == CMD_SCRIPT_LOAD && text_fits(call, call->args[2])) {
        script->sha = script_sha_of(call->args[2]);
        store(script, call->args[2], SCRIPT_QUEUE_LOADED);
    } else if (id == CMD_SCRIPT_EXISTS) {
        submit_request(script,
                       (struct request){.op = OP_SCRIPT_FETCH,
                                        .a = SCRIPT_ONLY_EXISTS,
                                        .args = call->args + 2,
                                        .arg_count = call->arg_count - 2},
                       0);
    } else if (id == CMD_SCRIPT_FLUSH && is_flush_valid(call)) {
        submit_request(script, (struct request){.op = OP_SCRIPT_FLUSH}, 0);
    }
}

/* Starts or continues the registry lookup, and returns true while the command must wait. Either
 * `sub` is a subcommand of SCRIPT, or `runs` is true and the command runs a script. */
Q_NOINLINE static bool waits_for_script(struct call *call, const struct command *sub, bool runs)
{
    struct resp_session *resp = call->resp;
    const bool is_new = resp->script == NULL;
    if (is_new && names_function(call->command) && resp->in_flight > 0 && resp->run == RUN_ALONE) {
        return true; /* Inside MULTI, only this makes FCALL wait for an earlier FUNCTION LOAD. */
    }
    if (is_new) {
        resp->script = heap_alloc_raw(sizeof *resp->script);
        memset(resp->script, 0, offsetof(struct script_call, few_args));
        resp->script->resp = resp;
    }
    if (names_function(call->command)) {
        return find_function(resp->script, call);
    }
    if (is_new) {
        if (sub != NULL) {
            ask_for_subcommand(resp->script, call, sub->id);
        } else if (!names_sha(call->command)) {
            resp->script->sha = sha_of_text(resp->session->front, call->args[1]);
        } else if (!script_sha_read(call->args[1], &resp->script->sha)) {
            resp->script->has_asked = true; /* A malformed hash matches no script. */
        }
    }
    if (runs && !resp->script->is_waiting) {
        ask_for_script(resp->script, call);
    }
    /* A check of the generation may be answered at once, and empty the cache. */
    if (runs && !resp->script->is_waiting && resp->script->has_asked) {
        ask_for_script(resp->script, call);
    }
    if (runs && !resp->script->is_waiting) {
        find_body(resp->script, call);
    }
    return resp->script->is_waiting;
}

bool resp_scripts_hold(struct call *call)
{
    const struct command *sub = subcommand_of(call);
    const bool runs = command_runs_script(call->command) &&
                      command_arity_fits(call->command, call->arg_count) &&
                      text_fits(call, call->args[1]);
    return (sub != NULL || runs) && waits_for_script(call, sub, runs);
}

void resp_scripts_release(struct resp_session *resp)
{
    struct script_call *script = resp->script;
    if (script == NULL) {
        return;
    }
    if (script->is_waiting) {
        router_cancel(resp->session->front->node->router, &script->question);
    }
    buf_deinit(&script->answer);
    buf_deinit(&script->function);
    buf_deinit(&script->many_args);
    heap_free(script);
    resp->script = NULL;
}

size_t resp_scripts_cached(const struct front *front)
{
    return front->scripts != NULL ? front->scripts->bodies.count : 0;
}

size_t resp_scripts_cached_size(const struct front *front)
{
    return front->scripts != NULL ? front->scripts->bodies.bytes : 0;
}

/* ---- replies ---- */

static void reply_help(struct buf *out)
{
    const struct command *parent = &command_rows[CMD_SCRIPT];
    struct buf line = {0};
    reply_array(out, parent->subcommand_count);
    for (size_t i = 0; i < parent->subcommand_count; i++) {
        const struct command *sub = &parent->subcommands[i];
        buf_clear(&line);
        buf_append_format(&line, "SCRIPT %s %s: %s", sub->name, sub->arguments, sub->summary);
        reply_write(out, (struct reply_item){.kind = REPLY_STATUS, .bytes = buf_bytes(&line)});
    }
    buf_deinit(&line);
}

static void reply_subcommand(struct call *call, enum command_id id, struct buf *out)
{
    struct script_call *script = call->resp->script;
    struct reader r;
    uint64_t generation = 0;
    if (id == CMD_SCRIPT_HELP) {
        reply_help(out);
    } else if (id == CMD_SCRIPT_KILL) {
        /* Reached only inside MULTI, where SCRIPT KILL ends nothing, as in Redis. */
        reply_error(out, "NOTBUSY", "No scripts in execution right now.");
    } else if (id == CMD_SCRIPT_FLUSH && !is_flush_valid(call)) {
        reply_error(out, "ERR", "SCRIPT FLUSH only support SYNC|ASYNC option");
    } else if (!script->has_asked) {
        reply_error(out, "TOOBIG", "a script may have at most %llu bytes",
                    (unsigned long long)call->resp->session->front->value_size_max);
    } else if (!read_answer(script, &r, &generation)) {
        buf_append(out, buf_bytes(&script->answer));
    } else if (id == CMD_SCRIPT_LOAD) {
        script->body = call->args[2];
        script->has_body = true;
        cache_script(script);
        reply_bulk(out, script_sha_bytes(&script->sha));
    } else if (id == CMD_SCRIPT_EXISTS) {
        reply_array(out, call->arg_count - 2);
        buf_append(out, read_bytes(&r, reader_left(&r)));
    } else {
        struct revocation revocation = {0};
        revocation_begin(&revocation, call->resp->session->front);
        revocation_end(&revocation, call->resp->session->front);
        reply_status(out, "OK");
    }
}

bool resp_scripts_reply(struct call *call, struct buf *out)
{
    const struct script_call *script = call->resp->script;
    if (script == NULL) {
        return false;
    }
    const struct bytes answer = buf_bytes(&script->answer);
    const struct command *sub = subcommand_of(call);
    if (sub != NULL) {
        reply_subcommand(call, sub->id, out);
    } else if (script->has_body ? reply_is_error(answer, "ERR") && !script->only_checks
                                : reply_error_text(answer).size > 0) {
        buf_append(out, answer); /* A compile error, or the registry is unavailable. */
    } else if (!script->has_body && names_function(call->command)) {
        reply_error(out, "ERR", "Function not found");
    } else if (!script->has_body) {
        reply_error(out, "NOSCRIPT", "No matching script. Please use EVAL.");
    } else {
        return false;
    }
    return true;
}

/* Prints the reply if the front end can answer by itself. Returns false if the script has to be run
 * first. */
static bool print_own_reply(struct call *call)
{
    struct buf reply = {0};
    const bool has_reply = resp_scripts_reply(call, &reply);
    if (has_reply) {
        resp_print_reply(call->out, call->protocol, NULL, buf_bytes(&reply));
    }
    buf_deinit(&reply);
    return has_reply;
}

void answer_script(struct call *call)
{
    (void)print_own_reply(call); /* A subcommand always has a reply. */
}

/* ---- the request ---- */

/* Returns the SCRIPT_ flags for the request's field `a`. An EVALSHA at level local carries the
 * script text, because it must work without other nodes. */
static int64_t options_of(const struct call *call)
{
    struct front *front = call->resp->session->front;
    const int64_t common = (monitors_are_there(front) ? SCRIPT_TRACES_CALLS : 0) |
                           (memory_limit_is_reached(front) ? SCRIPT_OUT_OF_MEMORY : 0);
    if (names_function(call->command)) {
        const bool is_read_only = (call->resp->script->function_flags & FUNCTION_NO_WRITES) != 0;
        const bool allows_oom = (call->resp->script->function_flags & FUNCTION_ALLOWS_OOM) != 0;
        return SCRIPT_BY_HASH | common | (allows_oom ? SCRIPT_ALLOWS_OOM : 0) |
               (is_read_only ? SCRIPT_NO_WRITES : 0);
    }
    const bool is_by_hash = names_sha(call->command) && call->request.level != LEVEL_LOCAL;
    const int64_t generation =
        (int64_t)(script_caches_of(front)->generation << SCRIPT_GENERATION_SHIFT);
    return (is_by_hash ? SCRIPT_BY_HASH | generation : 0) | common;
}

Q_NOINLINE bool resp_scripts_prepare(struct call *call)
{
    struct script_call *script = call->resp->script;
    if (script == NULL) {
        return true;
    }
    const size_t rest = call->arg_count - 2;
    const size_t count = SCRIPT_ARG_KEY_COUNT + rest;
    if (count > REQUEST_ARGS_MAX) {
        resp_print_error_format(call->out, "TOOBIG", "a script has too many arguments");
        return false;
    }
    if (!call->resp->transaction.is_open && print_own_reply(call)) {
        return false;
    }
    struct bytes *args = count <= FEW_ARGS_MAX
                             ? script->few_args
                             : (void *)buf_reserve(&script->many_args, count * sizeof *args);
    args[SCRIPT_ARG_SHA] = names_function(call->command) ? buf_bytes(&script->function)
                                                         : script_sha_bytes(&script->sha);
    call->request.a = options_of(call);
    args[SCRIPT_ARG_BODY] =
        (call->request.a & SCRIPT_BY_HASH) != 0 ? bytes_of_text("") : script->body;
    session_script_rights(call->resp->session, args + SCRIPT_ARG_COMMANDS);
    memcpy(args + SCRIPT_ARG_KEY_COUNT, call->args + 2, rest * sizeof *args);
    call->request.args = args;
    call->request.arg_count = count;
    return true;
}
