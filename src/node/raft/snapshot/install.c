/* Completes the installation of a snapshot in a replica, for both kinds of stream
 * (receive.c, receive_overtaking.c).
 *
 * The replica stops applying when the last chunk arrives. Its log is reset, and Raft is told, only
 * when the engine shows the snapshot's index as persistent. Until then the staged files remain, so
 * that startup can repeat the installation.
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "db/machine/memory/long_entry.h"
#include "node/context/context.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/log/kept_log.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"
#include "store/ingester.h"

#define PERSIST_POLL_MS 10

/* Resets the log on disk to match Raft's log, which begins after the snapshot. */
static void reset_log(struct replica *replica, raft_index index)
{
    struct node_context *ctx = replica->ctx;
    replica_sync_payloads(replica);
    (void)wal_append_reset(ctx->wal, replica->group);
    (void)replica_save_state(replica, replica->raft.hard);
    /* The reset also voided the entries after the snapshot, so log them again. */
    replica_log_entries(replica, index + 1, replica->raft.log.last_index);
    wal_release(ctx->wal, replica->group, index);
}

static void install_end(struct groups *groups)
{
    struct installation *installation = &groups->installation;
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
    /* A state without members is of a group whose members have never changed. */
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
    victims_follow(replica);
    groups->events.snapshot_installed(groups->events.owner, replica, index);
}

/* Requests an engine flush, and sets *out_done once the snapshot is persistent. */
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
    /* The state must never be ahead of the log on disk. */
    const struct raft *raft = &installation->replica->raft;
    const bool log_is_there = !installation->keeps_log || raft->stable_index >= installation->index;
    *out_done = err == Q_OK && log_is_there && persisted == installation->index;
    return err;
}

enum snapshot_need snapshot_need_of(const struct replica *replica, raft_term term, raft_index index)
{
    const struct raft *raft = &replica->raft;
    if (!replica->state_durable || raft->durable_term < term) {
        /* The stream's term must be durable first. State without any term in the log would look
         * like a lost log at startup. With an earlier term, the rollback check would take the
         * acknowledged entries that the snapshot removes for lost. */
        return SNAPSHOT_NEED_LATER;
    }
    if (!replica->quarantine.is_up) {
        return index <= raft->commit_index ? SNAPSHOT_NEED_NONE : SNAPSHOT_NEED_NOW;
    }
    /* A quarantined replica takes only a snapshot past the quarantine's index, since only that
     * shows after a crash that the state was replaced. The quarantine must be durable first. */
    if (index <= replica->quarantine.at) {
        return SNAPSHOT_NEED_NONE;
    }
    return quarantine_is_durable(replica) ? SNAPSHOT_NEED_NOW : SNAPSHOT_NEED_LATER;
}

void installation_begin(struct replica *replica, raft_index index, raft_term index_term)
{
    Q_CHECK(!groups_any_is_installing(replica->groups));
    replica->groups->installation = (struct installation){
        .replica = replica,
        .index = index,
        .index_term = index_term,
        .keeps_log = replica->quarantine.is_up && index <= replica->raft.commit_index,
    };
    if (replica_log_is_frozen(replica)) {
        /* The log is kept for the archives now, and not when it is reset: a restart in between
         * would forget the commit index. */
        kept_log_add(replica->groups, replica->group, replica_durable_commit(replica));
    }
}

void installation_cancel(struct groups *groups)
{
    struct installation *installation = &groups->installation;
    if (installation->replica != NULL) {
        replica_touch(installation->replica);
    }
    *installation = (struct installation){0};
}

bool installation_complete(struct groups *groups)
{
    struct node_context *ctx = groups->ctx;
    struct installation *installation = &groups->installation;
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
    return !groups_any_is_installing(groups);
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
        /* The staged files are deleted next, and an earlier start may have failed to flush. */
        return ctx->engine->ops->flush(ctx->engine, true);
    }
    Q_MARK(SNAPSHOT_INSTALLED_AGAIN);
    log_event(LOG_INFO, "snapshot_recovering", "group=%u index=%llu", group,
              (unsigned long long)index);
    /* After a kill the directory entries may be in the page cache only. A power failure would then
     * lose the staged snapshot, after the old state has been deleted. */
    return snapshot_sync_names(ctx);
}

/* An installation deletes the applied index first and writes it last, so a nonzero index means that
 * the state is whole. */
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
