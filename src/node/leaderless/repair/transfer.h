/* The whole state of a leaderless shard, for a copy that is new or too far behind (transfer.c). */
#ifndef Q_NODE_LEADERLESS_REPAIR_TRANSFER_H
#define Q_NODE_LEADERLESS_REPAIR_TRANSFER_H

#include "node/leaderless/copies.h"

/* A peer says that its stream does not reach back to what this copy has. */
void transfer_start(struct copy *copy, node_id from);
void transfer_asked(struct copy *copy, node_id from, const struct leaderless_message *question);
void transfer_answered(struct copy *copy,
                       node_id from,
                       const struct leaderless_message *message,
                       const struct origin_operation *records);
/* The start of a large message from that peer: progress, if it is the page that a transfer awaits.
 */
void transfer_note_piece(struct copies *copies, node_id from, struct bytes incoming);
void transfer_turn(struct copy *copy);
/* For how long the transfer that is under way has got no further, over all its attempts. */
uint64_t transfer_stalled_ms(const struct copy *copy);
/* Ends the transfer to this copy; the next one resumes it. */
void transfer_stop(struct copy *copy);
/* Whether a transfer from this copy has kept up with the stream of `write`, and has yet to pass it.
 */
bool transfer_needs_write(struct copy *copy, struct dot write);
/* Ends the transfers from this copy. */
void transfer_stop_sending(struct copy *copy);

#endif
