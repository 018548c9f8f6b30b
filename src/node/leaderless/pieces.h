/* Messages that are too large for one frame, sent piece by piece.
 *
 * DESIGN
 *
 * A merged value has no bound that a frame could be sized for: each side of a partition may fill it
 * up to its limit. So any message about a leaderless shard, and the reply to a forwarded read of
 * one, may be large. Large messages to a peer wait in a bounded queue and go one after the other,
 * one piece in flight: other traffic passes between the pieces, and the link's queue stays short.
 *
 * To the protocol above this is a slow link that may lose a message. It repeats its questions
 * meanwhile, so a message has a name, and one of the same name is not queued again.
 *
 * Pieces need cluster version 2; before that a large message is sent whole.
 *
 * BYTES, little endian, as a message about PIECES_GROUP
 *
 *   kind 1 | incarnation of the message's sender 8 | id 8 | offset 8 | then
 *     1 piece  incarnation of its receiver 8, size of the message 8, data: the rest
 *     2 taken  nothing: all before `offset` has arrived
 *
 * The message is a peer message type 1, and what follows the header of such a message; of
 * PEER_LEADERLESS without the clock.
 */
#ifndef Q_NODE_LEADERLESS_PIECES_H
#define Q_NODE_LEADERLESS_PIECES_H

#include "base/os/buf.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

struct pieces;

#define PIECES_GROUP     ((group_id)UINT32_MAX)
#define PIECES_HEAD_SIZE 41

/* Equal for a message and its repetitions. */
struct pieces_name {
    uint64_t parts[3];
};

/* The caller owns the result. */
struct pieces *pieces_new(void);
void pieces_free(struct pieces *pieces);
/* For tests: the largest message that is sent whole, and the size of a piece. */
void pieces_set_limit(struct leaderless_shards *shards, size_t size);

/* A message of that size has to go in pieces. */
bool pieces_are_needed(const struct leaderless_shards *shards, size_t size);
/* Whether a message of that name is on its way to the peer, or has only just arrived. */
bool pieces_have(const struct leaderless_shards *shards, node_id to, struct pieces_name name);
/* Queues a message, which the caller appends to the result at once. NULL: it is lost, because it is
 * queued already or the queue is full. */
struct buf *pieces_begin(struct leaderless_shards *shards,
                         node_id to,
                         enum peer_message_type type,
                         struct pieces_name name,
                         size_t size);
/* Takes a message about PIECES_GROUP. True when a large message is complete: the caller then owns
 * `out_message`. */
bool pieces_receive(struct leaderless_shards *shards,
                    node_id from,
                    struct bytes in,
                    struct buf *out_message);
/* What has arrived of an incomplete message from that peer. Borrowed until the next piece. */
struct bytes pieces_incoming(const struct leaderless_shards *shards, node_id from);
/* When the last piece came from that peer; 0 = never. */
uint64_t pieces_heard_at_ms(const struct leaderless_shards *shards, node_id from);
/* Sends what is due, and drops what makes no progress. */
void pieces_turn(struct leaderless_shards *shards);
uint64_t pieces_deadline(const struct leaderless_shards *shards);

#endif
