#include "db/script/arena.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/prefetch.h"

#define BASE_SIZE    ((size_t)512 * 1024)
#define RESTORE_STEP ((size_t)1024)
/* Larger allocations get a block of their own. */
#define CHUNK_SIZE_MAX ((size_t)64 * 1024)
/* Size classes: steps of 16 bytes up to 256, then four for each doubling. */
#define FINE_CLASSES 16
#define CLASS_COUNT  (FINE_CLASSES + 4 * 8)
/* Free lists are in the collector's hash order, so up to this many bytes of the next free chunk are
 * prefetched. */
#define PREFETCH_SIZE_MAX ((size_t)256)

struct allocator {
    uint8_t *next; /* The unused part of the newest block. */
    uint8_t *end;
    void *free[CLASS_COUNT]; /* Each free chunk begins with the address of the next one. */
};

_Static_assert(sizeof(struct allocator) % 16 == 0 && sizeof(struct list) % 16 == 0,
               "chunks are aligned to 16 bytes");

static struct allocator *allocator_of(const struct arena *arena)
{
    return (struct allocator *)(void *)arena->base;
}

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

static uint8_t *add_block(struct arena *arena, size_t size)
{
    struct list *block = heap_alloc_raw(sizeof *block + size);
    list_append(&arena->blocks, block);
    arena->block_bytes += size;
    return (uint8_t *)(block + 1);
}

static void *take(struct arena *arena, size_t size)
{
    if (size > CHUNK_SIZE_MAX) {
        return add_block(arena, size);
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
        allocator->next = add_block(arena, BASE_SIZE);
        allocator->end = allocator->next + BASE_SIZE;
    }
    allocator->next += chunk_size;
    return allocator->next - chunk_size;
}

static void give_back(struct arena *arena, void *memory, size_t size)
{
    if (size > CHUNK_SIZE_MAX) {
        struct list *block = (struct list *)memory - 1;
        list_remove(block);
        heap_free(block);
        arena->block_bytes -= size;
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
                                              .end = arena->base + BASE_SIZE};
}

void arena_deinit(struct arena *arena)
{
    arena_discard(arena);
    heap_free(arena->base);
}

void *arena_resize(struct arena *arena, void *memory, size_t old_size, size_t size)
{
    void *resized = size > 0 ? take(arena, size) : NULL;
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
    return BASE_SIZE + arena->block_bytes - (size_t)(allocator->end - allocator->next);
}

struct bytes arena_image(const struct arena *arena)
{
    return bytes_of(arena->base, list_is_empty(&arena->blocks) ? arena_size(arena) : 0);
}

void arena_discard(struct arena *arena)
{
    struct list *block = arena->blocks.next;
    while (block != &arena->blocks) {
        struct list *next = block->next;
        heap_free(block);
        block = next;
    }
    list_init(&arena->blocks);
    arena->block_bytes = 0;
}

void arena_restore(struct arena *arena, struct bytes image)
{
    Q_CHECK(image.size >= sizeof(struct allocator) && image.size <= BASE_SIZE);
    arena_discard(arena);
    /* A script changes few parts of its state, and comparing is faster than copying. */
    for (size_t at = 0; at < image.size; at += RESTORE_STEP) {
        const size_t size = image.size - at < RESTORE_STEP ? image.size - at : RESTORE_STEP;
        if (memcmp(arena->base + at, image.data + at, size) != 0) {
            memcpy(arena->base + at, image.data + at, size);
        }
    }
}
