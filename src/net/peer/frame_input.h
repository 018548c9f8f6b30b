/* The input buffer of a connection between nodes, whichever side has dialled it. */
#ifndef Q_NET_PEER_FRAME_INPUT_H
#define Q_NET_PEER_FRAME_INPUT_H

#include "base/os/buf.h"
#include "wire/frame.h"

/* Bytes of the frame with this unverified header have arrived on a data connection. Called once for
 * each read. */
typedef void (*data_arrived_fn)(void *context, const struct frame *header, bool is_in_large_frame);

/* Room for at least `size` more bytes, and for all the rest of the frame at the front. */
uint8_t *frame_input_reserve(struct buf *input, size_t size);
/* Call it after a read. It calls `data_arrived`, which may be NULL, if the frame at the front is on
 * a data connection and has all of `flags`. */
void frame_input_report(const struct buf *input,
                        uint8_t flags,
                        data_arrived_fn data_arrived,
                        void *context);
/* Call it after taking the whole frames. Gives back memory that a large one needed. */
void frame_input_recycle(struct buf *input);

#endif
