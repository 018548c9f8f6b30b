#include "store/cache/row_slabs.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"

/* A slab is an allocation of this many blocks. Its header is at the first address that is a
 * multiple of the block size, so a row finds the header by its own address and the number of its
 * block. The alignment costs one block. */
#define SLAB_BLOCKS 64
#define HEADER_SIZE 64
/* Rows above SMALL_ROW_MAX have larger slabs, so that the unused end of a slab stays small. */
#define SMALL_ROW_MAX    4096
#define SMALL_BLOCK_SIZE 1024
#define LARGE_BLOCK_SIZE 4096

struct row_slab {
    /* In its class's `open_slabs`, unless the slab is full or is being emptied (drained) in order
     * to be freed. */
    struct list link;
    struct row_slabs *slabs;
    struct row_slab_class *size_class;
    void *allocation;
    struct row *free_rows; /* Freed slots, chained through `next_free`. */
    uint16_t used_count;   /* Rows, plus one between the begin and the end of a drain. */
    uint16_t carved_count; /* Slots that have ever been used; they come first in the slab. */
    bool is_draining;
};

_Static_assert(sizeof(struct row_slab) <= HEADER_SIZE, "the rows follow the header");
_Static_assert(SLAB_BLOCKS - 1 <= ROW_SLAB_POSITION_MAX, "a row can name each block");

static size_t block_size_for(size_t row_size)
{
    return row_size <= SMALL_ROW_MAX ? SMALL_BLOCK_SIZE : LARGE_BLOCK_SIZE;
}

static size_t slab_size_of(const struct row_slab_class *size_class)
{
    return SLAB_BLOCKS * block_size_for(size_class->row_size);
}

/* There are 32 classes up to ROW_SLAB_FINE_MAX, and then eight for each doubling. */
static size_t class_index_of(size_t size)
{
    if (size <= ROW_SLAB_FINE_MAX) {
        return size / 16 - 1;
    }
    const size_t bits = (size_t)(63 - __builtin_clzll(size - 1));
    return 32 + (bits - 9) * 8 + (((size - 1) >> (bits - 3)) & 7);
}

static struct row_slab *slab_of(const struct row *row)
{
    const uintptr_t block_size = block_size_for(row_size(row));
    const uintptr_t block = (uintptr_t)row & ~(block_size - 1);
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    return (struct row_slab *)(block - (uintptr_t)(row->slab_position - 1) * block_size);
}

static struct row *row_at(struct row_slab *slab, size_t index)
{
    return (struct row *)(void *)((uint8_t *)slab + HEADER_SIZE +
                                  index * slab->size_class->row_size);
}

static void add_free_slots(const struct row_slab *slab, size_t count)
{
    slab->size_class->free_count += count;
    slab->slabs->free_size += count * slab->size_class->row_size;
}

static void take_free_slots(const struct row_slab *slab, size_t count)
{
    slab->size_class->free_count -= count;
    slab->slabs->free_size -= count * slab->size_class->row_size;
}

Q_NOINLINE static void add_slab(struct row_slabs *slabs, struct row_slab_class *size_class)
{
    const size_t block_size = block_size_for(size_class->row_size);
    uint8_t *allocation = heap_alloc_raw(slab_size_of(size_class));
    struct row_slab *slab = (void *)(allocation + (-(uintptr_t)allocation & (block_size - 1)));
    *slab = (struct row_slab){.slabs = slabs, .size_class = size_class, .allocation = allocation};
    list_init(&slab->link);
    list_append(&size_class->open_slabs, &slab->link);
    slabs->size += slab_size_of(size_class);
    add_free_slots(slab, size_class->capacity);
}

Q_NOINLINE static void free_slab(struct row_slab *slab)
{
    Q_CHECK(slab->used_count == 0);
    if (!slab->is_draining) {
        take_free_slots(slab, slab->size_class->capacity);
    }
    slab->slabs->size -= slab_size_of(slab->size_class);
    list_remove(&slab->link);
    heap_free(slab->allocation);
}

void row_slabs_init(struct row_slabs *slabs)
{
    *slabs = (struct row_slabs){0};
    size_t size = 16;
    for (size_t i = 0; i < ROW_SLAB_CLASSES; i++, size = row_slab_size_for(size + 1)) {
        Q_CHECK(class_index_of(size) == i && size <= ROW_SLAB_ROW_MAX);
        const size_t room = (SLAB_BLOCKS - 1) * block_size_for(size) - HEADER_SIZE;
        slabs->classes[i].row_size = (uint32_t)size;
        slabs->classes[i].capacity = (uint32_t)(room / size);
        list_init(&slabs->classes[i].open_slabs);
    }
}

void row_slabs_deinit(const struct row_slabs *slabs)
{
    Q_CHECK(slabs->size == 0 && slabs->used_size == 0 && slabs->free_size == 0);
}

struct row *row_slabs_allocate(struct row_slabs *slabs, size_t size)
{
    struct row_slab_class *size_class = &slabs->classes[class_index_of(size)];
    if (size_class->free_count == 0) {
        add_slab(slabs, size_class);
    }
    struct row_slab *slab = LIST_ITEM(size_class->open_slabs.next, struct row_slab, link);
    struct row *row = slab->free_rows;
    if (row != NULL) {
        slab->free_rows = row->next_free;
        __builtin_prefetch(slab->free_rows);
    } else {
        row = row_at(slab, slab->carved_count++);
    }
    if (++slab->used_count == size_class->capacity) {
        list_remove(&slab->link);
    }
    take_free_slots(slab, 1);
    slabs->used_size += size;
    const size_t block = (size_t)((uint8_t *)row - (uint8_t *)slab) / block_size_for(size);
    *row = (struct row){.slab_position = (block + 1) & ROW_SLAB_POSITION_MAX};
    return row;
}

void row_slab_free_row(struct row *row)
{
    struct row_slab *slab = slab_of(row);
    struct row_slab_class *size_class = slab->size_class;
    Q_CHECK(row->is_orphan && size_class->row_size == row_size(row));
    row->next_free = slab->free_rows;
    slab->free_rows = row;
    slab->slabs->used_size -= size_class->row_size;
    if (!slab->is_draining) {
        if (slab->used_count == size_class->capacity) {
            list_append(&size_class->open_slabs, &slab->link);
        }
        add_free_slots(slab, 1);
    }
    if (--slab->used_count == 0) {
        free_slab(slab);
    }
}

/* Chooses the slab to empty. Only the first open slab can have slots that were never used. It is
 * emptied first, because rows that moved into those slots would take new pages, each of which costs
 * seconds above a cgroup's memory.high. */
static struct row_slab *slab_to_drain(const struct row_slab_class *size_class)
{
    struct row_slab *first = LIST_ITEM(size_class->open_slabs.next, struct row_slab, link);
    return first->carved_count < size_class->capacity
               ? first
               : LIST_ITEM(size_class->open_slabs.previous, struct row_slab, link);
}

struct row_slab *row_slabs_begin_drain(struct row_slabs *slabs)
{
    for (size_t i = 0; i < ROW_SLAB_CLASSES; i++) {
        struct row_slab_class *size_class = &slabs->classes[slabs->next_class];
        slabs->next_class = (slabs->next_class + 1) % ROW_SLAB_CLASSES;
        if (size_class->free_count >= size_class->capacity) {
            struct row_slab *slab = slab_to_drain(size_class);
            take_free_slots(slab, size_class->capacity - slab->used_count);
            slab->is_draining = true;
            slab->used_count++;
            list_remove(&slab->link);
            return slab;
        }
    }
    return NULL;
}

struct row *row_slab_row_at(struct row_slab *slab, size_t index)
{
    return index < slab->carved_count ? row_at(slab, index) : NULL;
}

void row_slab_end_drain(struct row_slab *slab)
{
    Q_CHECK(slab->is_draining);
    if (--slab->used_count == 0) {
        free_slab(slab);
    }
}
