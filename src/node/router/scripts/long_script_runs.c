/* Implements the three kinds of long scripts (a write, a read, a transaction across shards): how
 * each keeps its data stable, and what becomes of its result. */
#include "base/check.h"
#include "base/os/heap.h"
#include "db/eviction/accesses.h"
#include "db/machine/layers/pinned_engine.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/raft/apply/speculation.h"
#include "node/router/private.h"
#include "node/router/request/request_body.h"
#include "node/router/scripts/long_script_private.h"

/* Pause before the next long script, so that the forwarded writes that this one has sent back can
 * arrive again. */
#define GAP_MS 120

static struct replica *replica_of(const struct long_script *script)
{
    return groups_replica(script->router->groups, script->group);
}

static struct node_request *waiter_of(const struct long_script *script)
{
    return list_is_empty(&script->waiter) ? NULL : request_at(script->waiter.next);
}

static bool has_keyspace(struct long_script *script)
{
    return script->context.keyspace != KEYSPACE_NONE &&
           view_placement(&script->router->ctx->view, script->context.keyspace) != NULL;
}

/* Also points the script's context at the replica, which may have been freed since the last turn.
 */
static bool has_sound_replica(struct long_script *script)
{
    const struct replica *replica = replica_of(script);
    script->context.replica = replica;
    return replica != NULL && !snapshot_is_installing(replica) && !replica->fence.is_up &&
           (script->is_command || has_keyspace(script));
}

static struct long_script *take_request(struct router *router,
                                        const struct long_script_kind *kind,
                                        const struct replica *replica,
                                        struct node_request *request,
                                        keyspace_id keyspace)
{
    struct payload *payload = payload_ref(request_body_payload(request));
    struct long_script *script = long_script_new(router, kind, payload, keyspace);
    script->group = replica->group;
    script->claim = ledger_claim_of(CLAIM_SCRIPT, request->id);
    request_wait(request, REQUEST_RUNNING, &script->waiter);
    return script;
}

static const struct script_context *direct_context(const struct preempted_script *overrun)
{
    return overrun->evaluation->host->context;
}

/* ---- a write ---- */

static bool write_is_valid(struct long_script *script)
{
    if (script->entry_state > ENTRY_PROPOSED) {
        return true;
    }
    if (!has_sound_replica(script)) {
        return false;
    }
    const struct raft *raft = &replica_of(script)->raft;
    return raft->role == RAFT_LEADER && raft->hard.term == script->speculation->term &&
           (script->entry_state == ENTRY_PROPOSED || raft->log.last_index == script->index);
}

static void write_evaluate(struct long_script *script)
{
    script->err =
        evaluate_write(&script->evaluation, &script->request, script->stamp, &script->entry);
}

/* A killed script is logged like one that has exceeded a limit: as an entry without writes. SCRIPT
 * KILL succeeds when that entry is applied, because only then can no other attempt of the request
 * take effect. */
static bool write_finish(struct long_script *script)
{
    if (script->entry_state == ENTRY_SAYS_KILLED) {
        long_script_settle_kills(script, KILL_DONE);
    }
    if (script->entry_state != ENTRY_NONE) {
        return script->entry_state != ENTRY_PROPOSED;
    }
    struct router *router = script->router;
    struct node_request *request = waiter_of(script);
    if (request != NULL) {
        request_unlink_state(router, request);
    }
    script->entry.flags |= recent_messages_entry_flags(replica_of(script));
    struct payload *entry =
        script_conclude_write(router, request, &script->evaluation, &script->entry, script->err);
    if (entry == NULL ||
        !request_append(router, replica_of(script), request, entry, script->stamp)) {
        return true;
    }
    script->index++;
    script->entry_state = ENTRY_PROPOSED;
    return !script->evaluation.usage.is_interrupted;
}

static void write_release(struct long_script *script)
{
    struct replica *replica = replica_of(script);
    speculation_free(script->speculation);
    if (replica == NULL || replica->requests->long_script != script) {
        return;
    }
    replica->requests->long_script = NULL;
    replica->is_log_held = false;
    if (replica->requests->has_sent_back) {
        replica->requests->has_sent_back = false;
        replica->requests->long_script_at_ms = script->router->ctx->now_ms + GAP_MS;
    }
    replica_touch(replica);
    requests_retry_parked(script->router);
}

bool long_scripts_take_write(struct router *router,
                             const struct preempted_script *overrun,
                             struct speculation *speculation,
                             hlc_time stamp)
{
    static const struct long_script_kind WRITE = {write_is_valid, write_evaluate, write_finish,
                                                  write_release};
    struct replica *replica = overrun->replica;
    Q_CHECK(!replica->is_log_held);
    /* An earlier read of the same pipeline could otherwise be served after the script. */
    if (overrun->request->order.previous != NULL ||
        router->ctx->now_ms < replica->requests->long_script_at_ms) {
        long_scripts_remember(router, &overrun->request->request);
        return false;
    }
    const struct script_context *direct = direct_context(overrun);
    struct long_script *script =
        take_request(router, &WRITE, replica, overrun->request, direct->keyspace);
    script->context.lines_to_skip = direct->line_count;
    list_remove(&speculation->link);
    speculation->machine.args = script->args;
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

bool long_read_is_valid(struct long_script *script)
{
    if (waiter_of(script) == NULL || !has_sound_replica(script)) {
        return false;
    }
    const struct raft *raft = &replica_of(script)->raft;
    if (raft->commit_index != script->index) {
        pinned_note_change(script->pinned);
    }
    return raft->applied_index >= script->index;
}

static void read_evaluate(struct long_script *script)
{
    if (script->err != Q_OK) {
        reply_error(&script->evaluation.reply, "ERR", "storage: %s", err_text(script->err));
        return;
    }
    script->err =
        evaluate_read(&script->evaluation, &script->request, script->now_ms, &script->due_ms);
}

bool long_read_finish(struct long_script *script)
{
    struct router *router = script->router;
    struct replica *replica = replica_of(script);
    struct node_request *request = waiter_of(script);
    const bool is_killed = script->evaluation.usage.is_interrupted;
    const bool has_result = script->err == Q_OK && !is_killed;
    const uint64_t due_ms = has_result ? script->due_ms : 0;
    /* After a rewind of shard time, the time that the read began with would expire keys early. An
     * attached read has the time of its write instead. */
    const bool is_rewound = has_result && script->stamp == 0 &&
                            request->read_now_ms > time_tick_clock_ms(router, replica);
    /* The script saw an expired key, which a later entry may have removed by now. */
    const bool is_outdated = due_ms != 0 && replica->raft.applied_index > script->index;
    script_note_keys(router, &script->evaluation);
    if (is_rewound || is_outdated) {
        request->read_now_ms = is_rewound ? 0 : request->read_now_ms;
        request_make_ready(replica, request, script->index);
        replica_touch(replica);
    } else if (!time_tick_wait(replica, request, due_ms)) {
        request_finish(router, request, buf_bytes(&script->evaluation.reply));
    }
    long_script_settle_kills(script, is_killed ? KILL_DONE : KILL_FOUND_NONE);
    node_check_read(router->ctx, script->err);
    return true;
}

void long_read_release(struct long_script *script)
{
    struct machine *machine = script->evaluation.machine;
    machine_deinit(machine);
    script->pinned->ops->close(script->pinned);
    heap_free(machine);
}

static void take_snapshot(struct long_script *script, struct replica *replica)
{
    struct node_context *ctx = script->router->ctx;
    struct machine *machine = heap_alloc(sizeof *machine);
    script->pinned = pinned_new(ctx->engine);
    script->err = machine_init_with(machine, script->pinned, script->group, &ctx->shared);
    machine->args = script->args;
    machine->accesses = accesses_share(replica->machine.accesses);
    machine->purge_max = replica->machine.purge_max;
    script->evaluation.machine = machine;
    script->index = replica->machine.meta.applied_index;
    script->now_ms = waiter_of(script)->read_now_ms;
}

struct long_script *long_read_new(struct router *router,
                                  const struct long_script_kind *kind,
                                  struct replica *replica,
                                  struct node_request *request,
                                  keyspace_id keyspace)
{
    struct long_script *script = take_request(router, kind, replica, request, keyspace);
    take_snapshot(script, replica);
    return script;
}

void long_read_renew(struct long_script *script)
{
    struct replica *replica = replica_of(script);
    /* A scan was admitted only for the reshard that its first snapshot shows. */
    if (migration_job(&replica->machine.ownership) ==
        migration_job(&script->evaluation.machine->ownership)) {
        long_read_release(script);
        take_snapshot(script, replica);
    }
}

void long_scripts_take_read(struct router *router, const struct preempted_script *overrun)
{
    static const struct long_script_kind READ = {long_read_is_valid, read_evaluate,
                                                 long_read_finish, long_read_release};
    const struct script_context *direct = direct_context(overrun);
    struct long_script *script =
        long_read_new(router, &READ, overrun->replica, overrun->request, direct->keyspace);
    script->context.lines_to_skip = direct->line_count;
}

/* ---- across shards ---- */

/* The coordinator does not use the workspace's `args` while the script runs. */
static void workspace_evaluate(struct long_script *script)
{
    struct workspace_scratch scratch = {0};
    struct bytes *shared_args = script->workspace->args;
    script->workspace->args = script->args;
    script->result = workspace_run(script->workspace, &script->evaluation, &scratch);
    script->workspace->args = shared_args;
    workspace_scratch_deinit(&scratch);
}

/* The coordinator collects the result. */
static bool workspace_finish(struct long_script *script)
{
    (void)script;
    return false;
}

static void workspace_release(struct long_script *script)
{
    script->workspace->long_script = NULL;
}

void long_scripts_take_workspace(struct router *router,
                                 keyspace_id keyspace,
                                 struct workspace *workspace)
{
    static const struct long_script_kind WORKSPACE = {has_keyspace, workspace_evaluate,
                                                      workspace_finish, workspace_release};
    struct payload *payload = payload_new(workspace->request.size);
    memcpy(payload->data, workspace->request.data, payload->size);
    workspace->long_script =
        long_script_new(router, &WORKSPACE, payload, node_keyspace(router->ctx, keyspace)->id);
    workspace->long_script->workspace = workspace;
    workspace->long_script->claim = workspace->claim;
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
    if (!script->has_returned) {
        return false;
    }
    if (op_writes(script->request.op)) {
        /* A lock renewal may have raised it. */
        workspace->version = workspace->shards[0]->state.stamp;
    }
    *out_result = script->result;
    workspace->is_long = false;
    script_note_keys(script->router, &script->evaluation);
    long_script_free(script);
    return true;
}

void long_scripts_abandon(struct workspace *workspace)
{
    if (workspace->long_script != NULL) {
        long_script_free(workspace->long_script);
    }
}
