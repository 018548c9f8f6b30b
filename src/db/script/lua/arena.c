/* The allocator of a Lua state, which can be saved as an *image* and restored by copying; arena.h
 * has the design. The *origin* is the first image, and *constants* are allocations that a run
 * usually does not write, so that restoring can skip them. */
#include "db/script/lua/arena.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/prefetch.h"

#include <stdlib.h>

#define BASE_SIZE    ((size_t)512 * 1024)
#define RESTORE_STEP ((size_t)1024)
/* Comparing fewer constant bytes than this is faster than skipping them. */
#define SKIP_SIZE_MIN ((size_t)192)
/* A new block grows the arena by 1/GROWTH_PART, but at most by the size of the base. */
#define GROWTH_PART 8
/* Larger allocations get a block of their own. */
#define CHUNK_SIZE_MAX ((size_t)64 * 1024)
/* Size classes: steps of 16 bytes up to 256, then four for each doubling. */
#define FINE_CLASSES 16
#define CLASS_COUNT  (FINE_CLASSES + 4 * 8)
/* Free lists are in the order of the collector's sweep, which is random in memory, so up to this
 * many bytes of the next free chunk are prefetched. */
#define PREFETCH_SIZE_MAX ((size_t)256)

struct allocator {
    uint8_t *next; /* The unused part of the base, or of `newest`. */
    uint8_t *end;
    struct block *newest;    /* The newest block; NULL = the base. */
    size_t size;             /* The arena's size, including the unused part. */
    void *free[CLASS_COUNT]; /* Each free chunk begins with the address of the next one. */
};

struct block {
    struct list link;
    size_t size;   /* Excludes the unused end, once no more chunks are cut from the block. */
    bool is_saved; /* The block belongs to an image. */
    _Alignas(16) uint8_t data[];
};

/* At most RESTORE_STEP bytes that a run may change. */
struct range {
    uint8_t *at;
    size_t offset; /* Offset in the contents of an image. */
    size_t size;
};

struct arena_image {
    struct list blocks; /* Owned. They keep their addresses, which the state refers to. */
    struct buf ranges;  /* Owned: the ranges of the blocks; in the origin, of the base. */
    size_t block_bytes;
    size_t base_size;
    size_t size;
    bool has_origin_constants; /* Building this image left the origin's constants unchanged. */
    bool has_own_constants;    /* The image's own constants are intact in its blocks. */
    uint8_t contents[];        /* The bytes of the base, then of each block. */
};

_Static_assert(sizeof(struct allocator) % 16 == 0, "chunks are aligned to 16 bytes");

static struct allocator *allocator_of(const struct arena *arena)
{
    return (struct allocator *)(void *)arena->base;
}

/* ---- allocating ---- */

static size_t class_of(size_t size, size_t *out_chunk_size)
{
    if (size <= (size_t)16 * FINE_CLASSES) {
        *out_chunk_size = (size + 15) & ~(size_t)15;
        return (size - 1) / 16;
    }
    const size_t bits = (size_t)(63 - __builtin_clzll(size - 1));
    const size_t quarters = (size - 1) >> (bits - 2);
    *out_chunk_size = (quarters + 1) << (bits - 2);
    return FINE_CLASSES + (bits - 8) * 4 + (quarters - 4);
}

static struct block *add_block(struct arena *arena, size_t size)
{
    struct block *block = heap_alloc_raw(sizeof *block + size);
    *block = (struct block){.size = size};
    list_append(&arena->blocks, &block->link);
    arena->block_bytes += size;
    allocator_of(arena)->size += size;
    return block;
}

/* Stops cutting chunks from the newest block. Returns the size of the end that stays unused. */
static size_t stop_cutting(struct allocator *allocator)
{
    const size_t unused = (size_t)(allocator->end - allocator->next);
    if (allocator->newest != NULL) {
        allocator->newest->size -= unused;
    }
    allocator->end = allocator->next;
    return unused;
}

Q_NOINLINE static void grow(struct arena *arena, size_t chunk_size)
{
    struct allocator *allocator = allocator_of(arena);
    (void)stop_cutting(allocator); /* The unused end still counts in the size. */
    const size_t part = allocator->size / GROWTH_PART & ~(size_t)15;
    const size_t size = part < chunk_size ? chunk_size : part < BASE_SIZE ? part : BASE_SIZE;
    allocator->newest = add_block(arena, size);
    allocator->next = allocator->newest->data;
    allocator->end = allocator->next + size;
}

static void *take_memory(struct arena *arena, size_t size)
{
    if (size > CHUNK_SIZE_MAX) {
        return add_block(arena, size)->data;
    }
    struct allocator *allocator = allocator_of(arena);
    size_t chunk_size = 0;
    void **first = &allocator->free[class_of(size, &chunk_size)];
    void *chunk = *first;
    if (chunk != NULL) {
        *first = *(void **)chunk;
        prefetch_memory(*first, chunk_size < PREFETCH_SIZE_MAX ? chunk_size : PREFETCH_SIZE_MAX);
        return chunk;
    }
    if ((size_t)(allocator->end - allocator->next) < chunk_size) {
        grow(arena, chunk_size);
    }
    allocator->next += chunk_size;
    return allocator->next - chunk_size;
}

static void give_back(struct arena *arena, void *memory, size_t size)
{
    if (size > CHUNK_SIZE_MAX) {
        struct block *block = (struct block *)memory - 1;
        if (!block->is_saved) {
            list_remove(&block->link);
            heap_free(block);
            arena->block_bytes -= size;
            allocator_of(arena)->size -= size;
        }
        return;
    }
    size_t chunk_size = 0;
    void **first = &allocator_of(arena)->free[class_of(size, &chunk_size)];
    *(void **)memory = *first;
    *first = memory;
}

void arena_init(struct arena *arena)
{
    *arena = (struct arena){.base = heap_alloc_raw(BASE_SIZE)};
    list_init(&arena->blocks);
    *allocator_of(arena) = (struct allocator){.next = arena->base + sizeof(struct allocator),
                                              .end = arena->base + BASE_SIZE,
                                              .size = BASE_SIZE};
}

void arena_deinit(struct arena *arena)
{
    arena_discard(arena);
    heap_free(arena->base);
}

void *arena_resize(struct arena *arena, void *memory, size_t old_size, size_t size)
{
    void *resized = size > 0 ? take_memory(arena, size) : NULL;
    if (memory == NULL) {
        return resized;
    }
    if (resized != NULL) {
        memcpy(resized, memory, old_size < size ? old_size : size);
    }
    give_back(arena, memory, old_size);
    return resized;
}

size_t arena_size(const struct arena *arena)
{
    const struct allocator *allocator = allocator_of(arena);
    return allocator->size - (size_t)(allocator->end - allocator->next);
}

/* ---- saving ---- */

static const struct range *ranges_of(const struct arena_image *image, size_t *out_count)
{
    *out_count = buf_size(&image->ranges) / sizeof(struct range);
    return (const void *)image->ranges.data;
}

static size_t beyond_base(const struct arena_image *image)
{
    return image->size > BASE_SIZE ? image->size - BASE_SIZE : 0;
}

/* Chunks that are free now are never used again, so they are constants too. */
static void retire_free_chunks(struct allocator *allocator, struct buf *constants)
{
    size_t chunk_size = 0;
    for (size_t size = 1; size <= CHUNK_SIZE_MAX; size = chunk_size + 1) {
        void **first = &allocator->free[class_of(size, &chunk_size)];
        for (; *first != NULL; *first = *(void **)*first) {
            const struct bytes chunk = bytes_of(*first, chunk_size);
            buf_append(constants, bytes_of(&chunk, sizeof chunk));
        }
    }
}

static int compare_addresses(const void *a, const void *b)
{
    const uintptr_t left = (uintptr_t)((const struct bytes *)a)->data;
    const uintptr_t right = (uintptr_t)((const struct bytes *)b)->data;
    return (left > right) - (left < right);
}

static void add_range(struct arena_image *image, struct range whole, size_t from, size_t end)
{
    for (; from < end; from += RESTORE_STEP) {
        const struct range range = {whole.at + from, whole.offset + from,
                                    end - from < RESTORE_STEP ? end - from : RESTORE_STEP};
        buf_append(&image->ranges, bytes_of(&range, sizeof range));
    }
}

/* Adds the parts of a block that are not among the constants, which are sorted. */
static void add_ranges(struct arena_image *image, struct range block, const struct buf *sorted)
{
    const struct bytes *constants = (const void *)sorted->data;
    const size_t count = buf_size(sorted) / sizeof *constants;
    size_t i = 0;
    for (size_t left = count; left > 0; left /= 2) {
        i += (uintptr_t)constants[i + left / 2].data < (uintptr_t)block.at ? left - left / 2 : 0;
    }
    size_t from = 0;
    while (i < count && (uintptr_t)constants[i].data - (uintptr_t)block.at < block.size) {
        const size_t start = (size_t)(constants[i].data - block.at);
        size_t end = start;
        for (; i < count && end < block.size && constants[i].data == block.at + end; i++) {
            size_t size = constants[i].size;
            if (size <= CHUNK_SIZE_MAX) {
                (void)class_of(size, &size); /* Rounds up to the chunk's size. */
            }
            end += size;
        }
        Q_CHECK(from <= start && end <= block.size);
        if (end - start >= SKIP_SIZE_MIN) {
            add_range(image, block, from, start);
            from = end;
        }
    }
    add_range(image, block, from, block.size);
}

static bool equals_origin_in_constants(const struct arena *arena)
{
    const struct arena_image *origin = arena->origin;
    size_t count = 0;
    const struct range *ranges = ranges_of(origin, &count);
    size_t from = 0;
    for (size_t i = 0; i < count; i++) {
        if (memcmp(arena->base + from, origin->contents + from, ranges[i].offset - from) != 0) {
            return false;
        }
        from = ranges[i].offset + ranges[i].size;
    }
    return memcmp(arena->base + from, origin->contents + from, origin->base_size - from) == 0;
}

static void take_blocks(struct arena *arena, struct arena_image *image, const struct buf *constants)
{
    list_init(&image->blocks);
    image->size = image->base_size;
    while (!list_is_empty(&arena->blocks)) {
        struct block *block = LIST_ITEM(list_first(&arena->blocks), struct block, link);
        list_remove(&block->link);
        list_append(&image->blocks, &block->link);
        block->is_saved = true;
        memcpy(image->contents + image->size, block->data, block->size);
        add_ranges(image, (struct range){block->data, image->size, block->size}, constants);
        image->size += block->size;
    }
}

void arena_begin_image(struct arena *arena, struct arena_image *origin)
{
    Q_CHECK(origin == arena->origin);
    arena_restore(arena, origin);
    allocator_of(arena)->size -= stop_cutting(allocator_of(arena));
}

struct arena_image *arena_save(struct arena *arena, struct buf *constants)
{
    struct allocator *allocator = allocator_of(arena);
    const bool is_origin = arena->origin == NULL;
    Q_CHECK(is_origin ? list_is_empty(&arena->blocks) : arena->current == arena->origin);
    const size_t base_size = is_origin ? arena_size(arena) : arena->origin->base_size;
    Q_CHECK(is_origin || allocator->newest != NULL || allocator->end == arena->base + base_size);
    retire_free_chunks(allocator, constants);
    if (buf_size(constants) > 0) {
        qsort(constants->data, buf_size(constants) / sizeof(struct bytes), sizeof(struct bytes),
              compare_addresses);
    }
    const size_t size = allocator->size - stop_cutting(allocator);
    *allocator = (struct allocator){.next = arena->base + base_size,
                                    .end = arena->base + BASE_SIZE,
                                    .size = size + BASE_SIZE - base_size};
    struct arena_image *image = heap_alloc_raw(sizeof *image + size);
    *image = (struct arena_image){.block_bytes = arena->block_bytes,
                                  .base_size = base_size,
                                  .has_origin_constants =
                                      is_origin || equals_origin_in_constants(arena)};
    memcpy(image->contents, arena->base, base_size);
    take_blocks(arena, image, constants);
    if (is_origin) {
        add_ranges(image, (struct range){arena->base, 0, base_size}, constants);
        arena->origin = image;
    }
    buf_deinit(constants);
    arena->block_bytes = beyond_base(image);
    arena->current = image;
    return image;
}

size_t arena_image_memory(const struct arena_image *image)
{
    return image->size + image->block_bytes + image->ranges.capacity;
}

static void free_blocks(struct list *blocks)
{
    for (struct list *link = blocks->next; link != blocks;) {
        struct block *block = LIST_ITEM(link, struct block, link);
        link = link->next;
        heap_free(block);
    }
    list_init(blocks);
}

void arena_image_free(struct arena_image *image)
{
    free_blocks(&image->blocks);
    buf_deinit(&image->ranges);
    heap_free(image);
}

/* ---- restoring ---- */

void arena_note_constants_kept(struct arena *arena)
{
    arena->has_origin_constants = arena->current->has_origin_constants;
    arena->current->has_own_constants = true;
}

void arena_discard(struct arena *arena)
{
    free_blocks(&arena->blocks);
    arena->block_bytes = 0;
    arena->current = NULL;
}

/* A script changes few parts of its state, and comparing is faster than copying. */
static void restore_step(uint8_t *to, const uint8_t *from, size_t size)
{
    if (memcmp(to, from, size) != 0) {
        memcpy(to, from, size);
    }
}

static void restore_ranges(const struct arena_image *owner, const uint8_t *contents)
{
    size_t count = 0;
    const struct range *ranges = ranges_of(owner, &count);
    for (size_t i = 0; i < count; i++) {
        restore_step(ranges[i].at, contents + ranges[i].offset, ranges[i].size);
    }
}

static void restore_all(uint8_t *to, const uint8_t *from, size_t size)
{
    for (size_t at = 0; at < size; at += RESTORE_STEP) {
        restore_step(to + at, from + at, size - at < RESTORE_STEP ? size - at : RESTORE_STEP);
    }
}

static void restore_blocks(const struct arena_image *image)
{
    size_t at = image->base_size;
    for (struct list *link = image->blocks.next; link != &image->blocks; link = link->next) {
        struct block *block = LIST_ITEM(link, struct block, link);
        restore_all(block->data, image->contents + at, block->size);
        at += block->size;
    }
}

/* In builds with sanitizers, so that every test of a script also looks for changed constants. */
static void check_restored(const struct arena *arena, const struct arena_image *image)
{
#ifdef __SANITIZE_ADDRESS__
    Q_CHECK(memcmp(arena->base, image->contents, image->base_size) == 0);
    size_t at = image->base_size;
    for (struct list *link = image->blocks.next; link != &image->blocks; link = link->next) {
        const struct block *block = LIST_ITEM(link, struct block, link);
        Q_CHECK(memcmp(block->data, image->contents + at, block->size) == 0);
        at += block->size;
    }
#else
    (void)arena;
    (void)image;
#endif
}

void arena_restore(struct arena *arena, struct arena_image *image)
{
    arena_discard(arena);
    if (arena->has_origin_constants && image->has_origin_constants) {
        restore_ranges(arena->origin, image->contents);
    } else {
        restore_all(arena->base, image->contents, image->base_size);
    }
    if (image->has_own_constants && image != arena->origin) {
        restore_ranges(image, image->contents);
    } else {
        restore_blocks(image);
    }
    check_restored(arena, image);
    arena->has_origin_constants = false;
    image->has_own_constants = false;
    arena->block_bytes = beyond_base(image);
    arena->current = image;
}
