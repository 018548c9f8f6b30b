#include "front/resp/scripts/functions.h"

#include "base/os/heap.h"
#include "base/text/glob.h"
#include "db/parse.h"
#include "db/script/function_payload.h"
#include "db/script/function_store.h"
#include "front/acl/directory.h"
#include "front/memory_limit.h"
#include "front/resp/handlers.h"
#include "front/resp/scripts/script_caches.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"
#include "node/router/key_stats/top_keys.h"
#include "node/router/scripts/running_scripts.h"

#define QUOTED_MAX 128

struct function_task {
    struct resp_task base;
    struct front *front;
    enum command_id id;
    int protocol;
    struct node_request request;
    /* Owned array. Its elements borrow from the command or from `texts` until `run` ends. */
    struct bytes *args;
    struct buf texts; /* The library texts of RESTORE. */
    /* LOAD: the library. LIST: the pattern. STATS: the longest-running function. */
    struct buf name;
    bool has_pattern;
    bool is_surveying; /* STATS waits for the nodes' running functions. */
    struct broadcast survey;
    uint64_t running_ms; /* STATS: how long the function in `name` has run. */
    struct list link;    /* In front->function_changes, while it waits for the leases. */
    struct revocation revocation;
    /* The catalog's generation after the change; 0 until the wait for leases. */
    uint64_t generation;
};

static void free_task(struct function_task *task)
{
    revocation_end(&task->revocation, task->front);
    heap_free(task->args);
    buf_deinit(&task->texts);
    buf_deinit(&task->name);
    heap_free(task);
}

static void end(struct function_task *task, struct bytes reply)
{
    struct buf printed = {0};
    resp_print_reply(&printed, task->protocol, NULL, reply);
    resp_task_ended(&task->base, buf_bytes(&printed));
    buf_deinit(&printed);
    free_task(task);
}

/* ---- replies ---- */

static void reply_text(struct buf *out, const char *text)
{
    reply_bulk(out, bytes_of_text(text));
}

static void reply_function(const struct catalog_function *function, struct buf *out)
{
    reply_map(out, 3);
    reply_text(out, "name");
    reply_bulk(out, function->name);
    reply_text(out, "description");
    if ((function->flags & FUNCTION_HAS_DESCRIPTION) != 0) {
        reply_bulk(out, function->description);
    } else {
        reply_nil(out);
    }
    reply_text(out, "flags");
    reply_set(out, (size_t)__builtin_popcount(function->flags & ((1U << FUNCTION_FLAG_COUNT) - 1)));
    for (size_t i = 0; i < FUNCTION_FLAG_COUNT; i++) {
        if ((function->flags & (1U << i)) != 0) {
            reply_status(out, function_flag_names[i]);
        }
    }
}

/* `text` is NULL without WITHCODE. */
static void reply_library(const struct catalog_library *library,
                          const struct bytes *text,
                          struct buf *out)
{
    struct catalog_function function;
    size_t count = 0;
    for (struct reader r = reader_of(library->functions); catalog_read_function(&r, &function);) {
        count++;
    }
    reply_map(out, text != NULL ? 4 : 3);
    reply_text(out, "library_name");
    reply_bulk(out, library->name);
    reply_text(out, "engine");
    reply_text(out, "LUA");
    reply_text(out, "functions");
    reply_array(out, count);
    for (struct reader r = reader_of(library->functions); catalog_read_function(&r, &function);) {
        reply_function(&function, out);
    }
    if (text != NULL) {
        reply_text(out, "library_code");
        reply_bulk(out, *text);
    }
}

static void reply_list(const struct function_task *task,
                       struct bytes catalog,
                       struct reader *texts,
                       struct buf *out)
{
    struct buf libraries = {0};
    struct catalog_library library;
    size_t count = 0;
    for (struct reader r = reader_of(catalog); catalog_read_library(&r, &library);) {
        struct reply_item text;
        const bool has_text = reply_read(texts, &text);
        if (!task->has_pattern ||
            glob_matches(buf_bytes(&task->name), library.name, GLOB_IGNORE_CASE)) {
            reply_library(&library, has_text ? &text.bytes : NULL, &libraries);
            count++;
        }
    }
    reply_array(out, count);
    buf_append(out, buf_bytes(&libraries));
    buf_deinit(&libraries);
}

/* The function's keys and arguments are left out. */
static void reply_running(const struct function_task *task, struct buf *out)
{
    const struct bytes name = buf_bytes(&task->name);
    if (name.size == 0) {
        reply_nil(out);
        return;
    }
    reply_map(out, 3);
    reply_text(out, "name");
    reply_bulk(out, name);
    reply_text(out, "command");
    reply_array(out, 2);
    reply_text(out, "fcall");
    reply_bulk(out, name);
    reply_text(out, "duration_ms");
    reply_integer(out, (int64_t)task->running_ms);
}

static void reply_stats(const struct function_task *task, struct bytes catalog, struct buf *out)
{
    struct function_index index;
    function_index_init(&index, catalog);
    reply_map(out, 2);
    reply_text(out, "running_script");
    reply_running(task, out);
    reply_text(out, "engines");
    reply_map(out, 1);
    reply_text(out, "LUA");
    reply_map(out, 2);
    reply_text(out, "libraries_count");
    reply_integer(out, (int64_t)index.library_count);
    reply_text(out, "functions_count");
    reply_integer(out, (int64_t)index.count);
    function_index_deinit(&index);
}

static void reply_dump(struct reader *texts, struct buf *out)
{
    struct buf payload = {0};
    function_payload_write(read_bytes(texts, reader_left(texts)), &payload);
    reply_bulk(out, buf_bytes(&payload));
    buf_deinit(&payload);
}

/* `rest` is the part of group 0's reply after the generation; empty = there are no libraries. */
static void succeed(struct function_task *task, struct bytes rest)
{
    struct reader r = reader_of(rest);
    struct reply_item item;
    const bool has_catalog = reply_read(&r, &item) && item.kind == REPLY_BULK;
    const struct bytes catalog = has_catalog ? item.bytes : bytes_of_text("");
    struct buf reply = {0};
    if (task->id == CMD_FUNCTION_LIST) {
        reply_list(task, catalog, &r, &reply);
    } else if (task->id == CMD_FUNCTION_STATS) {
        reply_stats(task, catalog, &reply);
    } else if (task->id == CMD_FUNCTION_DUMP) {
        reply_dump(&r, &reply);
    } else if (task->id == CMD_FUNCTION_FLUSH && catalog.size > 0) {
        reply_error(&reply, "NOPERM",
                    "this user has no permissions to delete the cluster's functions: it is limited "
                    "to keyspaces");
    } else if (task->id == CMD_FUNCTION_LOAD) {
        reply_bulk(&reply, buf_bytes(&task->name));
    } else {
        reply_status(&reply, "OK");
    }
    end(task, buf_bytes(&reply));
    buf_deinit(&reply);
}

/* ---- the task ---- */

static void wait_for_leases(struct function_task *task)
{
    struct front *front = task->front;
    revocation_begin(&task->revocation, front);
    list_append(&front->function_changes, &task->link);
}

/* Returns whether no lease needs waiting for. Some programs load the same library before every
 * call, which makes no new generation. */
static bool is_settled(struct front *front, uint64_t generation)
{
    return generation == 0 || generation == front_function_cache(front)->settled_generation;
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct function_task *task = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item;
    if (!reply_read(&r, &item) || item.kind != REPLY_ARRAY || !reply_read(&r, &item)) {
        end(task, reply);
    } else if (task->base.runs_alone && !is_settled(task->front, (uint64_t)item.integer)) {
        task->generation = (uint64_t)item.integer;
        wait_for_leases(task);
    } else {
        succeed(task, read_bytes(&r, reader_left(&r)));
    }
}

static void run(struct resp_task *base)
{
    struct function_task *task = LIST_ITEM(base, struct function_task, base);
    router_submit(task->front->node->router, &task->request);
}

void resp_functions_report_running(const struct front *front, struct buf *answer)
{
    struct running_script scripts[32];
    const size_t count =
        node_running_scripts(front->node->router, scripts, sizeof scripts / sizeof *scripts);
    for (size_t i = 0; i < count; i++) {
        if (scripts[i].is_function) {
            buf_append_uint(answer, scripts[i].ms, sizeof(uint64_t));
            buf_append(answer, scripts[i].name);
            return;
        }
    }
}

static void on_running(struct broadcast *survey, struct bytes answer)
{
    struct function_task *task = LIST_ITEM(survey, struct function_task, survey);
    struct reader r = reader_of(answer);
    const uint64_t ms = read_u64(&r);
    if (!r.failed && ms >= task->running_ms) {
        task->running_ms = ms;
        buf_clear(&task->name);
        buf_append(&task->name, read_bytes(&r, reader_left(&r)));
    }
}

static void on_surveyed(struct broadcast *survey)
{
    struct function_task *task = LIST_ITEM(survey, struct function_task, survey);
    task->is_surveying = false;
    run(&task->base);
}

/* STATS first finds the longest-running function of all nodes. */
static void run_stats(struct resp_task *base)
{
    struct function_task *task = LIST_ITEM(base, struct function_task, base);
    const uint8_t question = RUNNING_FUNCTION_TAG;
    task->is_surveying = true;
    task->survey =
        (struct broadcast){.answered = on_running, .done = on_surveyed, .is_advisory = true};
    links_broadcast(task->front->node->links, &task->survey, bytes_of(&question, 1));
}

static void abandon(struct resp_task *base)
{
    struct function_task *task = LIST_ITEM(base, struct function_task, base);
    if (task->generation != 0) {
        list_remove(&task->link);
    } else if (task->is_surveying) {
        links_broadcast_cancel(task->front->node->links, &task->survey);
    } else {
        router_cancel(task->front->node->router, &task->request);
    }
    free_task(task);
}

/* Returns the first change that waits for leases, or NULL. */
static struct function_task *first_waiting(const struct front *front)
{
    const struct list *waiting = &front->function_changes;
    return list_is_empty(waiting) ? NULL : LIST_ITEM(waiting->next, struct function_task, link);
}

void resp_functions_turn(struct front *front, uint64_t now_ms)
{
    while (resp_functions_deadline(front) <= now_ms) {
        struct function_task *task = first_waiting(front);
        list_remove(&task->link);
        front_function_cache(front)->settled_generation = task->generation;
        succeed(task, bytes_of_text(""));
    }
}

uint64_t resp_functions_deadline(const struct front *front)
{
    const struct function_task *task = first_waiting(front);
    return task != NULL ? revocation_deadline(&task->revocation) : UINT64_MAX;
}

/* ---- arguments; each function returns false after appending an error ---- */

static bool refuse_word(struct buf *error, const char *text, struct bytes word)
{
    reply_error(error, "ERR", "%s%.*s", text,
                (int)(word.size < QUOTED_MAX ? word.size : QUOTED_MAX), (const char *)word.data);
    return false;
}

static bool refuse(struct buf *error, const char *text)
{
    return refuse_word(error, text, bytes_of_text(""));
}

static bool refuse_count(const struct call *call, struct buf *error)
{
    reply_error(error, "ERR",
                "unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.",
                (int)call->args[1].size, (const char *)call->args[1].data);
    return false;
}

/* Sets up the task's request to store `count` library texts, and returns the array for them. */
static struct bytes *begin_store(struct function_task *task,
                                 enum function_policy policy,
                                 size_t count)
{
    struct request *request = &task->request.request;
    task->args = heap_alloc((1 + count) * sizeof *task->args);
    request->op = OP_FUNCTION_STORE;
    request->a = policy;
    request->args = task->args;
    request->arg_count = 1 + count;
    return task->args + 1;
}

static bool take_load(struct function_task *task, const struct call *call, struct buf *error)
{
    for (size_t i = 2; i + 1 < call->arg_count; i++) {
        if (!bytes_equal_word(call->args[i], "REPLACE")) {
            return refuse_word(error, "Unknown option given: ", call->args[i]);
        }
    }
    const struct bytes text = call->args[call->arg_count - 1];
    struct library_source source;
    if (!library_source_read(text, &source, error)) {
        return false;
    }
    buf_append(&task->name, source.name);
    *begin_store(task, call->arg_count > 3 ? FUNCTION_POLICY_REPLACE : FUNCTION_POLICY_LOAD, 1) =
        text;
    return true;
}

static bool take_restore(struct function_task *task, const struct call *call, struct buf *error)
{
    enum function_policy policy = FUNCTION_POLICY_APPEND;
    if (call->arg_count > 4) {
        return refuse_count(call, error);
    }
    if (call->arg_count == 4 && bytes_equal_word(call->args[3], "REPLACE")) {
        policy = FUNCTION_POLICY_REPLACE;
    } else if (call->arg_count == 4 && bytes_equal_word(call->args[3], "FLUSH")) {
        policy = FUNCTION_POLICY_FLUSH;
    } else if (call->arg_count == 4 && !bytes_equal_word(call->args[3], "APPEND")) {
        return refuse(error, "Wrong restore policy given, value should be either FLUSH, APPEND or "
                             "REPLACE.");
    }
    size_t count = 0;
    if (!function_payload_read(call->args[2], &task->texts, &count, error)) {
        return false;
    }
    struct bytes *texts = begin_store(task, policy, count);
    struct reply_item text;
    for (struct reader r = reader_of(buf_bytes(&task->texts)); reply_read(&r, &text);) {
        *texts++ = text.bytes;
    }
    return true;
}

static bool take_flush(const struct call *call, struct buf *error)
{
    if (call->arg_count > 3) {
        return refuse_count(call, error);
    }
    return call->arg_count == 2 || bytes_equal_word(call->args[2], "SYNC") ||
           bytes_equal_word(call->args[2], "ASYNC") ||
           refuse(error, "FUNCTION FLUSH only supports SYNC|ASYNC option");
}

static bool take_list(struct function_task *task, const struct call *call, struct buf *error)
{
    struct request *request = &task->request.request;
    for (size_t i = 2; i < call->arg_count; i++) {
        if (request->b == 0 && bytes_equal_word(call->args[i], "WITHCODE")) {
            request->b = FUNCTION_WITH_TEXTS;
        } else if (task->has_pattern || !bytes_equal_word(call->args[i], "LIBRARYNAME")) {
            return refuse_word(error, "Unknown argument ", call->args[i]);
        } else if (++i == call->arg_count) {
            return refuse(error, "library name argument was not given");
        } else {
            task->has_pattern = true;
            buf_append(&task->name, call->args[i]);
        }
    }
    return true;
}

/* A cluster client sends each change to every master that it knows. */
static bool may_come_from_cluster_client(const struct call *call)
{
    const enum listener_mode mode = call->resp->session->listener->mode;
    return mode == LISTENER_REDIS_CLUSTER
               ? keyspace_has_several_shards(call->keyspace)
               : mode != LISTENER_STANDALONE && call->keyspace->shard_count > 1;
}

static bool take_arguments(struct function_task *task, const struct call *call, struct buf *error)
{
    struct request *request = &task->request.request;
    if (!task->base.runs_alone) {
        request->op = OP_FUNCTION_FETCH;
        request->b = task->id == CMD_FUNCTION_DUMP ? FUNCTION_WITH_TEXTS : 0;
        return task->id != CMD_FUNCTION_LIST || take_list(task, call, error);
    }
    const struct session *session = call->resp->session;
    if (task->id == CMD_FUNCTION_FLUSH && session->front->checks_access &&
        !session_user(session)->has_cluster_commands) {
        /* For a user limited to keyspaces, FLUSH only checks that there is nothing to delete. Test
         * suites send it before every test. */
        task->base.runs_alone = false;
        request->op = OP_FUNCTION_FETCH;
        return take_flush(call, error);
    }
    request->b = may_come_from_cluster_client(call) ? FUNCTION_MAY_REPEAT : 0;
    if (task->id == CMD_FUNCTION_LOAD) {
        return take_load(task, call, error);
    }
    if (task->id == CMD_FUNCTION_RESTORE) {
        return take_restore(task, call, error);
    }
    request->op = OP_FUNCTION_DELETE;
    request->args = call->args + 2;
    request->arg_count = task->id == CMD_FUNCTION_DELETE ? 1 : 0;
    return task->id == CMD_FUNCTION_DELETE || take_flush(call, error);
}

struct resp_task *start_function(struct call *call)
{
    if (!call_enter_subcommand(call)) {
        return NULL;
    }
    if (call_start(call) == NULL) {
        call_answer(call);
        return NULL;
    }
    if (call->command->id == CMD_FUNCTION_KILL) {
        return start_script_kill(call);
    }
    const bool adds_code =
        call->command->id == CMD_FUNCTION_LOAD || call->command->id == CMD_FUNCTION_RESTORE;
    if (adds_code && memory_limit_is_reached(call->resp->session->front)) {
        resp_print_error_format(call->out, "OOM", OUT_OF_MEMORY_TEXT);
        return NULL;
    }
    struct function_task *task = heap_alloc(sizeof *task);
    task->base =
        (struct resp_task){.run = call->command->id == CMD_FUNCTION_STATS ? run_stats : run,
                           .abandon = abandon,
                           .runs_alone = (call->command->flags & COMMAND_WRITE) != 0};
    task->front = call->resp->session->front;
    task->id = call->command->id;
    task->protocol = call->protocol;
    task->request = (struct node_request){.done = on_answer, .owner = task};
    struct buf error = {0};
    if (take_arguments(task, call, &error)) {
        return &task->base;
    }
    resp_print_reply(call->out, call->protocol, NULL, buf_bytes(&error));
    buf_deinit(&error);
    free_task(task);
    return NULL;
}
