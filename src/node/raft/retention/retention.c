#include "node/raft/retention/retention.h"

#include "base/min_max.h"
#include "core/raft/history.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/links/peers.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/log/kept_log.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/private.h"
#include "node/raft/retention/log_tails.h"
#include "node/raft/snapshot/status.h"
#include "store/wal/history.h"

/* The log for an interrupted catch-up is kept for this long. */
#define INTERRUPTION_MAX_MS ((uint64_t)10 * 60 * 1000)
/* Space for this many segments stays free above the reserve, for what is written until the next
 * check. */
#define MARGIN_SEGMENTS 2
/* Bytes a millisecond by which the retained log shrinks while the disk has room. Deleting a
 * gigabyte at once holds up the log's syncs for longer than an election timeout, on all replicas
 * together. */
#define SHRINK_RATE   ((uint64_t)32 * 1024)
#define SHRINK_MS_MAX 1000

static bool is_catching_up(const struct replica *replica, const struct raft_progress *progress)
{
    const struct node_context *ctx = replica->ctx;
    const uint64_t sent_at_ms = log_sender_sent_at_ms(replica, progress->id);
    const bool is_heard = progress->heard_at_ms > 0 &&
                          ctx->now_ms < progress->heard_at_ms + ctx->options.election_max_ms;
    return progress->state != RAFT_SNAPSHOT &&
           node_disk_level(replica->groups, progress->id) != DISK_EXHAUSTED &&
           (is_heard || (sent_at_ms > 0 && ctx->now_ms < sent_at_ms + INTERRUPTION_MAX_MS));
}

/* The retained bytes that it takes to send all entries after `index`; 0 if that is impossible. */
static uint64_t size_after(const struct replica *replica, raft_index index)
{
    const struct raft *raft = &replica->raft;
    if (index < raft_history_start(raft) || index >= raft->log.start_index) {
        return 0;
    }
    return wal_history_size_after(replica->ctx->wal, replica->group, index);
}

/* Returns the retained bytes that the group's catching-up replicas need. Abandons snapshots that
 * need more than `room`. */
static uint64_t size_for_refills(struct replica *replica, uint64_t room)
{
    const struct raft *raft = &replica->raft;
    uint64_t most = size_after(replica, snapshot_log_needed_after(replica));
    if (most > room) {
        snapshot_abandon(replica);
        most = 0;
    }
    for (size_t i = 0; i < raft->progress_count && raft->role == RAFT_LEADER; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->id != raft->config.self && is_catching_up(replica, progress)) {
            const bool is_probed = progress->state == RAFT_PROBE;
            const raft_index held = is_probed ? progress->next_index - 1 : progress->match_index;
            most = max_u64(most, size_after(replica, held));
        }
    }
    return min_u64(most, room);
}

static uint64_t size_for_archives(const struct replica *replica)
{
    const raft_index held = archive_holds_index(replica->groups, replica->group);
    return held < replica->raft.log.start_index
               ? wal_history_size_after(replica->ctx->wal, replica->group, held)
               : 0;
}

/* The size that retained segments may have without bringing the disk near its reserve. */
static uint64_t find_room(const struct groups *groups)
{
    const struct disk_status disk = node_disk_status(groups);
    if (!disk.is_measured) {
        return UINT64_MAX;
    }
    const uint64_t available = disk.usage.free + disk.retained_bytes;
    const uint64_t untouched =
        disk.usage.reserve +
        max_u64(disk.usage.reserve / 8, MARGIN_SEGMENTS * wal_segment_size(groups->ctx->wal));
    return disk.level == DISK_OK ? minus_u64(available, untouched) : 0;
}

void retention_limit_update(struct retention_limit *limit,
                            uint64_t needed,
                            uint64_t room,
                            uint64_t now_ms)
{
    const uint64_t step = SHRINK_RATE * min_u64(now_ms - limit->updated_at_ms, SHRINK_MS_MAX);
    limit->size = min_u64(max_u64(needed, limit->size - min_u64(step, limit->size)), room);
    limit->updated_at_ms = now_ms;
}

void retention_update(struct replica *replica)
{
    struct node_context *ctx = replica->ctx;
    if (ctx->env->log_read_start == NULL) {
        return;
    }
    const raft_index archived = archive_holds_index(replica->groups, replica->group);
    if (replica->group == CLUSTER_GROUP_ROOT) {
        wal_retain(ctx->wal, replica->group, archived);
        log_sender_refresh(replica);
        return;
    }
    const raft_index replicated = raft_replicated_index(&replica->raft);
    wal_retain(ctx->wal, replica->group,
               min_u64(min_u64(archived, replicated), snapshot_log_needed_after(replica)));
    log_sender_refresh(replica);
}

static void update_all(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        retention_update(groups->replicas[i]);
    }
}

void retention_enforce(struct groups *groups, struct retention_limit *limit)
{
    struct node_context *ctx = groups->ctx;
    uint64_t archive_size = log_tails_update(groups);
    archive_size = max_u64(archive_size, kept_log_update(groups));
    if (wal_stats(ctx->wal).retained_bytes == 0) {
        return;
    }
    const uint64_t room = find_room(groups);
    const uint64_t least = ctx->options.log_retain_min;
    const struct disk_status disk = node_disk_status(groups);
    const uint64_t share =
        disk.is_measured ? min_u64(room, (disk.usage.free + disk.retained_bytes) / 2) : room;
    uint64_t size_max = least > 0 ? min_u64(max_u64(least, disk.usage.data), share) : 0;
    for (size_t i = 0; i < groups->replica_count; i++) {
        retention_update(groups->replicas[i]);
        size_max = max_u64(size_max, size_for_refills(groups->replicas[i], room));
        archive_size = max_u64(archive_size, size_for_archives(groups->replicas[i]));
    }
    size_max = max_u64(size_max, min_u64(archive_size, share));
    const uint64_t needed = min_u64(size_max, wal_history_wanted_size(ctx->wal));
    retention_limit_update(limit, needed, room, ctx->now_ms);
    wal_history_trim(ctx->wal, limit->size);
    for (size_t i = 0; i < groups->replica_count; i++) {
        log_sender_refresh(groups->replicas[i]);
    }
}

int node_archive_report(struct groups *groups,
                        const struct cluster_name *name,
                        const struct log_report *report)
{
    const int err = archive_holds_report(groups, name, report);
    if (err == Q_OK) {
        update_all(groups);
    }
    return err;
}

bool node_archive_retire(struct groups *groups, const struct cluster_name *name)
{
    const bool was_known = archive_holds_retire(groups, name);
    if (was_known) {
        update_all(groups);
    }
    return was_known;
}

void retention_receive_holds(struct groups *groups, node_id from, struct reader *r)
{
    if (archive_holds_receive(groups, from, r)) {
        update_all(groups);
    }
}
