#include "client/byte_queue.h"

#include "base/os/heap_try.h"

#define CAPACITY_FIRST ((size_t)256)
/* An emptied queue frees its memory if the capacity exceeds this. */
#define CAPACITY_KEPT ((size_t)64 * 1024)

void byte_queue_deinit(struct byte_queue *stream)
{
    heap_try_free(stream->data);
    *stream = (struct byte_queue){0};
}

/* Discards the contents and clears `has_failed`. Keeps the memory unless it is large. */
static void byte_queue_clear(struct byte_queue *stream)
{
    if (stream->capacity > CAPACITY_KEPT) {
        byte_queue_deinit(stream);
    }
    stream->start = 0;
    stream->end = 0;
    stream->has_failed = false;
}

struct bytes byte_queue_bytes(const struct byte_queue *stream)
{
    static const uint8_t nothing[1] = {0};
    return stream->data == NULL
               ? bytes_of(nothing, 0)
               : bytes_of(stream->data + stream->start, stream->end - stream->start);
}

/* Doubles the memory until `size` more bytes fit. */
static bool grow(struct byte_queue *stream, size_t size)
{
    size_t capacity = stream->capacity > 0 ? stream->capacity : CAPACITY_FIRST / 2;
    do {
        capacity = capacity > SIZE_MAX / 2 ? 0 : 2 * capacity;
    } while (capacity > 0 && capacity - stream->end < size);
    uint8_t *data = capacity > 0 ? heap_try_resize(stream->data, capacity) : NULL;
    if (data == NULL) {
        stream->has_failed = true;
        return false;
    }
    stream->data = data;
    stream->capacity = capacity;
    return true;
}

uint8_t *byte_queue_reserve(struct byte_queue *stream, size_t size)
{
    const size_t used = stream->end - stream->start;
    if (stream->capacity - stream->end >= size) {
        return stream->data + stream->end;
    }
    if (stream->start > 0 && used > 0) {
        memmove(stream->data, stream->data + stream->start, used);
    }
    /* Moving the data to the front is cheaper than growing if at least as much has been consumed as
     * remains. */
    const bool is_roomy = stream->start >= used && stream->capacity - used >= size;
    stream->start = 0;
    stream->end = used;
    if (!is_roomy && !grow(stream, size)) {
        return NULL;
    }
    return stream->data + used;
}

void byte_queue_added(struct byte_queue *stream, size_t size)
{
    stream->end += size;
}

void byte_queue_append(struct byte_queue *stream, struct bytes bytes)
{
    uint8_t *room =
        bytes.size > 0 && !stream->has_failed ? byte_queue_reserve(stream, bytes.size) : NULL;
    if (room != NULL) {
        memcpy(room, bytes.data, bytes.size);
        stream->end += bytes.size;
    }
}

void byte_queue_append_text(struct byte_queue *stream, const char *text)
{
    byte_queue_append(stream, bytes_of_text(text));
}

void byte_queue_consume(struct byte_queue *stream, size_t size)
{
    stream->start += size;
    if (stream->start == stream->end) {
        const bool has_failed = stream->has_failed;
        byte_queue_clear(stream);
        stream->has_failed = has_failed;
    }
}

static void append_count(struct byte_queue *stream, char type, size_t count)
{
    uint8_t line[24] = {(uint8_t)type};
    size_t size = 1 + bytes_from_int64((int64_t)count, line + 1);
    line[size++] = '\r';
    line[size++] = '\n';
    byte_queue_append(stream, bytes_of(line, size));
}

void byte_queue_command(struct byte_queue *stream, size_t word_count)
{
    append_count(stream, '*', word_count);
}

void byte_queue_word(struct byte_queue *stream, struct bytes word)
{
    append_count(stream, '$', word.size);
    byte_queue_append(stream, word);
    byte_queue_append_text(stream, "\r\n");
}

void byte_queue_word_text(struct byte_queue *stream, const char *word)
{
    byte_queue_word(stream, bytes_of_text(word));
}
