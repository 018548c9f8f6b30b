#include "node/raft/disk_space.h"

#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/groups.h"
#include "node/raft/liveness.h"

#include <stdio.h>

/* A busy node measures so often: it cannot write its reserve in between. */
#define MEASURE_MS 20
/* Of reports and sizes of shards, and of measuring on an idle node. */
#define REPORT_MS 500
/* A report counts for so long, and a replica that is silent for so long does not. */
#define REPORT_VALID_MS 5000
/* That space is back is said so many times; after that the last warning expires. */
#define ALL_CLEAR_REPEATS 3
/* A level is left when this part of its threshold is free beyond it. */
#define HYSTERESIS_PART 8
/* A log is large from this part of the data on: a snapshot then costs little more than it. */
#define LOG_PART 4

struct disk_space {
    struct disk_probe probe;
    struct disk_status status;
    uint64_t measure_at_ms;
    uint64_t report_at_ms;
    uint32_t reports_left;
    uint64_t short_until_ms; /* Until then some peer may be short of space. */
    uint64_t calm_since_ms;  /* Little was logged since then, ... */
    wal_ticket calm_from;    /* ... when the log had come so far. */
    struct {
        keyspace_id id;
        uint64_t size;
    } sizes[CLUSTER_KEYSPACES_MAX]; /* Of keyspaces with a quota. */
    size_t size_count;
};

static bool is_watched(const struct node *node)
{
    return node->disk_space->probe.measure != NULL;
}

/* ---- this node's disk ---- */

static bool is_below(uint64_t free, uint64_t threshold, bool was_below)
{
    return free < threshold + (was_below ? threshold / HYSTERESIS_PART : 0);
}

static void log_level(const struct disk_status *status)
{
    const unsigned long long free = status->usage.free;
    const unsigned long long reserve = status->usage.reserve;
    if (status->level == DISK_OK) {
        log_event(LOG_INFO, "disk_space_ok", "free_bytes=%llu reserve_bytes=%llu", free, reserve);
        return;
    }
    log_event(LOG_WARN, "disk_space_low",
              "free_bytes=%llu reserve_bytes=%llu exhausted=%d reason=\"%s\"", free, reserve,
              status->level == DISK_EXHAUSTED, "delete keys, or give this node more space");
}

static void measure(struct node *node)
{
    struct disk_space *space = node->disk_space;
    struct disk_status *status = &space->status;
    const struct disk_usage usage = space->probe.measure(space->probe.context);
    const enum disk_level before = status->level;
    space->measure_at_ms = node->now_ms + MEASURE_MS;
    status->usage = usage;
    status->level = is_below(usage.free, usage.floor, before == DISK_EXHAUSTED) ? DISK_EXHAUSTED
                    : is_below(usage.free, usage.reserve, before != DISK_OK)    ? DISK_LOW
                                                                                : DISK_OK;
    if (status->level != before) {
        log_level(status);
        space->report_at_ms = node->now_ms;
        space->reports_left = ALL_CLEAR_REPEATS;
    }
    if (wal_appended(node->wal) - space->calm_from > space->probe.log_shrink_min / 4) {
        space->calm_from = wal_appended(node->wal);
        space->calm_since_ms = node->now_ms;
    }
    status->is_idle = node->now_ms >= space->calm_since_ms + space->probe.idle_after_ms;
}

/* ---- quotas ---- */

static bool has_quota(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    return keyspace != NULL && keyspace->quota > 0;
}

static uint64_t measure_shard(const struct node *node, group_id group)
{
    const struct disk_probe *probe = &node->disk_space->probe;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_META);
    storage_key_space(&to, group, SPACE_END);
    return probe->size_of(probe->context, storage_key_bytes(&from), storage_key_bytes(&to));
}

static uint64_t measure_keyspace(struct node *node, keyspace_id id)
{
    const struct cluster_map *map = node->view.map;
    uint64_t size = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        struct route *route = shard->keyspace == id ? node_route(node, shard->group) : NULL;
        if (route != NULL && cluster_members_have(&shard->replicas, node->self)) {
            route->stored_size = measure_shard(node, shard->group);
        }
        size += route != NULL ? route->stored_size : 0;
    }
    return size;
}

static void measure_quotas(struct node *node)
{
    struct disk_space *space = node->disk_space;
    const struct cluster_map *map = node->view.map;
    space->size_count = 0;
    space->status.is_over_quota = false;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->quota > 0) {
            const uint64_t size = measure_keyspace(node, keyspace->id);
            space->sizes[space->size_count].id = keyspace->id;
            space->sizes[space->size_count++].size = size;
            space->status.is_over_quota |= size >= keyspace->quota;
        }
    }
}

/* ---- reports ---- */

/* The sizes of shards that are here and not with that peer. */
static void append_sizes(const struct node *node, node_id to, struct buf *out)
{
    const struct cluster_map *map = node->view.map;
    for (size_t i = 0; i < map->shard_count && node->disk_space->size_count > 0; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const struct route *route = node_route(node, shard->group);
        if (route != NULL && cluster_members_have(&shard->replicas, node->self) &&
            !cluster_members_have(&shard->replicas, to) && has_quota(map, shard)) {
            buf_append_uint(out, shard->group, 4);
            buf_append_uint(out, route->stored_size, 8);
        }
    }
}

static void report(struct node *node)
{
    struct disk_space *space = node->disk_space;
    if (!node_has_version(node, CLUSTER_VERSION_2) || !groups_any_takes_part(node)) {
        return;
    }
    const bool has_news = space->status.level != DISK_OK || space->reports_left > 0;
    space->reports_left -= space->reports_left > 0;
    for (size_t i = 0; i < node_peer_count(node); i++) {
        const node_id to = node_peer_at(node, i)->id;
        buf_clear(&node->scratch);
        append_sizes(node, to, &node->scratch);
        const bool is_due = has_news || buf_size(&node->scratch) > 0;
        struct buf *out = is_due ? node_send_begin(node, to, PEER_SPACE) : NULL;
        if (out != NULL) {
            buf_append_uint(out, space->status.level, 1);
            buf_append(out, buf_bytes(&node->scratch));
            node_send_end(node, to);
        }
    }
}

void disk_space_receive(struct node *node, node_id from, struct reader *r)
{
    const uint8_t level = read_u8(r);
    if (r->failed || level > DISK_EXHAUSTED || reader_left(r) % 12 != 0) {
        return;
    }
    struct peer *peer = node_peer(node, from);
    peer->disk_level = level;
    peer->disk_level_until_ms = node->now_ms + REPORT_VALID_MS;
    if (level != DISK_OK) {
        node->disk_space->short_until_ms = peer->disk_level_until_ms;
    }
    while (reader_left(r) > 0) {
        struct route *route = node_route(node, read_u32(r));
        const uint64_t size = read_u64(r);
        if (route != NULL) {
            route->stored_size = size;
        }
    }
}

/* ---- who has room ---- */

struct census {
    size_t with_room;  /* Replicas that are heard and above their reserve. */
    node_id short_one; /* One that is not; NODE_NONE = none. */
    bool has_majority;
};

static struct census take_census(const struct node *node, const struct cluster_members *replicas)
{
    struct census census = {.short_one = NODE_NONE};
    for (size_t i = 0; i < replicas->count; i++) {
        const node_id id = replicas->nodes[i];
        const struct peer *peer = node_peer(node, id);
        if (node_disk_level(node, id) != DISK_OK) {
            census.short_one = id;
        } else if (id == node->self || (peer != NULL && peer->connected &&
                                        node_silent_ms(node, id) < REPORT_VALID_MS)) {
            census.with_room++;
        }
    }
    census.has_majority = 2 * census.with_room > replicas->count;
    return census;
}

/* A leader cannot decline entries, so one that is short of space hands over. */
static void hand_over(struct replica *replica)
{
    struct node *node = replica->node;
    const struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER || raft->transfer_target != NODE_NONE) {
        return;
    }
    const struct cluster_shard *shard = cluster_map_shard(node->view.map, replica->group);
    if (shard == NULL || !take_census(node, &shard->replicas).has_majority) {
        return;
    }
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[(i + replica->group) % shard->replicas.count];
        const struct raft_progress *progress = raft_progress_of(raft, id);
        if (progress != NULL && progress->match_index >= raft->commit_index &&
            node_disk_level(node, id) == DISK_OK &&
            node_silent_ms(node, id) < node->options.election_min_ms) {
            replica_wake(replica);
            node_transfer(node, replica->group, id);
            return;
        }
    }
}

/* ---- what others call ---- */

void node_watch_disk(struct node *node, const struct disk_probe *probe)
{
    node->disk_space->probe = *probe;
    node->disk_space->calm_since_ms = node->now_ms;
    measure(node);
}

struct disk_status node_disk_status(const struct node *node)
{
    return node->disk_space->status;
}

enum disk_level node_disk_level(const struct node *node, node_id id)
{
    if (id == node->self) {
        return node->disk_space->status.level;
    }
    const struct peer *peer = node_peer(node, id);
    const bool is_known = peer != NULL && node->now_ms < peer->disk_level_until_ms;
    return is_known ? (enum disk_level)peer->disk_level : DISK_OK;
}

uint64_t node_keyspace_size(const struct node *node, keyspace_id id)
{
    const struct disk_space *space = node->disk_space;
    for (size_t i = 0; i < space->size_count; i++) {
        if (space->sizes[i].id == id) {
            return space->sizes[i].size;
        }
    }
    return 0;
}

void disk_space_init(struct node *node)
{
    node->disk_space = heap_alloc(sizeof *node->disk_space);
}

void disk_space_deinit(struct node *node)
{
    heap_free(node->disk_space);
}

void disk_space_tick(struct node *node)
{
    struct disk_space *space = node->disk_space;
    if (!is_watched(node)) {
        return;
    }
    if (node->now_ms >= space->measure_at_ms) {
        measure(node);
    }
    if (node->now_ms < space->report_at_ms) {
        return;
    }
    space->report_at_ms = node->now_ms + REPORT_MS;
    measure_quotas(node);
    report(node);
    for (size_t i = 0; i < node_replica_count(node) && space->status.level != DISK_OK; i++) {
        hand_over(node_replica_at(node, i));
    }
}

uint64_t disk_space_deadline(const struct node *node)
{
    return is_watched(node) ? node->disk_space->report_at_ms : UINT64_MAX;
}

bool disk_space_is_short(const struct node *node, group_id group, char out_why[DISK_REFUSAL_SIZE])
{
    const struct disk_space *space = node->disk_space;
    if (space->status.level == DISK_OK && !space->status.is_over_quota &&
        node->now_ms >= space->short_until_ms) {
        return false;
    }
    const struct cluster_shard *shard = cluster_map_shard(node->view.map, group);
    if (shard == NULL || group == CLUSTER_GROUP_ROOT) {
        return false;
    }
    const struct census census = take_census(node, &shard->replicas);
    const bool is_exhausted = space->status.level == DISK_EXHAUSTED;
    if (is_exhausted || (census.short_one != NODE_NONE && !census.has_majority)) {
        (void)snprintf(out_why, DISK_REFUSAL_SIZE,
                       "the disk of node %u is nearly full; nothing was done. Reads and deletes "
                       "go on, and writes resume when space is free",
                       is_exhausted ? node->self : census.short_one);
        return true;
    }
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(node->view.map, shard->keyspace);
    if (keyspace->quota == 0 || node_keyspace_size(node, keyspace->id) < keyspace->quota) {
        return false;
    }
    (void)snprintf(out_why, DISK_REFUSAL_SIZE,
                   "keyspace '%s' has reached its quota of %llu bytes; nothing was done. Delete "
                   "keys, or raise it with quorate keyspace alter --quota",
                   keyspace->name.text, (unsigned long long)keyspace->quota);
    return true;
}

void disk_space_count_refusal(struct node *node)
{
    node->disk_space->status.refusals++;
}

bool disk_space_declines(const struct node *node, group_id group)
{
    if (node->disk_space->status.level != DISK_EXHAUSTED || group == CLUSTER_GROUP_ROOT) {
        return false;
    }
    const struct cluster_shard *shard = cluster_map_shard(node->view.map, group);
    return shard != NULL && take_census(node, &shard->replicas).has_majority;
}

bool disk_space_fits(const struct node *node, uint64_t size)
{
    const struct disk_usage *usage = &node->disk_space->status.usage;
    return usage->reserve == 0 || usage->free >= usage->floor + size;
}

uint64_t disk_space_log_target(const struct node *node)
{
    const struct disk_space *space = node->disk_space;
    const struct disk_usage *usage = &space->status.usage;
    const uint64_t size = is_watched(node) ? wal_stats(node->wal).disk_bytes : 0;
    const uint64_t spare = usage->free > usage->reserve ? usage->free - usage->reserve : 0;
    const bool is_in_the_way =
        size > spare || (space->status.is_idle && size > usage->data / LOG_PART);
    return size > space->probe.log_shrink_min && is_in_the_way ? space->probe.log_shrink_min : 0;
}

bool disk_is_stalled(const struct node *node)
{
    const struct disk_probe *probe = &node->disk_space->probe;
    return is_watched(node) && probe->is_stalled(probe->context);
}
