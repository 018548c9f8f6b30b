/* A priority queue of key names, in which the lowest score comes first. It is a heap with four
 * children for each node, in small segments, so only key_heap_deinit takes long when it is large.
 */
#ifndef Q_DB_EVICTION_KEY_HEAP_H
#define Q_DB_EVICTION_KEY_HEAP_H

#include "base/bytes.h"

struct key_name {
    uint32_t hash;
    uint16_t size;
    uint8_t data[];
};

struct queued_key {
    uint64_t score;
    struct key_name *name; /* Owned. It is freed with heap_free. */
};

/* A zeroed struct is empty. */
struct key_heap {
    struct queued_key **segments; /* Owned, like each segment. */
    size_t segment_count;
    size_t count;
    size_t cleared_count; /* Keys behind the last one, which wait to be freed. */
    uint64_t first_score; /* 0 if the queue is empty. */
    uint64_t size;        /* About the bytes that all keys take, including cleared ones. */
};

/* Copies the name. */
struct queued_key queued_key_new(struct bytes name, uint32_t hash, uint64_t score);

static inline struct bytes queued_key_name(struct queued_key key)
{
    return bytes_of(key.name->data, key.name->size);
}

void key_heap_deinit(struct key_heap *queue);
/* The queue takes over the key's name. */
void key_heap_add(struct key_heap *queue, struct queued_key key);
/* These two remove a key from a queue that is not empty, and the caller owns its name. The second
 * takes one of the heap's leaves, which `random` selects. Those have mostly high scores. */
struct queued_key key_heap_take_first(struct key_heap *queue);
struct queued_key key_heap_take_leaf(struct key_heap *queue, uint64_t random);
/* Returns the score of the key that key_heap_take_leaf would remove. */
uint64_t key_heap_leaf_score(const struct key_heap *queue, uint64_t random);
/* Removes all keys in constant time. key_heap_shrink frees their memory. */
void key_heap_clear(struct key_heap *queue);
/* Frees a few cleared keys, or an unused segment. Returns whether there was any. */
bool key_heap_shrink(struct key_heap *queue);

#endif
