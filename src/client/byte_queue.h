/* A growable byte queue that may fail: append at the end, take from the front.
 *
 * As base/os/buf, but a library must not stop its program when there is no memory. The first
 * failure sticks: appending goes on without effect, and whoever has built something asks once at
 * the end.
 */
#ifndef Q_CLIENT_BYTE_QUEUE_H
#define Q_CLIENT_BYTE_QUEUE_H

#include "base/bytes.h"

/* All zero = empty. */
struct byte_queue {
    uint8_t *data; /* Owned. */
    size_t start;
    size_t end;
    size_t capacity;
    bool has_failed; /* Something could not be appended. */
};

void byte_queue_deinit(struct byte_queue *stream);
/* Forgets contents and failure; keeps the memory unless it is large. */
void byte_queue_clear(struct byte_queue *stream);
/* Never with data == NULL. Borrowed until the next change. */
struct bytes byte_queue_bytes(const struct byte_queue *stream);
/* Room for `size` more bytes, of which byte_queue_added takes over what was written; NULL: no
 * memory.
 */
uint8_t *byte_queue_reserve(struct byte_queue *stream, size_t size);
void byte_queue_added(struct byte_queue *stream, size_t size);
void byte_queue_append(struct byte_queue *stream, struct bytes bytes);
void byte_queue_append_text(struct byte_queue *stream, const char *text);
/* Drops bytes from the front; at most as many as there are. */
void byte_queue_consume(struct byte_queue *stream, size_t size);

/* Parts of a command for a server: "*count", then each word. */
void byte_queue_command(struct byte_queue *stream, size_t word_count);
void byte_queue_word(struct byte_queue *stream, struct bytes word);
void byte_queue_word_text(struct byte_queue *stream, const char *word);

#endif
