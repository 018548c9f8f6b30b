#include "node/groups/disk_space.h"

#include "base/inline.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_private.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/groups/private.h"
#include "node/links/peers.h"

#include <stdio.h>

/* Interval of measurements on a busy node, too short for the node to use up its reserve. */
#define MEASURE_MS 20
/* Interval of reports to peers, of measuring shards, and of measuring the disk of an idle node. */
#define REPORT_MS 500
/* Shards without a quota are measured and reported only once in this many reports. */
#define SIZES_EVERY 10
/* A peer that is short of space is sent the sizes of its shards once in this many reports. */
#define LIVE_SIZES_EVERY 2
/* A report is valid for this long. A replica that is silent for this long does not count as having
 * room. */
#define REPORT_VALID_MS 5000
/* Recovered space is reported this many times. If all those reports are lost, the last warning
 * expires. */
#define ALL_CLEAR_REPEATS 3
/* A stored byte can cost three: in the log, in the engine, and in the space for compactions. So the
 * disk is measured again after storing 1/STEP_PART of the space above the reserve, or of the margin
 * if that is larger. */
#define STEP_PART 16
/* The size of a replica's unapplied entries is estimated from this many samples. */
#define PENDING_SAMPLES 256
/* A log is large from 1/LOG_PART of the data on: a snapshot then costs little more than the log. */
#define LOG_PART 4
/* Less garbage in a keyspace may never be compacted, so writes at its quota do not wait for that.
 */
#define GARBAGE_MIN ((uint64_t)1024 * 1024)

static bool is_watched(const struct groups *groups)
{
    return groups->disk_space->probe.measure != NULL;
}

static void renew_patience(struct groups *groups)
{
    struct disk_space *space = groups->disk_space;
    space->patient_until_ms = groups->ctx->now_ms + space->probe.patience_ms;
}

/* ---- this node's disk ---- */

static bool is_below(uint64_t free, uint64_t threshold, bool was_below)
{
    return free < (was_below ? disk_with_hysteresis(threshold) : threshold);
}

static void log_level(const struct disk_status *status)
{
    const unsigned long long free = status->room;
    const unsigned long long reserve = status->usage.reserve;
    if (status->level == DISK_OK) {
        log_event(LOG_INFO, "disk_space_ok", "free_bytes=%llu reserve_bytes=%llu", free, reserve);
        return;
    }
    log_event(LOG_WARN, "disk_space_low",
              "free_bytes=%llu reserve_bytes=%llu exhausted=%d reason=\"%s\"", free, reserve,
              status->level == DISK_EXHAUSTED, "delete keys, or give this node more space");
}

/* Estimates the size of the entries after `index`. */
static uint64_t size_after(const struct raft_log *log, raft_index index)
{
    index = max_u64(index, log->start_index);
    const uint64_t stride = minus_u64(log->last_index, index) / PENDING_SAMPLES + 1;
    uint64_t size = 0;
    for (index++; index <= log->last_index; index += stride) {
        size += stride * raft_entry_size(raft_log_at(log, index));
    }
    return min_u64(size, log->bytes);
}

/* Computes `room` and `writable`, allowing for writes that are accepted but not yet logged or
 * applied. */
static void find_room(const struct groups *groups, struct disk_status *status)
{
    const struct disk_usage *usage = &status->usage;
    const uint64_t unsynced = wal_appended(groups->ctx->wal) - wal_durable(groups->ctx->wal);
    const uint64_t most = groups->log_bytes + unsynced + UNCOMMITTED_BYTES_MAX;
    uint64_t unlogged = 0;
    uint64_t unapplied = 0;
    if (usage->margin > 0 && usage->free < usage->reserve + 3 * most) {
        for (size_t i = 0; i < groups->replica_count; i++) {
            const struct raft *raft = &groups->replicas[i]->raft;
            unlogged += size_after(&raft->log, raft->saving_index);
            unapplied += size_after(&raft->log, raft->applied_index);
        }
        unlogged += unsynced;
        unapplied = max_u64(unapplied, unlogged); /* Leaderless writes are applied when synced. */
    }
    status->room = minus_u64(usage->free, unlogged + disk_cost_of(usage, unapplied));
    status->writable = minus_u64(usage->free, usage->compacting + unlogged + unapplied);
}

Q_NOINLINE static void measure(struct groups *groups)
{
    struct disk_space *space = groups->disk_space;
    struct disk_status *status = &space->status;
    const struct disk_usage usage = space->probe.measure(space->probe.context);
    const enum disk_level before = status->level;
    space->measure_at_ms = groups->ctx->now_ms + MEASURE_MS;
    status->usage = usage;
    status->retained_bytes = wal_stats(groups->ctx->wal).retained_bytes;
    status->is_measured = true;
    find_room(groups, status);
    const uint64_t spare = max_u64(minus_u64(status->room, usage.reserve), usage.margin);
    space->step = usage.margin > 0 ? spare / STEP_PART : UINT64_MAX;
    space->charged = 0;
    status->level = is_below(status->room, usage.floor, before == DISK_EXHAUSTED) ? DISK_EXHAUSTED
                    : is_below(status->room, usage.reserve, before != DISK_OK)    ? DISK_LOW
                                                                                  : DISK_OK;
    if (usage.is_reclaiming || usage.compacting > 0 ||
        (before == DISK_OK && status->level != DISK_OK)) {
        renew_patience(groups);
    }
    if (status->level != before) {
        log_level(status);
        space->report_at_ms = groups->ctx->now_ms;
        space->reports_left = ALL_CLEAR_REPEATS;
    }
    if (wal_appended(groups->ctx->wal) - space->calm_from > space->probe.log_shrink_min / 4) {
        space->calm_from = wal_appended(groups->ctx->wal);
        space->calm_since_ms = groups->ctx->now_ms;
    }
    status->is_idle = groups->ctx->now_ms >= space->calm_since_ms + space->probe.idle_after_ms;
}

/* ---- quotas ---- */

static bool is_size_due(const struct groups *groups, const struct cluster_shard *shard)
{
    const struct cluster_map *map = groups->ctx->view.map;
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    return keyspace != NULL &&
           (stored_quota_of(keyspace) > 0 || groups->disk_space->report_count % SIZES_EVERY == 0);
}

static uint64_t probe_shard(const struct disk_probe *probe,
                            uint64_t (*size_of)(void *, struct bytes, struct bytes),
                            group_id group)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_META);
    storage_key_space(&to, group, SPACE_END);
    return size_of(probe->context, storage_key_bytes(&from), storage_key_bytes(&to));
}

static uint64_t measure_shard(const struct groups *groups, group_id group)
{
    const struct disk_probe *probe = &groups->disk_space->probe;
    return probe_shard(probe, probe->size_of, group);
}

/* Whether compactions are freeing space, and the keyspace has some for them to free. */
static bool is_reclaimed(const struct groups *groups, keyspace_id id)
{
    const struct disk_space *space = groups->disk_space;
    const struct cluster_map *map = groups->ctx->view.map;
    if (!space->status.usage.is_reclaiming || space->probe.garbage_of == NULL) {
        return false;
    }
    uint64_t garbage = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == id) {
            garbage += probe_shard(&space->probe, space->probe.garbage_of, map->shards[i].group);
        }
    }
    return garbage >= GARBAGE_MIN;
}

uint64_t disk_space_shard_size(const struct groups *groups, group_id group)
{
    return groups->disk_space->probe.size_of != NULL ? measure_shard(groups, group) : 0;
}

/* Without `measures_all`, a shard whose measurement is not due counts with its last size. */
static uint64_t measure_keyspace(struct groups *groups, keyspace_id id, bool measures_all)
{
    const struct cluster_map *map = groups->ctx->view.map;
    uint64_t size = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        struct route *route = shard->keyspace == id ? groups_route(groups, shard->group) : NULL;
        if (route != NULL && cluster_members_have(&shard->replicas, groups->ctx->self) &&
            (measures_all || is_size_due(groups, shard))) {
            route->stored_size = measure_shard(groups, shard->group);
        }
        size += route != NULL ? route->stored_size : 0;
    }
    return size;
}

/* Records the size of the map's keyspace at `index`. */
static void note_keyspace_size(struct groups *groups, size_t index, bool measures_all)
{
    struct disk_space *space = groups->disk_space;
    const struct cluster_keyspace *keyspace = &groups->ctx->view.map->keyspaces[index];
    const uint64_t size = measure_keyspace(groups, keyspace->id, measures_all);
    const uint64_t quota = stored_quota_of(keyspace);
    if (quota > 0 && size >= quota &&
        (space->sizes[index].size < quota || is_reclaimed(groups, keyspace->id))) {
        space->sizes[index].patient_until_ms = groups->ctx->now_ms + space->probe.patience_ms;
    }
    space->sizes[index].id = keyspace->id;
    space->sizes[index].size = size;
}

static void measure_keyspaces(struct groups *groups)
{
    struct disk_space *space = groups->disk_space;
    const struct cluster_map *map = groups->ctx->view.map;
    space->status.is_over_quota = false;
    space->has_new_sizes = false;
    space->size_count = map->keyspace_count;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        const uint64_t quota = stored_quota_of(keyspace);
        if (quota > 0 || space->report_count % SIZES_EVERY == 0 ||
            space->sizes[i].id != keyspace->id) {
            note_keyspace_size(groups, i, false);
            space->has_new_sizes = true;
        }
        space->status.is_over_quota |= quota > 0 && space->sizes[i].size >= quota;
    }
}

/* ---- reports ---- */

/* Appends the sizes that the replicas of peer `to`, which is short of space, would have if they
 * were up to date. */
static void append_live_sizes(const struct groups *groups, node_id to, struct buf *out)
{
    const struct cluster_map *map = groups->ctx->view.map;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const struct route *route = groups_route(groups, shard->group);
        if (route == NULL || !cluster_members_have(&shard->replicas, groups->ctx->self) ||
            !cluster_members_have(&shard->target, to)) {
            continue;
        }
        if (route->replica != NULL ? route->replica->raft.role == RAFT_LEADER
                                   : route->leaderless != NULL && !route->space.is_blocked) {
            buf_append_uint(out, shard->group, 4);
            buf_append_uint(out, measure_shard(groups, shard->group), 8);
        }
    }
}

/* Appends the sizes of the shards that have a replica here but none on peer `to`. */
static void append_sizes(const struct groups *groups, node_id to, struct buf *out)
{
    const struct cluster_map *map = groups->ctx->view.map;
    for (size_t i = 0; i < map->shard_count && groups->disk_space->has_new_sizes; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const struct route *route = groups_route(groups, shard->group);
        if (route != NULL && cluster_members_have(&shard->replicas, groups->ctx->self) &&
            !cluster_members_have(&shard->replicas, to) && is_size_due(groups, shard)) {
            buf_append_uint(out, shard->group, 4);
            buf_append_uint(out, route->stored_size, 8);
        }
    }
}

static void send_reports(struct groups *groups)
{
    struct disk_space *space = groups->disk_space;
    if (!groups_any_is_active(groups)) {
        return;
    }
    const bool has_news = space->status.level != DISK_OK || space->reports_left > 0;
    space->reports_left -= space->reports_left > 0;
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        const node_id to = links_peer_at(groups->links, i)->id;
        buf_clear(&groups->ctx->scratch);
        append_sizes(groups, to, &groups->ctx->scratch);
        if (node_disk_level(groups, to) != DISK_OK && space->probe.size_of != NULL &&
            space->report_count % LIVE_SIZES_EVERY == 0) {
            append_live_sizes(groups, to, &groups->ctx->scratch);
        }
        const bool is_due = has_news || buf_size(&groups->ctx->scratch) > 0;
        struct buf *out = is_due ? links_send_begin(groups->links, to, PEER_SPACE) : NULL;
        if (out != NULL) {
            buf_append_uint(out, space->status.level, 1);
            buf_append(out, buf_bytes(&groups->ctx->scratch));
            links_send_end(groups->links, to);
        }
    }
}

void disk_space_receive(struct groups *groups, node_id from, struct reader *r)
{
    const uint8_t level = read_u8(r);
    if (r->failed || level > DISK_EXHAUSTED || reader_left(r) % 12 != 0) {
        return;
    }
    if (level != DISK_OK && node_disk_level(groups, from) == DISK_OK) {
        renew_patience(groups);
    }
    struct peer *peer = links_peer(groups->links, from);
    peer->raft->disk_level = level;
    peer->raft->disk_level_until_ms = groups->ctx->now_ms + REPORT_VALID_MS;
    if (level != DISK_OK) {
        groups->disk_space->short_until_ms = peer->raft->disk_level_until_ms;
    }
    while (reader_left(r) > 0) {
        struct route *route = groups_route(groups, read_u32(r));
        const uint64_t size = read_u64(r);
        if (route != NULL) {
            route->stored_size = size;
            route->space.live_size = size;
            route->space.live_until_ms = peer->raft->disk_level_until_ms;
        }
    }
}

/* ---- which replicas have room ---- */

struct census {
    size_t with_room;     /* Replicas that are reachable and above their reserve. */
    node_id short_one;    /* A replica below its reserve; NODE_NONE = none. */
    size_t others_taking; /* Peers that are reachable and above their floor. */
    bool has_majority;
};

/* Whether replica `id` is empty, receives a snapshot or has no vote. It may have room, but its
 * leader cannot commit with it. */
static bool is_refilled(const struct replica *replica, node_id id)
{
    const bool leads = replica != NULL && replica->raft.role == RAFT_LEADER;
    const struct raft_progress *progress = leads ? raft_progress_of(&replica->raft, id) : NULL;
    return progress != NULL &&
           (progress->state == RAFT_SNAPSHOT || follower_is_empty(replica, id) ||
            !raft_configuration_has_voter(&replica->raft.configuration, id));
}

Q_NOINLINE static struct census take_census(const struct groups *groups,
                                            const struct cluster_shard *shard)
{
    const struct cluster_members *replicas = &shard->replicas;
    const struct replica *replica = groups_replica(groups, shard->group);
    struct census census = {.short_one = NODE_NONE};
    for (size_t i = 0; i < replicas->count; i++) {
        const node_id id = replicas->nodes[i];
        const struct peer *peer = links_peer(groups->links, id);
        const enum disk_level level = node_disk_level(groups, id);
        const bool helps = peer != NULL && peer->connected &&
                           links_silent_ms(groups->links, id) < REPORT_VALID_MS &&
                           !is_refilled(replica, id);
        census.others_taking += helps && level != DISK_EXHAUSTED;
        if (level != DISK_OK) {
            census.short_one = id;
        } else if (id == groups->ctx->self || helps) {
            census.with_room++;
        }
    }
    census.has_majority = 2 * census.with_room > replicas->count;
    return census;
}

/* ---- public functions ---- */

void node_watch_disk(struct groups *groups, const struct disk_probe *probe)
{
    groups->disk_space->probe = *probe;
    groups->disk_space->calm_since_ms = groups->ctx->now_ms;
    measure(groups);
}

struct disk_status node_disk_status(const struct groups *groups)
{
    return groups->disk_space->status;
}

enum disk_level node_disk_level(const struct groups *groups, node_id id)
{
    if (id == groups->ctx->self) {
        return groups->disk_space->status.level;
    }
    const struct peer *peer = links_peer(groups->links, id);
    const bool is_known = peer != NULL && groups->ctx->now_ms < peer->raft->disk_level_until_ms;
    return is_known ? (enum disk_level)peer->raft->disk_level : DISK_OK;
}

bool disk_space_has_short_peer(const struct groups *groups)
{
    return groups->ctx->now_ms < groups->disk_space->short_until_ms;
}

void node_measure_keyspaces(struct groups *groups)
{
    struct disk_space *space = groups->disk_space;
    const struct cluster_map *map = groups->ctx->view.map;
    if (space->probe.size_of == NULL || groups->ctx->now_ms < space->sizes_at_ms) {
        return;
    }
    space->sizes_at_ms = groups->ctx->now_ms + map->shard_count;
    space->size_count = map->keyspace_count;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        note_keyspace_size(groups, i, true);
    }
}

uint64_t node_keyspace_size(const struct groups *groups, keyspace_id id)
{
    const struct disk_space *space = groups->disk_space;
    for (size_t i = 0; i < space->size_count; i++) {
        if (space->sizes[i].id == id) {
            return space->sizes[i].size;
        }
    }
    return 0;
}

void disk_space_init(struct groups *groups)
{
    groups->disk_space = heap_alloc(sizeof *groups->disk_space);
    groups->disk_space->step = UINT64_MAX;
}

void disk_space_deinit(struct groups *groups)
{
    heap_free(groups->disk_space);
}

bool disk_space_poll(struct groups *groups)
{
    struct disk_space *space = groups->disk_space;
    if (!is_watched(groups)) {
        return false;
    }
    if (groups->ctx->now_ms >= space->measure_at_ms) {
        measure(groups);
    }
    return groups->ctx->now_ms >= space->report_at_ms;
}

void disk_space_report(struct groups *groups, bool receives_snapshot)
{
    struct disk_space *space = groups->disk_space;
    space->report_at_ms = groups->ctx->now_ms + REPORT_MS;
    if (space->probe.size_of != NULL) {
        measure_keyspaces(groups);
    }
    disk_admission_review(groups, min_u64(groups->ctx->now_ms - space->reported_at_ms, REPORT_MS),
                          receives_snapshot);
    space->reported_at_ms = groups->ctx->now_ms;
    send_reports(groups);
    space->report_count++;
}

uint64_t disk_space_deadline(const struct groups *groups)
{
    return is_watched(groups) ? groups->disk_space->report_at_ms : UINT64_MAX;
}

bool disk_space_is_short(const struct groups *groups,
                         group_id group,
                         uint64_t size,
                         char out_why[DISK_REFUSAL_SIZE])
{
    const struct disk_space *space = groups->disk_space;
    const uint64_t margin = space->status.usage.margin;
    /* The write goes to the log and to the engine. */
    const bool is_too_large = margin > 0 && space->status.writable < 2 * size + margin / 2;
    if (space->status.level == DISK_OK && !space->status.is_over_quota && !is_too_large &&
        groups->ctx->now_ms >= space->short_until_ms) {
        return false;
    }
    const struct cluster_shard *shard = cluster_map_shard(groups->ctx->view.map, group);
    if (shard == NULL || group == CLUSTER_GROUP_ROOT) {
        return false;
    }
    const struct census census = take_census(groups, shard);
    const bool is_exhausted = space->status.level == DISK_EXHAUSTED || is_too_large;
    if (is_exhausted || (census.short_one != NODE_NONE && !census.has_majority)) {
        (void)snprintf(out_why, DISK_REFUSAL_SIZE,
                       "the disk of node %u is nearly full; nothing was done. Reads and deletes "
                       "go on, and writes resume when space is free",
                       is_exhausted ? groups->ctx->self : census.short_one);
        return true;
    }
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(groups->ctx->view.map, shard->keyspace);
    if (stored_quota_of(keyspace) == 0 ||
        node_keyspace_size(groups, keyspace->id) < keyspace->quota) {
        return false;
    }
    (void)snprintf(out_why, DISK_REFUSAL_SIZE,
                   "keyspace '%s' has reached its quota of %llu bytes; nothing was done. Delete "
                   "keys, or raise it with quorate keyspace alter --quota",
                   keyspace->name.text, (unsigned long long)keyspace->quota);
    return true;
}

bool disk_space_may_return(const struct groups *groups, group_id group)
{
    const struct disk_space *space = groups->disk_space;
    const struct cluster_map *map = groups->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
    const uint64_t quota = keyspace != NULL ? stored_quota_of(keyspace) : 0;
    for (size_t i = 0; i < space->size_count && quota > 0; i++) {
        if (space->sizes[i].id == keyspace->id && space->sizes[i].size >= quota) {
            return groups->ctx->now_ms < space->sizes[i].patient_until_ms;
        }
    }
    return groups->ctx->now_ms < space->patient_until_ms;
}

void disk_space_count_refusal(struct groups *groups)
{
    groups->disk_space->status.refusals++;
}

void disk_space_charge(struct groups *groups, uint64_t size)
{
    struct disk_space *space = groups->disk_space;
    if (space->charged + size > space->step) {
        measure(groups);
    }
    space->charged += size;
}

uint64_t disk_space_step(const struct groups *groups)
{
    return groups->disk_space->step;
}

bool disk_space_majority_has_room(const struct groups *groups, const struct cluster_shard *shard)
{
    return take_census(groups, shard).has_majority;
}

bool disk_space_defers_to_others(const struct groups *groups, group_id group)
{
    if (groups->disk_space->status.level != DISK_EXHAUSTED) {
        return false;
    }
    const struct cluster_shard *shard = cluster_map_shard(groups->ctx->view.map, group);
    return shard != NULL && disk_space_majority_has_room(groups, shard);
}

bool disk_space_is_needed(const struct groups *groups, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(groups->ctx->view.map, group);
    return shard == NULL || 2 * take_census(groups, shard).others_taking <= shard->replicas.count;
}

uint64_t disk_space_log_target(const struct groups *groups)
{
    const struct disk_space *space = groups->disk_space;
    const struct disk_usage *usage = &space->status.usage;
    const uint64_t size = is_watched(groups) ? wal_stats(groups->ctx->wal).disk_bytes : 0;
    const uint64_t spare = usage->free > usage->reserve ? usage->free - usage->reserve : 0;
    const bool is_in_the_way = size > spare || space->status.is_blocked ||
                               (space->status.is_idle && size > usage->data / LOG_PART);
    return size > space->probe.log_shrink_min && is_in_the_way ? space->probe.log_shrink_min : 0;
}

bool disk_is_stalled(const struct groups *groups)
{
    const struct disk_probe *probe = &groups->disk_space->probe;
    return is_watched(groups) && probe->is_stalled(probe->context);
}

bool disk_compactions_are_behind(const struct groups *groups)
{
    const struct disk_probe *probe = &groups->disk_space->probe;
    return probe->compactions_are_behind != NULL && probe->compactions_are_behind(probe->context);
}
