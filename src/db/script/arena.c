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

struct block {
    struct list link;
    size_t size;   /* Once it is saved, without an unused end. */
    bool is_saved; /* It belongs to an image. */
    _Alignas(16) uint8_t data[];
};

struct arena_image {
    struct list blocks; /* Owned. They keep their addresses, which the state refers to. */
    size_t block_bytes;
    size_t base_size;
    size_t size;
    uint8_t contents[]; /* Of the base, then of each block. */
};

_Static_assert(sizeof(struct allocator) % 16 == 0, "chunks are aligned to 16 bytes");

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
    struct block *block = heap_alloc_raw(sizeof *block + size);
    *block = (struct block){.size = size};
    list_append(&arena->blocks, &block->link);
    arena->block_bytes += size;
    return block->data;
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
        struct block *block = (struct block *)memory - 1;
        if (!block->is_saved) {
            list_remove(&block->link);
            heap_free(block);
            arena->block_bytes -= size;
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

struct arena_image *arena_save(struct arena *arena)
{
    struct allocator *allocator = allocator_of(arena);
    const size_t unused = (size_t)(allocator->end - allocator->next);
    const size_t size = arena_size(arena);
    struct arena_image *image = heap_alloc_raw(sizeof *image + size);
    image->size = size;
    image->block_bytes = arena->block_bytes;
    image->base_size = BASE_SIZE - (allocator->end == arena->base + BASE_SIZE ? unused : 0);
    list_init(&image->blocks);
    memcpy(image->contents, arena->base, image->base_size);
    size_t at = image->base_size;
    while (!list_is_empty(&arena->blocks)) {
        struct block *block = LIST_ITEM(list_first(&arena->blocks), struct block, link);
        list_remove(&block->link);
        list_append(&image->blocks, &block->link);
        block->is_saved = true;
        block->size -= allocator->end == block->data + block->size ? unused : 0;
        memcpy(image->contents + at, block->data, block->size);
        at += block->size;
    }
    Q_CHECK(at == size);
    return image;
}

size_t arena_image_memory(const struct arena_image *image)
{
    return image->size + image->block_bytes;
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
    heap_free(image);
}

void arena_discard(struct arena *arena)
{
    free_blocks(&arena->blocks);
    arena->block_bytes = 0;
}

/* A script changes few parts of its state, and comparing is faster than copying. */
static void restore_range(uint8_t *to, const uint8_t *from, size_t size)
{
    for (size_t at = 0; at < size; at += RESTORE_STEP) {
        const size_t step = size - at < RESTORE_STEP ? size - at : RESTORE_STEP;
        if (memcmp(to + at, from + at, step) != 0) {
            memcpy(to + at, from + at, step);
        }
    }
}

void arena_restore(struct arena *arena, const struct arena_image *image)
{
    arena_discard(arena);
    arena->block_bytes = image->block_bytes;
    restore_range(arena->base, image->contents, image->base_size);
    size_t at = image->base_size;
    for (struct list *link = image->blocks.next; link != &image->blocks; link = link->next) {
        struct block *block = LIST_ITEM(link, struct block, link);
        restore_range(block->data, image->contents + at, block->size);
        at += block->size;
    }
}
