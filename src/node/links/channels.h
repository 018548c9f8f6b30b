/* Splits the link to a peer into a data channel and a control channel, and detects a stuck channel
 * (docs/decisions/0115).
 *
 * Heartbeats, votes and the cluster map use the control channel, so that they never queue behind
 * bulk data. Everything else uses the data channel. Each channel keeps its messages in order; there
 * is no order between the two.
 *
 * A peer that is heard may therefore still be unreachable on one channel. A query tests both: the
 * peer returns a receipt on the control channel, and a keepalive on the data channel. The receipt
 * counts bytes of unfinished frames too, which tells a slow channel from a stuck one.
 *
 *   PEER_CHANNELS: kind u8 (0 query, 1 receipt, 2 keepalive), u32. In a receipt the u32 is the time
 *   in ms since bytes last arrived on the querier's data channel; otherwise it is 0.
 */
#ifndef Q_NODE_LINKS_CHANNELS_H
#define Q_NODE_LINKS_CHANNELS_H

#include "node/links/peer_message.h"
#include "node/parts.h"

/* Times are by the monotonic clock; 0 = never. */
struct peer_channels {
    uint64_t data_heard_at_ms;  /* Bytes arrived on the peer's data channel. */
    uint64_t large_frame_at_ms; /* Bytes of a large, unfinished frame arrived. */
    uint64_t flowing_at_ms;     /* A receipt showed that data was moving in both directions. */
    uint64_t check_at_ms;       /* The next periodic query. */
    uint32_t failed_checks;     /* Periodic queries since the last good receipt. */
};

/* False while every message uses the data channel, as it does until the node has a map. */
bool link_channels_are_separate(const struct node_context *ctx);
/* The transport reports each read from a data connection, even one that completes no frame. */
void link_channels_note_data(struct links *links, node_id from, bool is_in_large_frame);
void link_channels_query(struct links *links, node_id to);
void link_channels_receive(struct links *links, node_id from, struct reader *r);
/* Call it several times a second. Returns true when the peer is heard, but one of this node's
 * channels to it has delivered nothing for some seconds. */
bool link_channels_check_stuck(struct links *links, struct peer *peer);

#endif
