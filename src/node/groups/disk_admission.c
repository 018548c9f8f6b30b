#include "node/groups/disk_admission.h"

#include "base/err.h"
#include "base/inline.h"
#include "base/min_max.h"
#include "db/out_of_memory.h"
#include "node/context/context.h"
#include "node/groups/disk_private.h"
#include "node/groups/private.h"

/* The time that flushes and compactions get to begin freeing space. */
#define STUCK_AFTER_MS 3000
/* If a declined entry stays uncommitted for this long, the shard is assumed to need this replica
 * for a quorum. */
#define UNCOMMITTED_MS 1000
/* For this long, the size of a refused snapshot serves as the size of its shard. */
#define OFFER_VALID_MS 30000
/* Of the disk's safety margin, 1/LAST_PART is never used, and 1/DELETION_PART is kept for
 * deletions. */
#define LAST_PART     16
#define DELETION_PART 4

/* ---- sizes ---- */

/* Whether the log and a flush can both hold `size` bytes now, whatever compactions will need. */
static bool is_writable(const struct disk_status *status, uint64_t size, enum admission_kind kind)
{
    const uint64_t margin = status->usage.margin;
    const uint64_t kept = margin / (kind == ADMISSION_FREEING ? LAST_PART : DELETION_PART);
    return margin == 0 || status->writable >= 2 * size + kept;
}

/* The free space that it takes to store `size` more bytes and stay above the floor. */
static uint64_t room_for(const struct disk_status *status, uint64_t size)
{
    return status->usage.floor + disk_cost_of(&status->usage, size);
}

static bool has_room_for(const struct disk_status *status, uint64_t size)
{
    return status->level != DISK_EXHAUSTED &&
           status->room + status->retained_bytes >= room_for(status, size);
}

static void block_shard(struct groups *groups, struct route *route, uint64_t wanted_size)
{
    route->space.is_blocked = true;
    route->space.wanted_size = wanted_size;
    groups->disk_space->status.is_blocked = true;
}

/* The fast path: the disk has room for `size` bytes, whatever the shard. */
static bool is_ample(const struct disk_space *space, uint64_t size)
{
    return space->status.level != DISK_EXHAUSTED && !space->status.is_blocked &&
           is_writable(&space->status, size, ADMISSION_BACKLOG);
}

/* `is_needed`: the shard has no quorum without this replica. */
static bool admits_data(struct groups *groups,
                        struct route *route,
                        enum admission_kind kind,
                        uint64_t size,
                        bool is_needed)
{
    const struct disk_status *status = &groups->disk_space->status;
    /* The backlog of other shards must not take the space that dropping a replica has freed for its
     * snapshot. */
    const uint64_t promised = kind == ADMISSION_BACKLOG ? groups->disk_space->refill_size : 0;
    const bool has_room =
        promised > 0 ? has_room_for(status, promised) : status->level != DISK_EXHAUSTED;
    const bool is_near_floor = status->room + status->usage.margin / 2 >= status->usage.floor;
    const bool is_exempt =
        kind == ADMISSION_FREEING || (is_needed && (kind == ADMISSION_AWAITED || is_near_floor));
    if ((has_room || is_exempt) && is_writable(status, size, kind)) {
        return true;
    }
    block_shard(groups, route, size + promised);
    return false;
}

bool disk_admission_takes(struct groups *groups,
                          group_id group,
                          enum admission_kind kind,
                          uint64_t size)
{
    disk_space_charge(groups, size);
    return is_ample(groups->disk_space, size) ||
           admits_data(groups, groups_route(groups, group), kind, size,
                       disk_space_is_needed(groups, group));
}

/* ---- Raft ---- */

static bool entry_adds_data(struct node_context *ctx, const struct raft_entry *entry)
{
    struct request request;
    return entry->kind == RAFT_ENTRY_COMMAND &&
           (request_decode(entry->payload, &request, ctx->args) != Q_OK ||
            request_adds_data(&request, ctx->args + request.arg_count,
                              REQUEST_ARGS_MAX - request.arg_count));
}

static enum admission_kind kind_of_append(const struct replica *replica,
                                          const struct raft_message *append,
                                          const struct raft_entry *entries,
                                          bool is_needed)
{
    const struct disk_status *status = &replica->groups->disk_space->status;
    /* Tombstones take space too, until they are compacted. */
    bool frees = is_needed || disk_status_can_compact(status);
    for (size_t i = 0; i < append->entry_count && frees; i++) {
        frees = !entry_adds_data(replica->ctx, &entries[i]);
    }
    if (frees) {
        return ADMISSION_FREEING;
    }
    return append->prev_index + append->entry_count <= append->commit ? ADMISSION_BACKLOG
                                                                      : ADMISSION_AWAITED;
}

Q_NOINLINE static bool takes_append(struct replica *replica,
                                    const struct raft_message *append,
                                    const struct raft_entry *entries,
                                    uint64_t size)
{
    struct groups *groups = replica->groups;
    struct route *route = groups_route(groups, replica->group);
    struct replica_space *own = &route->space;
    const struct raft *raft = &replica->raft;
    const bool is_exhausted = groups->disk_space->status.level == DISK_EXHAUSTED;
    const bool is_passed = append->commit > raft->log.last_index;
    const bool is_needed = disk_space_is_needed(groups, replica->group) ||
                           (own->declined_at_ms > 0 && !is_passed &&
                            groups->ctx->now_ms >= own->declined_at_ms + UNCOMMITTED_MS);
    if (own->awaits_snapshot && raft->applied_index == 0) {
        return false; /* Replaying the log from its start would bring the dropped data back. */
    }
    if (append->entry_count == 0) {
        return !(own->is_blocked && is_exhausted && is_passed && !is_needed);
    }
    if (append->prev_index > raft->log.last_index ||
        append->prev_index + append->entry_count <= raft->commit_index) {
        return true; /* Raft will store none of these entries. */
    }
    /* A replica that asks to be dropped declines entries, because only a replica that lacks entries
     * can be dropped. */
    if ((own->asks_to_drop && !is_needed) ||
        !admits_data(groups, route, kind_of_append(replica, append, entries, is_needed), size,
                     is_needed)) {
        own->declined_at_ms = own->declined_at_ms > 0 ? own->declined_at_ms : groups->ctx->now_ms;
        return false;
    }
    own->declined_at_ms = 0;
    own->is_blocked &= is_exhausted || replica->quarantine.is_up;
    return true;
}

bool disk_admission_takes_append(struct replica *replica,
                                 const struct raft_message *append,
                                 const struct raft_entry *entries)
{
    uint64_t size = 0;
    for (size_t i = 0; i < append->entry_count; i++) {
        size += raft_entry_size(&entries[i]);
    }
    disk_space_charge(replica->groups, size);
    return is_ample(replica->groups->disk_space, size) || replica->group == CLUSTER_GROUP_ROOT ||
           takes_append(replica, append, entries, size);
}

bool disk_admission_takes_snapshot(struct groups *groups,
                                   group_id group,
                                   uint64_t total,
                                   uint64_t stored)
{
    const struct disk_status *status = &groups->disk_space->status;
    struct route *route = groups_route(groups, group);
    struct replica_space *own = &route->space;
    if (group == CLUSTER_GROUP_ROOT || status->usage.reserve == 0) {
        return true;
    }
    if (status->room + status->retained_bytes + stored >= room_for(status, total) &&
        is_writable(status, 0, ADMISSION_BACKLOG)) {
        own->is_blocked &= total == 0;
        return true;
    }
    block_shard(groups, route, total > 0 ? total : own->wanted_size);
    if (total > 0 && stored == 0 && status->level == DISK_OK) {
        own->live_size = total; /* Peers report sizes only to a node below its reserve. */
        own->live_until_ms = groups->ctx->now_ms + OFFER_VALID_MS;
    }
    return false;
}

raft_index disk_admission_applicable(struct replica *replica, raft_index first, raft_index last)
{
    struct groups *groups = replica->groups;
    const struct disk_status *status = &groups->disk_space->status;
    const struct disk_usage *usage = &status->usage;
    if (status->level != DISK_EXHAUSTED || usage->margin == 0 ||
        replica->group == CLUSTER_GROUP_ROOT || usage->free + usage->margin / 2 >= usage->floor) {
        return last;
    }
    const bool is_needed =
        replica->raft.role == RAFT_LEADER || disk_space_is_needed(groups, replica->group);
    if (is_needed && usage->free >= usage->compacting + usage->margin / DELETION_PART) {
        return last;
    }
    raft_index next = first;
    while (next <= last && !entry_adds_data(replica->ctx, raft_log_at(&replica->raft.log, next))) {
        next++;
    }
    if (next == first) {
        block_shard(groups, groups_route(groups, replica->group), 0);
    }
    return next - 1;
}

/* ---- whether the live data fits ---- */

uint64_t disk_admission_live_size(const struct groups *groups, const struct route *route)
{
    if (groups->ctx->now_ms < route->space.live_until_ms || route->space.awaits_snapshot) {
        return route->space.live_size;
    }
    /* Fetching a leaderless shard's deletions is always safe, so without a report its size counts
     * as 0. */
    return route->is_leaderless ? 0 : disk_space_shard_size(groups, route->group);
}

/* The bytes that the disk lacks to hold `live` bytes of data above its reserve. */
static uint64_t shortfall_for(const struct groups *groups, uint64_t live)
{
    const struct disk_space *space = groups->disk_space;
    const struct disk_usage *usage = &space->status.usage;
    const uint64_t stored = usage->data + usage->unflushed;
    const uint64_t reserve = minus_u64(usage->reserve + min_u64(live, usage->compaction_max),
                                       min_u64(stored, usage->compaction_max));
    const uint64_t log = wal_stats(groups->ctx->wal).disk_bytes;
    const uint64_t capacity = usage->free + stored + space->status.retained_bytes + log;
    return minus_u64(live + disk_with_hysteresis(reserve) + space->probe.log_shrink_min, capacity);
}

static void review_route(const struct groups *groups, struct route *route)
{
    struct replica_space *own = &route->space;
    if (route->is_gone || !groups_keeps_replica(groups->ctx, route->group)) {
        *own = (struct replica_space){0};
    }
    own->awaits_snapshot &= route->replica == NULL || route->replica->raft.applied_index == 0;
    own->is_blocked &= !has_room_for(&groups->disk_space->status, own->wanted_size);
    own->declined_at_ms = own->is_blocked ? own->declined_at_ms : 0;
}

void disk_admission_review(struct groups *groups, uint64_t elapsed_ms, bool receives_snapshot)
{
    struct disk_space *space = groups->disk_space;
    struct disk_status *status = &space->status;
    uint64_t current = status->usage.data + status->usage.unflushed;
    uint64_t missing = 0;
    uint64_t refill_size = 0;
    uint64_t room_wanted = 0;
    bool has_any = false;
    for (size_t i = 0; i < groups->route_count && status->is_blocked; i++) {
        struct route *route = groups->routes[i];
        review_route(groups, route);
        if (route->space.is_blocked || route->space.awaits_snapshot) {
            has_any = true;
            current = minus_u64(current, disk_space_shard_size(groups, route->group));
            missing += disk_admission_live_size(groups, route);
            refill_size += route->space.awaits_snapshot ? route->space.live_size : 0;
        }
        if (route->space.is_blocked) {
            room_wanted = max_u64(room_wanted, room_for(status, route->space.wanted_size));
        }
    }
    status->is_blocked = has_any;
    const uint64_t shortfall = has_any ? shortfall_for(groups, current + missing) : 0;
    space->refill_size = shortfall == 0 ? refill_size : 0;
    if (room_wanted == 0 || shortfall > 0 || receives_snapshot) {
        space->stuck_ms = 0;
    } else if (!status->usage.is_reclaiming) {
        space->stuck_ms += elapsed_ms;
    }
    if (status->level != DISK_OK) {
        room_wanted = max_u64(room_wanted, disk_with_hysteresis(status->usage.reserve));
    }
    status->needed = shortfall > 0 ? shortfall : minus_u64(room_wanted, status->room);
}

bool disk_admission_is_stuck(const struct groups *groups)
{
    return groups->disk_space->stuck_ms >= STUCK_AFTER_MS;
}

void disk_admission_note_freed(struct groups *groups)
{
    groups->disk_space->stuck_ms = 0;
}
