/* The replica's side of installing a snapshot, whichever way its rows reach the engine.
 *
 * The replica stands still from the last chunk on. Its log is reset and Raft is told only when the
 * engine shows the snapshot's index as persistent. Until then the staged files remain, so that a
 * start can repeat the installation.
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "db/machine/memory/long_entry.h"
#include "node/context/context.h"
#include "node/raft/snapshot/snapshot_private.h"
#include "store/ingester.h"

#define PERSIST_POLL_MS 10

/* The log on disk follows raft's, which begins behind the snapshot. */
static void reset_log(struct replica *replica, raft_index index)
{
    struct node_context *ctx = replica->ctx;
    replica_sync_payloads(replica);
    (void)wal_append_reset(ctx->wal, replica->group);
    (void)replica_save_state(replica, replica->raft.hard);
    /* What the log still holds behind the snapshot was voided with the rest: once more. */
    replica_log_entries(replica, index + 1, replica->raft.log.last_index);
    wal_release(ctx->wal, replica->group, index);
}

static void install_end(struct groups *groups)
{
    struct installation *installation = &groups->snapshots->installation;
    struct replica *replica = installation->replica;
    const raft_index index = installation->index;
    machine_deinit(&replica->machine);
    const int err = machine_recover(&replica->machine, groups->ctx->engine, replica->group,
                                    &groups->ctx->shared);
    if (err != Q_OK || replica->machine.meta.applied_index != index) {
        node_fail_storage(groups->ctx, err != Q_OK ? err : Q_ECORRUPT,
                          "a snapshot installed into db/ does not read back");
        return;
    }
    Q_MARK(SNAPSHOT_INSTALLED);
    replica->machine.purge_max = groups->ctx->options.purge_max;
    /* A sender of an older version tells no members: they cannot have changed. */
    machine_set_members(&replica->machine, &replica->raft.base);
    if (installation->keeps_log) {
        Q_MARK(FENCE_KEEPS_LOG);
        raft_rebuilt(&replica->raft, index);
    } else {
        const bool restored = raft_restore(&replica->raft, index, installation->index_term,
                                           &replica->machine.meta.members);
        Q_CHECK(restored);
    }
    quarantine_lift(replica);
    const hlc_time shard_time = replica->machine.meta.shard_time;
    hlc_observe(&replica->clock, shard_time);
    if (shard_time > replica->raft.last_hlc) {
        replica->raft.last_hlc = shard_time;
    }
    if (installation->keeps_log) {
        (void)replica_save_state(replica, replica->raft.hard);
    } else {
        reset_log(replica, index);
    }
    log_event(LOG_INFO, "snapshot_installed", "group=%u index=%llu", replica->group,
              (unsigned long long)index);
    *installation = (struct installation){0};
    transfer_end(groups, replica->group, groups->ctx->self, 0);
    checksum_written(replica, index);
    replica_touch(replica);
    groups->events.snapshot_installed(groups->events.owner, replica, index);
}

/* Sees to it that the engine flushes; *out_done when it has. */
static int persist_step(struct node_context *ctx, struct installation *installation, bool *out_done)
{
    if (!installation->is_flushing) {
        const int err = ctx->engine->ops->flush(ctx->engine, false);
        installation->is_flushing = err == Q_OK;
        if (err != Q_OK) {
            return err == Q_EBUSY ? Q_OK : err; /* Busy: the next poll asks again. */
        }
    }
    uint64_t persisted = 0;
    const int err = machine_persisted(&installation->replica->machine, &persisted);
    /* Nothing is applied that the log on disk lacks. */
    const struct raft *raft = &installation->replica->raft;
    const bool log_is_there = !installation->keeps_log || raft->stable_index >= installation->index;
    *out_done = err == Q_OK && log_is_there && persisted == installation->index;
    return err;
}

enum snapshot_need snapshot_need_of(const struct replica *replica, raft_term term, raft_index index)
{
    const struct raft *raft = &replica->raft;
    if (!replica->state_durable || raft->durable_term < term) {
        /* A state without any term in the log looks like a lost log, and no start would accept it.
         * And with an earlier term than the stream's it would look as if the entries had been lost
         * that this replica has acknowledged in it and the snapshot takes away (cluster/resume). */
        return SNAPSHOT_NEED_LATER;
    }
    if (!replica->fence.is_up) {
        return index <= raft->commit_index ? SNAPSHOT_NEED_NONE : SNAPSHOT_NEED_NOW;
    }
    /* Of the state of a fenced replica nothing counts; but only a later one tells after a crash
     * that it has been replaced, and only if the fence is known then. */
    if (index <= replica->fence.at) {
        return SNAPSHOT_NEED_NONE;
    }
    return quarantine_is_durable(replica) ? SNAPSHOT_NEED_NOW : SNAPSHOT_NEED_LATER;
}

void installation_begin(struct replica *replica, raft_index index, raft_term index_term)
{
    Q_CHECK(!snapshot_installs_any(replica->groups));
    replica->groups->snapshots->installation = (struct installation){
        .replica = replica,
        .index = index,
        .index_term = index_term,
        .keeps_log = replica->fence.is_up && index <= replica->raft.commit_index,
    };
}

void installation_cancel(struct groups *groups)
{
    struct installation *installation = &groups->snapshots->installation;
    if (installation->replica != NULL) {
        replica_touch(installation->replica);
    }
    *installation = (struct installation){0};
}

bool installation_complete(struct groups *groups)
{
    struct node_context *ctx = groups->ctx;
    struct installation *installation = &groups->snapshots->installation;
    if (ctx->now_ms < installation->poll_at_ms) {
        return false;
    }
    installation->poll_at_ms = ctx->now_ms + PERSIST_POLL_MS;
    bool is_persistent = false;
    const int err = persist_step(ctx, installation, &is_persistent);
    Q_MARK_IF(SNAPSHOT_PERSIST_WAITS, !is_persistent);
    if (err != Q_OK) {
        node_fail_storage(ctx, err, "installing snapshots/ into db/ failed");
    } else if (is_persistent) {
        install_end(groups);
    }
    return !snapshot_installs_any(groups);
}

bool snapshot_installs_any(const struct groups *groups)
{
    return groups->snapshots->installation.replica != NULL;
}

bool snapshot_is_installing(const struct replica *replica)
{
    return replica->groups->snapshots->installation.replica == replica;
}

bool snapshot_freezes_log(const struct replica *replica)
{
    return snapshot_is_installing(replica) && !replica->groups->snapshots->installation.keeps_log;
}

int snapshot_sync_names(struct node_context *ctx)
{
    const struct files *files = ctx->files;
    const int err = files->sync_directory(files->context, INGEST_DIRECTORY);
    return err == Q_OK ? files->sync_directory(files->context, "") : err;
}

int snapshot_prepare_redo(struct node_context *ctx,
                          group_id group,
                          raft_index index,
                          bool *out_is_newer)
{
    struct machine machine;
    const int err = machine_init_with(&machine, ctx->engine, group, &ctx->shared);
    if (err != Q_OK) {
        return err;
    }
    *out_is_newer = machine.meta.applied_index < index;
    machine_deinit(&machine);
    if (!*out_is_newer) {
        Q_MARK(SNAPSHOT_STAGED_IS_OLD);
        /* The staged files go next, and an earlier start may have failed to flush. */
        return ctx->engine->ops->flush(ctx->engine, true);
    }
    Q_MARK(SNAPSHOT_INSTALLED_AGAIN);
    log_event(LOG_INFO, "snapshot_recovering", "group=%u index=%llu", group,
              (unsigned long long)index);
    /* After a kill the names may be in the page cache only. A power failure would then take the
     * staged snapshot away, after the old state has been deleted. */
    return snapshot_sync_names(ctx);
}

/* An installation deletes the applied index with the first row, and writes it with the last. */
bool snapshot_may_abandon(struct node_context *ctx, group_id group)
{
    struct machine machine;
    if (machine_init_with(&machine, ctx->engine, group, &ctx->shared) != Q_OK) {
        return false;
    }
    const bool has_state = machine.meta.applied_index > 0;
    machine_deinit(&machine);
    return has_state;
}

void snapshot_note_damage(group_id group, const char *path, int err)
{
    log_event(LOG_WARN, "snapshot_damaged", "group=%u file=%s reason=\"%s\"", group, path,
              err_text(err));
}
