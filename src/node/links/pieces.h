/* Sends messages that are too large for one frame in pieces, and reassembles them.
 *
 * DESIGN The reply to a forwarded read may exceed a frame. So may any message about a leaderless
 * shard, because each side of a partition can fill a value up to its limit. Large messages to a
 * peer wait in a bounded queue and go one after the other, with one piece in flight: other traffic
 * passes between the pieces, and the link's queue stays short.
 *
 * To the protocol above, this is a slow link that may lose a message. That protocol retransmits
 * meanwhile, so each message has a name, and a second message of the same name is not queued.
 *
 * BYTES, little endian, as a PEER_PIECE or as a leaderless message about PIECES_GROUP
 *   kind u8 | incarnation of the message's sender u64 | id u64 | offset u64 | then by kind:
 *     1 piece  incarnation of the receiver u64, size of the message u64, data to the end
 *     2 taken  nothing more. All bytes before `offset` have arrived, or are not wanted.
 *     3 later  like `taken`, but the receiver is waiting for memory. The sender polls it with
 *              pieces of one byte, until it gets `taken`.
 *
 * The reassembled message is a peer message type u8, then the body of such a message without the
 * header. For PEER_LEADERLESS the body also omits the clock.
 */
#ifndef Q_NODE_LINKS_PIECES_H
#define Q_NODE_LINKS_PIECES_H

#include "base/os/buf.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

struct pieces;

#define PIECES_GROUP     ((group_id)UINT32_MAX)
#define PIECES_HEAD_SIZE 41

/* How pieces travel. Their acknowledgements return the same way. */
struct pieces_path {
    bool is_leaderless; /* Inside PEER_LEADERLESS, which carries the sender's clock. */
    node_id via;        /* Otherwise the node that relays them; NODE_NONE = none. */
};

/* The first part of the name of a forward's reply, which no other message has. */
#define PIECES_OF_REPLY 0

/* Identifies a message; its retransmissions have the same name. */
struct pieces_name {
    uint64_t parts[3];
};

/* The caller owns the result. */
struct pieces *pieces_new(void);
void pieces_free(struct pieces *pieces);
/* For tests: the largest message that is sent whole, and the size of a piece. */
void pieces_set_limit(struct links *links, size_t size);
/* For tests: the largest message that fits a frame, and the bytes that may wait for one peer. */
void pieces_set_frame_limit(struct links *links, size_t frame_size, size_t queue_size);

/* Whether a leaderless message of that size has to go in pieces. */
bool pieces_are_needed(const struct links *links, size_t size);
bool pieces_fits_frame(const struct links *links, size_t size);
/* The name of a message that is queued for the peer. False past the last one. */
bool pieces_queued_at(const struct links *links,
                      node_id to,
                      size_t index,
                      struct pieces_name *out_name);
/* Whether a message of that name is on its way to the peer, or has only just arrived. */
bool pieces_have(const struct links *links, node_id to, struct pieces_name name);
/* Queues a message, which the caller appends to the result at once. NULL: it is lost, because it is
 * queued already or the queue is full. */
struct buf *pieces_begin(struct links *links,
                         node_id to,
                         struct pieces_path path,
                         enum peer_message_type type,
                         struct pieces_name name,
                         size_t size);
/* Takes a piece or an acknowledgement. True when a large message is complete: the caller then owns
 * `out_message`. */
bool pieces_receive(struct links *links,
                    node_id from,
                    struct pieces_path path,
                    struct bytes in,
                    struct buf *out_message);
/* Returns the bytes received so far of an incomplete message from the peer. Borrowed until the next
 * piece. */
struct bytes pieces_incoming(const struct links *links, node_id from);
/* When the last piece came from that peer; 0 = never. */
uint64_t pieces_heard_at_ms(const struct links *links, node_id from);
/* Sends what is due, and drops what makes no progress. */
void pieces_turn(struct links *links);
uint64_t pieces_deadline(const struct links *links);

#endif
