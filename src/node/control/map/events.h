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
    uint64_t wall_ms; /* When this node learned of the event. */
    uint64_t version; /* Version of the map that showed the event. */
    char text[NODE_EVENT_TEXT_SIZE];
};

/* The kept events, oldest first. A pointer is valid until the next turn. */
size_t node_event_count(const struct control *control);
const struct node_event *node_event_at(const struct control *control, size_t place);

/* How long this node has known of the keyspace's reshard; 0 = there is none. */
uint64_t node_reshard_ms(const struct control *control, keyspace_id id);

/* The current period of replica moves, from the first move's start until no shard is moving. */
struct node_moves {
    uint64_t since_ms; /* Duration so far; 0 = nothing moves. */
    size_t done;       /* Shards that have reached a target in that time. */
};
struct node_moves node_moves(const struct control *control);

/* Call when the node gets its first map or a newer one. */
void events_follow_map(struct control *control);
/* A node starts with the map of a zone failover, so no difference between maps shows that. */
void events_note_failover(struct control *control, const struct cluster_name *zone);
void events_free(struct events *events);

#endif
