#include "node/control/health/move_progress.h"

#include "base/min_max.h"
#include "node/context/context.h"
#include "node/control/health/private.h"
#include "node/control/health/replica_health.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"

#include <stdlib.h>

/* The planner begins further moves after others have ended. A longer gap ends the series. */
#define GAP_MS 5000
/* Replicas report their progress once a second, so a shorter time gives no rate. */
#define RATE_MS_MIN 3000

struct copy {
    group_id group;
    node_id node;
    uint64_t size;
    uint64_t done; /* At most `size`. */
};

static int compare_copies(const void *left, const void *right)
{
    const struct copy *a = left;
    const struct copy *b = right;
    if (a->group != b->group) {
        return a->group < b->group ? -1 : 1;
    }
    return (a->node > b->node) - (a->node < b->node);
}

static size_t count_of(const struct buf *copies)
{
    return buf_size(copies) / sizeof(struct copy);
}

static struct copy *copies_of(const struct buf *copies)
{
    return (struct copy *)(uintptr_t)buf_bytes(copies).data;
}

static uint64_t measure_mean_size(const struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    uint64_t sum = 0;
    uint64_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (cluster_members_have(&map->shards[i].replicas, control->ctx->self)) {
            sum += disk_space_shard_size(control->groups, map->shards[i].group);
            count++;
        }
    }
    return count > 0 ? sum / count : 0;
}

/* The copy as it was last seen, or a new one. */
static struct copy find_copy(struct move_progress *progress,
                             const struct control *control,
                             const struct cluster_shard *shard,
                             node_id id)
{
    struct copy copy = {.group = shard->group, .node = id};
    const size_t count = count_of(&progress->copies);
    const struct copy *known =
        count > 0 ? bsearch(&copy, copies_of(&progress->copies), count, sizeof copy, compare_copies)
                  : NULL;
    if (known != NULL) {
        return *known;
    }
    if (progress->seen_at_ms == 0) {
        progress->began_at_ms = control->ctx->now_ms;
        progress->seen_at_ms = control->ctx->now_ms;
        progress->mean_size = measure_mean_size(control);
    }
    copy.size = cluster_members_have(&shard->replicas, control->ctx->self)
                    ? disk_space_shard_size(control->groups, shard->group)
                    : progress->mean_size;
    return copy;
}

/* Returns the bytes that were copied since the last time. A snapshot may begin again. */
static uint64_t advance_copy(struct copy *copy, const struct replica_health *health)
{
    const uint64_t before = copy->done;
    const bool is_snapshot =
        health->state == REPLICA_SNAPSHOT || health->state == REPLICA_INSTALLING;
    if (is_snapshot && health->total > 0) {
        copy->size = health->total;
        copy->done = health->done;
    } else if ((health->state == REPLICA_TRANSFER || health->state == REPLICA_LOG) &&
               health->total > 0) {
        const double part = (double)health->done / (double)health->total;
        copy->done = max_u64(before, (uint64_t)(part * (double)copy->size));
    } else if (health->state == REPLICA_CURRENT || health->state == REPLICA_WRITES) {
        copy->done = copy->size;
    }
    return minus_u64(copy->done, before);
}

/* The rest of a copy may arrive between two reports. */
static void count_finished(struct move_progress *progress, const struct cluster_map *map)
{
    for (size_t i = 0; i < count_of(&progress->copies); i++) {
        const struct copy *copy = &copies_of(&progress->copies)[i];
        const struct cluster_shard *shard = cluster_map_shard(map, copy->group);
        if (shard != NULL && cluster_members_have(&shard->replicas, copy->node)) {
            progress->copied += minus_u64(copy->size, copy->done);
        }
    }
}

struct moved_bytes node_moved_bytes(const struct control *control)
{
    const struct move_progress *progress = &control->health->moves;
    const uint64_t took_ms = control->ctx->now_ms - progress->began_at_ms;
    return (struct moved_bytes){.copied = progress->copied,
                                .rate =
                                    took_ms >= RATE_MS_MIN ? progress->copied * 1000 / took_ms : 0,
                                .left = progress->left,
                                .mean_size = progress->mean_size};
}

void move_progress_update(struct move_progress *progress, const struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    struct buf copies = {0};
    count_finished(progress, map);
    progress->left = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        for (size_t j = 0; j < shard->target.count; j++) {
            const node_id id = shard->target.nodes[j];
            if (cluster_members_have(&shard->replicas, id)) {
                continue;
            }
            const struct replica_health health = node_replica_health(control, shard, id);
            struct copy copy = find_copy(progress, control, shard, id);
            progress->copied += advance_copy(&copy, &health);
            progress->left += minus_u64(copy.size, copy.done);
            buf_append(&copies, bytes_of(&copy, sizeof copy));
        }
    }
    buf_deinit(&progress->copies);
    progress->copies = copies;
    if (count_of(&copies) > 0) {
        qsort(copies_of(&copies), count_of(&copies), sizeof(struct copy), compare_copies);
        progress->seen_at_ms = control->ctx->now_ms;
    } else if (control->ctx->now_ms >= progress->seen_at_ms + GAP_MS) {
        *progress = (struct move_progress){0};
    }
}
