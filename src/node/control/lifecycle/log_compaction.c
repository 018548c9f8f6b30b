/* Decides how far the groups' Raft logs are compacted, and when the engine must flush for that.
 *
 * The limits apply to the sum over all groups: log_keep_bytes in memory, and a corresponding number
 * of log segments on disk. Over the memory limit, all logs are cut to a common level. Over the disk
 * limit, the groups that hold the oldest segments are cut, however small their own logs are: one
 * idle group must not keep disk space from being freed.
 *
 * Both limits may be exceeded while a flush is slow. log_memory_max may not: beyond it, applying
 * pauses until the flush has ended. What lagging replicas still need is retained on disk
 * (node/raft/retention/retention.h).
 *
 * A flush writes each key once, however often the log has it. So a busy node with much data lets
 * unflushed entries exceed log_keep_bytes before it asks for a flush: see may_defer_flush.
 *
 * When the disk is short of space, or the log of an idle node is large compared with its data, all
 * entries are dropped that are flushed and that no live follower lacks.
 */
#include "base/mark.h"
#include "base/min_max.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/control/lifecycle/checkpoint.h"
#include "node/control/lifecycle/private.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "node/links/links.h"
#include "node/raft/replica.h"
#include "node/raft/retention/retention.h"

#define COMPACT_EVERY_MS 100
#define FLUSH_POLL_MS    5
/* A flush is deferred while the log is below these multiples of log_keep_bytes and of the data. */
#define DEFER_KEEP_FACTOR 3
#define DEFER_DATA_FACTOR 4
/* Small entries take several times their size. Without a budget, this bounds their memory. */
#define DEFER_MEMORY_FACTOR 5
/* While a flush is deferred, the logs are cut again whenever they grow by log_keep_bytes /
 * DEFER_STEP_PART. */
#define DEFER_STEP_PART 8
/* Segments allowed on disk beyond twice log_keep_bytes: the one being written, one that is only
 * partly needed, and one that has just become free. */
#define SEGMENTS_SPARE 3
/* Most iterations of find_level, which nearly always needs two or three. */
#define LEVEL_ROUNDS 16
/* Most groups that are compacted in one pass to free disk segments. */
#define HOLDERS_MAX 64

/* Returns the index up to which to compact: far enough to leave `level` bytes and to reach
 * `wanted`, but not beyond `end`, after which a restart still needs the entries. */
static raft_index compaction_target(const struct replica *replica,
                                    uint64_t level,
                                    raft_index wanted,
                                    raft_index end)
{
    const struct raft_log *log = &replica->raft.log;
    uint64_t bytes = log->bytes;
    raft_index target = log->start_index;
    while (target < end && (bytes > level || target < wanted)) {
        target++;
        bytes -= raft_entry_size(raft_log_at(log, target));
    }
    return target;
}

int node_checkpoint(struct control *control)
{
    const int err = control->ctx->engine->ops->flush(control->ctx->engine, false);
    if (err == Q_OK) {
        for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
            groups_replica_at(control->groups, i)->flush_index =
                groups_replica_at(control->groups, i)->raft.applied_index;
        }
    } else if (err != Q_EBUSY) {
        node_fail_storage(control->ctx, err, "flushing db/ failed");
    }
    return err;
}

/* With little data a flush is cheap, and not worth the memory. Half of log_memory_max is left for
 * what is written during the flush. */
static bool may_defer_flush(const struct control *control)
{
    const struct node_context *ctx = control->ctx;
    const struct disk_status disk = node_disk_status(control->groups);
    const uint64_t bytes = groups_log_bytes(control->groups);
    const uint64_t memory_max = ctx->options.log_memory_max > 0
                                    ? ctx->options.log_memory_max / 2
                                    : DEFER_MEMORY_FACTOR * log_memory_keep(ctx);
    return bytes < DEFER_KEEP_FACTOR * log_memory_keep(ctx) &&
           bytes < DEFER_DATA_FACTOR * disk.usage.data && !disk.is_idle &&
           ctx->log_memory < memory_max;
}

/* Starts a flush, which covers all groups, if unflushed state keeps this log from being compacted.
 * Other flushes would free nothing, and only wear the engine. */
static void flush_for_compaction(struct control *control,
                                 struct replica *replica,
                                 raft_index bound,
                                 raft_index persisted)
{
    const bool is_flushing = replica->flush_index > persisted;
    if (persisted >= bound || is_flushing) {
        return;
    }
    if (node_checkpoint(control) == Q_OK) {
        Q_MARK(REPLICA_COMPACT_HELD_BY_FLUSH);
    }
}

/* Marks, for the simulator, that a leader compacts entries that a follower lacks. */
static void mark_lagging(const struct raft *raft, raft_index target)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        Q_MARK_IF(REPLICA_COMPACT_BELOW_FOLLOWER,
                  raft->role == RAFT_LEADER && raft->progress[i].match_index < target);
    }
}

/* Finds the last entry whose effects are flushed. Returns false during a snapshot install or after
 * a failure. */
static bool read_persisted(struct replica *replica, uint64_t *out_index)
{
    if (replica_is_installing(replica) || replica->ctx->failure != Q_OK) {
        return false;
    }
    const int err = machine_persisted(&replica->machine, out_index);
    if (err != Q_OK) {
        /* An engine that cannot make its state persistent would let the log grow for ever. */
        node_fail_storage(replica->ctx, err, "making db/ persistent failed");
    }
    return err == Q_OK;
}

/* Cuts the log of one group to about `level` bytes, and up to `wanted`, but not beyond `bound`. */
static void compact_log(struct control *control,
                        struct replica *replica,
                        uint64_t level,
                        raft_index wanted,
                        raft_index bound)
{
    const struct raft_log *log = &replica->raft.log;
    uint64_t persisted = 0;
    if (!read_persisted(replica, &persisted)) {
        return;
    }
    const raft_index target =
        compaction_target(replica, level, wanted, persisted < bound ? persisted : bound);
    if (target > log->start_index) {
        mark_lagging(&replica->raft, target);
        retention_update(replica);
        raft_compact(&replica->raft, target);
        replica_sync_payloads(replica);
        replica_shrink_ring(replica);
        (void)replica_save_state(replica, replica->raft.hard);
        wal_release(control->ctx->wal, replica->group, target);
        replica_note_log(replica);
    }
    if ((log->bytes > level * 2 && !may_defer_flush(control)) || log->start_index < wanted) {
        flush_for_compaction(control, replica, bound, persisted);
    }
}

/* Returns the size to which each log is cut so that all logs add up to `keep` bytes. Smaller logs
 * are kept whole. */
static uint64_t find_level(const struct groups *groups, uint64_t keep)
{
    uint64_t level = keep / groups_replica_count(groups);
    for (int round = 0; round < LEVEL_ROUNDS; round++) {
        uint64_t small = 0; /* Bytes of the logs below the level. */
        size_t large = 0;
        for (size_t i = 0; i < groups_replica_count(groups); i++) {
            const uint64_t bytes = groups_replica_at(groups, i)->raft.log.bytes;
            large += bytes > level;
            small += bytes > level ? 0 : bytes;
        }
        const uint64_t next = large > 0 && small < keep ? (keep - small) / large : level;
        if (next <= level) {
            break;
        }
        level = next;
    }
    return level;
}

static bool memory_is_over(const struct control *control)
{
    const uint64_t bytes = groups_log_bytes(control->groups);
    const uint64_t keep = log_memory_keep(control->ctx);
    const uint64_t left = control->lifecycle->log_bytes_left;
    const bool has_changed = bytes < left || bytes - left > keep / DEFER_STEP_PART;
    return bytes > keep && (has_changed || !may_defer_flush(control));
}

/* Returns the number of log segments on disk above the limit. Spare segments do not count. */
static size_t excess_segments(const struct node_context *ctx)
{
    const struct wal_stats stats = wal_stats(ctx->wal);
    const uint64_t segment_size = wal_segment_size(ctx->wal);
    const uint64_t most =
        ctx->options.log_keep_bytes * 2 + (stats.spares + SEGMENTS_SPARE) * segment_size;
    return stats.disk_bytes > most ? (stats.disk_bytes - most) / segment_size + 1 : 0;
}

/* Cuts the replicas' logs to a total of `keep` bytes. */
static void compact_all(struct control *control, uint64_t keep)
{
    if (groups_replica_count(control->groups) == 0) {
        return;
    }
    const uint64_t level = find_level(control->groups, keep);
    for (size_t i = 0; i < groups_replica_count(control->groups) && control->ctx->failure == Q_OK;
         i++) {
        struct replica *replica = groups_replica_at(control->groups, i);
        if (replica->raft.log.bytes > level) {
            compact_log(control, replica, level, 0, replica->raft.applied_index);
        }
    }
}

/* Cuts the logs of Raft and leaderless replicas. Returns true if that freed enough memory, or the
 * node has failed. Small entries take several times their size in memory, so after a flush the logs
 * may be cut shorter than usual. */
static bool free_log_memory(struct control *control, bool is_flushed)
{
    const uint64_t max = control->ctx->options.log_memory_max;
    const uint64_t least = max / LOG_ENTRY_MEMORY * RAFT_ENTRY_OVERHEAD / 2;
    bool is_done = false;
    uint64_t keep = log_memory_keep(control->ctx);
    do {
        keep /= 2;
        compact_all(control, keep);
        leaderless_shards_trim(control->leaderless, keep);
        is_done = control->ctx->failure != Q_OK || control->ctx->log_memory <= max / 8 * 7;
    } while (!is_done && is_flushed && keep > least);
    return is_done;
}

/* Starts a flush if that would allow a log to be cut, and returns whether it would. */
static bool flush_for_memory(struct control *control)
{
    bool is_needed = false;
    for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
        struct replica *replica = groups_replica_at(control->groups, i);
        const raft_index applied = replica->raft.applied_index;
        uint64_t persisted = 0;
        if (replica->group != CLUSTER_GROUP_ROOT && applied > replica->raft.log.start_index &&
            read_persisted(replica, &persisted) && persisted < applied) {
            flush_for_compaction(control, replica, applied, persisted);
            is_needed = true;
        }
    }
    return is_needed;
}

static void enforce_memory_max(struct control *control)
{
    struct node_context *ctx = control->ctx;
    struct lifecycle *lifecycle = control->lifecycle;
    if (!log_is_over_memory(ctx)) {
        lifecycle->log_memory_retry = 0;
        ctx->log_awaits_flush = false;
        return;
    }
    if (ctx->log_awaits_flush ? ctx->now_ms < lifecycle->flush_poll_at_ms
                              : ctx->log_memory < lifecycle->log_memory_retry) {
        return;
    }
    const bool is_freed = free_log_memory(control, false);
    ctx->counters.log_memory_stalls += !is_freed && !ctx->log_awaits_flush;
    ctx->log_awaits_flush = !is_freed && flush_for_memory(control);
    if (ctx->log_awaits_flush) {
        lifecycle->flush_poll_at_ms = ctx->now_ms + FLUSH_POLL_MS;
    } else if (!is_freed && !free_log_memory(control, true)) {
        /* The remaining entries are not applied yet, so flushing in every turn would not help. */
        lifecycle->log_memory_retry = ctx->log_memory + ctx->options.log_memory_max / 8;
    }
}

/* Returns the applied index, lowered so that entries stay that a live, slightly lagging follower
 * lacks. */
static raft_index shrinking_bound(const struct control *control, const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    raft_index bound = raft->applied_index;
    for (size_t i = 0; i < raft->progress_count && raft->role == RAFT_LEADER; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->match_index < bound && progress->match_index >= raft->log.start_index &&
            links_silent_ms(control->links, progress->id) < control->ctx->options.election_max_ms &&
            node_disk_level(control->groups, progress->id) != DISK_EXHAUSTED) {
            bound = progress->match_index;
        }
    }
    return bound;
}

static bool has_only_uncommitted(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return raft->log.start_index == raft->commit_index &&
           raft->stable_index == raft->log.last_index && !replica_is_installing(replica);
}

/* A group without a majority cannot cut its uncommitted entries, which would keep every later
 * segment on disk. If they are in the oldest `excess` bytes, they are written again at the end of
 * the log instead, in one atomic batch. */
static void rewrite_uncommitted(struct control *control, uint64_t excess)
{
    const struct disk_usage usage = node_disk_status(control->groups).usage;
    const uint64_t room = usage.reserve > 0 && usage.free < excess ? usage.free : excess;
    if (groups_log_bytes(control->groups) > room / 2) {
        return; /* The copies could fill the disk, or as many segments as they free. */
    }
    struct wal_holder holders[HOLDERS_MAX];
    const size_t count = (excess - 1) / wal_segment_size(control->ctx->wal) + 1;
    const size_t found = wal_holders(control->ctx->wal, count, holders, HOLDERS_MAX);
    for (size_t i = 0; i < found && control->ctx->failure == Q_OK; i++) {
        struct replica *replica = groups_replica(control->groups, holders[i].stream);
        if (replica != NULL && has_only_uncommitted(replica)) {
            const struct raft *raft = &replica->raft;
            Q_MARK(COMPACT_REWRITTEN);
            replica_log_entries(replica, raft->log.start_index + 1, raft->log.last_index);
        }
    }
}

/* Bytes that are written again when their segment is to be freed. */
static uint64_t rewritten_size(const struct control *control)
{
    uint64_t size = hints_store(control->leaderless)->bytes;
    for (size_t i = 0; i < groups_replica_count(control->groups); i++) {
        const struct replica *replica = groups_replica_at(control->groups, i);
        size += has_only_uncommitted(replica) ? replica->raft.log.bytes : 0;
    }
    return size;
}

/* Makes the log streams that hold the `count` oldest segments release them. */
static void free_segments(struct control *control, size_t count, bool is_shrinking)
{
    struct wal_holder holders[HOLDERS_MAX];
    const size_t found = wal_holders(control->ctx->wal, count, holders, HOLDERS_MAX);
    for (size_t i = 0; i < found && control->ctx->failure == Q_OK; i++) {
        struct replica *replica = groups_replica(control->groups, holders[i].stream);
        struct leaderless_replica *leaderless =
            groups_leaderless(control->groups, holders[i].stream);
        if (holders[i].stream == GROUP_HINTS) {
            hint_store_rewrite(hints_store(control->leaderless), control->ctx->wal);
        }
        if (leaderless != NULL) {
            leaderless_log_release(leaderless, holders[i].index);
        }
        if (replica != NULL) {
            Q_MARK(COMPACT_OLDEST_SEGMENT);
            compact_log(control, replica, UINT64_MAX / 2, holders[i].index,
                        is_shrinking ? shrinking_bound(control, replica)
                                     : replica->raft.applied_index);
        }
    }
}

static void shrink_log(struct control *control, uint64_t target)
{
    if (node_disk_status(control->groups).usage.free == 0) {
        wal_shrink(control->ctx->wal,
                   UINT64_MAX); /* Neither a flush nor a new segment would fit. */
        return;
    }
    /* Data that is rewritten into each new segment must not trigger yet another segment. */
    wal_shrink(control->ctx->wal, target / 2 + 2 * rewritten_size(control));
    const struct wal_stats stats = wal_stats(control->ctx->wal);
    free_segments(control, stats.segments, true);
    rewrite_uncommitted(control, stats.disk_bytes - target);
}

void log_compaction_follow_ledger(struct control *control)
{
    struct node_context *ctx = control->ctx;
    struct lifecycle *lifecycle = control->lifecycle;
    const uint64_t limit = ledger_limit(ctx->ledger, LEDGER_LOG, UINT64_MAX);
    if (!ctx->booted || ctx->log_memory <= limit || limit >= ctx->options.log_memory_max) {
        lifecycle->log_memory_low = 0;
        return;
    }
    const size_t count = groups_replica_count(control->groups);
    const uint64_t level = count > 0 ? find_level(control->groups, limit / 4) : 0;
    for (size_t i = 0; i < count; i++) {
        struct replica *replica = groups_replica_at(control->groups, i);
        uint64_t persisted = 0;
        if (replica->raft.log.bytes > level && read_persisted(replica, &persisted)) {
            compact_log(control, replica, level, 0,
                        min_u64(persisted, shrinking_bound(control, replica)));
        }
    }
    /* Keep half: a leaderless replica that lacks more than its peers keep needs a state
     * transfer. */
    leaderless_shards_trim(control->leaderless, log_memory_keep(ctx) / 2);
    lifecycle->log_memory_low = min_u64(lifecycle->log_memory_low, ctx->log_memory);
    if (ctx->log_memory > lifecycle->log_memory_low + limit && flush_for_memory(control)) {
        lifecycle->log_memory_low = ctx->log_memory;
    }
}

uint64_t log_compaction_deadline(const struct control *control)
{
    if (control->ctx->log_awaits_flush) {
        return control->lifecycle->flush_poll_at_ms;
    }
    return memory_is_over(control) ? control->lifecycle->compact_at_ms : UINT64_MAX;
}

void log_compaction_tick(struct control *control)
{
    if (!control->ctx->booted) {
        return;
    }
    enforce_memory_max(control);
    if (control->ctx->now_ms < control->lifecycle->compact_at_ms || control->ctx->failure != Q_OK) {
        return;
    }
    control->lifecycle->compact_at_ms = control->ctx->now_ms + COMPACT_EVERY_MS;
    if (memory_is_over(control)) {
        compact_all(control, log_memory_keep(control->ctx) / 2);
        control->lifecycle->log_bytes_left = groups_log_bytes(control->groups);
    }
    const size_t over = excess_segments(control->ctx);
    if (control->ctx->failure == Q_OK && over > 0) {
        free_segments(control, over, false);
        rewrite_uncommitted(control, over * wal_segment_size(control->ctx->wal));
    }
    const uint64_t target = disk_space_log_target(control->groups);
    if (control->ctx->failure == Q_OK && target > 0) {
        shrink_log(control, target);
    }
    if (control->ctx->failure == Q_OK) {
        retention_enforce(control->groups, &control->lifecycle->retention);
    }
}
