/* The input buffer of a connection between nodes, whichever side dialled it. */
#ifndef Q_NET_PEER_FRAME_INPUT_H
#define Q_NET_PEER_FRAME_INPUT_H

#include "base/os/buf.h"
#include "wire/frame.h"

/* Reports that bytes of a frame have arrived on a data connection. `header` is not verified yet.
 * Called once for each read. */
typedef void (*data_arrived_fn)(void *context, const struct frame *header, bool is_in_large_frame);

/* Returns room for at least `size` more bytes, and for the whole rest of the first frame in the
 * buffer. */
uint8_t *frame_input_reserve(struct buf *input, size_t size);
/* Call after a read. Calls `data_arrived`, which may be NULL, if the first frame in the buffer is
 * not a control frame and has all of `flags`. */
void frame_input_report(const struct buf *input,
                        uint8_t flags,
                        data_arrived_fn data_arrived,
                        void *context);
/* Call after consuming the complete frames. Frees the memory that a large frame needed. */
void frame_input_recycle(struct buf *input);

#endif
