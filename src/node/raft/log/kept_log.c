#include "node/raft/log/kept_log.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/private.h"

#define RETRY_MS 2000

static const struct whole_file FILE_KIND = {.path = "archives.kept",
                                            .path_new = "archives.kept.new",
                                            .magic = "QUORKEPT",
                                            .version = 1,
                                            .body_max = (size_t)64 * 1024 * 1024};

/* A rebuild of the cluster map gives group 0 a new log, whose indexes are used again. */
static bool is_of_earlier_epoch(const struct groups *groups, const struct wal_kept_run *run)
{
    return run->stream == CLUSTER_GROUP_ROOT &&
           run->term < cluster_epoch_term(groups->ctx->view.map);
}

/* Returns whether any entries are left. */
static bool drop_unneeded(struct groups *groups)
{
    struct wal *wal = groups->ctx->wal;
    struct wal_kept_run run;
    for (group_id next = 0; wal_kept_from(wal, next, 0, &run); next = run.stream + 1) {
        const raft_index held = archive_holds_index(groups, run.stream);
        wal_kept_drop(wal, run.stream, is_of_earlier_epoch(groups, &run) ? WAL_INDEX_NONE : held);
        if (run.stream == UINT32_MAX) {
            break;
        }
    }
    return wal_kept_from(wal, 0, 0, &run);
}

static void note_result(struct groups *groups, int err)
{
    if (err != Q_OK) {
        groups->kept_log.retry_at_ms = groups->ctx->now_ms + RETRY_MS;
        log_event(LOG_WARN, "archives_file_failed", "reason=\"%s: %s\"", FILE_KIND.path,
                  err_text(err));
    }
}

static void store_file(struct groups *groups)
{
    struct node_context *ctx = groups->ctx;
    if (!ctx->has_real_map) {
        return; /* A start is still reading the log. kept_log_update writes the file afterwards. */
    }
    struct buf body = {0};
    buf_append_uint(&body, ctx->identity.cluster_id, 8);
    wal_kept_write(ctx->wal, &body);
    const int err = buf_size(&body) <= FILE_KIND.body_max
                        ? whole_file_store(&FILE_KIND, ctx->files, buf_bytes(&body))
                        : Q_ETOOBIG;
    buf_deinit(&body);
    groups->kept_log.has_file = true;
    groups->kept_log.is_dirty = err != Q_OK;
    note_result(groups, err);
}

void kept_log_add(struct groups *groups, group_id group, raft_index committed)
{
    struct wal *wal = groups->ctx->wal;
    const raft_index held = archive_holds_index(groups, group);
    if (held >= committed) {
        return;
    }
    (void)drop_unneeded(groups); /* Runs of an earlier epoch must not displace the new ones. */
    /* The archiver asks for its last entry again, to detect a fork. */
    if (wal_keep(wal, group, held > 0 ? held - 1 : 0, committed)) {
        groups->kept_log.is_dirty = true;
        store_file(groups);
    }
}

bool kept_log_from(const struct groups *groups,
                   group_id group,
                   raft_index index,
                   struct wal_kept_run *out_run)
{
    struct wal_kept_run run;
    if (!wal_kept_from(groups->ctx->wal, group, index, &run) || run.stream != group ||
        is_of_earlier_epoch(groups, &run)) {
        return false;
    }
    *out_run = run;
    return true;
}

uint64_t kept_log_update(struct groups *groups)
{
    struct kept_log *kept = &groups->kept_log;
    const bool has_entries = drop_unneeded(groups);
    const bool may_write = groups->ctx->now_ms >= kept->retry_at_ms;
    if (may_write && has_entries && kept->is_dirty) {
        store_file(groups);
    } else if (may_write && !has_entries && kept->has_file) {
        const int err = whole_file_remove(groups->ctx->files, FILE_KIND.path);
        kept->has_file = err != Q_OK;
        note_result(groups, err);
    }
    return wal_kept_size(groups->ctx->wal);
}

int kept_log_load(struct groups *groups, char *error, size_t error_size)
{
    struct node_context *ctx = groups->ctx;
    struct buf body = {0};
    int err = whole_file_load(&FILE_KIND, ctx->files, &body);
    groups->kept_log.has_file = err != Q_ENOTFOUND;
    struct reader r = reader_of(buf_bytes(&body));
    /* A disaster recovery replaces the cluster's id, and may rewrite its logs. */
    if (err == Q_OK && read_u64(&r) == ctx->identity.cluster_id) {
        Q_MARK(KEPT_LOG_LOADED);
        err = wal_kept_read(ctx->wal, read_bytes(&r, reader_left(&r))) ? Q_OK : Q_ECORRUPT;
    }
    buf_deinit(&body);
    if (err == Q_ECORRUPT) {
        note_result(groups, err);
    }
    return err == Q_EIO ? archive_holds_fail_to_read(FILE_KIND.path, error, error_size) : Q_OK;
}
