#include "store/cache/row_cache.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/prefetch.h"
#include "base/short_bytes.h"

#define SLOTS_MIN 16
/* The hand jumps between groups of slots. In sequence it would leave all free slots behind itself,
 * and long runs of full ones before it. */
#define HAND_SLOTS  16
#define HAND_STRIDE UINT64_C(0x9e3779b97f4a7c15)
/* A miss costs about the same whatever the row's size, so memory is better spent on small rows.
 * Large ones have their own hand. While they take over a LARGE_PART of the memory, it is up to
 * LARGE_HAND_SPEED times as fast. */
#define LARGE_PART       32
#define LARGE_ROW_SIZE   2048
#define LARGE_HAND_SPEED 16
#define SWEEP_SLOTS      1024
#define DEAD_ROWS        128

#define ROW_PREFETCH_MIN 256  /* For a read that follows at once. */
#define ROW_PREFETCH_MAX 1280 /* A page of a collection. */

static struct row_slot *slot_at(const struct row_cache *cache, uint64_t at)
{
    return &cache->slots[at & (cache->slot_count - 1)];
}

static bool is_large(const struct row_slot *slot)
{
    return slot->size >= LARGE_ROW_SIZE;
}

static size_t large_size_of(const struct row_slot *slot)
{
    return is_large(slot) ? slot->size : 0;
}

/* Empties a slot, and closes the gap with later rows of its run. */
static void remove_at(struct row_cache *cache, size_t gap)
{
    const size_t mask = cache->slot_count - 1;
    cache->key_count--;
    cache->large_size -= large_size_of(&cache->slots[gap]);
    for (size_t at = (gap + 1) & mask; cache->slots[at].row != NULL; at = (at + 1) & mask) {
        if (((at - cache->slots[at].hash) & mask) >= ((at - gap) & mask)) {
            cache->slots[gap] = cache->slots[at];
            if (gap < cache->sweep_at && at >= cache->sweep_at) {
                cache->sweep_at = gap;
            }
            gap = at;
        }
    }
    cache->slots[gap] = (struct row_slot){0};
}

static void prefetch_row(const struct row_slot *slot)
{
    prefetch_memory(slot->row, slot->size < ROW_PREFETCH_MAX ? slot->size : ROW_PREFETCH_MAX);
}

static void prefetch_heads(const struct row_cache *cache, size_t from, size_t to)
{
    for (size_t at = from; at < to; at++) {
        if (cache->slots[at].row != NULL) {
            prefetch_memory(cache->slots[at].row, 1);
        }
    }
}

void row_cache_init(struct row_cache *cache, uint64_t hash_seed)
{
    *cache = (struct row_cache){.slots = heap_alloc(SLOTS_MIN * sizeof *cache->slots),
                                .slot_count = SLOTS_MIN,
                                .hash_seed = hash_seed};
}

void row_cache_deinit(struct row_cache *cache)
{
    while (cache->dead_size > 0) {
        row_cache_free_dead(cache);
    }
    for (size_t i = 0; i < cache->slot_count; i++) {
        if (cache->slots[i].row != NULL) {
            row_cache_free(cache, cache->slots[i].row);
        }
    }
    Q_CHECK(cache->rows_size == 0);
    buf_deinit(&cache->dead);
    heap_free(cache->slots);
}

struct row *row_cache_new_row(struct row_cache *cache, struct bytes key, size_t value_size)
{
    Q_CHECK(key.size <= ROW_KEY_SIZE_MAX && key.size + value_size <= INT32_MAX);
    const size_t size = row_size_for(key.size, value_size);
    struct row *row = heap_alloc_raw(size);
    *row = (struct row){.key_size = (uint16_t)key.size, .value_size = (uint32_t)value_size};
    (void)short_bytes_copy(row->data, key);
    cache->rows_size += size;
    return row;
}

void row_set(struct row *row, enum row_kind kind, struct bytes value, uint64_t epoch)
{
    row->epoch_low = (uint32_t)epoch;
    row->epoch_high = (uint16_t)(epoch >> 32);
    row->kind = (uint8_t)kind;
    row->value_size = (uint32_t)value.size;
    if (value.size > 0) {
        memcpy(row->data + row->key_size, value.data, value.size);
    }
}

void row_cache_free(struct row_cache *cache, struct row *row)
{
    cache->rows_size -= row_size(row);
    row->is_orphan = true;
    if (row->pin_count == 0) {
        heap_free(row);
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
        heap_free(row);
    }
}

uint64_t row_cache_hash(const struct row_cache *cache, struct bytes key)
{
    return hash_bytes_seeded(key, cache->hash_seed);
}

struct row_slot *row_cache_find(const struct row_cache *cache, uint64_t hash, struct bytes key)
{
    for (uint64_t at = hash;; at++) {
        struct row_slot *slot = slot_at(cache, at);
        if (slot->row == NULL ||
            (slot->hash == (uint32_t)hash && short_bytes_equal(row_key(slot->row), key))) {
            return slot;
        }
    }
}

struct row *row_cache_find_to_read(const struct row_cache *cache, uint64_t hash, struct bytes key)
{
    for (uint64_t at = hash; slot_at(cache, at)->row != NULL; at++) {
        const struct row_slot *slot = slot_at(cache, at);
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

bool row_cache_is_crowded(const struct row_cache *cache, size_t more)
{
    return cache->key_count + more > cache->slot_count / 4 * 3;
}

Q_NOINLINE void row_cache_reserve(struct row_cache *cache, size_t more)
{
    while (row_cache_is_crowded(cache, more)) {
        struct row_slot *old = cache->slots;
        cache->slot_count *= 2;
        cache->slots = heap_alloc(cache->slot_count * sizeof *old);
        cache->sweep_at = 0;
        for (size_t i = 0; i < cache->slot_count / 2; i++) {
            uint64_t at = old[i].hash;
            while (old[i].row != NULL && slot_at(cache, at)->row != NULL) {
                at++;
            }
            if (old[i].row != NULL) {
                *slot_at(cache, at) = old[i];
            }
        }
        heap_free(old);
    }
}

void row_cache_put(struct row_cache *cache, struct row_slot *slot, uint64_t hash, struct row *row)
{
    cache->key_count += slot->row == NULL;
    Q_CHECK(!row_cache_is_crowded(cache, 0));
    cache->large_size -= large_size_of(slot);
    *slot = (struct row_slot){.hash = (uint32_t)hash, .size = (uint32_t)row_size(row), .row = row};
    cache->large_size += large_size_of(slot);
}

uint32_t row_cache_prefetch(const struct row_cache *cache, const uint64_t *hashes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(slot_at(cache, hashes[i]));
    }
    uint32_t missing = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t at = hashes[i];
        while (slot_at(cache, at)->row != NULL && slot_at(cache, at)->hash != (uint32_t)hashes[i]) {
            at++;
        }
        if (slot_at(cache, at)->row != NULL) {
            prefetch_row(slot_at(cache, at));
        } else {
            missing |= UINT32_C(1) << i;
        }
    }
    return missing;
}

size_t row_cache_hash_size(const struct row_cache *cache)
{
    return cache->slot_count * sizeof *cache->slots;
}

/* Moves the hand of the large rows, or that of the small ones, over one group. */
static void move_hand(struct row_cache *cache, bool of_large, row_test_fn must_stay, void *context)
{
    size_t *hand = of_large ? &cache->large_hand : &cache->hand;
    *hand += HAND_STRIDE * HAND_SLOTS; /* The stride is odd, so each group has its turn. */
    const size_t from = *hand & (cache->slot_count - 1);
    if (!of_large) {
        prefetch_heads(cache, from, from + HAND_SLOTS);
    }
    /* Backwards, because a removal moves later rows. */
    for (size_t at = from + HAND_SLOTS; at > from; at--) {
        struct row *row = cache->slots[at - 1].row;
        if (is_large(&cache->slots[at - 1]) != of_large || row == NULL || must_stay(context, row)) {
            continue;
        }
        if (row->is_used) {
            row->is_used = false;
        } else {
            row_cache_free(cache, row);
            remove_at(cache, at - 1);
        }
    }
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

bool row_cache_sweep(struct row_cache *cache, row_test_fn takes, void *context)
{
    const size_t left = cache->slot_count - cache->sweep_at;
    const size_t to = cache->sweep_at + (left < SWEEP_SLOTS ? left : SWEEP_SLOTS);
    prefetch_heads(cache, cache->sweep_at, to);
    while (cache->sweep_at < to) {
        struct row *row = cache->slots[cache->sweep_at].row;
        if (row != NULL && takes(context, row)) {
            remove_at(cache, cache->sweep_at);
        } else {
            cache->sweep_at++;
        }
    }
    return cache->sweep_at == cache->slot_count;
}
