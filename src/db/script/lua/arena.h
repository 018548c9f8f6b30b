/* The memory of a Lua state, which can be saved and restored by copying: a fixed base block, and
 * further blocks as the state grows.
 *
 * A saved state is an *image*. Copying works because the base and the image's blocks keep their
 * addresses. Restoring also discards everything that a script has allocated, so no state is ever
 * closed, and a script can be abandoned at any point.
 *
 * The first image, the *origin*, is at the start of the base. Every other image extends it by
 * blocks of its own. A run of a script allocates from the rest of the base.
 *
 * An image may have *constants*: allocations that most runs do not write. They are restored only
 * after a run for which the caller has not called arena_note_constants_kept.
 */
#ifndef Q_DB_SCRIPT_LUA_ARENA_H
#define Q_DB_SCRIPT_LUA_ARENA_H

#include "base/list.h"
#include "base/os/buf.h"

struct arena_image;

struct arena {
    uint8_t *base;      /* Owned. Begins with the allocator's own state. */
    struct list blocks; /* Owned: the blocks that are not part of an image. */
    size_t block_bytes; /* Size of `blocks`, plus the restored image's excess over the base. */
    const struct arena_image *origin;
    struct arena_image *current; /* The image that was restored last; NULL after arena_discard. */
    bool has_origin_constants;   /* The origin's constants are intact in the base. */
};

void arena_init(struct arena *arena);
void arena_deinit(struct arena *arena);
/* As Lua's allocator: frees when `size` is 0. Never fails. */
void *arena_resize(struct arena *arena, void *memory, size_t old_size, size_t size);
/* Returns the bytes taken so far, including free chunks. */
size_t arena_size(const struct arena *arena);
/* Restores the origin, for a state that may be saved. */
void arena_begin_image(struct arena *arena, struct arena_image *origin);
/* Saves the origin, or a state that arena_begin_image has begun. `constants` holds one struct bytes
 * for each constant allocation, with the size that was asked for, and is consumed. The caller owns
 * the result, which takes over the blocks: the state is usable only until the image is freed. */
struct arena_image *arena_save(struct arena *arena, struct buf *constants);
size_t arena_image_memory(const struct arena_image *image);
void arena_image_free(struct arena_image *image);
/* Call this at the end of a run if no constant was written or freed since the state was restored or
 * saved. */
void arena_note_constants_kept(struct arena *arena);
/* Frees the blocks that no image owns. The state is unusable until arena_restore. */
void arena_discard(struct arena *arena);
/* Restores an image of this same arena. */
void arena_restore(struct arena *arena, struct arena_image *image);

#endif
