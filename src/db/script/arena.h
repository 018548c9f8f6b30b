/* The memory of a Lua state: a fixed base block, and further blocks as it grows.
 *
 * A state that fits into the base can be saved as an image and restored by one copy, because the
 * base keeps its address. Restoring also discards everything that a script has allocated, so no
 * state is ever closed, and a script can be abandoned at any point.
 */
#ifndef Q_DB_SCRIPT_ARENA_H
#define Q_DB_SCRIPT_ARENA_H

#include "base/bytes.h"
#include "base/list.h"

struct arena {
    uint8_t *base;      /* Owned. It begins with the allocator's own state. */
    struct list blocks; /* Owned: what did not fit into the base. */
    size_t block_bytes;
};

void arena_init(struct arena *arena);
void arena_deinit(struct arena *arena);
/* As Lua's allocator: frees when `size` is 0. Never fails. */
void *arena_resize(struct arena *arena, void *memory, size_t old_size, size_t size);
/* Bytes taken so far, with free chunks that are kept for reuse. */
size_t arena_size(const struct arena *arena);
/* Empty when the state does not fit into the base. Borrowed until the next change. */
struct bytes arena_image(const struct arena *arena);
/* Frees all blocks but the base. The state is unusable until arena_restore. */
void arena_discard(struct arena *arena);
/* Returns to an image of this same arena. */
void arena_restore(struct arena *arena, struct bytes image);

#endif
