#include "store/cache/row_cache.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "base/prefetch.h"
#include "base/short_bytes.h"

/* The eviction hand jumps between groups of slots. Moving in sequence would leave all free slots
 * behind the hand, and long runs of full slots ahead of it. */
#define HAND_SLOTS  16
#define HAND_STRIDE UINT64_C(0x9e3779b97f4a7c15)
/* A miss costs about the same whatever the row's size, so memory is better spent on small rows.
 * Large rows have their own eviction hand. While they take more than 1/LARGE_PART of the memory,
 * that hand is up to LARGE_HAND_SPEED times as fast. */
#define LARGE_PART       32
#define LARGE_ROW_SIZE   2048
#define LARGE_HAND_SPEED 16
#define DEAD_ROWS        128

#define ROW_PREFETCH_MIN 256  /* A read prefetches only rows above this size. */
#define ROW_PREFETCH_MAX 1280 /* Most bytes prefetched of a row: a collection's page. */

static bool is_large(const struct row_slot *slot)
{
    return slot->size >= LARGE_ROW_SIZE;
}

/* Adds the slot's row to the totals of large and of disposable rows. */
static void count_slot(struct row_cache *cache, const struct row_slot *slot)
{
    cache->large_size += is_large(slot) ? slot->size : 0;
    if (slot->is_disposable) {
        cache->disposable.count++;
        cache->disposable.size += slot->size;
    }
}

static void uncount_slot(struct row_cache *cache, const struct row_slot *slot)
{
    cache->large_size -= is_large(slot) ? slot->size : 0;
    if (slot->is_disposable) {
        cache->disposable.count--;
        cache->disposable.size -= slot->size;
    }
}

static void remove_at(struct row_cache *cache, struct row_segment *segment, size_t at)
{
    cache->key_count--;
    uncount_slot(cache, &segment->slots[at]);
    row_directory_remove(&cache->directory, segment, at);
}

static void prefetch_row(const struct row_slot *slot)
{
    prefetch_memory(slot->row, slot->size < ROW_PREFETCH_MAX ? slot->size : ROW_PREFETCH_MAX);
}

static void prefetch_heads(const struct row_slot *slots, size_t from, size_t to)
{
    for (size_t at = from; at < to; at++) {
        if (slots[at].row != NULL) {
            prefetch_memory(slots[at].row, 1);
        }
    }
}

void row_cache_init(struct row_cache *cache, struct row_cache_options options)
{
    *cache = (struct row_cache){.options = options};
    row_directory_init(&cache->directory);
    row_slabs_init(&cache->slabs);
}

void row_cache_deinit(struct row_cache *cache)
{
    while (cache->dead_size > 0) {
        row_cache_free_dead(cache);
    }
    const struct row_directory *directory = &cache->directory;
    for (size_t i = 0; i < (size_t)1 << directory->depth; i++) {
        const struct row_segment *segment = &directory->entries[i];
        if (segment != row_directory_segment(directory, i)) {
            continue;
        }
        prefetch_heads(segment->slots, 0, directory->slot_mask + 1);
        for (size_t at = 0; at <= directory->slot_mask; at++) {
            if (segment->slots[at].row != NULL) {
                row_cache_free(cache, segment->slots[at].row);
            }
        }
    }
    Q_CHECK(cache->rows_size == 0);
    buf_deinit(&cache->dead);
    row_directory_deinit(&cache->directory);
    row_slabs_deinit(&cache->slabs);
}

static struct row *init_row(struct row_cache *cache,
                            struct row *row,
                            struct bytes key,
                            size_t value_size)
{
    row->key_size = (uint16_t)key.size;
    row->value_size = (uint32_t)value_size;
    (void)short_bytes_copy(row->data, key);
    cache->rows_size += row_size(row);
    return row;
}

static bool fits_slab(const struct row_cache *cache, size_t key_size, size_t value_size)
{
    return cache->options.uses_slabs &&
           sizeof(struct row) + key_size + value_size <= ROW_SLAB_ROW_MAX;
}

struct row *row_cache_new_fixed_row(struct row_cache *cache, struct bytes key, size_t value_size)
{
    Q_CHECK(key.size <= ROW_KEY_SIZE_MAX && key.size + value_size < INT32_MAX / 4 * 3);
    struct row *row = heap_alloc_raw(row_malloc_size_for(sizeof *row + key.size + value_size));
    *row = (struct row){0};
    return init_row(cache, row, key, value_size);
}

struct row *row_cache_new_row(struct row_cache *cache, struct bytes key, size_t value_size)
{
    if (!fits_slab(cache, key.size, value_size)) {
        return row_cache_new_fixed_row(cache, key, value_size);
    }
    const size_t size = row_slab_size_for(sizeof(struct row) + key.size + value_size);
    return init_row(cache, row_slabs_allocate(&cache->slabs, size), key, value_size);
}

void row_set(struct row *row, enum row_kind kind, struct bytes value, uint64_t epoch)
{
    row->epoch_low = (uint32_t)epoch;
    row->epoch_high = (uint16_t)(epoch >> 32);
    row->kind = (unsigned)kind & 3;
    row->value_size = (uint32_t)value.size;
    if (value.size > 0) {
        memcpy(row->data + row->key_size, value.data, value.size);
    }
}

static void release_memory(struct row *row)
{
    if (row->slab_position != 0) {
        row_slab_free_row(row);
    } else {
        heap_free(row);
    }
}

void row_cache_free(struct row_cache *cache, struct row *row)
{
    cache->rows_size -= row_size(row);
    row->is_orphan = true;
    if (row->pin_count == 0) {
        release_memory(row);
    }
}

void row_cache_bury(struct row_cache *cache, struct bytes rows, size_t size)
{
    buf_append(&cache->dead, rows);
    cache->dead_size += size;
}

void row_cache_free_dead(struct row_cache *cache)
{
    if (cache->dead_size == 0) {
        return;
    }
    struct row *rows[DEAD_ROWS];
    const struct bytes dead = buf_bytes(&cache->dead);
    const size_t size = dead.size < sizeof rows ? dead.size : sizeof rows;
    const size_t count = size / sizeof(struct row *);
    memcpy((void *)rows, dead.data + dead.size - size, size);
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(rows[i]);
    }
    for (size_t i = 0; i < count; i++) {
        cache->dead_size -= row_size(rows[i]);
        row_cache_free(cache, rows[i]);
    }
    buf_chop_to(&cache->dead, dead.size - size);
    if (cache->dead_size == 0) {
        buf_deinit(&cache->dead);
    }
}

void row_unpin(struct row *row)
{
    Q_CHECK(row->pin_count > 0);
    row->pin_count--;
    if (row->pin_count == 0 && row->is_orphan) {
        release_memory(row);
    }
}

uint64_t row_cache_hash(const struct row_cache *cache, struct bytes key)
{
    return hash_bytes_seeded(key, cache->options.hash_seed);
}

struct row_slot *row_cache_find(const struct row_cache *cache, uint64_t hash, struct bytes key)
{
    struct row_slot *slots = row_directory_slots(&cache->directory, hash);
    for (uint64_t at = hash;; at++) {
        struct row_slot *slot = &slots[at & cache->directory.slot_mask];
        if (slot->row == NULL ||
            (slot->hash == (uint32_t)hash && short_bytes_equal(row_key(slot->row), key))) {
            return slot;
        }
    }
}

struct row *row_cache_find_to_read(const struct row_cache *cache, uint64_t hash, struct bytes key)
{
    const struct row_slot *slots = row_directory_slots(&cache->directory, hash);
    const size_t mask = cache->directory.slot_mask;
    for (uint64_t at = hash; slots[at & mask].row != NULL; at++) {
        const struct row_slot *slot = &slots[at & mask];
        if (slot->hash != (uint32_t)hash) {
            continue;
        }
        if (slot->size > ROW_PREFETCH_MIN) {
            prefetch_row(slot);
        }
        if (short_bytes_equal(row_key(slot->row), key)) {
            return slot->row;
        }
    }
    return NULL;
}

static bool is_disposable(const struct row_cache *cache, const struct row *row)
{
    return row->kind == ROW_TOMBSTONE || row->kind == ROW_ABSENT ||
           (cache->options.is_scan_only != NULL && cache->options.is_scan_only(row_key(row)));
}

void row_cache_put(struct row_cache *cache, struct row_slot *slot, uint64_t hash, struct row *row)
{
    const bool is_new = slot->row == NULL;
    uncount_slot(cache, slot);
    *slot = (struct row_slot){.hash = (uint32_t)hash,
                              .size = row_size(row) & INT32_MAX,
                              .is_disposable = is_disposable(cache, row),
                              .row = row};
    count_slot(cache, slot);
    cache->values.count += row_slot_total(slot).count;
    cache->values.size += row_slot_total(slot).size;
    if (is_new) {
        cache->key_count++;
        row_directory_note_added(&cache->directory, hash);
    }
}

void row_cache_remove(struct row_cache *cache, struct row_slot *slot, uint64_t hash)
{
    struct row_segment *segment =
        row_directory_segment(&cache->directory, row_directory_index(&cache->directory, hash));
    remove_at(cache, segment, (size_t)(slot - segment->slots));
}

uint32_t row_cache_prefetch(const struct row_cache *cache, const uint64_t *hashes, size_t count)
{
    const size_t mask = cache->directory.slot_mask;
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(&row_directory_slots(&cache->directory, hashes[i])[hashes[i] & mask]);
    }
    uint32_t missing = 0;
    for (size_t i = 0; i < count; i++) {
        const struct row_slot *slots = row_directory_slots(&cache->directory, hashes[i]);
        size_t at = hashes[i] & mask;
        while (slots[at].row != NULL && slots[at].hash != (uint32_t)hashes[i]) {
            at = (at + 1) & mask;
        }
        if (slots[at].row != NULL) {
            prefetch_row(&slots[at]);
        } else {
            missing |= UINT32_C(1) << i;
        }
    }
    return missing;
}

/* HAND_SLOTS adjacent slots. */
struct slot_group {
    struct row_segment *segment;
    size_t from;
};

/* Moves an eviction hand to its next group of slots. The stride is odd, so the hand reaches every
 * group. Several directory entries may point to one segment. The hand stops only at the first of
 * them, so that all segments are visited equally often. */
static struct slot_group advance_hand(const struct row_directory *directory, size_t *hand)
{
    for (;;) {
        *hand += HAND_STRIDE * HAND_SLOTS;
        const size_t index = *hand / ROW_SEGMENT_SLOTS & (((size_t)1 << directory->depth) - 1);
        struct row_segment *segment = row_directory_segment(directory, index);
        if (segment == &directory->entries[index]) {
            return (struct slot_group){segment, *hand & directory->slot_mask};
        }
    }
}

static void count_evicted(struct row_cache *cache, struct row_total rows)
{
    row_cache_uncount(cache, rows);
    cache->missing.count += rows.count;
    cache->missing.size += rows.size;
    cache->evicted_count += rows.count;
}

static void evict_at(struct row_cache *cache, struct row_segment *segment, size_t at)
{
    row_cache_forget(cache, row_epoch(segment->slots[at].row));
    row_cache_free(cache, segment->slots[at].row);
    remove_at(cache, segment, at);
}

/* Moves the hand of the large rows, or that of the small ones, over one group. */
static void move_hand(struct row_cache *cache, bool of_large, row_test_fn must_stay, void *context)
{
    const struct slot_group group =
        advance_hand(&cache->directory, of_large ? &cache->large_hand : &cache->hand);
    const struct row_slot *slots = group.segment->slots;
    if (!of_large) {
        prefetch_heads(slots, group.from, group.from + HAND_SLOTS);
    }
    /* Backwards, because a removal moves later rows. */
    for (size_t at = group.from + HAND_SLOTS; at > group.from; at--) {
        struct row *row = slots[at - 1].row;
        if (is_large(&slots[at - 1]) != of_large || row == NULL || must_stay(context, row)) {
            continue;
        }
        if (row->is_used) {
            row->is_used = false;
        } else {
            count_evicted(cache, row_slot_total(&slots[at - 1]));
            evict_at(cache, group.segment, at - 1);
        }
    }
    row_directory_merge(&cache->directory, group.segment);
}

void row_cache_evict(struct row_cache *cache, row_test_fn must_stay, void *context)
{
    const size_t large_size = cache->large_size;
    const size_t moves = large_size > cache->rows_size / LARGE_PART ? LARGE_HAND_SPEED : 1;
    for (size_t i = 0; i < moves && large_size > 0 && cache->large_size == large_size; i++) {
        move_hand(cache, true, must_stay, context);
    }
    move_hand(cache, false, must_stay, context);
}

void row_cache_evict_disposable(struct row_cache *cache, row_test_fn must_stay, void *context)
{
    const struct slot_group group = advance_hand(&cache->directory, &cache->disposable_hand);
    const struct row_slot *slots = group.segment->slots;
    for (size_t at = group.from; at < group.from + HAND_SLOTS; at++) {
        if (slots[at].is_disposable) {
            prefetch_memory(slots[at].row, 1);
        }
    }
    for (size_t at = group.from + HAND_SLOTS; at > group.from; at--) {
        if (slots[at - 1].is_disposable && !must_stay(context, slots[at - 1].row)) {
            evict_at(cache, group.segment, at - 1);
        }
    }
    row_directory_merge(&cache->directory, group.segment);
}

size_t row_cache_move_rows(struct row_cache *cache, const struct row *const *rows, size_t count)
{
    Q_CHECK(count <= ROW_MOVE_BATCH);
    uint64_t hashes[ROW_MOVE_BATCH] = {0};
    for (size_t i = 0; i < count; i++) {
        hashes[i] = row_cache_hash(cache, row_key(rows[i]));
    }
    (void)row_cache_prefetch(cache, hashes, count);
    size_t freed = 0;
    for (size_t i = 0; i < count; i++) {
        struct row_slot *slot = row_cache_find(cache, hashes[i], row_key(rows[i]));
        struct row *old = slot->row;
        if (old != rows[i] || !fits_slab(cache, old->key_size, old->value_size)) {
            continue;
        }
        const bool has_value = old->kind == ROW_VALUE || old->kind == ROW_CACHED;
        slot->row = row_cache_new_row(cache, row_key(old), old->value_size);
        row_set(slot->row, has_value ? ROW_CACHED : ROW_ABSENT, row_value(old), row_epoch(old));
        slot->row->is_used = old->is_used;
        uncount_slot(cache, slot);
        slot->size = row_size(slot->row) & INT32_MAX;
        count_slot(cache, slot);
        freed += row_size(old);
        row_cache_free(cache, old);
    }
    return freed;
}

bool row_cache_free_slab(struct row_cache *cache)
{
    struct row_slab *slab = row_slabs_begin_drain(&cache->slabs);
    if (slab == NULL) {
        return false;
    }
    size_t index = 0;
    for (const struct row *row = row_slab_row_at(slab, 0); row != NULL;) {
        const struct row *rows[ROW_MOVE_BATCH];
        size_t count = 0;
        for (; row != NULL && count < ROW_MOVE_BATCH; row = row_slab_row_at(slab, ++index)) {
            rows[count] = row;
            count += !row->is_orphan;
        }
        (void)row_cache_move_rows(cache, rows, count);
    }
    row_slab_end_drain(slab);
    return true;
}

void row_cache_sweep(struct row_cache *cache, row_test_fn takes, void *context)
{
    struct row_directory *directory = &cache->directory;
    struct row_segment *segment =
        row_directory_segment(directory, row_directory_index(directory, cache->sweep_position));
    cache->sweep_position = (cache->sweep_position | ((ROW_SWEEP_CYCLE >> segment->depth) - 1)) + 1;
    prefetch_heads(segment->slots, 0, directory->slot_mask + 1);
    for (size_t at = 0; at <= directory->slot_mask;) {
        struct row *row = segment->slots[at].row;
        const struct row_total total = row_slot_total(&segment->slots[at]);
        if (row != NULL && takes(context, row)) {
            row_cache_uncount(cache, total);
            remove_at(cache, segment, at);
        } else {
            at++;
        }
    }
    row_directory_merge(directory, segment);
}
