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
struct stream {
    uint8_t *data; /* Owned. */
    size_t start;
    size_t end;
    size_t capacity;
    bool has_failed; /* Something could not be appended. */
};

void stream_deinit(struct stream *stream);
/* Forgets contents and failure; keeps the memory unless it is large. */
void stream_clear(struct stream *stream);
/* Never with data == NULL. Borrowed until the next change. */
struct bytes stream_bytes(const struct stream *stream);
/* Room for `size` more bytes, of which stream_added takes over what was written; NULL: no memory.
 */
uint8_t *stream_reserve(struct stream *stream, size_t size);
void stream_added(struct stream *stream, size_t size);
void stream_append(struct stream *stream, struct bytes bytes);
void stream_append_text(struct stream *stream, const char *text);
/* Drops bytes from the front; at most as many as there are. */
void stream_consume(struct stream *stream, size_t size);

/* Parts of a command for a server: "*count", then each word. */
void stream_command(struct stream *stream, size_t word_count);
void stream_word(struct stream *stream, struct bytes word);
void stream_word_text(struct stream *stream, const char *word);

#endif
