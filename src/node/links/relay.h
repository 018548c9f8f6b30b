/* Relays messages to a peer through a third node.
 *
 * Two nodes may both reach the majority and not each other. Forwarded requests and their answers
 * then travel inside PEER_RELAY: sender u32, receiver u32, and the whole message with its header.
 * The third node passes it on once and keeps no state. Raft messages are never relayed, and a
 * relayed message does not count as a sign of life of its sender.
 * node/router/forward/forward_check.h chooses the path.
 */
#ifndef Q_NODE_LINKS_RELAY_H
#define Q_NODE_LINKS_RELAY_H

#include "base/os/buf.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

/* As links_send_begin, through `via`; NODE_NONE = directly. End with relay_send_end. */
struct buf *relay_send_begin(struct links *links,
                             node_id to,
                             node_id via,
                             enum peer_message_type type);
void relay_send_end(struct links *links, node_id to, node_id via);

/* Reads the body of a PEER_RELAY that `from` has sent. True when it holds a message of a peer for
 * this node: `r` is then at that message's body, and out_header->via is `from`. */
bool relay_open(struct links *links,
                node_id from,
                struct reader *r,
                node_id *out_sender,
                struct peer_header *out_header);

#endif
