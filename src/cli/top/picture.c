#include "cli/top/picture.h"

#include "base/os/heap.h"
#include "cli/connect/cluster_client.h"

#include <stdio.h>
#include <stdlib.h>

#define HALF 0.5
#define MOST 0.99

/* ---- nodes ---- */

/* Sets the node's lag and backlog to the worst values that the other nodes report for it. */
static void take_peers(struct top_node *node, const struct top_source *sources, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct top_peer *peer =
            sources[i].answers ? top_sample_peer(&sources[i].now, node->number) : NULL;
        if (peer != NULL) {
            node->lag = peer->lag > node->lag ? peer->lag : node->lag;
            node->backlog_s = peer->backlog_s > node->backlog_s ? peer->backlog_s : node->backlog_s;
        }
    }
}

static double count_led(const struct top_sample *sample, uint32_t node)
{
    double count = 0;
    for (size_t i = 0; i < sample->shard_count; i++) {
        count += sample->shards[i].leader == node && sample->shards[i].id != 0 ? 1 : 0;
    }
    return count;
}

/* Fills in the node's row from its samples, and adds its request latencies to `all`. */
static void take_sample(struct top_node *node,
                        const struct top_source *source,
                        struct top_times *all)
{
    const struct top_sample *now = &source->now;
    const bool is_new = source->has_before && top_sample_is_new(&source->before, now);
    const struct top_sample *before = is_new ? NULL : &source->before;
    node->memory_bytes = now->memory_bytes;
    node->clients = now->clients;
    node->leads = count_led(now, node->number);
    if (!source->has_before) {
        return;
    }
    struct top_times requests;
    struct top_times log_writes;
    top_times_since(before != NULL ? &before->requests : NULL, &now->requests, &requests);
    top_times_since(before != NULL ? &before->log_writes : NULL, &now->log_writes, &log_writes);
    const double seconds = is_new ? now->uptime_s : now->taken_s - source->before.taken_s;
    const double per_second = seconds > 0 ? 1 / seconds : 0;
    node->requests = top_times_count(&requests) * per_second;
    node->half_s = top_times_part(&requests, HALF);
    node->most_s = top_times_part(&requests, MOST);
    node->log_s = top_times_part(&log_writes, MOST);
    node->cpu = (now->cpu_s - (before != NULL ? before->cpu_s : 0)) * per_second;
    top_times_add(all, &requests);
}

static const char *state_of(const json_t *status, uint32_t number)
{
    const char *state = cluster_text(cluster_node(status, number), "state");
    /* "cut off": the node answers `quorate top`, but the node that supplied the status cannot reach
     * it. */
    return strcmp(state, "unreachable") == 0 ? "cut off" : state;
}

static int compare(double a, double b)
{
    return a > b ? -1 : a < b;
}

static double key_of(const struct top_node *node, enum top_order order)
{
    switch (order) {
    case TOP_BY_REQUESTS: return node->requests;
    case TOP_BY_TIME: return node->most_s;
    case TOP_BY_LAG: return node->lag;
    case TOP_BY_MEMORY: return node->memory_bytes;
    case TOP_BY_NUMBER: break;
    }
    return -(double)node->number;
}

/* Insertion sort, because there are few nodes and they are nearly in order. */
static void sort_nodes(struct top_picture *picture, enum top_order order)
{
    for (size_t i = 1; i < picture->node_count; i++) {
        const struct top_node node = picture->nodes[i];
        size_t place = i;
        while (place > 0 && key_of(&picture->nodes[place - 1], order) < key_of(&node, order)) {
            picture->nodes[place] = picture->nodes[place - 1];
            place--;
        }
        picture->nodes[place] = node;
    }
}

/* ---- shards ---- */

static int compare_shards(const void *a, const void *b)
{
    const struct top_shard *left = a;
    const struct top_shard *right = b;
    const int order = compare(left->requests, right->requests);
    return order != 0 ? order : compare(right->id, left->id);
}

static void take_shard(struct top_shard *shard, const struct top_source *source)
{
    const struct top_shard_sample *now = top_sample_shard(&source->now, shard->id);
    const struct top_shard_sample *before = top_sample_shard(&source->before, shard->id);
    const double seconds = source->now.taken_s - source->before.taken_s;
    if (!source->answers || !source->has_before || now == NULL || before == NULL || seconds <= 0 ||
        now->requests < before->requests) {
        return;
    }
    const double entries = (now->commit_at - before->commit_at) / seconds;
    shard->requests += (now->requests - before->requests) / seconds;
    shard->entries = entries > shard->entries ? entries : shard->entries;
}

static void take_shards(struct top_picture *picture,
                        const json_t *shards,
                        const struct top_source *sources,
                        size_t source_count)
{
    const size_t count = json_array_size(shards);
    picture->shards = heap_alloc((count + 1) * sizeof *picture->shards);
    for (size_t i = 0; i < count; i++) {
        const json_t *json = json_array_get(shards, i);
        struct top_shard *shard = &picture->shards[picture->shard_count++];
        shard->id = (uint32_t)cluster_number(json, "id");
        shard->leader = (uint32_t)cluster_number(json, "leader");
        (void)snprintf(shard->keyspace, sizeof shard->keyspace, "%s",
                       cluster_text(json, "keyspace"));
        for (size_t k = 0; k < source_count; k++) {
            take_shard(shard, &sources[k]);
        }
    }
    qsort(picture->shards, picture->shard_count, sizeof *picture->shards, compare_shards);
}

/* ---- the whole picture ---- */

void top_picture_make(struct top_picture *picture,
                      const json_t *status,
                      const struct top_source *sources,
                      size_t source_count,
                      enum top_order order)
{
    struct top_times all = {0};
    const char *verdict = cluster_string(status, "verdict");
    *picture = (struct top_picture){.requests = -1};
    (void)snprintf(picture->verdict, sizeof picture->verdict, "%s",
                   verdict != NULL ? verdict : "no node answers");
    for (size_t i = 0; i < source_count && i < CLUSTER_NODES_MAX; i++) {
        const struct top_source *source = &sources[i];
        struct top_node *node = &picture->nodes[picture->node_count++];
        *node = (struct top_node){.number = source->number,
                                  .requests = -1,
                                  .half_s = -1,
                                  .most_s = -1,
                                  .leads = -1,
                                  .lag = -1,
                                  .log_s = -1,
                                  .memory_bytes = -1,
                                  .cpu = -1,
                                  .clients = -1,
                                  .backlog_s = -1};
        take_peers(node, sources, source_count);
        if (!source->answers) {
            (void)snprintf(node->state, sizeof node->state, "away");
            memcpy(node->error, source->error, sizeof node->error);
            continue;
        }
        (void)snprintf(node->state, sizeof node->state, "%s", state_of(status, source->number));
        take_sample(node, source, &all);
        if (node->requests >= 0) {
            picture->requests = (picture->requests > 0 ? picture->requests : 0) + node->requests;
        }
    }
    picture->half_s = top_times_part(&all, HALF);
    picture->most_s = top_times_part(&all, MOST);
    sort_nodes(picture, order);
    take_shards(picture, json_object_get(status, "shards"), sources, source_count);
}

void top_picture_deinit(struct top_picture *picture)
{
    heap_free(picture->shards);
    picture->shards = NULL;
    picture->shard_count = 0;
}
