/* Buffers the input of a client that keeps writing and does not read its replies yet.
 *
 * Many client libraries send a whole pipeline before they read. Backpressure would deadlock such a
 * client, so once its replies have stopped making progress, the connection keeps reading into this
 * queue. The commands wait here unexecuted, so memory use depends on what was sent and not on the
 * size of the replies. The queue is a list of pieces instead of one buffer, so growing copies
 * nothing, and the budget is charged only for what is used.
 */
#ifndef Q_NET_LISTENER_READ_AHEAD_H
#define Q_NET_LISTENER_READ_AHEAD_H

#include "base/bytes.h"

struct read_ahead_piece;

/* All zero is an empty queue. */
struct read_ahead {
    struct read_ahead_piece *first; /* Owned, with all later pieces. */
    struct read_ahead_piece *last;
    size_t memory; /* Bytes of all pieces. */
};

/* Returns room for *out_size bytes, at least one. Afterwards call read_ahead_added, even if nothing
 * was read. */
uint8_t *read_ahead_reserve(struct read_ahead *queue, size_t *out_size);
void read_ahead_added(struct read_ahead *queue, size_t size);
bool read_ahead_is_empty(const struct read_ahead *queue);
/* Returns the oldest piece, borrowed until it is dropped. The queue must not be empty. */
struct bytes read_ahead_peek(const struct read_ahead *queue);
void read_ahead_drop(struct read_ahead *queue);
void read_ahead_clear(struct read_ahead *queue);

#endif
