/* A growable byte queue whose allocations may fail: append at the end, consume from the front.
 *
 * It resembles base/os/buf, but a library must not abort its program when memory runs out. The
 * first failure is sticky: later appends have no effect, so the caller checks `has_failed` once at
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
    bool has_failed; /* An append ran out of memory. */
};

void byte_queue_deinit(struct byte_queue *stream);
/* Returns the contents, valid until the next change. `data` is never NULL. */
struct bytes byte_queue_bytes(const struct byte_queue *stream);
/* Returns space for `size` more bytes, or NULL if out of memory. Call byte_queue_added with the
 * number of bytes written there. */
uint8_t *byte_queue_reserve(struct byte_queue *stream, size_t size);
void byte_queue_added(struct byte_queue *stream, size_t size);
void byte_queue_append(struct byte_queue *stream, struct bytes bytes);
void byte_queue_append_text(struct byte_queue *stream, const char *text);
/* Drops `size` bytes from the front. `size` must not exceed the queue's length. */
void byte_queue_consume(struct byte_queue *stream, size_t size);

/* Append a RESP command: first the "*count" header, then each word. */
void byte_queue_command(struct byte_queue *stream, size_t word_count);
void byte_queue_word(struct byte_queue *stream, struct bytes word);
void byte_queue_word_text(struct byte_queue *stream, const char *word);

#endif
