#include "node/control/map/events.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/map/private.h"
#include "node/control/state.h"

#include <stdarg.h>
#include <stdio.h>

/* A reshard that this node knows of. */
struct known_reshard {
    keyspace_id keyspace;
    uint64_t job;
    uint64_t since_ms;
};

struct events {
    struct cluster_map *seen; /* Owned: the previous map. */
    struct node_event ring[NODE_EVENTS_MAX];
    uint64_t count; /* All events so far, including overwritten ones. */
    struct known_reshard reshards[CLUSTER_KEYSPACES_MAX];
    uint64_t moves_since_ms; /* 0 = nothing moves. */
    size_t moves_done;
};

static void record_event(struct control *control, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void record_event(struct control *control, const char *format, ...)
{
    struct events *events = control->metadata->events;
    struct node_event *event = &events->ring[events->count++ % NODE_EVENTS_MAX];
    event->wall_ms = control->ctx->env->wall_ms(control->ctx->env->context);
    event->version = control->ctx->view.map->version;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(event->text, sizeof event->text, format, arguments);
    va_end(arguments);
    log_event(LOG_INFO, "cluster_event", "version=%llu text=\"%s\"",
              (unsigned long long)event->version, event->text);
}

/* Formats the members as "1, 2, 3". */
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

static void compare_nodes(struct control *control, const struct cluster_map *before)
{
    const struct cluster_map *map = control->ctx->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *now = &map->nodes[i];
        const struct cluster_node *was = cluster_map_node(before, now->id);
        if (was == NULL || was->state != now->state) {
            record_event(control, "node %u (%s) is %s", now->id, now->peer.text,
                         cluster_node_state_text(now->state));
        } else if (memcmp(&was->peer, &now->peer, sizeof now->peer) != 0) {
            record_event(control, "node %u is at %s now", now->id, now->peer.text);
        }
        if (was != NULL && was->evicts_leaders != now->evicts_leaders) {
            record_event(control, "node %u %s", now->id,
                         now->evicts_leaders ? "gives up its leadership" : "may lead again");
        }
    }
    for (size_t i = 0; i < before->node_count; i++) {
        if (cluster_map_node(map, before->nodes[i].id) == NULL) {
            record_event(control, "node %u has left", before->nodes[i].id);
        }
    }
}

static const char *shard_noun(unsigned count)
{
    return count == 1 ? "shard" : "shards";
}

static void compare_keyspaces(struct control *control, const struct cluster_map *before)
{
    const struct cluster_map *map = control->ctx->view.map;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *now = &map->keyspaces[i];
        const struct cluster_keyspace *was = cluster_map_keyspace(before, now->id);
        if (now->succeeds != KEYSPACE_NONE) {
            continue; /* A successor in a reshard is invisible to users. */
        }
        if (was == NULL) {
            record_event(control, "keyspace %s is new, with %u %s", now->name.text,
                         now->shard_count, shard_noun(now->shard_count));
        } else if (was->next_count == 0 && now->next_count > 0) {
            record_event(control, "keyspace %s is resharded from %u to %u %s", now->name.text,
                         now->shard_count, now->next_count, shard_noun(now->next_count));
        } else if (was->shard_count != now->shard_count) {
            record_event(control, "keyspace %s has %u %s now", now->name.text, now->shard_count,
                         shard_noun(now->shard_count));
        } else if (!prefix_rules_equal(&was->prefixes, &now->prefixes)) {
            record_event(control, "keyspace %s has other prefix rules now", now->name.text);
        } else if (was->next_count > 0 && now->next_count == 0) {
            record_event(control, "the reshard of keyspace %s was called off", now->name.text);
        }
    }
    for (size_t i = 0; i < before->keyspace_count; i++) {
        if (cluster_map_keyspace(map, before->keyspaces[i].id) == NULL &&
            before->keyspaces[i].succeeds == KEYSPACE_NONE) {
            record_event(control, "keyspace %s was dropped", before->keyspaces[i].name.text);
        }
    }
}

static void compare_shard(struct control *control,
                          const struct cluster_shard *was,
                          const struct cluster_shard *now)
{
    char from[80];
    char to[80];
    /* A leaderless move takes two epochs: the replicas change, and then the old ones are drained.
     */
    if (was->epoch != now->epoch && !cluster_shard_is_moving(now)) {
        control->metadata->events->moves_done++;
    }
    if (!cluster_members_same(&was->replicas, &now->replicas)) {
        record_event(control, "shard %u has moved from nodes %s to %s", now->group,
                     nodes_text(&was->replicas, from), nodes_text(&now->replicas, to));
    }
    if (was->pinned_leader != now->pinned_leader && now->pinned_leader != NODE_NONE) {
        record_event(control, "shard %u is pinned to node %u", now->group, now->pinned_leader);
    } else if (was->pinned_leader != now->pinned_leader) {
        record_event(control, "shard %u is no longer pinned", now->group);
    }
}

static void compare_shards(struct control *control, const struct cluster_map *before)
{
    const struct cluster_map *map = control->ctx->view.map;
    struct events *events = control->metadata->events;
    size_t moving = cluster_shard_is_moving(&map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        moving += cluster_shard_is_moving(&map->shards[i]);
    }
    if (moving > 0 && events->moves_since_ms == 0) {
        events->moves_since_ms = control->ctx->now_ms;
        events->moves_done = 0;
    }
    compare_shard(control, &before->root, &map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *was = cluster_map_shard(before, map->shards[i].group);
        if (was != NULL) {
            compare_shard(control, was, &map->shards[i]);
        }
    }
    events->moves_since_ms = moving > 0 ? events->moves_since_ms : 0;
}

/* ---- what is under way ---- */

static void note_reshards(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    struct known_reshard known[CLUSTER_KEYSPACES_MAX] = {{0}};
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->next_count == 0) {
            continue;
        }
        known[i] = (struct known_reshard){
            .keyspace = keyspace->id, .job = keyspace->reshard, .since_ms = control->ctx->now_ms};
        for (size_t j = 0; j < CLUSTER_KEYSPACES_MAX; j++) {
            if (control->metadata->events->reshards[j].keyspace == keyspace->id &&
                control->metadata->events->reshards[j].job == keyspace->reshard) {
                known[i].since_ms = control->metadata->events->reshards[j].since_ms;
            }
        }
    }
    memcpy(control->metadata->events->reshards, known, sizeof known);
}

void events_follow_map(struct control *control)
{
    struct events *events = control->metadata->events;
    if (events == NULL) {
        events = heap_alloc(sizeof *events);
        events->seen = map_new();
        control->metadata->events = events;
    } else {
        if (control->ctx->view.map->cluster_version != events->seen->cluster_version) {
            record_event(control, "the cluster is finalized at version %u",
                         control->ctx->view.map->cluster_version);
        }
        compare_nodes(control, events->seen);
        compare_keyspaces(control, events->seen);
        compare_shards(control, events->seen);
    }
    note_reshards(control);
    cluster_map_copy(events->seen, control->ctx->view.map);
}

void events_note_failover(struct control *control, const struct cluster_name *zone)
{
    record_event(control, "zone %s was given up, and the other nodes have taken over", zone->text);
}

void events_free(struct events *events)
{
    if (events != NULL) {
        heap_free(events->seen);
        heap_free(events);
    }
}

/* ---- for operators ---- */

size_t node_event_count(const struct control *control)
{
    const uint64_t count = control->metadata->events != NULL ? control->metadata->events->count : 0;
    return count < NODE_EVENTS_MAX ? (size_t)count : NODE_EVENTS_MAX;
}

const struct node_event *node_event_at(const struct control *control, size_t place)
{
    const size_t kept = node_event_count(control);
    Q_CHECK(place < kept);
    return &control->metadata->events
                ->ring[(control->metadata->events->count - kept + place) % NODE_EVENTS_MAX];
}

uint64_t node_reshard_ms(const struct control *control, keyspace_id id)
{
    for (size_t i = 0; control->metadata->events != NULL && i < CLUSTER_KEYSPACES_MAX; i++) {
        if (id != KEYSPACE_NONE && control->metadata->events->reshards[i].keyspace == id) {
            return control->ctx->now_ms - control->metadata->events->reshards[i].since_ms + 1;
        }
    }
    return 0;
}

struct node_moves node_moves(const struct control *control)
{
    const struct events *events = control->metadata->events;
    if (events == NULL || events->moves_since_ms == 0) {
        return (struct node_moves){0};
    }
    return (struct node_moves){.since_ms = control->ctx->now_ms - events->moves_since_ms + 1,
                               .done = events->moves_done};
}
