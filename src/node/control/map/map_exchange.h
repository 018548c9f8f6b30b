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

/* Least interval between requests for a newer map, and so the delay that a lost answer causes. */
#define MAP_ASK_EVERY_MS 50
/* Interval of the round-robin poll of peers. */
#define MAP_PROBE_EVERY_MS 1000
/* A connected peer that is silent for this long, and may not know this node, is sent the map. */
#define MAP_PUSH_AFTER_MS 3000

struct map_exchange {
    uint64_t ask_at_ms;   /* Earliest next request for a newer map. */
    uint64_t probe_at_ms; /* Time of the next round-robin poll. */
    node_id probed;       /* The peer that was polled last. */
};

/* Call with the map version in each message from `from`. Requests the map if that is newer. */
void map_note_peer_version(struct control *control, node_id from, uint64_t version);
/* Handles a peer's request for the changes since its version. */
void map_receive_request(struct control *control, node_id from, struct reader *r);
/* Merges the delta that a peer has sent. */
void map_receive_answer(struct control *control, struct reader *r);
/* Tells the peers this node's new map version, so that they request the map. */
void map_announce(struct control *control);
void map_tick(struct control *control);
uint64_t map_deadline(const struct control *control);

#endif
