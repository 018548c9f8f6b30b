/* A first-in, first-out queue of keys, each with a 32-bit hash. It is a chain of small blocks, so
 * no operation takes longer as it grows, except key_fifo_deinit. */
#ifndef Q_DB_EVICTION_KEY_FIFO_H
#define Q_DB_EVICTION_KEY_FIFO_H

#include "base/bytes.h"

/* The bytes that a key takes besides its own. */
#define KEY_FIFO_OVERHEAD 6

struct queued_key {
    struct bytes key;
    uint32_t hash;
};

/* A zeroed struct is empty. */
struct key_fifo {
    struct key_block *first; /* Owned: the chain of blocks. */
    struct key_block *last;
    struct key_block *dropped; /* Owned: a chain of blocks that wait to be freed. */
    size_t count;
    uint64_t size; /* Bytes of all blocks. */
};

void key_fifo_deinit(struct key_fifo *queue);
/* Copies the key, which may be one from key_fifo_peek. */
void key_fifo_append(struct key_fifo *queue, struct queued_key key);
/* Outputs the first few keys, at most `count_max`, and returns their number; 0 = the queue is
 * empty. The keys are borrowed until key_fifo_trim. */
size_t key_fifo_peek(const struct key_fifo *queue, size_t count_max, struct queued_key *out_keys);
/* Removes the first `count` of the keys that key_fifo_peek has output. */
void key_fifo_trim(struct key_fifo *queue, const struct queued_key *keys, size_t count);
/* Removes all keys. key_fifo_shrink frees their memory. */
void key_fifo_clear(struct key_fifo *queue);
/* Frees one block of the keys that were cleared. Returns whether there was one. */
bool key_fifo_shrink(struct key_fifo *queue);

#endif
