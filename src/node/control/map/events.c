#include "node/control/map/events.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/map/private.h"

#include <stdarg.h>
#include <stdio.h>

/* A reshard that this node knows of. */
struct known_reshard {
    keyspace_id keyspace;
    uint64_t job;
    uint64_t since_ms;
};

struct events {
    struct cluster_map *seen; /* Owned: the map before. */
    struct node_event ring[NODE_EVENTS_MAX];
    uint64_t count; /* Of all there were. */
    struct known_reshard reshards[CLUSTER_KEYSPACES_MAX];
    uint64_t moves_since_ms; /* 0 = nothing moves. */
    size_t moves_done;
};

static void say(struct node *node, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void say(struct node *node, const char *format, ...)
{
    struct events *events = node->metadata->events;
    struct node_event *event = &events->ring[events->count++ % NODE_EVENTS_MAX];
    event->wall_ms = node->env->wall_ms(node->env->context);
    event->version = node->view.map->version;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(event->text, sizeof event->text, format, arguments);
    va_end(arguments);
    log_event(LOG_INFO, "cluster_event", "version=%llu text=\"%s\"",
              (unsigned long long)event->version, event->text);
}

/* "1, 2, 3" */
static const char *nodes_text(const struct cluster_members *members, char out[80])
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < members->count && used < 80; i++) {
        const int length =
            snprintf(out + used, 80 - used, "%s%u", i > 0 ? ", " : "", members->nodes[i]);
        used += length > 0 ? (size_t)length : 0;
    }
    return out;
}

/* ---- differences ---- */

static void compare_nodes(struct node *node, const struct cluster_map *before)
{
    const struct cluster_map *map = node->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *now = &map->nodes[i];
        const struct cluster_node *was = cluster_map_node(before, now->id);
        if (was == NULL || was->state != now->state) {
            say(node, "node %u (%s) is %s", now->id, now->peer.text,
                cluster_node_state_text(now->state));
        } else if (memcmp(&was->peer, &now->peer, sizeof now->peer) != 0) {
            say(node, "node %u is at %s now", now->id, now->peer.text);
        }
        if (was != NULL && was->evicts_leaders != now->evicts_leaders) {
            say(node, "node %u %s", now->id,
                now->evicts_leaders ? "gives up its leadership" : "may lead again");
        }
    }
    for (size_t i = 0; i < before->node_count; i++) {
        if (cluster_map_node(map, before->nodes[i].id) == NULL) {
            say(node, "node %u has left", before->nodes[i].id);
        }
    }
}

static const char *shard_noun(unsigned count)
{
    return count == 1 ? "shard" : "shards";
}

static void compare_keyspaces(struct node *node, const struct cluster_map *before)
{
    const struct cluster_map *map = node->view.map;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *now = &map->keyspaces[i];
        const struct cluster_keyspace *was = cluster_map_keyspace(before, now->id);
        if (now->succeeds != KEYSPACE_NONE) {
            continue; /* It is no keyspace for anybody. */
        }
        if (was == NULL) {
            say(node, "keyspace %s is new, with %u %s", now->name.text, now->shard_count,
                shard_noun(now->shard_count));
        } else if (was->next_count == 0 && now->next_count > 0) {
            say(node, "keyspace %s is resharded from %u to %u %s", now->name.text, now->shard_count,
                now->next_count, shard_noun(now->next_count));
        } else if (was->shard_count != now->shard_count) {
            say(node, "keyspace %s has %u %s now", now->name.text, now->shard_count,
                shard_noun(now->shard_count));
        } else if (was->next_count > 0 && now->next_count == 0) {
            say(node, "the reshard of keyspace %s was called off", now->name.text);
        }
    }
    for (size_t i = 0; i < before->keyspace_count; i++) {
        if (cluster_map_keyspace(map, before->keyspaces[i].id) == NULL &&
            before->keyspaces[i].succeeds == KEYSPACE_NONE) {
            say(node, "keyspace %s was dropped", before->keyspaces[i].name.text);
        }
    }
}

static void compare_shard(struct node *node,
                          const struct cluster_shard *was,
                          const struct cluster_shard *now)
{
    char from[80];
    char to[80];
    if (was->epoch != now->epoch) {
        node->metadata->events->moves_done++;
        say(node, "shard %u has moved from nodes %s to %s", now->group,
            nodes_text(&was->replicas, from), nodes_text(&now->replicas, to));
    }
    if (was->pinned_leader != now->pinned_leader && now->pinned_leader != NODE_NONE) {
        say(node, "shard %u is pinned to node %u", now->group, now->pinned_leader);
    } else if (was->pinned_leader != now->pinned_leader) {
        say(node, "shard %u is no longer pinned", now->group);
    }
}

static void compare_shards(struct node *node, const struct cluster_map *before)
{
    const struct cluster_map *map = node->view.map;
    struct events *events = node->metadata->events;
    size_t moving = cluster_shard_is_moving(&map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        moving += cluster_shard_is_moving(&map->shards[i]);
    }
    if (moving > 0 && events->moves_since_ms == 0) {
        events->moves_since_ms = node->now_ms;
        events->moves_done = 0;
    }
    compare_shard(node, &before->root, &map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *was = cluster_map_shard(before, map->shards[i].group);
        if (was != NULL) {
            compare_shard(node, was, &map->shards[i]);
        }
    }
    events->moves_since_ms = moving > 0 ? events->moves_since_ms : 0;
}

/* ---- what is under way ---- */

static void note_reshards(struct node *node)
{
    const struct cluster_map *map = node->view.map;
    struct known_reshard known[CLUSTER_KEYSPACES_MAX] = {{0}};
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->next_count == 0) {
            continue;
        }
        known[i] = (struct known_reshard){
            .keyspace = keyspace->id, .job = keyspace->reshard, .since_ms = node->now_ms};
        for (size_t j = 0; j < CLUSTER_KEYSPACES_MAX; j++) {
            if (node->metadata->events->reshards[j].keyspace == keyspace->id &&
                node->metadata->events->reshards[j].job == keyspace->reshard) {
                known[i].since_ms = node->metadata->events->reshards[j].since_ms;
            }
        }
    }
    memcpy(node->metadata->events->reshards, known, sizeof known);
}

void events_follow_map(struct node *node)
{
    struct events *events = node->metadata->events;
    if (events == NULL) {
        events = heap_alloc(sizeof *events);
        events->seen = map_new();
        node->metadata->events = events;
    } else {
        if (node->view.map->cluster_version != events->seen->cluster_version) {
            say(node, "the cluster is finalized at version %u", node->view.map->cluster_version);
        }
        compare_nodes(node, events->seen);
        compare_keyspaces(node, events->seen);
        compare_shards(node, events->seen);
    }
    note_reshards(node);
    cluster_map_copy(events->seen, node->view.map);
}

void events_free(struct events *events)
{
    if (events != NULL) {
        heap_free(events->seen);
        heap_free(events);
    }
}

/* ---- for operators ---- */

size_t node_event_count(const struct node *node)
{
    const uint64_t count = node->metadata->events != NULL ? node->metadata->events->count : 0;
    return count < NODE_EVENTS_MAX ? (size_t)count : NODE_EVENTS_MAX;
}

const struct node_event *node_event_at(const struct node *node, size_t place)
{
    const size_t kept = node_event_count(node);
    Q_CHECK(place < kept);
    return &node->metadata->events
                ->ring[(node->metadata->events->count - kept + place) % NODE_EVENTS_MAX];
}

uint64_t node_reshard_ms(const struct node *node, keyspace_id id)
{
    for (size_t i = 0; node->metadata->events != NULL && i < CLUSTER_KEYSPACES_MAX; i++) {
        if (id != KEYSPACE_NONE && node->metadata->events->reshards[i].keyspace == id) {
            return node->now_ms - node->metadata->events->reshards[i].since_ms + 1;
        }
    }
    return 0;
}

struct node_moves node_moves(const struct node *node)
{
    const struct events *events = node->metadata->events;
    if (events == NULL || events->moves_since_ms == 0) {
        return (struct node_moves){0};
    }
    return (struct node_moves){.since_ms = node->now_ms - events->moves_since_ms + 1,
                               .done = events->moves_done};
}
