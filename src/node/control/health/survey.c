#include "node/control/health/survey.h"

#include "base/os/heap_array.h"
#include "core/cluster/slot.h"
#include "db/machine/keys.h"
#include "node/context/context.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/links/peer_health.h"
#include "node/raft/snapshot/status.h"

#include <stdlib.h>

struct update {
    const struct control *control;
    const struct survey *before;
    struct survey after;
    bool is_disk_low;
};

/* One replica at this moment. */
struct observation {
    struct replica_health health;
    /* A replica that is otherwise current gets `lagging_state` if `position` trails `head`. */
    enum replica_state lagging_state;
    uint64_t position;
    uint64_t head;
    uint64_t left;   /* Entries or writes between `position` and `head`. */
    bool is_unready; /* A Raft follower that has been behind stays so until it is ready to lead. */
};

static struct survey_row previous_row(const struct update *update, const struct replica_health *key)
{
    const struct survey *before = update->before;
    const struct survey_row *row = before->count > 0 ? bsearch(key, before->rows, before->count,
                                                               sizeof *row, replica_health_compare)
                                                     : NULL;
    return row != NULL ? *row : (struct survey_row){0};
}

static void estimate_backlog(struct survey_row *row, uint64_t now_ms, uint64_t lacked)
{
    struct replica_health *health = &row->health;
    health->seconds = (uint32_t)((now_ms - row->since_ms) / 1000);
    health->seconds_left = HEALTH_SECONDS_UNKNOWN;
    if (health->state == REPLICA_LOG || health->state == REPLICA_WRITES) {
        health->seconds_left = backlog_sample(&row->backlog, now_ms, lacked);
        health->total = row->backlog.peak;
        health->done = health->total - lacked;
    } else if (health->total > health->done) {
        health->seconds_left = backlog_sample(&row->backlog, now_ms, health->total - health->done);
    }
}

static void record_observation(struct update *update, const struct observation *seen)
{
    if (seen->health.state == REPLICA_CURRENT && seen->position >= seen->head &&
        !seen->is_unready) {
        return;
    }
    const uint64_t now_ms = update->control->ctx->now_ms;
    struct survey_row row = previous_row(update, &seen->health);
    const enum replica_state state_before = row.health.state;
    row.health = seen->health;
    lag_sample(&row.lag, now_ms, seen->position, seen->head);
    row.lag.is_behind |= seen->is_unready && state_before != REPLICA_CURRENT;
    if (row.health.state != REPLICA_CURRENT) {
        row.lag.is_behind = true;
    } else if (row.lag.is_behind) {
        row.health.state = seen->lagging_state;
    }
    const bool restarts =
        state_before == REPLICA_CURRENT || !peer_is_heard(update->control->links, row.health.node);
    row.since_ms = restarts ? now_ms : row.since_ms;
    if (restarts || row.health.state != state_before) {
        row.backlog = (struct backlog){0};
    }
    estimate_backlog(&row, now_ms, seen->left);
    struct survey *after = &update->after;
    ARRAY_RESERVE(after->rows, after->count, after->capacity, 8);
    after->rows[after->count++] = row;
}

/* ---- Raft ---- */

static void add_snapshot(const struct groups *groups, struct replica_health *health)
{
    const size_t count = snapshot_transfer_count(groups);
    for (size_t i = 0; i < count; i++) {
        const struct snapshot_transfer transfer = snapshot_transfer_at(groups, i);
        if (transfer.group == health->group && transfer.to == health->node) {
            health->state =
                transfer.phase == SNAPSHOT_PHASE_INSTALLING ? REPLICA_INSTALLING : REPLICA_SNAPSHOT;
            health->failure =
                transfer.phase == SNAPSHOT_PHASE_WAITING ? (uint8_t)transfer.failure : 0;
            health->attempts = transfer.attempts;
            health->done = transfer.bytes_done;
            health->total = transfer.bytes_total;
            return;
        }
    }
}

static enum replica_state own_state(const struct update *update, const struct replica *replica)
{
    if (replica == NULL) {
        return REPLICA_WAITING;
    }
    const struct raft *raft = &replica->raft;
    if (replica_is_installing(replica)) {
        return REPLICA_INSTALLING;
    }
    if (replica->quarantine.is_up) {
        return REPLICA_SNAPSHOT;
    }
    if (update->is_disk_low && replica->group != CLUSTER_GROUP_ROOT) {
        return REPLICA_DISK_LOW;
    }
    if (raft->leader == NODE_NONE ||
        !raft_configuration_keeps_voter(&raft->configuration, replica->ctx->self)) {
        return REPLICA_WAITING;
    }
    /* A follower measures its age once per round of catching up, so the age can reach twice its
     * lag. */
    const bool is_fresh = (raft->quiet && raft->applied_index == raft->commit_index) ||
                          raft->role == RAFT_LEADER ||
                          replica_age_ms(replica) <= 2 * (uint64_t)LAG_MS_MAX;
    return is_fresh ? REPLICA_CURRENT : REPLICA_LOG;
}

/* Of a replica whose own state is REPLICA_WAITING. */
static bool lacks_only_leader(const struct replica *replica)
{
    if (replica == NULL) {
        return false;
    }
    const struct raft *raft = &replica->raft;
    return raft_configuration_keeps_voter(&raft->configuration, replica->ctx->self) &&
           !raft->cut.is_up &&
           raft_keeps_promise(raft, raft_log_last_term(&raft->log), raft->log.last_index);
}

static void observe_follower(struct update *update,
                             const struct replica *leader,
                             const struct raft_progress *progress)
{
    const struct raft *raft = &leader->raft;
    struct observation seen = {
        .health = {.group = leader->group, .node = progress->id},
        .lagging_state = REPLICA_LOG,
        .position = follower_position(leader, progress->id),
        .head = raft->commit_index,
        .is_unready = !follower_is_ready(leader, progress->id),
    };
    seen.left = seen.head > seen.position ? seen.head - seen.position : 0;
    if (progress->state != RAFT_REPLICATE) {
        seen.health.state = progress->state == RAFT_SNAPSHOT ? REPLICA_SNAPSHOT
                            : progress->match_index > 0      ? REPLICA_LOG
                                                             : REPLICA_WAITING;
        add_snapshot(leader->groups, &seen.health);
    } else if (!raft_configuration_keeps_voter(&raft->configuration, progress->id)) {
        seen.health.state = seen.left > 0 ? REPLICA_LOG : REPLICA_WAITING;
    }
    record_observation(update, &seen);
}

static void observe_raft(struct update *update, const struct cluster_shard *shard)
{
    const struct control *control = update->control;
    const struct replica *replica = groups_replica(control->groups, shard->group);
    struct observation own = {.health = {.group = shard->group,
                                         .node = control->ctx->self,
                                         .state = own_state(update, replica)}};
    if (own.health.state != REPLICA_CURRENT) {
        add_snapshot(control->groups, &own.health);
        own.health.lacks_only_leader =
            own.health.state == REPLICA_WAITING && lacks_only_leader(replica);
        if (replica != NULL && replica->raft.cut.is_up && replica->raft.leader == NODE_NONE) {
            own.health.failure = HEALTH_FAILURE_CUT_LOG;
        }
        record_observation(update, &own);
    }
    if (replica == NULL || replica->raft.role != RAFT_LEADER ||
        (replica->raft.quiet && !cluster_shard_is_moving(shard))) {
        return;
    }
    for (size_t i = 0; i < replica->raft.progress_count; i++) {
        if (replica->raft.progress[i].id != control->ctx->self) {
            observe_follower(update, replica, &replica->raft.progress[i]);
        }
    }
    /* After a move, the map lists the removed replica for a while. */
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (id != control->ctx->self && raft_progress_of(&replica->raft, id) == NULL) {
            record_observation(update, &(struct observation){.health = {.group = shard->group,
                                                                        .node = id,
                                                                        .state = REPLICA_WAITING}});
        }
    }
}

/* ---- leaderless ---- */

/* A state transfer goes through the shard's hash slots in order. */
static void add_transfer(const struct leaderless_replica *replica,
                         const struct cluster_shard *shard,
                         struct replica_health *health)
{
    const uint64_t slot = (replica->progress.place >> KEY_PLACE_HASH_BITS) % SLOT_COUNT;
    const struct placement *placement = view_placement(&replica->ctx->view, shard->keyspace);
    health->state = REPLICA_TRANSFER;
    if (placement == NULL || placement->kind != CLUSTER_PLACEMENT_SLOTS) {
        health->done = slot;
        health->total = SLOT_COUNT;
        return;
    }
    for (size_t i = 0; i < placement->count; i++) {
        const struct placement_range range = placement_range(placement, i);
        if (range.group == shard->group) {
            const uint64_t end = slot <= range.last ? slot : range.last + 1;
            health->done += end > range.first ? end - range.first : 0;
            health->total += range.last + 1 - range.first;
        }
    }
}

static size_t count_after(const struct origin_stream *stream, hlc_time time)
{
    return stream->count - LOWER_BOUND(i, stream->count, origin_stream_at(stream, i)->hlc <= time);
}

/* A replica acknowledges this node's writes in order, so a backlog holds up the next one. */
static void observe_streams(struct update *update, const struct leaderless_replica *replica)
{
    const struct leaderless *core = &replica->core;
    const struct origin_stream *stream =
        &core->origins[vector_place(&core->applied, replica->ctx->self)].stream;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct observation seen = {
            .health = {.group = replica->group, .node = core->peers[i].node},
            .lagging_state = REPLICA_WRITES,
            .position = core->peers[i].has,
            .head = stream->count > 0 ? origin_stream_at(stream, stream->count - 1)->hlc
                                      : stream->start,
            .left = count_after(stream, core->peers[i].has),
        };
        record_observation(update, &seen);
    }
}

static void observe_leaderless(struct update *update, const struct cluster_shard *shard)
{
    const struct leaderless_replica *replica =
        groups_leaderless(update->control->groups, shard->group);
    struct observation own = {
        .health = {.group = shard->group, .node = update->control->ctx->self}};
    if (replica != NULL && replica->transfer != NULL) {
        add_transfer(replica, shard, &own.health);
    } else if (update->is_disk_low) {
        own.health.state = REPLICA_DISK_LOW;
    } else if (replica == NULL || !leaderless_replica_may_serve(replica)) {
        own.health.state = REPLICA_WAITING;
    } else if (replica->life.is_cut) {
        own.health.state = REPLICA_WRITES;
        own.health.failure = HEALTH_FAILURE_CUT_LOG;
    }
    record_observation(update, &own);
    if (replica != NULL && leaderless_has_state(replica)) {
        observe_streams(update, replica);
    }
}

void survey_update(struct survey *survey, const struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    const node_id self = control->ctx->self;
    struct update update = {.control = control,
                            .before = survey,
                            .is_disk_low = node_disk_level(control->groups, self) != DISK_OK};
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        if (!cluster_members_have(&shard->replicas, self) &&
            !cluster_members_have(&shard->target, self)) {
            continue;
        }
        if (cluster_shard_is_leaderless(map, shard)) {
            observe_leaderless(&update, shard);
        } else {
            observe_raft(&update, shard);
        }
    }
    if (update.after.count > 0) {
        qsort(update.after.rows, update.after.count, sizeof *update.after.rows,
              replica_health_compare);
    }
    survey_deinit(survey);
    *survey = update.after;
}

void survey_deinit(struct survey *survey)
{
    heap_free(survey->rows);
    *survey = (struct survey){0};
}
