/* Applies and drops old log entries while startup reads the log, to bound memory; see
 * startup_log.h. */
#include "base/os/heap.h"
#include "db/machine/memory/long_entry.h"
#include "node/control/lifecycle/startup_log.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/raft/apply/memory_limits.h"

/* ---- write batches: only one state machine has one at a time ---- */

static void end_batch(struct startup *startup)
{
    struct machine *machine = startup->applying;
    startup->applying = NULL;
    if (machine == NULL || startup->failure != Q_OK) {
        return;
    }
    startup->failure = machine_commit(machine);
    if (startup->failure == Q_OK) {
        machine_give_back(machine, &startup->control->ctx->machine_scratch);
    }
}

/* False after a failure. */
static bool begin_batch(struct startup *startup, struct machine *machine)
{
    if (startup->applying != machine || machine->overlay.bytes > APPLY_BYTES_MAX) {
        end_batch(startup);
    }
    if (startup->failure == Q_OK && startup->applying == NULL) {
        machine_borrow(machine, &startup->control->ctx->machine_scratch);
        startup->applying = machine;
    }
    return startup->failure == Q_OK;
}

/* ---- Raft groups ---- */

/* Errors in the log or the state are not reported here; starting the replica finds them. */
static enum startup_stream_mode begin_raft(struct node_context *ctx, struct startup_stream *stream)
{
    const struct group_state *state = &stream->state;
    stream->machine = heap_alloc(sizeof *stream->machine);
    if (machine_recover(stream->machine, ctx->engine, stream->group, &ctx->shared) != Q_OK) {
        return STREAM_LOADING;
    }
    stream->machine->purge_max = ctx->options.purge_max;
    const struct shard_meta *meta = &stream->machine->meta;
    if (raft_configuration_is_none(&meta->members) && state->knows_members) {
        machine_set_members(stream->machine, &state->members);
    }
    const bool is_other_term =
        meta->applied_index == state->start_index && meta->applied_term != state->start_term;
    if (meta->applied_index < state->start_index || is_other_term) {
        return STREAM_SKIPPING;
    }
    return raft_configuration_is_none(&meta->members) ? STREAM_LOADING : STREAM_COMPACTING;
}

static bool may_apply(const struct startup_stream *stream, raft_index index)
{
    const raft_index fenced_at = stream->state.fenced_at;
    const bool is_fenced = fenced_at != 0 && stream->machine->meta.applied_index <= fenced_at;
    return !is_fenced && index <= stream->state.committed;
}

/* Returns false on failure. An entry that this release cannot decode is left for the replica to
 * report. */
static bool apply_raft(struct startup *startup,
                       struct startup_stream *stream,
                       const struct wal_entry *entry)
{
    struct buf *replies = &startup->replies;
    const struct raft_entry raft = {.term = entry->term,
                                    .hlc = entry->hlc,
                                    .kind = (enum raft_entry_kind)entry->kind,
                                    .payload = entry->payload};
    if (!begin_batch(startup, stream->machine)) {
        return false;
    }
    const int err = machine_apply(stream->machine, entry->index, &raft, replies);
    buf_recycle(replies, APPLY_BYTES_MAX);
    if (err == Q_ENOMEM) {
        memory_limits_fail(startup->control->ctx, stream->machine);
    }
    startup->failure = err == Q_EPROTO ? Q_OK : err;
    return err == Q_OK;
}

/* A group's configuration is known only as of the applied index, so the log cannot start earlier.
 * Once one entry is dropped, all up to the applied index must be. */
static bool compact_raft(struct startup *startup,
                         struct startup_stream *stream,
                         const struct wal_entry *entry,
                         bool is_old)
{
    const struct shard_meta *meta = &stream->machine->meta;
    if (entry->index < meta->applied_index) {
        return true;
    }
    if (entry->index == meta->applied_index && entry->term != meta->applied_term) {
        stream->mode = STREAM_SKIPPING; /* The state is from a snapshot; the log is discarded. */
        return true;
    }
    if (entry->index > meta->applied_index &&
        !(is_old && may_apply(stream, entry->index) && apply_raft(startup, stream, entry))) {
        return false;
    }
    stream->state.start_index = entry->index;
    stream->state.start_term = entry->term;
    stream->state.members = meta->members;
    stream->state.knows_members = true;
    stream->is_compacted = true;
    return true;
}

/* ---- leaderless shards ---- */

static enum startup_stream_mode begin_replica(struct leaderless_shards *leaderless,
                                              struct startup_stream *stream)
{
    stream->shadow = leaderless_replica_new_shadow(leaderless, stream->group, &stream->leaderless);
    if (stream->shadow == NULL) {
        return STREAM_LOADING;
    }
    const raft_index applied = stream->shadow->machine.meta.applied_index;
    const bool fits =
        applied >= stream->leaderless.released && applied < stream->disk_first + stream->disk_count;
    return fits ? STREAM_COMPACTING : STREAM_LOADING;
}

static bool compact_leaderless(struct startup *startup,
                               struct startup_stream *stream,
                               const struct wal_entry *entry)
{
    struct leaderless_replica *shadow = stream->shadow;
    const bool is_applied = entry->index <= shadow->machine.meta.applied_index;
    if (!is_applied && !begin_batch(startup, &shadow->machine)) {
        return false;
    }
    startup->failure =
        leaderless_log_replay(shadow, (enum leaderless_entry_kind)entry->kind, entry->payload);
    stream->is_compacted = true;
    return true;
}

/* ---- both ---- */

static enum startup_stream_mode begin_compaction(struct control *control,
                                                 struct startup_stream *stream,
                                                 raft_index first)
{
    const struct route *route = groups_route(control->groups, stream->group);
    if (route == NULL) {
        return STREAM_LOADING;
    }
    if (route->is_leaderless) {
        return stream->has_leaderless && first == stream->leaderless.released + 1
                   ? begin_replica(control->leaderless, stream)
                   : STREAM_LOADING;
    }
    const bool is_whole =
        stream->has_state && !stream->state.is_retired && first == stream->state.start_index + 1;
    return is_whole ? begin_raft(control->ctx, stream) : STREAM_LOADING;
}

bool startup_compact_entry(struct startup *startup,
                           struct startup_stream *stream,
                           const struct wal_entry *entry,
                           bool is_old)
{
    if (stream->mode == STREAM_UNSEEN) {
        stream->mode =
            is_old ? begin_compaction(startup->control, stream, entry->index) : STREAM_LOADING;
    }
    if (stream->mode != STREAM_COMPACTING) {
        return stream->mode == STREAM_SKIPPING;
    }
    const bool is_done = stream->shadow != NULL
                             ? is_old && compact_leaderless(startup, stream, entry)
                             : compact_raft(startup, stream, entry, is_old);
    if (!is_done) {
        stream->mode = STREAM_LOADING;
    }
    startup->compacted_count += is_done;
    return is_done;
}

void startup_compact_finish(struct startup *startup)
{
    end_batch(startup);
    buf_deinit(&startup->replies);
    for (size_t i = 0; i < startup->stream_count; i++) {
        struct startup_stream *stream = startup->streams[i];
        if (stream->machine != NULL) {
            machine_deinit(stream->machine);
            heap_free(stream->machine);
            stream->machine = NULL;
        }
        if (stream->shadow != NULL) {
            stream->leaderless = leaderless_state_of(stream->shadow);
            /* That call leaves these out, because the cluster version is not known yet. */
            stream->leaderless.knows_newest = stream->shadow->knows_newest;
            stream->leaderless.start = stream->shadow->life.start;
            leaderless_replica_free(stream->shadow);
            stream->shadow = NULL;
        }
    }
    if (startup->failure == Q_OK && startup->compacted_count > 0) {
        struct engine *engine = startup->control->ctx->engine;
        startup->failure = engine->ops->flush(engine, true);
    }
}
