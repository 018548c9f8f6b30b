/* The cluster's event history for operators, and the duration of changes in progress.
 *
 * Most nodes have no replica of group 0's log, so events are derived from the difference between
 * one cluster map and the next. A node that was away learns of several changes at once. Each event
 * is logged, and the last NODE_EVENTS_MAX are kept in memory.
 */
#ifndef Q_NODE_CONTROL_MAP_EVENTS_H
#define Q_NODE_CONTROL_MAP_EVENTS_H

#include "core/cluster/map.h"
#include "node/parts.h"

#define NODE_EVENTS_MAX      256
#define NODE_EVENT_TEXT_SIZE 160

struct events;

struct node_event {
    uint64_t wall_ms; /* When this node heard of it. */
    uint64_t version; /* Of the map that it was in. */
    char text[NODE_EVENT_TEXT_SIZE];
};

/* Those kept, oldest first. Borrowed until the next turn. */
size_t node_event_count(const struct control *control);
const struct node_event *node_event_at(const struct control *control, size_t place);

/* How long this node has known of a reshard of that keyspace; 0 = there is none. */
uint64_t node_reshard_ms(const struct control *control, keyspace_id id);

/* Replicas that go to other nodes, from when the first began until none does. */
struct node_moves {
    uint64_t since_ms; /* How long that has taken; 0 = nothing moves. */
    size_t done;       /* Shards that have reached a target meanwhile. */
};
struct node_moves node_moves(const struct control *control);

/* The node has a newer map, or its first one. */
void events_follow_map(struct control *control);
void events_free(struct events *events);

#endif
