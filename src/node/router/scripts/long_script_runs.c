/* Implements the three kinds of long scripts (a write, a read, a transaction across shards): how
 * each keeps its data stable, and what becomes of its result. */
#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/apply/speculation.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/long_script_private.h"
#include "node/router/write/proposal.h"

/* Pause before the next long script, so that the forwarded writes that this one has sent back can
 * arrive again. */
#define GAP_MS 120

static bool has_keyspace(struct long_script *script)
{
    return script->context.keyspace != KEYSPACE_NONE &&
           view_placement(&script->run.router->ctx->view, script->context.keyspace) != NULL;
}

/* Also points the script's context at the replica, which may have been freed since the last turn.
 */
static bool has_sound_replica(struct long_script *script)
{
    script->context.replica = long_run_replica(&script->run);
    return long_run_has_sound_replica(&script->run) &&
           (!script->run.has_script || has_keyspace(script));
}

static struct long_script *take_request(struct router *router,
                                        const struct long_run_kind *kind,
                                        const struct preempted_script *overrun)
{
    const struct script_context *direct = overrun->evaluation->host->context;
    struct long_script *script = heap_alloc(sizeof *script);
    long_run_add_request(router, &script->run, kind, overrun->replica, overrun->request);
    long_script_init(script, direct->keyspace);
    script->context.lines_to_skip = direct->line_count;
    return script;
}

/* ---- a write ---- */

static bool write_is_valid(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    if (script->entry_state > ENTRY_PROPOSED) {
        return true;
    }
    if (!has_sound_replica(script)) {
        return false;
    }
    const struct raft *raft = &long_run_replica(run)->raft;
    return raft->role == RAFT_LEADER && raft->hard.term == script->speculation->term &&
           (script->entry_state == ENTRY_PROPOSED || raft->log.last_index == script->index);
}

static void write_evaluate(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    run->err = evaluate_write(&script->evaluation, &run->request, script->stamp, &script->entry);
}

/* A killed script is logged like one that has exceeded a limit: as an entry without writes. SCRIPT
 * KILL succeeds when that entry is applied, because only then can no other attempt of the request
 * take effect. */
static bool write_finish(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    if (script->entry_state == ENTRY_SAYS_KILLED) {
        long_script_settle_kills(script, KILL_DONE);
    }
    if (script->entry_state != ENTRY_NONE) {
        return script->entry_state != ENTRY_PROPOSED;
    }
    struct router *router = run->router;
    struct node_request *request = long_run_waiter(run);
    if (request != NULL) {
        request_unlink_state(router, request);
    }
    script->entry.flags |= recent_messages_entry_flags(long_run_replica(run));
    struct payload *entry =
        script_conclude_write(router, request, &script->evaluation, &script->entry, run->err);
    if (entry == NULL ||
        !request_append(router, long_run_replica(run), request, entry, script->stamp)) {
        return true;
    }
    script->index++;
    script->entry_state = ENTRY_PROPOSED;
    return !script->evaluation.usage.is_interrupted;
}

static void release_log(struct long_script *script)
{
    struct long_run *run = &script->run;
    struct replica *replica = long_run_replica(run);
    if (replica == NULL || replica->requests->long_script != script) {
        return;
    }
    replica->requests->long_script = NULL;
    replica->is_log_held = false;
    if (replica->requests->has_sent_back) {
        replica->requests->has_sent_back = false;
        replica->requests->long_script_at_ms = run->router->ctx->now_ms + GAP_MS;
    }
    replica_touch(replica);
    requests_retry_parked(run->router);
}

static void write_release(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    speculation_free(script->speculation);
    release_log(script);
    long_script_deinit(script);
}

static const struct long_run_kind LONG_WRITE = {
    .is_valid = write_is_valid,
    .may_continue = long_script_may_continue,
    .begin_slice = long_script_begin_slice,
    .evaluate = write_evaluate,
    .end_evaluation = long_script_end_evaluation,
    .finish = write_finish,
    .release = write_release,
};

bool long_scripts_take_write(struct router *router,
                             const struct preempted_script *overrun,
                             struct speculation *speculation,
                             hlc_time stamp)
{
    struct replica *replica = overrun->replica;
    Q_CHECK(!replica->is_log_held);
    /* An earlier read of the same pipeline could otherwise be served after the script. */
    if (overrun->request->order.previous != NULL ||
        router->ctx->now_ms < replica->requests->long_script_at_ms) {
        long_scripts_remember(router, &overrun->request->request);
        return false;
    }
    struct long_script *script = take_request(router, &LONG_WRITE, overrun);
    list_remove(&speculation->link);
    speculation->machine.args = script->run.args;
    speculation->machine.computed = NULL;
    script->speculation = speculation;
    script->context.speculation = speculation;
    script->evaluation.machine = &speculation->machine;
    script->index = replica->raft.log.last_index;
    script->stamp = stamp;
    replica->requests->long_script = script;
    replica->is_log_held = true;
    return true;
}

/* Checks whether the entry's reply says that the script was killed. If the request id was already
 * known, the entry replies as the first attempt did. */
void long_scripts_note_applied(struct replica *replica, raft_index index, size_t reply_start)
{
    struct long_script *script = replica->requests->long_script;
    if (script->entry_state != ENTRY_PROPOSED || index != script->index) {
        return;
    }
    const struct bytes all = replica_batch_replies(replica);
    const bool says_killed = replica->machine.meta.applied_term == script->speculation->term &&
                             bytes_equal(bytes_of(all.data + reply_start, all.size - reply_start),
                                         buf_bytes(&script->evaluation.reply));
    script->entry_state = says_killed ? ENTRY_SAYS_KILLED : ENTRY_SAYS_OTHER;
}

/* ---- a read ---- */

static bool read_is_valid(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    return has_sound_replica(script) && read_snapshot_is_valid(&script->snapshot, run);
}

static void read_evaluate(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    read_snapshot_take(&script->snapshot, run);
    script->evaluation.machine = script->snapshot.machine;
    script->evaluation.machine->args = run->args;
    if (run->err != Q_OK) {
        reply_error(&script->evaluation.reply, "ERR", "storage: %s", err_text(run->err));
        return;
    }
    run->err = evaluate_read(&script->evaluation, &run->request, script->snapshot.now_ms,
                             &script->snapshot.due_ms);
}

static bool read_finish(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    const bool is_killed = script->evaluation.usage.is_interrupted;
    const enum read_ending ending = run->err == Q_OK && !is_killed ? READ_AT_OWN_TIME : READ_FAILED;
    script_note_keys(run->router, &script->evaluation);
    read_snapshot_answer(&script->snapshot, run, ending, buf_bytes(&script->evaluation.reply));
    long_script_settle_kills(script, is_killed ? KILL_DONE : KILL_FOUND_NONE);
    node_check_read(run->router->ctx, run->err);
    return true;
}

static void read_release(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    read_snapshot_release(&script->snapshot);
    long_script_deinit(script);
}

static const struct long_run_kind LONG_READ = {
    .is_valid = read_is_valid,
    .may_continue = long_script_may_continue,
    .begin_slice = long_script_begin_slice,
    .evaluate = read_evaluate,
    .end_evaluation = long_script_end_evaluation,
    .finish = read_finish,
    .release = read_release,
};

void long_scripts_take_read(struct router *router, const struct preempted_script *overrun)
{
    struct long_script *script = take_request(router, &LONG_READ, overrun);
    read_snapshot_init(&script->snapshot, &script->run, false);
    long_run_charge(&script->run, sizeof *script + script->texts.capacity +
                                      script->run.request.arg_count * sizeof(struct bytes));
}

/* ---- across shards ---- */

static bool workspace_is_valid(struct long_run *run)
{
    return has_keyspace(long_script_of(run));
}

/* The coordinator does not use the workspace's `args` while the script runs. */
static void workspace_evaluate(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    struct workspace_scratch scratch = {0};
    struct bytes *shared_args = script->workspace->args;
    script->workspace->args = run->args;
    script->result = workspace_run(script->workspace, &script->evaluation, &scratch);
    script->workspace->args = shared_args;
    workspace_scratch_deinit(&scratch);
}

/* The coordinator collects the result. */
static bool workspace_finish(struct long_run *run)
{
    (void)run;
    return false;
}

static void workspace_release(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    script->workspace->long_script = NULL;
    long_script_deinit(script);
}

static const struct long_run_kind LONG_TRANSACTION = {
    .is_valid = workspace_is_valid,
    .may_continue = long_script_may_continue,
    .begin_slice = long_script_begin_slice,
    .evaluate = workspace_evaluate,
    .end_evaluation = long_script_end_evaluation,
    .finish = workspace_finish,
    .release = workspace_release,
};

void long_scripts_take_workspace(struct router *router,
                                 keyspace_id keyspace,
                                 struct workspace *workspace)
{
    struct payload *payload = payload_copy_of(workspace->request);
    struct long_script *script = heap_alloc(sizeof *script);
    long_run_add(router, &script->run, &LONG_TRANSACTION, payload);
    script->run.keyspace = node_keyspace(router->ctx, keyspace)->id;
    script->run.claim = workspace->claim;
    long_script_init(script, script->run.keyspace);
    script->workspace = workspace;
    workspace->long_script = script;
}

bool long_scripts_run_commands_in(struct router *router,
                                  keyspace_id keyspace,
                                  struct workspace *workspace,
                                  struct workspace_scratch *scratch,
                                  enum run_result *out_result)
{
    if (workspace->long_script != NULL) {
        return long_scripts_collect(workspace, out_result);
    }
    if (workspace->is_long) {
        long_scripts_take_workspace(router, keyspace, workspace);
        return false;
    }
    const struct script_slice slice = {.commands = &router->ctx->shared.first_slice};
    struct evaluation evaluation = {.usage.slice = &slice};
    *out_result = workspace_run(workspace, &evaluation, scratch);
    workspace->is_long = evaluation.usage.is_interrupted;
    return !workspace->is_long;
}

bool long_scripts_collect(struct workspace *workspace, enum run_result *out_result)
{
    struct long_script *script = workspace->long_script;
    if (!script->run.has_returned) {
        return false;
    }
    if (op_writes(script->run.request.op)) {
        /* A lock renewal may have raised it. */
        workspace->version = workspace->shards[0]->state.stamp;
    }
    *out_result = script->result;
    workspace->is_long = false;
    script_note_keys(script->run.router, &script->evaluation);
    long_run_free(&script->run);
    return true;
}

void long_scripts_abandon(struct workspace *workspace)
{
    if (workspace->long_script != NULL) {
        long_run_free(&workspace->long_script->run);
    }
}
