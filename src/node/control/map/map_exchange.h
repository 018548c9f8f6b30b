/* Spreads the newest cluster map to all nodes.
 *
 * Only a few nodes replicate group 0, and a broadcast would miss those that are down. So every peer
 * message carries its sender's map version, and a node that sees a newer one asks for the changes.
 * The answer is a delta (core/cluster/map), or the whole map when too much has changed.
 *
 * Each node also polls one peer at a time, so idle nodes catch up at a cost that does not grow with
 * the cluster. A node that applies a change of group 0 announces it, only to save time.
 */
#ifndef Q_NODE_CONTROL_MAP_MAP_EXCHANGE_H
#define Q_NODE_CONTROL_MAP_MAP_EXCHANGE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

/* Of a newer version that was heard of: a lost answer costs that long. */
#define MAP_ASK_EVERY_MS 50
/* Of the next peer, whatever was heard. */
#define MAP_PROBE_EVERY_MS 1000
/* A connected peer that is silent for so long, and may not know this node, is sent the map. */
#define MAP_PUSH_AFTER_MS 3000

struct map_exchange {
    uint64_t ask_at_ms;   /* No question before. */
    uint64_t probe_at_ms; /* Next question by turns. */
    node_id probed;       /* Who was asked last by turns. */
};

/* A message of `from` said that it has this version. */
void map_note_peer_version(struct control *control, node_id from, uint64_t version);
/* "What changed since this version?" */
void map_receive_request(struct control *control, node_id from, struct reader *r);
/* The answer. */
void map_receive_answer(struct control *control, struct reader *r);
/* This node has made the map newer: the others may ask for it. */
void map_announce(struct control *control);
void map_tick(struct control *control);
uint64_t map_deadline(const struct control *control);

#endif
