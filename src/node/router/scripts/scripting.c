#include "node/router/scripts/scripting.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/cross_shard/workspace_group.h"
#include "db/script/catalog.h"
#include "db/script/computed.h"
#include "db/script/evaluate.h"
#include "db/script/function_store.h"
#include "db/script/registry.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/apply/speculation.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/forward/forwarding.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/read/async_read.h"
#include "node/router/read/time_tick.h"
#include "node/router/request/results.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"
#include "node/router/scripts/long_scripts.h"
#include "node/router/scripts/script_texts.h"
#include "node/router/write/quota.h"

/* No script starts once scripts have used 1 / TURN_SHARE of the time limit, or TURN_MS, since the
 * last turn. */
#define TURN_SHARE 4
#define TURN_MS    50
/* Time limit for applying pending entries to a speculation (the shard's state at the end of its
 * log). */
#define CATCH_UP_MS 20

#define SPARE_SIZE_MAX ((size_t)16 * 1024)

#define OFF_TEXT "scripts are switched off on this node (setting `scripts`)"

/* Created when a node first needs it. */
struct scripting {
    struct sandbox *sandbox;    /* Owned; NULL until a script runs. */
    struct computed *computed;  /* Owned; NULL until a write is evaluated. */
    struct script_texts *texts; /* Owned. */
    struct list speculations;
    struct buf spare_reply;   /* Owned: memory for the next evaluation. */
    struct buf spare_writes;  /* Owned: memory for the next evaluation's writes. */
    struct script_usage used; /* Usage since the node last had time for its heartbeats. */
    bool was_spent;           /* The budget was already spent when this turn began. */
};

static struct scripting *scripting_of(struct router *router)
{
    if (router->scripting == NULL) {
        router->scripting = heap_alloc(sizeof *router->scripting);
        router->scripting->texts = script_texts_new(router);
        list_init(&router->scripting->speculations);
    }
    return router->scripting;
}

struct script_limits script_limits_of(const struct node_context *ctx)
{
    const size_t memory = ctx->options.script_memory_max;
    return (struct script_limits){.time_ms = script_time_limit_ms(ctx),
                                  .memory = memory > 0 ? memory : SCRIPT_MEMORY_DEFAULT,
                                  .clock_ms = ctx->env->monotonic_ms,
                                  .cpu_ms = ctx->env->cpu_ms,
                                  .clock_context = ctx->env->context};
}

static struct sandbox *sandbox_for(struct router *router)
{
    struct scripting *scripting = scripting_of(router);
    if (scripting->sandbox == NULL) {
        const struct script_limits limits = script_limits_of(router->ctx);
        scripting->sandbox = sandbox_new(&limits);
    }
    return scripting->sandbox;
}

struct sandbox *script_take_sandbox(struct router *router)
{
    struct sandbox *sandbox = sandbox_for(router);
    router->scripting->sandbox = NULL;
    return sandbox;
}

void script_return_sandbox(struct router *router, struct sandbox *sandbox)
{
    if (sandbox_compiled_size(sandbox) < sandbox_compiled_size(router->scripting->sandbox)) {
        sandbox_free(sandbox);
        return;
    }
    sandbox_free(router->scripting->sandbox);
    router->scripting->sandbox = sandbox;
}

static struct computed *computed_of(struct router *router)
{
    struct scripting *scripting = scripting_of(router);
    if (scripting->computed == NULL) {
        scripting->computed = computed_new();
    }
    return scripting->computed;
}

static struct speculation *speculation_at(struct list *link)
{
    return LIST_ITEM(link, struct speculation, link);
}

size_t scripting_lua_size(const struct scripting *scripting)
{
    return scripting != NULL ? sandbox_compiled_size(scripting->sandbox) : 0;
}

void scripting_free(struct scripting *scripting)
{
    if (scripting == NULL) {
        return;
    }
    while (!list_is_empty(&scripting->speculations)) {
        speculation_free(speculation_at(list_first(&scripting->speculations)));
    }
    buf_deinit(&scripting->spare_reply);
    buf_deinit(&scripting->spare_writes);
    computed_free(scripting->computed);
    sandbox_free(scripting->sandbox);
    script_texts_free(scripting->texts);
    heap_free(scripting);
}

bool script_find_text(void *context, const struct script_sha *sha, struct bytes *out_text)
{
    const struct script_context *asking = context;
    if (asking->texts == NULL) {
        return script_texts_find(asking->router->scripting->texts, sha, out_text);
    }
    for (struct reader r = reader_of(buf_bytes(asking->texts)); reader_left(&r) > 0;) {
        const bool is_wanted = bytes_equal(read_bytes(&r, SCRIPT_SHA_SIZE), script_sha_bytes(sha));
        const struct bytes text = read_sized(&r);
        if (is_wanted) {
            *out_text = text;
            return true;
        }
    }
    return false;
}

/* ---- the share of a turn ---- */

static bool is_spent(const struct router *router)
{
    const struct script_usage *used = &router->scripting->used;
    const uint64_t most_ms = (uint64_t)TURN_MS * TURN_SHARE;
    const uint64_t limit_ms =
        script_time_limit_ms(router->ctx) < most_ms ? script_time_limit_ms(router->ctx) : most_ms;
    return used->ms * TURN_SHARE > limit_ms ||
           used->steps * TURN_SHARE > limit_ms * SCRIPT_STEPS_PER_MS;
}

static void note_usage(struct router *router, const struct script_usage *usage)
{
    scripting_of(router)->used.ms += usage->ms;
    scripting_of(router)->used.steps += usage->steps;
}

static void try_later(struct router *router, struct node_request *request)
{
    request->waits_for_script = true;
    (forward_is_ordered(request) ? forward_reply_retry : request_park)(router, request);
}

static void defer_request(struct router *router, struct node_request *request)
{
    try_later(router, request);
    requests_retry_parked(router);
}

void scripting_begin_turn(struct router *router)
{
    if (router->scripting != NULL) {
        router->scripting->was_spent = is_spent(router);
        script_texts_turn(router->scripting->texts);
    }
}

/* A turn that itself used up the script budget has sent its heartbeats by an outdated clock, so the
 * next turn runs no scripts. */
void scripting_end_turn(struct router *router)
{
    struct scripting *scripting = router->scripting;
    if (scripting == NULL) {
        return;
    }
    if (scripting->was_spent || !is_spent(router)) {
        scripting->used = (struct script_usage){0};
    }
    struct list *link = scripting->speculations.next;
    while (link != &scripting->speculations) {
        struct speculation *speculation = speculation_at(link);
        const struct replica *replica = groups_replica(router->groups, speculation->machine.group);
        link = link->next;
        if (!speculation_is_usable(speculation, replica) ||
            replica->raft.applied_index == replica->raft.log.last_index) {
            speculation_free(speculation);
        }
    }
}

/* ---- requests ---- */

/* Returns false after refusing a script that does not compile. */
static bool check_compiles(struct router *router, struct node_request *request)
{
    struct script_usage usage = {0};
    struct script_source source;
    struct script_run run = {.usage = &usage};
    struct buf error = {0};
    bool is_good = script_source_read(request->request.args[1], &source, &error) &&
                   script_sha_read(request->request.args[0], &run.sha);
    run.code = is_good ? source.code : run.code;
    is_good = is_good && sandbox_run(sandbox_for(router), &run, &error);
    note_usage(router, &usage);
    if (!is_good) {
        request_move(request, REQUEST_DONE);
        request_answer(request, reply_error_code(buf_bytes(&error)), buf_bytes(&error));
    }
    buf_deinit(&error);
    return is_good;
}

/* Runs the top level of a library, and appends what it registers to the catalog. Returns false
 * after appending an error. */
static bool describe_library(struct router *router,
                             struct bytes text,
                             struct script_usage *usage,
                             struct buf *catalog,
                             struct buf *error)
{
    struct library_source source;
    if (!library_source_read(text, &source, error)) {
        return false;
    }
    const struct script_host host = {.log = script_log_line};
    const struct script_run run = {.kind = SCRIPT_LISTS_FUNCTIONS,
                                   .sha = script_sha_of(text),
                                   .code = source.code,
                                   .host = &host,
                                   .usage = usage};
    struct buf listed = {0};
    if (!sandbox_run(sandbox_for(router), &run, &listed)) {
        buf_append(error, buf_bytes(&listed));
    } else if (buf_size(&listed) == 0) {
        reply_error(error, "ERR", "No functions registered");
    } else {
        catalog_write_library(catalog,
                              &(struct catalog_library){source.name, script_sha_bytes(&run.sha),
                                                        (uint32_t)text.size, buf_bytes(&listed)});
    }
    buf_deinit(&listed);
    return buf_size(error) == 0;
}

/* Fills in the catalog of an OP_FUNCTION_STORE, so that no replica runs Lua for it. */
static void submit_libraries(struct router *router, struct node_request *request)
{
    const size_t count = request->request.arg_count;
    struct bytes *args = heap_alloc_raw(count * sizeof *args);
    memcpy(args, request->request.args, count * sizeof *args);
    struct script_usage usage = {0};
    struct buf catalog = {0};
    struct buf error = {0};
    size_t text_size = 0;
    bool is_good = true;
    for (size_t i = 1; i < count && is_good; i++) {
        text_size += args[i].size;
        is_good = (text_size <= CATALOG_TEXTS_MAX || catalog_refuse_size(&error)) &&
                  describe_library(router, args[i], &usage, &catalog, &error) &&
                  (buf_size(&catalog) <= CATALOG_SIZE_MAX || catalog_refuse_size(&error));
    }
    if (is_good) {
        args[0] = buf_bytes(&catalog);
        request->request.args = args;
        request_submit_queued(router, request, CLUSTER_GROUP_ROOT);
    } else {
        request_move(request, REQUEST_DONE);
        request_answer(request, reply_error_code(buf_bytes(&error)), buf_bytes(&error));
    }
    note_usage(router, &usage);
    buf_deinit(&error);
    buf_deinit(&catalog);
    heap_free(args);
}

/* Submits a request to the registry of scripts or to the store of functions. */
Q_NOINLINE static void submit_to_store(struct router *router, struct node_request *request)
{
    const enum op op = request->request.op;
    request->is_part = false;
    if (router->ctx->options.scripts_off && !op_has(op, COMMAND_RUNS_NO_LUA)) {
        request_refuse_unsubmitted(request, ERROR_ERR, OFF_TEXT);
    } else if (!router->ctx->booted) {
        request_refuse_unsubmitted(request, ERROR_CLUSTERDOWN,
                                   "the cluster has not formed yet; see /status");
    } else if (op == OP_FUNCTION_STORE) {
        submit_libraries(router, request);
    } else if (op != OP_SCRIPT_STORE || check_compiles(router, request)) {
        request_submit_queued(router, request, CLUSTER_GROUP_ROOT);
    }
}

bool scripting_submit(struct router *router, struct node_request *request)
{
    if (router->ctx->options.scripts_off && request_runs_lua(&request->request)) {
        request_refuse_unsubmitted(request, ERROR_ERR, OFF_TEXT);
        return true;
    }
    const enum op op = request->request.op;
    if (op == OP_KILL_SCRIPTS) {
        request_submit_queued(router, request, CLUSTER_GROUP_ROOT);
        return true;
    }
    if (!op_is_of_script_registry(op) && !op_is_of_function_store(op)) {
        return false;
    }
    submit_to_store(router, request);
    return true;
}

/* Returns false after refusing or postponing the request. */
static bool may_run(struct router *router,
                    struct node_request *request,
                    const struct request *decoded)
{
    (void)scripting_of(router);
    if (!request_has_script(decoded)) {
        return true;
    }
    if (router->ctx->options.scripts_off && request_runs_lua(decoded)) {
        request_refuse(router, request, ERROR_ERR,
                       "scripts are switched off on the shard's leader (setting `scripts`)");
        return false;
    }
    if (is_spent(router)) {
        defer_request(router, request);
        return false;
    }
    if (!script_texts_are_ready(router->scripting->texts, decoded)) {
        try_later(router, request);
        return false;
    }
    return true;
}

/* Finds or creates the replica's speculation, and brings it to the end of the log. */
static int prepare_speculation(struct router *router,
                               struct replica *replica,
                               struct speculation **out_speculation)
{
    struct list *all = &scripting_of(router)->speculations;
    struct speculation *speculation = NULL;
    for (struct list *link = all->next; link != all && speculation == NULL; link = link->next) {
        speculation =
            speculation_at(link)->machine.group == replica->group ? speculation_at(link) : NULL;
    }
    if (speculation != NULL && !speculation_is_usable(speculation, replica)) {
        speculation_free(speculation);
        speculation = NULL;
    }
    if (speculation == NULL) {
        replica->machine.computed = computed_of(router);
        const int err = speculation_new(replica, &speculation);
        if (err != Q_OK) {
            return err;
        }
        speculation->machine.defers_own_rows = true; /* It commits after every entry. */
        list_append(all, &speculation->link);
    }
    const uint64_t began_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    const int err = speculation_catch_up(speculation, replica, began_ms + CATCH_UP_MS);
    if (err == Q_EAGAIN) {
        note_usage(router, &(struct script_usage){.ms = CATCH_UP_MS});
    } else if (err != Q_OK) {
        speculation_free(speculation);
        return err;
    }
    *out_speculation = speculation;
    return err;
}

/* Returns NULL if a replica could not decode the entry. */
static struct payload *encode_entry(struct node_context *ctx, const struct request *entry)
{
    if (!request_is_well_formed(entry, ctx->args)) {
        return NULL;
    }
    struct payload *payload = payload_new(request_encoded_size(entry));
    struct writer w = writer_of(payload->data, payload->size);
    request_encode(entry, &w);
    return payload;
}

static void take_spares(struct router *router, struct evaluation *evaluation)
{
    evaluation->reply = buf_take_spare(&router->scripting->spare_reply);
    evaluation->writes = buf_take_spare(&router->scripting->spare_writes);
}

/* Like evaluation_deinit, but keeps the buffers for reuse. */
static void leave_spares(struct router *router, struct evaluation *evaluation)
{
    buf_leave_spare(&evaluation->reply, &router->scripting->spare_reply, SPARE_SIZE_MAX);
    buf_leave_spare(&evaluation->writes, &router->scripting->spare_writes, SPARE_SIZE_MAX);
}

static void sample_keys(struct router *router,
                        const struct request *request,
                        struct evaluation *evaluation)
{
    if (--router->key_stats->scripts_left == 0) {
        key_sets_sample_script(router, request, evaluation);
    }
}

/* `request` is NULL for a transaction across shards, whose coordinator keeps the times. */
static void note_evaluation(struct router *router,
                            struct node_request *request,
                            const struct evaluation *evaluation)
{
    if (evaluation->note_key != NULL) {
        const struct script_context *asking = evaluation->host->context;
        key_sets_end_sample(router, asking->keyspace);
    }
    note_usage(router, &evaluation->usage);
    timing_note_execution(router, request, evaluation->usage.ms);
    timing_note_slowest(evaluation->machine, request);
    if (evaluation->usage.ms > router->ctx->options.election_min_ms) {
        stall_note_long_work(router->ctx);
    }
}

void script_note_keys(struct router *router, const struct evaluation *evaluation)
{
    const struct script_context *asking = evaluation->host->context;
    if (evaluation->is_cross_slot && !evaluation->host->has_several_shards) {
        keyspace_note_cross_slot(router, asking->keyspace);
    }
}

/* An `err` of Q_OK means that the entry is malformed. */
static void fail_write(struct router *router, struct node_request *request, int err)
{
    if (err == Q_EAGAIN) {
        defer_request(router, request);
        return;
    }
    if (err == Q_ECORRUPT && request_is_remote(request)) {
        forward_reply_retry(router, request); /* This node stops; the next leader can run it. */
    } else {
        request_refuse(router, request, ERROR_ERR,
                       err == Q_OK ? "this request is malformed; nothing was done"
                                   : "storage: a read failed; nothing was done");
    }
    node_check_read(router->ctx, err);
}

/* Call it for a write whose evaluation gives its reply. */
static void note_conclusion(struct router *router, const struct evaluation *evaluation)
{
    script_note_keys(router, evaluation);
    if (evaluation->host->is_out_of_memory) {
        const struct script_context *asking = evaluation->host->context;
        quota_note_error(router, asking->keyspace, reply_error_code(buf_bytes(&evaluation->reply)));
    }
}

struct payload *script_conclude_write(struct router *router,
                                      struct node_request *request,
                                      const struct evaluation *evaluation,
                                      const struct request *entry,
                                      int err)
{
    const bool is_turned_away = err == Q_OK && evaluation->is_turned_away;
    struct payload *payload =
        err == Q_OK && !is_turned_away ? encode_entry(router->ctx, entry) : NULL;
    if (payload != NULL) {
        note_conclusion(router, evaluation);
    } else {
        script_note_keys(router, evaluation);
    }
    if (request == NULL) {
        node_check_read(router->ctx, err);
    } else if (is_turned_away) {
        request_finish(router, request, buf_bytes(&evaluation->reply));
    } else if (payload == NULL) {
        fail_write(router, request, err);
    }
    return payload;
}

Q_NOINLINE struct payload *scripting_evaluate(struct router *router,
                                              struct replica *replica,
                                              struct node_request *request,
                                              hlc_time *stamp,
                                              bool *out_is_reply)
{
    const struct request *decoded = &request->request;
    result_release(router, request);
    if (!results_admit_script(router, request)) {
        try_later(router, request);
        return NULL;
    }
    if (!may_run(router, request, decoded)) {
        return NULL;
    }
    struct sandbox *sandbox = request_has_script(decoded) ? sandbox_for(router) : NULL;
    struct speculation *speculation = NULL;
    int err = prepare_speculation(router, replica, &speculation);
    if (err != Q_OK) {
        fail_write(router, request, err);
        return NULL;
    }
    struct script_context asking = {
        .router = router, .replica = replica, .speculation = speculation};
    const struct evaluation_host host = script_host_of(&asking, decoded);
    const struct script_slice slice = long_scripts_direct_slice(router, decoded, 0);
    struct evaluation evaluation = {
        .sandbox = sandbox, .machine = &speculation->machine, .host = &host, .usage.slice = &slice};
    take_spares(router, &evaluation);
    sample_keys(router, decoded, &evaluation);
    struct request entry = {0};
    struct payload *payload = NULL;
    *stamp = *stamp > replica->raft.last_hlc ? *stamp : replica->raft.last_hlc + 1;
    err = evaluate_write(&evaluation, decoded, *stamp, &entry);
    note_evaluation(router, request, &evaluation);
    if (err == Q_OK && evaluation.lacks_effect &&
        buf_size(&evaluation.reply) <= UNLOGGED_REPLY_MAX && write_may_skip_log(request)) {
        note_conclusion(router, &evaluation);
        payload = payload_copy_of(buf_bytes(&evaluation.reply));
        *out_is_reply = true;
    } else if (err != Q_OK || !evaluation.usage.is_interrupted) {
        entry.flags |= recent_messages_entry_flags(replica);
        payload = script_conclude_write(router, request, &evaluation, &entry, err);
    } else if (!long_scripts_take_write(router,
                                        &(struct preempted_script){replica, request, &evaluation},
                                        speculation, *stamp)) {
        try_later(router, request);
    }
    leave_spares(router, &evaluation);
    return payload;
}

Q_NOINLINE void scripting_read(struct router *router,
                               struct replica *replica,
                               struct node_request *request,
                               const struct request *decoded)
{
    if (!may_run(router, request, decoded)) {
        return;
    }
    struct script_context asking = {.router = router, .replica = replica};
    const struct evaluation_host host = script_host_of(&asking, &request->request);
    const struct script_slice slice = long_scripts_direct_slice(router, decoded, 0);
    struct evaluation evaluation = {.sandbox = sandbox_for(router),
                                    .machine = &replica->machine,
                                    .host = &host,
                                    .usage.slice = &slice};
    take_spares(router, &evaluation);
    sample_keys(router, decoded, &evaluation);
    uint64_t due_ms = 0;
    async_read_begin_read(router, request);
    const int err = evaluate_read(&evaluation, decoded, request->read_now_ms, &due_ms);
    note_evaluation(router, request, &evaluation);
    router->read_bytes += buf_size(&evaluation.reply);
    script_note_keys(router, &evaluation);
    const bool waits = async_read_end_read(router, replica, request) ||
                       (err == Q_OK && time_tick_wait(replica, request, due_ms));
    if (!waits && err == Q_OK && evaluation.usage.is_interrupted) {
        long_scripts_take_read(router, &(struct preempted_script){replica, request, &evaluation});
    } else if (!waits) {
        request_finish(router, request, buf_bytes(&evaluation.reply));
    }
    leave_spares(router, &evaluation);
    node_check_read(router->ctx, err);
}

/* A commit group waits only for the script texts of its first member; other members whose texts are
 * missing are deferred. */
static void defer_members_without_text(struct router *router,
                                       struct workspace *workspace,
                                       size_t at)
{
    while (workspace_next_request(workspace, &at)) {
        struct request decoded;
        const int err = request_decode(workspace->request, &decoded, router->ctx->args);
        Q_CHECK(err == Q_OK);
        if (!script_texts_are_ready(router->scripting->texts, &decoded)) {
            workspace->group->members[at - 1].state = MEMBER_DEFERRED;
        }
    }
}

bool scripting_run_in(struct router *router,
                      keyspace_id keyspace,
                      struct workspace *workspace,
                      struct workspace_scratch *scratch,
                      enum run_result *out_result)
{
    if (workspace->long_script != NULL) {
        return long_scripts_collect(workspace, out_result);
    }
    size_t at = 0;
    (void)workspace_next_request(workspace, &at); /* An empty group runs nothing. */
    struct request decoded;
    const int err = request_decode(workspace->request, &decoded, router->ctx->args);
    Q_CHECK(err == Q_OK);
    struct script_texts *texts = scripting_of(router)->texts;
    if (is_spent(router) || !script_texts_are_ready(texts, &decoded)) {
        return false;
    }
    if (workspace->is_long) {
        long_scripts_take_workspace(router, keyspace, workspace);
        return false;
    }
    struct script_context asking = {.router = router, .keyspace = keyspace};
    const struct evaluation_host host = script_host_of(&asking, &decoded);
    const struct script_slice slice = long_scripts_direct_slice(router, &decoded, workspace->claim);
    struct evaluation evaluation = {
        .sandbox = sandbox_for(router), .host = &host, .usage.slice = &slice};
    defer_members_without_text(router, workspace, at);
    *out_result = workspace_run(workspace, &evaluation, scratch);
    workspace->is_long = evaluation.usage.is_interrupted;
    note_evaluation(router, NULL, &evaluation);
    script_note_keys(router, &evaluation);
    evaluation_deinit(&evaluation);
    return !workspace->is_long;
}
