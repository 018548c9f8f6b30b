#include "db/eviction/key_fifo.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"

#include <string.h>

/* A node can have thousands of short queues, so those get smaller blocks. */
#define SMALL_BLOCK_SIZE ((size_t)1024)
#define LARGE_BLOCK_SIZE ((size_t)16 * 1024)
#define LONG_QUEUE_COUNT 4096

_Static_assert(KEY_SIZE_MAX <= UINT16_MAX, "a record has the size of its key as a u16");

/* A block in the queue has at least one record: hash u32, size u16, key. */
struct key_block {
    struct key_block *next;
    uint32_t start;
    uint32_t end;
    size_t capacity;
    uint8_t data[];
};

static void add_block(struct key_fifo *queue, size_t record_size)
{
    const size_t usual = queue->count < LONG_QUEUE_COUNT ? SMALL_BLOCK_SIZE : LARGE_BLOCK_SIZE;
    const size_t size = max_u64(usual, sizeof(struct key_block) + record_size);
    struct key_block *block = heap_alloc_raw(size);
    *block = (struct key_block){.capacity = size - sizeof *block};
    *(queue->last != NULL ? &queue->last->next : &queue->first) = block;
    queue->last = block;
    queue->size += size;
}

/* Frees the first block of a chain. */
static void free_block(struct key_fifo *queue, struct key_block **chain)
{
    struct key_block *block = *chain;
    *chain = block->next;
    queue->size -= sizeof *block + block->capacity;
    heap_free(block);
}

void key_fifo_deinit(struct key_fifo *queue)
{
    key_fifo_clear(queue);
    while (queue->dropped != NULL) {
        free_block(queue, &queue->dropped);
    }
    Q_CHECK(queue->size == 0);
}

void key_fifo_append(struct key_fifo *queue, struct queued_key key)
{
    Q_CHECK(key.key.size <= KEY_SIZE_MAX);
    const size_t record_size = KEY_FIFO_OVERHEAD + key.key.size;
    if (queue->last == NULL || queue->last->end + record_size > queue->last->capacity) {
        add_block(queue, record_size);
    }
    uint8_t *record = queue->last->data + queue->last->end;
    const uint16_t key_size = (uint16_t)key.key.size;
    memcpy(record, &key.hash, sizeof key.hash);
    memcpy(record + sizeof key.hash, &key_size, sizeof key_size);
    (void)short_bytes_copy(record + KEY_FIFO_OVERHEAD, key.key);
    queue->last->end += (uint32_t)record_size;
    queue->count++;
}

size_t key_fifo_peek(const struct key_fifo *queue, size_t count_max, struct queued_key *out_keys)
{
    const struct key_block *block = queue->first;
    size_t count = 0;
    for (size_t at = block != NULL ? block->start : 0;
         block != NULL && at < block->end && count < count_max; count++) {
        uint16_t key_size = 0;
        memcpy(&out_keys[count].hash, block->data + at, sizeof(uint32_t));
        memcpy(&key_size, block->data + at + sizeof(uint32_t), sizeof key_size);
        out_keys[count].key = bytes_of(block->data + at + KEY_FIFO_OVERHEAD, key_size);
        at += KEY_FIFO_OVERHEAD + key_size;
    }
    return count;
}

void key_fifo_trim(struct key_fifo *queue, const struct queued_key *keys, size_t count)
{
    Q_CHECK(count <= queue->count);
    if (count == 0) {
        return;
    }
    struct key_block *block = queue->first;
    const struct bytes last = keys[count - 1].key;
    block->start = (uint32_t)(last.data + last.size - block->data);
    Q_CHECK(block->start <= block->end);
    queue->count -= count;
    if (block->start == block->end) {
        queue->last = block != queue->last ? queue->last : NULL;
        free_block(queue, &queue->first);
    }
}

void key_fifo_clear(struct key_fifo *queue)
{
    if (queue->last != NULL) {
        queue->last->next = queue->dropped;
        queue->dropped = queue->first;
    }
    queue->first = NULL;
    queue->last = NULL;
    queue->count = 0;
}

bool key_fifo_shrink(struct key_fifo *queue)
{
    if (queue->dropped == NULL) {
        return false;
    }
    free_block(queue, &queue->dropped);
    return true;
}
