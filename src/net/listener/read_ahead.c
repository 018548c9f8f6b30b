#include "net/listener/read_ahead.h"

#include "base/check.h"
#include "base/os/heap.h"

#define PIECE_MEMORY ((size_t)64 * 1024)

struct read_ahead_piece {
    struct read_ahead_piece *next;
    size_t size;
    uint8_t data[];
};

#define PIECE_ROOM (PIECE_MEMORY - sizeof(struct read_ahead_piece))

uint8_t *read_ahead_reserve(struct read_ahead *queue, size_t *out_size)
{
    if (queue->last == NULL || queue->last->size == PIECE_ROOM) {
        struct read_ahead_piece *piece = heap_alloc_raw(PIECE_MEMORY);
        *piece = (struct read_ahead_piece){.next = NULL};
        *(queue->last != NULL ? &queue->last->next : &queue->first) = piece;
        queue->last = piece;
        queue->memory += PIECE_MEMORY;
    }
    *out_size = PIECE_ROOM - queue->last->size;
    return queue->last->data + queue->last->size;
}

void read_ahead_added(struct read_ahead *queue, size_t size)
{
    Q_CHECK(queue->last != NULL && size <= PIECE_ROOM - queue->last->size);
    queue->last->size += size;
}

bool read_ahead_is_empty(const struct read_ahead *queue)
{
    return queue->first == NULL;
}

struct bytes read_ahead_peek(const struct read_ahead *queue)
{
    return bytes_of(queue->first->data, queue->first->size);
}

void read_ahead_drop(struct read_ahead *queue)
{
    struct read_ahead_piece *piece = queue->first;
    queue->first = piece->next;
    queue->last = queue->first != NULL ? queue->last : NULL;
    queue->memory -= PIECE_MEMORY;
    heap_free(piece);
}

void read_ahead_clear(struct read_ahead *queue)
{
    while (!read_ahead_is_empty(queue)) {
        read_ahead_drop(queue);
    }
}
