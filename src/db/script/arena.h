/* The memory of a Lua state: a fixed base block, and further blocks as it grows.
 *
 * A state can be saved as an image and restored by copying, because the base and the image's blocks
 * keep their addresses. Restoring also discards everything that a script has allocated, so no state
 * is ever closed, and a script can be abandoned at any point.
 */
#ifndef Q_DB_SCRIPT_ARENA_H
#define Q_DB_SCRIPT_ARENA_H

#include "base/bytes.h"
#include "base/list.h"

struct arena_image;

struct arena {
    uint8_t *base;      /* Owned. It begins with the allocator's own state. */
    struct list blocks; /* Owned: what did not fit into the base. */
    size_t block_bytes; /* With those of the restored image. */
};

void arena_init(struct arena *arena);
void arena_deinit(struct arena *arena);
/* As Lua's allocator: frees when `size` is 0. Never fails. */
void *arena_resize(struct arena *arena, void *memory, size_t old_size, size_t size);
/* Bytes taken so far, with free chunks that are kept for reuse. */
size_t arena_size(const struct arena *arena);
/* Saves a state that uses no blocks of another image. The caller owns the result, which takes over
 * the blocks: the state is usable only until the image is freed. */
struct arena_image *arena_save(struct arena *arena);
size_t arena_image_memory(const struct arena_image *image);
void arena_image_free(struct arena_image *image);
/* Frees the blocks that no image owns. The state is unusable until arena_restore. */
void arena_discard(struct arena *arena);
/* Returns to an image of this same arena. */
void arena_restore(struct arena *arena, const struct arena_image *image);

#endif
