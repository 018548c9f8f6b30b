/* Input of a client that keeps writing and does not read its replies yet.
 *
 * Many client libraries send a whole pipeline before they read. Back pressure would deadlock such a
 * client, so once its replies have stopped moving, the connection reads on into this queue. The
 * commands wait here unexecuted: memory follows what was sent, not the size of the replies. Pieces
 * instead of one buffer: nothing is copied to grow, and the budget is charged what is used.
 */
#ifndef Q_NET_LISTENER_READ_AHEAD_H
#define Q_NET_LISTENER_READ_AHEAD_H

#include "base/bytes.h"

struct read_ahead_piece;

/* Zeroed: empty. */
struct read_ahead {
    struct read_ahead_piece *first; /* Owned, with all behind it. */
    struct read_ahead_piece *last;
    size_t memory; /* Bytes of all pieces. */
};

/* Room for *out_size bytes, at least one; commit them with read_ahead_added, also when 0 came. */
uint8_t *read_ahead_reserve(struct read_ahead *queue, size_t *out_size);
void read_ahead_added(struct read_ahead *queue, size_t size);
bool read_ahead_is_empty(const struct read_ahead *queue);
/* The oldest piece of a queue that is not empty; borrowed until it is dropped. */
struct bytes read_ahead_peek(const struct read_ahead *queue);
void read_ahead_drop(struct read_ahead *queue);
void read_ahead_clear(struct read_ahead *queue);

#endif
