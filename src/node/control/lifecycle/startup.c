/* Starts replicas from the contents of the log and the engine, and checks that these fit together.
 *
 * For each group the log gives entries and a STATE record (term, vote, start of the log), as
 * startup_log.h describes; the engine gives the applied index. Normally start <= applied <= last.
 * If applied is beyond the log, or its entry there has another term, the state came from an
 * installed snapshot whose reset of the log was not durable yet. The log is then discarded, and
 * restarts after applied.
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "core/raft/cut_log.h"
#include "db/machine/memory/long_entry.h"
#include "node/context/context.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/lifecycle/private.h"
#include "node/control/lifecycle/startup_log.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/driver/driver.h"
#include "node/raft/log/kept_log.h"
#include "node/raft/retention/retention.h"
#include "node/raft/rollback_driver.h"
#include "store/wal/history.h"

#include <stdio.h>

#define PACING_PERIOD_MS 500
#define WINDOW_BYTES_MIN ((size_t)512 * 1024)

int startup_expect_nothing(const struct startup *startup, char *error, size_t error_size)
{
    if (startup->stream_count == 0) {
        return Q_OK;
    }
    (void)snprintf(error, error_size,
                   "wal/ holds a log, but the identity file knows no cluster: it is not the one "
                   "that belongs to it, or was lost; " START_ADVICE);
    return Q_ECORRUPT;
}

static bool is_forgotten(const struct startup_stream *stream)
{
    return !stream->has_state && !stream->has_leaderless && stream->disk_count == 0;
}

bool startup_has_replica(const struct startup *startup, group_id group)
{
    const struct startup_stream *stream = startup_find(startup, group);
    return stream != NULL && !is_forgotten(stream) && !stream->state.is_retired &&
           !stream->leaderless.is_retired;
}

/* The node stopped between storing the map that removed the shard and retiring its replica. */
static void keep_tail_of_stream(struct control *control, const struct startup_stream *stream)
{
    struct group_state state = stream->state;
    raft_index index = state.start_index;
    raft_term term = state.start_term;
    if (stream->disk_count > 0 && stream->disk_first + stream->disk_count - 1 > index) {
        index = stream->disk_first + stream->disk_count - 1;
        term = wal_history_term(control->ctx->wal, stream->group, index);
    }
    state.promised_index = index > state.promised_index ? index : state.promised_index;
    state.promised_term = term > state.promised_term ? term : state.promised_term;
    state.is_retired = true;
    retire_keep_tail(control, &(struct log_tail){.group = stream->group, .state = state});
}

int startup_expect_known(struct control *control,
                         const struct startup *startup,
                         char *error,
                         size_t error_size)
{
    for (size_t i = 0; i < startup->stream_count; i++) {
        const struct startup_stream *stream = startup->streams[i];
        const group_id group = stream->group;
        if (is_forgotten(stream) || groups_replica(control->groups, group) != NULL ||
            groups_leaderless(control->groups, group) != NULL || retire_is_busy(control, group)) {
            continue;
        }
        if (group_state_has_tail(&stream->state)) {
            log_tails_add(control->groups,
                          &(struct log_tail){.group = group, .state = stream->state});
        }
        if (cluster_map_is_gone(control->ctx->view.map, CLUSTER_GONE_SHARD, group)) {
            if (stream->state.knows_members && log_tails_want(control->groups, group)) {
                keep_tail_of_stream(control, stream);
            }
            retire_remember(control, group, &stream->state);
            retire_forget_group(control, group);
        } else if (stream->has_leaderless && stream->leaderless.is_retired) {
            retire_remember_leaderless(control, group);
        } else if (stream->state.is_retired) {
            retire_remember(control, group, &stream->state);
        } else {
            (void)snprintf(error, error_size,
                           "wal/ holds a log of group %u, of which this node should have no "
                           "replica: it belongs to another cluster, or to another number of "
                           "shards; " START_ADVICE,
                           group);
            return Q_ECORRUPT;
        }
    }
    return Q_OK;
}

/* Whether the log, from its start on, agrees with the applied state. */
static bool log_fits(const struct startup_stream *stream, const struct shard_meta *meta)
{
    const raft_index start = stream->state.start_index;
    const raft_index applied = meta->applied_index;
    if (applied == start) {
        return meta->applied_term == stream->state.start_term;
    }
    if (applied > start + stream->count) {
        return false;
    }
    return stream->entries[applied - start - 1].term == meta->applied_term;
}

static size_t window_bytes_of(const struct node_context *ctx)
{
    const size_t size = min_nonzero(ctx->options.window_bytes_max, INFLIGHT_BYTES_MAX);
    return size > WINDOW_BYTES_MIN ? size : WINDOW_BYTES_MIN;
}

/* Pacing delays a write by two periods at most, which must be far less than its timeout. */
static uint32_t pacing_period_of(const struct node_context *ctx)
{
    const uint32_t share_ms = ctx->options.request_timeout_ms / 10;
    return share_ms < PACING_PERIOD_MS ? share_ms : PACING_PERIOD_MS;
}

static struct raft_config raft_config_of(struct node_context *ctx, group_id group)
{
    const size_t append_max = ctx->options.append_size_max;
    const size_t apply_max = ctx->options.apply_size_max;
    const size_t inflight_max = ctx->options.inflight_max;
    return (struct raft_config){
        .self = ctx->self,
        .heartbeat_ms = ctx->options.heartbeat_ms,
        .election_min_ms = ctx->options.election_min_ms,
        .election_max_ms = ctx->options.election_max_ms,
        .linger_ms = ctx->options.linger_ms,
        .append_bytes_max = append_max > 0 ? append_max : APPEND_SIZE_MAX,
        .window = {.messages_max = inflight_max > 0 ? inflight_max : INFLIGHT_MESSAGES_MAX,
                   .bytes_max = window_bytes_of(ctx)},
        .uncommitted_bytes_max = UNCOMMITTED_BYTES_MAX,
        .apply_bytes_max = apply_max > 0 ? apply_max : APPLY_BYTES_MAX,
        .quiet_after_ms = liveness_quiet_after_ms(ctx),
        .lease_ms = group == CLUSTER_GROUP_ROOT ? 0 : ctx->options.lease_ms,
        .pacing_period_ms = group == CLUSTER_GROUP_ROOT ? 0 : pacing_period_of(ctx),
        .seed = prng_next(&ctx->prng),
    };
}

/* Moves the recovered entries into raft's ring. */
static void fill_log(struct replica *replica, struct startup_stream *stream)
{
    replica_make_room(replica, stream->count);
    for (size_t i = 0; i < stream->count; i++) {
        const struct raft_entry *entry = &stream->entries[i];
        raft_recover_entry(&replica->raft, entry);
        replica_sync_payloads(replica);
        if (entry->payload.size > 0) {
            replica_set_payload(replica, stream->first + i, payload_of(entry->payload));
        }
        hlc_observe(&replica->clock, entry->hlc);
    }
    stream->count = 0; /* The replica owns the payloads now. */
}

/* Returns Q_ECORRUPT with a message if db/ and wal/ cannot belong together. */
static int check_log_against_state(const struct startup_stream *stream,
                                   const struct shard_meta *meta,
                                   char *error,
                                   size_t error_size)
{
    const unsigned long long start = stream->state.start_index;
    if (meta->applied_index > 0 && !stream->has_state) {
        /* Entries are applied only once they and the term are in the log. */
        (void)snprintf(
            error, error_size,
            "db/ holds applied entries of group %u but wal/ holds no term and vote of it: wal/ was "
            "lost or replaced; " START_ADVICE,
            stream->group);
        return Q_ECORRUPT;
    }
    if (stream->count > 0 && stream->first != start + 1) {
        (void)snprintf(error, error_size,
                       "wal/ goes on with entry %llu of group %u after %llu: files of it are "
                       "missing, or the end of the newest one is damaged; " START_ADVICE,
                       (unsigned long long)stream->first, stream->group, start);
        return Q_ECORRUPT;
    }
    if (meta->applied_index < start) {
        (void)snprintf(
            error, error_size,
            "db/ holds the state of group %u as of entry %llu but the log begins after %llu: db/ "
            "was lost or replaced by an older copy; " START_ADVICE,
            stream->group, (unsigned long long)meta->applied_index, start);
        return Q_ECORRUPT;
    }
    return Q_OK;
}

static void discard_log(struct replica *replica, const struct startup_stream *stream)
{
    const struct shard_meta *meta = &replica->machine.meta;
    log_event(LOG_WARN, "log_discarded", "group=%u applied=%llu log_start=%llu", replica->group,
              (unsigned long long)meta->applied_index,
              (unsigned long long)stream->state.start_index);
    Q_MARK(RECOVERY_LOG_DISCARDED);
    raft_log_reset(&replica->raft.log, meta->applied_index, meta->applied_term);
    replica_sync_payloads(replica);
    kept_log_add(replica->groups, replica->group,
                 max_u64(stream->state.committed, stream->state.start_index));
    (void)wal_append_reset(replica->ctx->wal, replica->group);
    (void)replica_save_state(replica, stream->state.hard);
}

/* Returns the group's first members. Every replica starts with them, however late, because the
 * membership is part of the replicated state. A late replica cannot win an election with them,
 * because a majority of them has acknowledged more than its log holds. */
static struct raft_configuration first_members(const struct node_context *ctx, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    Q_CHECK(shard != NULL);
    return reconfig_voters_only(&shard->first);
}

/* Returns the configuration as of the log's start. A log that fits has it in its STATE. A log that
 * does not fit restarts at the applied index, so the engine's configuration applies. If the engine
 * has none, its state is empty or predates stored configurations, and the membership has not
 * changed since the group began. */
static struct raft_configuration members_at_start(struct replica *replica,
                                                  const struct startup_stream *stream,
                                                  bool fits)
{
    const bool known = stream->has_state && stream->state.knows_members;
    const struct shard_meta *meta = &replica->machine.meta;
    if (raft_configuration_is_none(&meta->members)) {
        const struct raft_configuration first =
            known ? stream->state.members : first_members(replica->ctx, replica->group);
        machine_set_members(&replica->machine, &first);
    }
    return fits && known ? stream->state.members : meta->members;
}

/* Gives raft what the log and the engine hold, which fit together. */
static void fill_replica(struct replica *replica, struct startup_stream *stream)
{
    struct node_context *ctx = replica->ctx;
    const struct shard_meta *meta = &replica->machine.meta;
    const struct raft_config config = raft_config_of(ctx, replica->group);
    const bool fits = log_fits(stream, meta);
    const struct raft_configuration members = members_at_start(replica, stream, fits);
    replica->state_durable = stream->has_state;
    /* Schedules a checksum, because the state may have been damaged while the node was down. */
    checksum_written(replica, meta->applied_index);
    raft_init(&replica->raft, &config, &members, replica->slots, replica->capacity,
              stream->state.hard);
    raft_recover_promise(&replica->raft, stream->state.promised_term, stream->state.promised_index);
    hlc_observe(&replica->clock, meta->shard_time);
    replica->raft.last_hlc = meta->shard_time;
    if (fits) {
        Q_MARK_IF(RECOVERY_EMPTY, stream->count == 0 && meta->applied_index == 0);
        Q_MARK_IF(RECOVERY_SNAPSHOT_ONLY, stream->count == 0 && meta->applied_index > 0);
        Q_MARK_IF(RECOVERY_APPLIES,
                  meta->applied_index < stream->state.start_index + stream->count);
        raft_log_reset(&replica->raft.log, stream->state.start_index, stream->state.start_term);
        replica_sync_payloads(replica);
        fill_log(replica, stream);
    } else {
        discard_log(replica, stream);
    }
    raft_recovered(&replica->raft, ctx->now_ms, meta->applied_index);
    wal_release(ctx->wal, replica->group, replica->raft.log.start_index);
    quarantine_recover(replica, stream->state.fenced_at);
    replica->noted_commit = min_u64(stream->state.committed, replica->raft.log.last_index);
    retention_update(replica);
    replica->role = replica->raft.role;
    replica->term = replica->raft.hard.term;
}

static int start(struct control *control,
                 struct startup_stream *stream,
                 char *error,
                 size_t error_size)
{
    const group_id group = stream->group;
    struct replica *replica = replica_new(control->groups, group);
    reconfig_enter(replica);
    int err =
        machine_recover(&replica->machine, control->ctx->engine, group, &control->ctx->shared);
    replica->machine.purge_max = control->ctx->options.purge_max;
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the state of group %u in db/ cannot be read: %s (%s); " START_ADVICE, group,
                       err_text(err), control->ctx->engine->ops->error_text(control->ctx->engine));
    } else {
        err = check_log_against_state(stream, &replica->machine.meta, error, error_size);
    }
    if (err != Q_OK) {
        reconfig_leave(control, replica);
        replica_free(replica);
        return err;
    }
    if (group_state_has_tail(&stream->state)) {
        kept_log_add(control->groups, group, stream->state.committed);
        log_tails_discard(control->groups, group);
        stream->state.committed = 0;
    }
    fill_replica(replica, stream);
    if (group < control->lifecycle->cut_below) {
        raft_recover_cut(&replica->raft);
    }
    /* Save the STATE now, or a restart would discard the new entries as retired, or miss the
     * compacted ones. */
    if (stream->state.is_retired || stream->is_compacted) {
        (void)replica_save_state(replica, replica->raft.hard);
    }
    groups_add(control->groups, replica);
    rollback_driver_start(replica);
    return Q_OK;
}

int startup_start_replica(struct control *control,
                          group_id group,
                          struct startup *startup,
                          char *error,
                          size_t error_size)
{
    struct startup_stream nothing = {.group = group};
    struct startup_stream *found = startup_find(startup, group);
    return start(control, found != NULL ? found : &nothing, error, error_size);
}

int startup_start_leaderless(struct control *control,
                             group_id group,
                             struct startup *startup,
                             char *error,
                             size_t error_size)
{
    struct startup_stream *stream = startup_find(startup, group);
    struct leaderless_log_found found = {.state = NULL};
    if (stream != NULL && stream->has_leaderless && stream->leaderless.is_retired) {
        /* A new replica starts once its rows are gone. */
        retire_remember_leaderless(control, group);
        return Q_OK;
    }
    if (stream != NULL) {
        found = (struct leaderless_log_found){.state = stream->has_leaderless ? &stream->leaderless
                                                                              : NULL,
                                              .entries = stream->entries,
                                              .count = stream->count,
                                              .first = stream->first};
        stream->count = 0; /* The replica owns the payloads now. */
    }
    return leaderless_replica_start(control->leaderless, group, &found, error, error_size);
}

int startup_start_empty_replica(struct control *control,
                                group_id group,
                                const struct group_state *left,
                                char *error,
                                size_t error_size)
{
    struct startup_stream stream = {.group = group, .has_state = left != NULL};
    if (left != NULL) {
        stream.state = *left;
    }
    return start(control, &stream, error, error_size);
}
