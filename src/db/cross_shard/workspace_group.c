/* Runs the members of a transaction group (requests that commit together across shards), and
 * decides which are left out: *deferred* to a later group, or *expelled* to run alone. */
#include "db/cross_shard/workspace_group.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/hlc/hlc.h"
#include "db/collection/rows.h"
#include "db/cross_shard/workspace_private.h"
#include "db/machine/notify.h"
#include "db/reply_outcome.h"
#include "db/text/request_id.h"
#include "db/transaction.h"

/* A run takes no further member once it exceeds this script time, these work steps, or these bytes
 * of writes and replies. */
#define RUN_MS_MAX    50
#define RUN_WORK_MAX  ((uint64_t)4 * 1024 * 1024)
#define RUN_BYTES_MAX ((size_t)4 * 1024 * 1024)
/* After this many runs, a member that still lacks keys or pages is expelled, so that the others do
 * not wait for it. */
#define RUNS_MAX 8

struct group_run {
    struct workspace *workspace;
    struct evaluation *evaluation;
    struct script_usage used; /* Used by all members so far. */
    size_t reply_bytes;
    int err;
    bool is_full;
    bool has_run_id[2]; /* A member with a request id has run: without an owner, and with one. */
};

void workspace_group_deinit(struct workspace_group *group)
{
    for (size_t i = 0; i < group->member_count; i++) {
        buf_deinit(&group->members[i].reply);
    }
    member_ids_clear(group);
    buf_deinit(&group->streams);
    heap_free(group->members);
}

static bool command_hides_version(void *context, const struct request *command)
{
    (void)context;
    return (command->flags & REQUEST_SAY_VERSION) == 0;
}

static bool takes_no_version(const struct request *request)
{
    return request->request_id.size == 0 || !request_takes_version(request);
}

bool request_hides_version(const struct request *request, struct bytes *spare, size_t spare_count)
{
    return takes_no_version(request) &&
           request_all_commands(request, spare, spare_count, command_hides_version, NULL);
}

/* A group gives one version to all its writes of a key. A client that was told this version could
 * not detect that a later member has overwritten its value. */
static bool command_may_join(void *context, const struct request *command)
{
    return command_hides_version(context, command) && !request_reaches_all_keys(command);
}

bool request_may_join_group(const struct request *request, struct bytes *spare)
{
    return request_all_commands(request, spare, REQUEST_ARGS_MAX, command_may_join, NULL);
}

bool workspace_next_request(struct workspace *workspace, size_t *at)
{
    const struct workspace_group *group = workspace->group;
    if (group == NULL) {
        return (*at)++ == 0;
    }
    while (*at < group->member_count) {
        const struct workspace_member *member = &group->members[(*at)++];
        if (member->state == MEMBER_INCLUDED) {
            workspace->request = member->request;
            return true;
        }
    }
    return false;
}

void workspace_group_begin(struct workspace *workspace)
{
    struct workspace_group *group = workspace->group;
    member_ids_clear(group);
    group->run_count = 0;
    group->needs_checks = false;
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        const struct request request = workspace_request(workspace);
        member_ids_add(workspace, &group->members[at - 1], &request);
        group->needs_checks |= request.request_id.size > 0 || request_watches_absent_keys(&request);
    }
}

/* ---- running ---- */

/* Whether an earlier member has written a key that `exec` watches. That member may have created the
 * key and removed it again, which the version would not show. */
static bool has_written_watched_key(const struct machine *machine, const struct request *exec)
{
    for (size_t i = 0; i < (size_t)exec->a; i++) {
        struct storage_key name;
        struct bytes row;
        storage_key_of(&name, machine->group, transaction_watched(exec, i).key);
        if (overlay_get(&machine->overlay, storage_key_bytes(&name), &row) != OVERLAY_UNKNOWN) {
            return true;
        }
    }
    return false;
}

/* Gives the member a version, a time and limits of its own. */
static int execute_member(struct group_run *run, const struct request *request)
{
    struct workspace *workspace = run->workspace;
    struct evaluation *evaluation = run->evaluation;
    struct machine *machine = evaluation->machine;
    struct shard_meta *meta = &machine->meta;
    machine->entry_hlc = (machine->entry_hlc + 1) | WORKSPACE_PROVISIONAL;
    machine->meter.is_exceeded = false;
    machine->shares_version = true;
    meta->shard_time += hlc_to_ms(meta->shard_time + 1) == hlc_to_ms(meta->shard_time);
    meta->id_evicted_ms = member_ids_are_admitted(workspace->group) ? 0 : UINT64_MAX;
    evaluation->usage = (struct script_usage){.slice = run->used.slice};
    const bool has_watch_failed = workspace->has_watch_failed;
    workspace->has_watch_failed =
        request_watches_absent_keys(request) && has_written_watched_key(machine, request);
    buf_clear(&workspace->reply);
    machine_fail(machine, workspace_execute(workspace, evaluation, request));
    workspace->has_watch_failed = has_watch_failed;
    run->used.ms += evaluation->usage.ms;
    run->used.steps += evaluation->usage.steps;
    const int err = machine->failure;
    machine->failure = Q_OK;
    return err;
}

static bool is_full(const struct group_run *run)
{
    const struct machine *machine = run->evaluation->machine;
    const size_t bytes_max = min_nonzero(RUN_BYTES_MAX, workspace_writes_max(run->workspace) / 2);
    return run->used.ms > RUN_MS_MAX ||
           run->used.steps > (uint64_t)RUN_MS_MAX * SCRIPT_STEPS_PER_MS ||
           machine->work_steps > RUN_WORK_MAX ||
           machine->overlay.bytes + run->reply_bytes > bytes_max;
}

static void keep_result(struct group_run *run,
                        struct workspace_member *member,
                        const struct request *request)
{
    struct workspace *workspace = run->workspace;
    const struct workspace_shard *shard =
        workspace_key_of(workspace, request_first_key(request))->shard;
    const struct buf spare = member->reply;
    member->reply = workspace->reply;
    workspace->reply = spare;
    buf_clear(&workspace->reply);
    member->shard = shard->group;
    member->version = op_writes(request->op) ? shard->state.stamp : 0;
    run->reply_bytes += buf_size(&member->reply);
}

/* Leaves this member and all later ones to the next group. */
static void end_before(struct workspace_group *group, struct workspace_member *member)
{
    for (; member < group->members + group->member_count; member++) {
        member->state = member->state == MEMBER_INCLUDED ? MEMBER_DEFERRED : member->state;
    }
    group->must_rerun = true;
}

/* A member may hit a limit because of the other members' rows, and undoing a script undoes those
 * rows too. So such a member is expelled, and the others run again. */
static void run_member(struct group_run *run, struct workspace_member *member)
{
    struct workspace *workspace = run->workspace;
    struct workspace_group *group = workspace->group;
    struct machine *machine = run->evaluation->machine;
    struct request request = workspace_request(workspace);
    if (workspace->has_watch_failed && request_watches_absent_keys(&request)) {
        member->state = MEMBER_EXPELLED; /* The shards do not say whose watch has failed. */
        return;
    }
    if (request.request_id.size > 0) {
        /* An id without an owner matches the same id with one, which only the shards can tell. */
        const bool has_owner = request_id_owner(request.request_id).size > 0;
        if (run->has_run_id[!has_owner]) {
            member->state = MEMBER_DEFERRED;
            return;
        }
        run->has_run_id[has_owner] = true;
    }
    const uint64_t rewind_count = machine->overlay.rewind_count;
    const uint32_t flushed = machine->overlay.hidden[0];
    const uint64_t held_ms = machine->meta.layout.expiry_held_ms;
    request.flags &= ~(uint32_t)REQUEST_PACK_ID;
    group->running = member;
    const size_t first_event = notify_begin(machine);
    const int err = execute_member(run, &request);
    keep_result(run, member, &request);
    const bool needs_all_shards = run->evaluation->is_turned_away ||
                                  machine->overlay.hidden[0] > flushed ||
                                  machine->meta.layout.expiry_held_ms != held_ms;
    const bool has_failed = err != Q_OK || machine->overlay.rewind_count != rewind_count ||
                            machine->meter.is_exceeded || buf_size(&member->reply) > REPLY_SIZE_MAX;
    const bool has_missed = workspace_has_missed(workspace);
    const bool is_slow = has_missed && group->run_count > RUNS_MAX;
    if (needs_all_shards || is_slow || (has_failed && !has_missed)) {
        Q_MARK(GROUP_MEMBER_EXPELLED);
        member->state = MEMBER_EXPELLED;
        group->must_rerun = true;
    } else if (!has_missed && !group->must_rerun &&
               member_hides_entries(workspace, machine, first_event)) {
        end_before(group, member);
    }
    run->evaluation->is_turned_away = false;
    run->err = run->err == Q_OK ? err : run->err;
    run->is_full = is_slow || is_full(run);
}

/* Whether the members that follow this one in its pipeline must be left out. The error of a command
 * that has run, such as WRONGTYPE, halts no pipeline. */
static bool stops_followers(const struct workspace_member *member)
{
    const enum reply_outcome outcome = reply_outcome_of(buf_bytes(&member->reply));
    const bool is_refused = outcome != REPLY_OUTCOME_DONE && outcome != REPLY_OUTCOME_FAILED;
    return member->state != MEMBER_INCLUDED || (member->halts && is_refused);
}

int workspace_group_execute(struct workspace *workspace, struct evaluation *evaluation)
{
    struct workspace_group *group = workspace->group;
    struct group_run run = {
        .workspace = workspace, .evaluation = evaluation, .used.slice = evaluation->usage.slice};
    Q_CHECK(!group->members[0].follows);
    group->run_count++;
    buf_clear(&group->streams);
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        struct workspace_member *member = &group->members[at - 1];
        const bool would_overtake = member->follows && stops_followers(member - 1);
        if (run.is_full && group->must_rerun && group->run_count <= RUNS_MAX) {
            break; /* Deferred members would have to wait for the expelled one. */
        }
        if (run.is_full || member->is_withdrawn || would_overtake) {
            member->state = MEMBER_DEFERRED;
        } else {
            run_member(&run, member);
        }
    }
    group->running = NULL;
    evaluation->usage = run.used;
    return group->must_rerun ? Q_EAGAIN : run.err;
}
