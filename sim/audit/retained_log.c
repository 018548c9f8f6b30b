#include "sim/audit/retained_log.h"

#include "node/groups/groups.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/snapshot/status.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

/* How long the log is kept for an interrupted catch-up. */
#define INTERRUPTION_MAX_US (600 * SECOND)
/* The log that follows a snapshot is kept for 3 s after the transfer ends, or for 10 s if the
 * notice of its end is lost. */
#define AFTER_SNAPSHOT_US (10 * SECOND)
/* A node may exceed its limit for this many samples: trimming is periodic, and a later log job
 * deletes the files. */
#define EXCESS_SAMPLES_MAX 6

static bool has_heard(const struct host *host, node_id from)
{
    const struct world *world = host->world;
    const uint64_t at_us = host->heard_at_us[from];
    return at_us != HEARD_NEVER &&
           world->now_us < at_us + SECOND + world->options.election_max_ms * MILLISECOND;
}

/* Returns a bit for each peer that, as far as this node knows, needs entries older than its
 * in-memory logs. */
static uint32_t find_lagging(const struct host *host)
{
    const struct groups *groups = host->node->groups;
    uint32_t lagging = 0;
    for (size_t i = 0; i < snapshot_transfer_count(groups); i++) {
        lagging |= node_bit(snapshot_transfer_at(groups, i).to);
    }
    for (size_t i = 0; i < host_group_count(host); i++) {
        const struct raft *raft = &groups_replica_at(groups, i)->raft;
        for (size_t k = 0; k < raft->progress_count && raft->role == RAFT_LEADER; k++) {
            const struct raft_progress *progress = &raft->progress[k];
            lagging |= progress->match_index < raft->log.start_index ? node_bit(progress->id) : 0;
        }
    }
    return lagging & ~node_bit(host->id);
}

/* Returns whether node `id` counts as catching up. `lagging` holds the result of find_lagging for
 * each node. */
static bool update_refill(struct world *world, node_id id, const uint32_t *lagging)
{
    struct retained_log *log = &world->hosts[id].retained_log;
    bool lags = false;
    bool is_heard = false;
    for (node_id other = 1; other <= world->options.node_count; other++) {
        lags = lags || (lagging[other] & node_bit(id)) != 0;
        is_heard = is_heard || (other != id && has_heard(&world->hosts[other], id));
    }
    if (is_heard) {
        log->refill_until_us = lags ? world->now_us + INTERRUPTION_MAX_US : 0;
    }
    return world->now_us < log->refill_until_us;
}

/* A snapshot may begin and end between two samples, and its receiver then needs the log. */
static bool serves_recent_snapshot(const struct host *host)
{
    const struct world *world = host->world;
    bool is_recent = false;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const uint64_t at_us = world->hosts[id].retained_log.snapshot_at_us;
        is_recent |= id != host->id && at_us > 0 && world->now_us < at_us + AFTER_SNAPSHOT_US;
    }
    for (size_t i = 0; i < host_group_count(host) && is_recent; i++) {
        if (snapshot_log_needed_after(groups_replica_at(host->node->groups, i)) != UINT64_MAX) {
            return true;
        }
    }
    return false;
}

static bool have_all_caught_up(const struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (!budget_is_in_core(world, id) && !world->hosts[id].is_absent) {
            return false;
        }
    }
    return world->phase == PHASE_QUIET;
}

static uint64_t find_limit(const struct host *host, uint64_t retained, bool serves_refill)
{
    const struct sim_options *options = &host->world->options;
    const uint64_t data = sim_engine_size(host->engine);
    const uint64_t used = data + disk_used_bytes(host->disk);
    const uint64_t size = options->disk_size > 0 ? options->disk_size : UINT64_MAX / 2;
    const uint64_t room = (size > used ? size - used : 0) + retained;
    if (serves_refill || serves_recent_snapshot(host)) {
        return room;
    }
    struct archive_status archive;
    const bool has_archive = node_archive_status(host->node->groups, 0, &archive);
    if (have_all_caught_up(host->world) && !has_archive) {
        return 0;
    }
    const uint64_t least = options->log_retain_min;
    const uint64_t wanted = has_archive ? UINT64_MAX : least > 0 && data > least ? data : least;
    /* Under writes, some segments have always been retained since the last trim. */
    const uint64_t untrimmed = 2 * (options->wal_segment_size + options->filler_size);
    return (wanted < room / 2 ? wanted : room / 2) + untrimmed;
}

static void check_host(struct host *host, bool serves_refill)
{
    struct world *world = host->world;
    struct retained_log *log = &host->retained_log;
    const uint64_t retained = wal_stats(node_wal(host->node->ctx)).retained_bytes;
    const bool can_delete =
        !host_is_paused(host) &&
        !(host->log_is_busy && world->now_us > host->log_started_us + 100 * MILLISECOND);
    if (retained > log->size || (can_delete && !host->log_is_busy)) {
        log->size = retained;
    }
    if (retained > world->log_retained) {
        world->log_retained = retained;
    }
    const uint64_t limit = find_limit(host, retained, serves_refill);
    const bool was_within = log->has_trimmed && log->limit <= limit;
    log->excess_count = retained > limit && !was_within ? log->excess_count + can_delete : 0;
    log->has_trimmed = false;
    log->limit = limit;
    if (log->excess_count > EXCESS_SAMPLES_MAX) {
        violation_report(&world->violation, "retained_log",
                         "node %u retains %llu bytes of log, limit %llu", host->id,
                         (unsigned long long)retained, (unsigned long long)limit);
    }
}

/* Samples and trims are both periodic, so every sample may come just before a trim. */
void retained_log_note_job(struct host *host)
{
    struct retained_log *log = &host->retained_log;
    log->has_trimmed |= wal_stats(node_wal(host->node->ctx)).retained_bytes <= log->limit;
}

void retained_log_sample(struct world *world)
{
    const node_id count = world->options.node_count;
    uint32_t lagging[SIM_NODES_MAX + 1] = {0};
    uint32_t refilling = 0;
    for (node_id id = 1; id <= count; id++) {
        lagging[id] = host_has_booted(&world->hosts[id]) ? find_lagging(&world->hosts[id]) : 0;
    }
    for (node_id id = 1; id <= count; id++) {
        refilling |= update_refill(world, id, lagging) ? node_bit(id) : 0;
    }
    for (node_id id = 1; id <= count; id++) {
        if (host_has_booted(&world->hosts[id])) {
            check_host(&world->hosts[id], (lagging[id] & refilling) != 0);
        } else {
            world->hosts[id].retained_log.excess_count = 0;
        }
    }
}
