#include "store/memtable.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/os/heap.h"

#include <stdalign.h>

#define GROWING_SIZE_MAX ((size_t)4 * 1024)
#define BLOCK_SIZE_MIN   ((size_t)1024)
#define BLOCK_SIZE_MAX   ((size_t)256 * 1024)
#define SLOTS_MIN        16
/* Outgrown rows are kept for reuse in lists by their size, in steps of this. */
#define SIZE_STEP  ((size_t)128)
#define SIZE_STEPS (GROWING_SIZE_MAX / SIZE_STEP)
/* Operations whose slots and rows are fetched from memory together instead of one by one. */
#define PREFETCH_COUNT    16
#define ROW_PREFETCH_SIZE 256
#define CACHE_LINE_SIZE   64
/* Rows of a range whose sizes are looked at. */
#define SAMPLES_MAX 1024

struct block {
    struct block *next;
    uint8_t data[];
};

struct slot {
    uint64_t hash;
    struct row *row; /* NULL = free. */
};

struct memtable {
    struct slot *slots; /* Owned: open addressing, at most three quarters full. */
    size_t slot_count;  /* A power of two. */
    size_t key_count;
    uint64_t hash_seed;
    struct row_order written;
    struct row_order
        ranges;           /* Deleted ones, disjoint: a row's key is the end, its value the start. */
    struct block *blocks; /* Owned. */
    uint8_t *room;        /* What is left of the newest shared block. */
    size_t room_size;
    size_t blocks_size;
    struct row *unused[SIZE_STEPS]; /* Linked by `older`; at least index * SIZE_STEP bytes each. */
    size_t written_size;
    size_t rewritten_count;
    uint64_t epoch;
    uint64_t held_epoch; /* That the last hold began. */
    size_t hold_count;   /* With that of its maker. */
    size_t pin_count;
};

/* ---- rows ---- */

static uint8_t *add_block(struct memtable *memtable, size_t size)
{
    struct block *block = heap_alloc_raw(sizeof *block + size);
    block->next = memtable->blocks;
    memtable->blocks = block;
    memtable->blocks_size += sizeof *block + size;
    return block->data;
}

static void *allocate(struct memtable *memtable, size_t size)
{
    if (memtable->room == NULL || size > memtable->room_size) {
        size_t block_size = BLOCK_SIZE_MIN;
        while (block_size < BLOCK_SIZE_MAX && block_size < memtable->blocks_size / 8) {
            block_size *= 2;
        }
        if (size > block_size / 8) {
            return add_block(memtable, size);
        }
        memtable->room_size = block_size - sizeof(struct block);
        memtable->room = add_block(memtable, memtable->room_size);
    }
    memtable->room += size;
    memtable->room_size -= size;
    return memtable->room - size;
}

static void set_value(struct row *row, enum row_kind kind, struct bytes value, uint64_t epoch)
{
    Q_CHECK(value.size <= row->value_room);
    row->epoch = epoch;
    row->kind = (uint8_t)kind;
    row->value_size = (uint32_t)value.size;
    if (value.size > 0) {
        memcpy(row->data + row->key_size, value.data, value.size);
    }
}

/* With at least `size` bytes for its key and value, which value_room says. */
static struct row *allocate_row(struct memtable *memtable, size_t size)
{
    const size_t step = (size + SIZE_STEP - 1) / SIZE_STEP;
    struct row *row = step < SIZE_STEPS ? memtable->unused[step] : NULL;
    if (row != NULL) {
        memtable->unused[step] = row->older;
        *row = (struct row){.value_room = row->key_size + row->value_room};
        return row;
    }
    row = allocate(memtable, sizeof *row + size);
    *row = (struct row){.value_room = (uint32_t)size};
    return row;
}

static void reuse_row(struct memtable *memtable, struct row *row)
{
    const size_t step = ((size_t)row->key_size + row->value_room) / SIZE_STEP;
    if (step > 0 && step < SIZE_STEPS) {
        row->older = memtable->unused[step];
        memtable->unused[step] = row;
    }
}

static struct row *new_row(struct memtable *memtable,
                           enum row_kind kind,
                           struct bytes key,
                           struct bytes value,
                           size_t spare)
{
    Q_CHECK(key.size + value.size + spare <= INT32_MAX);
    const size_t size =
        (key.size + value.size + spare + alignof(struct row) - 1) & -alignof(struct row);
    struct row *row = allocate_row(memtable, size);
    row->key_size = (uint32_t)key.size;
    row->value_room -= row->key_size;
    if (key.size > 0) {
        memcpy(row->data, key.data, key.size);
    }
    set_value(row, kind, value, memtable->epoch);
    return row;
}

/* ---- the hash ---- */

uint64_t memtable_hash(const struct memtable *memtable, struct bytes key)
{
    return hash_bytes_seeded(key, memtable->hash_seed);
}

/* That of the key, or the free one where it would be. */
static struct slot *find_slot(const struct memtable *memtable, uint64_t hash, struct bytes key)
{
    for (uint64_t at = hash;; at++) {
        struct slot *slot = &memtable->slots[at & (memtable->slot_count - 1)];
        if (slot->row == NULL || (slot->hash == hash && bytes_equal(row_key(slot->row), key))) {
            return slot;
        }
    }
}

static void make_room_for_keys(struct memtable *memtable, size_t more)
{
    size_t count = memtable->slot_count > 0 ? memtable->slot_count : SLOTS_MIN;
    while (memtable->key_count + more > count / 4 * 3) {
        count *= 2;
    }
    if (count == memtable->slot_count) {
        return;
    }
    struct slot *slots = heap_alloc(count * sizeof *slots);
    for (size_t i = 0; i < memtable->slot_count; i++) {
        if (memtable->slots[i].row == NULL) {
            continue;
        }
        uint64_t at = memtable->slots[i].hash;
        while (slots[at & (count - 1)].row != NULL) {
            at++;
        }
        slots[at & (count - 1)] = memtable->slots[i];
    }
    heap_free(memtable->slots);
    memtable->slots = slots;
    memtable->slot_count = count;
}

/* ---- writing ---- */

static bool may_be_read(const struct memtable *memtable, const struct row *row)
{
    return (memtable->hold_count > 1 && row->epoch < memtable->held_epoch) ||
           (memtable->pin_count > 0 && row->epoch < memtable->epoch);
}

/* What has grown, such as a page of a collection, is likely to grow again. */
static size_t spare_for(const struct row *old, struct bytes value)
{
    if (old == NULL || old->value_size == 0 || value.size <= old->value_room ||
        value.size > GROWING_SIZE_MAX) {
        return 0;
    }
    return value.size < 2 * SIZE_STEP ? value.size / 2 : SIZE_STEP;
}

/* The hash has room for the key. */
static const struct row *put(struct memtable *memtable,
                             uint64_t hash,
                             enum row_kind kind,
                             struct bytes key,
                             struct bytes value)
{
    struct slot *slot = find_slot(memtable, hash, key);
    struct row *old = slot->row;
    const bool was_written = old != NULL && old->kind != ROW_CACHED;
    memtable->written_size += kind != ROW_CACHED ? key.size + value.size : 0;
    memtable->written_size -= was_written ? old->key_size + old->value_size : 0;
    memtable->rewritten_count += was_written && !old->is_rewritten;
    const bool is_free = old != NULL && !may_be_read(memtable, old);
    if (is_free && value.size <= old->value_room) {
        set_value(old, kind, value, memtable->epoch);
    } else {
        struct row *row = new_row(memtable, kind, key, value, spare_for(old, value));
        if (was_written) {
            row->older = is_free ? old->older : old;
        }
        *slot = (struct slot){.hash = hash, .row = row};
        memtable->key_count += old == NULL;
    }
    slot->row->is_rewritten = was_written;
    if (kind != ROW_CACHED && (slot->row != old || !was_written)) {
        row_order_put(&memtable->written, slot->row);
    }
    if (is_free && slot->row != old) {
        reuse_row(memtable, old);
    }
    return slot->row;
}

/* The first deleted range that ends above the key; NULL = none. */
static const struct row *range_above(const struct memtable *memtable, struct bytes key)
{
    const struct row_order *ranges = &memtable->ranges;
    const struct order_position position = row_order_seek(ranges, key);
    const struct row *range = row_order_at(ranges, position);
    return range != NULL && bytes_equal(row_key(range), key)
               ? row_order_at(ranges, row_order_next(ranges, position))
               : range;
}

/* Only the gaps between earlier ranges are added: those keep their epochs. */
static void hide_range(struct memtable *memtable, struct bytes from, struct bytes to)
{
    while (bytes_compare(from, to) < 0) {
        const struct row *next = range_above(memtable, from);
        const bool overlaps = next != NULL && bytes_compare(row_value(next), to) < 0;
        const struct bytes gap_end = overlaps ? row_value(next) : to;
        if (bytes_compare(from, gap_end) < 0) {
            row_order_put(&memtable->ranges, new_row(memtable, ROW_TOMBSTONE, gap_end, from, 0));
        }
        from = overlaps ? row_key(next) : to;
    }
}

static void delete_range(struct memtable *memtable, struct bytes from, struct bytes to)
{
    struct memtable_cursor cursor = memtable_seek(memtable, MEMTABLE_NOW, from);
    while (cursor.row != NULL && bytes_compare(row_key(cursor.row), to) < 0) {
        const struct bytes key = row_key(cursor.row);
        if (cursor.row->kind == ROW_VALUE) {
            (void)put(memtable, memtable_hash(memtable, key), ROW_TOMBSTONE, key,
                      (struct bytes){0});
        }
        memtable_next(&cursor);
    }
    hide_range(memtable, from, to);
}

static void write_few(struct memtable *memtable,
                      const struct engine_operation *operations,
                      size_t count)
{
    make_room_for_keys(memtable, count);
    const size_t mask = memtable->slot_count - 1;
    uint64_t hashes[PREFETCH_COUNT];
    for (size_t i = 0; i < count; i++) {
        hashes[i] = memtable_hash(memtable, operations[i].key);
        __builtin_prefetch(&memtable->slots[hashes[i] & mask]);
    }
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(memtable->slots[hashes[i] & mask].row);
    }
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation *o = &operations[i];
        switch (o->kind) {
        case ENGINE_PUT: (void)put(memtable, hashes[i], ROW_VALUE, o->key, o->value); break;
        case ENGINE_DELETE:
            (void)put(memtable, hashes[i], ROW_TOMBSTONE, o->key, (struct bytes){0});
            break;
        case ENGINE_DELETE_RANGE: delete_range(memtable, o->key, o->value); break;
        }
    }
}

/* Moves on to the first key that had a row in the cursor's epoch. */
static void settle(struct memtable_cursor *cursor)
{
    const struct row_order *order = &cursor->memtable->written;
    cursor->key_count = order->count;
    for (;; cursor->position = row_order_next(order, cursor->position)) {
        const struct row *newest = row_order_at(order, cursor->position);
        cursor->row = newest;
        while (cursor->row != NULL && cursor->row->epoch > cursor->epoch) {
            cursor->row = cursor->row->older;
        }
        if (newest == NULL || cursor->row != NULL) {
            return;
        }
    }
}

/* ---- what others call ---- */

struct memtable *memtable_new(size_t key_count, uint64_t hash_seed)
{
    struct memtable *memtable = heap_alloc(sizeof *memtable);
    memtable->hash_seed = hash_seed;
    memtable->hold_count = 1;
    make_room_for_keys(memtable, key_count);
    return memtable;
}

uint64_t memtable_hold(struct memtable *memtable)
{
    memtable->hold_count++;
    memtable->held_epoch = memtable->epoch + 1;
    return memtable->epoch++;
}

static void free_if_unused(struct memtable *memtable)
{
    if (memtable->hold_count + memtable->pin_count > 0) {
        return;
    }
    while (memtable->blocks != NULL) {
        struct block *block = memtable->blocks;
        memtable->blocks = block->next;
        heap_free(block);
    }
    row_order_deinit(&memtable->written);
    row_order_deinit(&memtable->ranges);
    heap_free(memtable->slots);
    heap_free(memtable);
}

void memtable_release(struct memtable *memtable)
{
    Q_CHECK(memtable->hold_count > 0);
    memtable->hold_count--;
    free_if_unused(memtable);
}

void memtable_pin(struct memtable *memtable)
{
    memtable->pin_count++;
    memtable->epoch++;
}

void memtable_unpin(struct memtable *memtable)
{
    Q_CHECK(memtable->pin_count > 0);
    memtable->pin_count--;
    free_if_unused(memtable);
}

void memtable_write(struct memtable *memtable,
                    const struct engine_operation *operations,
                    size_t count)
{
    for (size_t done = 0; done < count; done += PREFETCH_COUNT) {
        const size_t left = count - done;
        write_few(memtable, operations + done, left < PREFETCH_COUNT ? left : PREFETCH_COUNT);
    }
}

const struct row *memtable_cache(struct memtable *memtable, struct bytes key, struct bytes value)
{
    make_room_for_keys(memtable, 1);
    const uint64_t hash = memtable_hash(memtable, key);
    Q_CHECK(find_slot(memtable, hash, key)->row == NULL);
    return put(memtable, hash, ROW_CACHED, key, value);
}

void memtable_prefetch(const struct memtable *memtable, uint64_t hash)
{
    __builtin_prefetch(&memtable->slots[hash & (memtable->slot_count - 1)]);
}

bool memtable_prefetch_row(const struct memtable *memtable, uint64_t hash)
{
    for (uint64_t at = hash;; at++) {
        const struct slot *slot = &memtable->slots[at & (memtable->slot_count - 1)];
        if (slot->row == NULL) {
            return false;
        }
        if (slot->hash == hash) {
            for (size_t offset = 0; offset < ROW_PREFETCH_SIZE; offset += CACHE_LINE_SIZE) {
                __builtin_prefetch((const char *)slot->row + offset);
            }
            return true;
        }
    }
}

bool memtable_get(const struct memtable *memtable,
                  uint64_t hash,
                  struct bytes key,
                  const struct row **out_row)
{
    const struct row *row = find_slot(memtable, hash, key)->row;
    const bool is_of_below = row == NULL || row->kind == ROW_CACHED;
    const bool is_deleted = is_of_below ? memtable_hides_until(memtable, key, MEMTABLE_NOW).size > 0
                                        : row->kind == ROW_TOMBSTONE;
    *out_row = is_deleted ? NULL : row;
    return is_deleted || row != NULL;
}

struct bytes memtable_hides_until(const struct memtable *memtable, struct bytes key, uint64_t epoch)
{
    const struct row *range = memtable->ranges.count > 0 ? range_above(memtable, key) : NULL;
    const bool hides =
        range != NULL && range->epoch <= epoch && bytes_compare(row_value(range), key) <= 0;
    return hides ? row_key(range) : (struct bytes){0};
}

struct memtable_cursor memtable_seek(const struct memtable *memtable,
                                     uint64_t epoch,
                                     struct bytes from)
{
    struct memtable_cursor cursor = {
        .memtable = memtable, .epoch = epoch, .position = row_order_seek(&memtable->written, from)};
    settle(&cursor);
    return cursor;
}

void memtable_next(struct memtable_cursor *cursor)
{
    const struct row_order *order = &cursor->memtable->written;
    Q_CHECK(cursor->row != NULL);
    if (cursor->key_count != order->count) {
        cursor->position = row_order_seek(order, row_key(cursor->row));
    }
    cursor->position = row_order_next(order, cursor->position);
    settle(cursor);
}

int memtable_copy_to(const struct memtable *memtable, struct engine *engine)
{
    const struct row_order *ranges = &memtable->ranges;
    const struct row_order *written = &memtable->written;
    struct engine_operation *operations =
        heap_alloc_raw((ranges->count + written->count + 1) * sizeof *operations);
    size_t count = 0;
    /* Ranges first: rows within them are newer. */
    struct order_position at = {0};
    for (size_t i = 0; i < ranges->count; i++, at = row_order_next(ranges, at)) {
        const struct row *range = row_order_at(ranges, at);
        operations[count++] =
            (struct engine_operation){ENGINE_DELETE_RANGE, row_value(range), row_key(range)};
    }
    at = (struct order_position){0};
    for (size_t i = 0; i < written->count; i++, at = row_order_next(written, at)) {
        const struct row *row = row_order_at(written, at);
        if (row->kind == ROW_VALUE) {
            operations[count++] =
                (struct engine_operation){ENGINE_PUT, row_key(row), row_value(row)};
        } else if (memtable_hides_until(memtable, row_key(row), MEMTABLE_NOW).size == 0) {
            operations[count++] =
                (struct engine_operation){.kind = ENGINE_DELETE, .key = row_key(row)};
        }
    }
    const int err = engine->ops->write(engine, operations, count);
    heap_free(operations);
    return err;
}

bool memtable_is_shared(const struct memtable *memtable)
{
    return memtable->hold_count + memtable->pin_count > 1;
}

bool memtable_is_dirty(const struct memtable *memtable)
{
    return memtable->written.count + memtable->ranges.count > 0;
}

size_t memtable_key_count(const struct memtable *memtable)
{
    return memtable->key_count;
}

size_t memtable_rewritten_count(const struct memtable *memtable)
{
    return memtable->rewritten_count;
}

size_t memtable_written_size(const struct memtable *memtable)
{
    return memtable->written_size;
}

size_t memtable_size_of(const struct memtable *memtable, struct bytes from, struct bytes to)
{
    const struct row_order *order = &memtable->written;
    const struct order_position end = row_order_seek(order, to);
    struct order_position at = row_order_seek(order, from);
    const size_t stride = (end.leaf - at.leaf) * 64 / SAMPLES_MAX + 1; /* A leaf has fewer rows. */
    size_t size = 0;
    for (size_t i = 0; at.leaf != end.leaf || at.item != end.item; i++) {
        if (i % stride == 0) {
            const struct row *row = row_order_at(order, at);
            size += ((size_t)row->key_size + row->value_size) * stride;
        }
        at = row_order_next(order, at);
    }
    return size < memtable->written_size ? size : memtable->written_size;
}

size_t memtable_size(const struct memtable *memtable)
{
    return memtable->blocks_size + memtable->slot_count * sizeof(struct slot) +
           row_order_size(&memtable->written) + row_order_size(&memtable->ranges);
}
