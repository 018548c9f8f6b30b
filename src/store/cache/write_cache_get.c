/* Point reads from the write-back cache. Results from the engine below are cached. */
#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/min_max.h"
#include "store/cache/write_cache_private.h"

Q_NOINLINE bool write_cache_ranges_hide(const struct write_cache *write_cache,
                                        struct bytes key,
                                        const struct row *row)
{
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        const struct memtable *layer = write_cache->layers[i];
        if (memtable_has_ranges(layer) &&
            (row != NULL ? memtable_hides(layer, row)
                         : memtable_hides_until(layer, key, MEMTABLE_NOW).size > 0)) {
            return true;
        }
    }
    for (size_t i = 0; row != NULL && i < write_cache->sweep_count; i++) {
        if (memtable_hides(write_cache->sweeps[i].layer, row)) {
            return true;
        }
    }
    return false;
}

static struct engine_value pin(struct row *row)
{
    row->pin_count++;
    return (struct engine_value){.bytes = row_value(row), .pin = row};
}

/* Returns an uncached copy of the value, which is freed when it is released. */
Q_NOINLINE static struct engine_value copy_of(struct write_cache *write_cache, struct bytes value)
{
    struct row *row = row_cache_new_fixed_row(&write_cache->cache, (struct bytes){0}, value.size);
    row_set(row, ROW_CACHED, value, 0);
    const struct engine_value copy = pin(row);
    row_cache_free(&write_cache->cache, row);
    return copy;
}

struct row *write_cache_add_row(struct write_cache *write_cache,
                                uint64_t hash,
                                struct bytes key,
                                enum row_kind kind,
                                struct bytes value)
{
    struct row_cache *cache = &write_cache->cache;
    const struct row_total before = cache->values;
    struct row *row = row_cache_new_row(cache, key, value.size);
    row_set(row, kind, value, cache->forgotten_epoch);
    row_cache_put(cache, row_cache_find(cache, hash, key), hash, row);
    cache->missing.count = minus_u64(cache->missing.count, cache->values.count - before.count);
    cache->missing.size = minus_u64(cache->missing.size, cache->values.size - before.size);
    return row;
}

/* As write_cache_add_row, after making room for it. */
static struct row *cache_row(struct write_cache *write_cache,
                             uint64_t hash,
                             struct bytes key,
                             enum row_kind kind,
                             struct bytes value)
{
    write_cache_evict(write_cache, 1);
    return write_cache_add_row(write_cache, hash, key, kind, value);
}

static void count_found_below(struct write_cache *write_cache)
{
    const size_t full = write_cache->full_key_count;
    write_cache->stats.capacity_misses +=
        full > 0 && write_cache->cache.key_count >= full - full / FULL_PART;
}

Q_NOINLINE static int get_from_below(struct write_cache *write_cache,
                                     uint64_t hash,
                                     struct bytes key,
                                     struct engine_value *out_value)
{
    write_cache->stats.misses++;
    struct engine_value value;
    const int err = engine_get(write_cache->below, key, &value);
    write_cache->stats.put_off += err == Q_EAGAIN;
    const bool may_cache = !write_cache_is_vacant(write_cache, key);
    if (err == Q_ENOTFOUND && may_cache) {
        (void)cache_row(write_cache, hash, key, ROW_ABSENT, (struct bytes){0});
    }
    if (err != Q_OK) {
        return err;
    }
    count_found_below(write_cache);
    write_cache->has_read_large |= value.bytes.size >= LARGE_SIZE;
    (void)write_cache_advance(write_cache, false); /* A failed flush does not affect reads. */
    *out_value = may_cache && value.bytes.size <= write_cache_share(write_cache)
                     ? pin(cache_row(write_cache, hash, key, ROW_CACHED, value.bytes))
                     : copy_of(write_cache, value.bytes);
    engine_value_release(write_cache->below, &value);
    return Q_OK;
}

static bool must_ask_below(const struct write_cache *write_cache, struct bytes key)
{
    return engine_may_have(write_cache->below, key) && !write_cache_hides(write_cache, key, NULL);
}

/* For a key whose cached row has no value. If that row is from before an ingestion, the key may
 * have a value below. */
Q_NOINLINE static int get_if_replaced(struct write_cache *write_cache,
                                      uint64_t hash,
                                      struct bytes key,
                                      struct engine_value *out_value)
{
    if (!write_cache_drop_replaced(write_cache, hash, key) || !must_ask_below(write_cache, key)) {
        return Q_ENOTFOUND;
    }
    write_cache->stats.hits--;
    return get_from_below(write_cache, hash, key, out_value);
}

/* Reads the key's newest value. `row` is its row in the hash table, or NULL. */
static int get_newest(struct write_cache *write_cache,
                      uint64_t hash,
                      struct bytes key,
                      struct row *row,
                      struct engine_value *out_value)
{
    if (row == NULL && must_ask_below(write_cache, key)) {
        return get_from_below(write_cache, hash, key, out_value);
    }
    write_cache->stats.hits++;
    if (row == NULL) {
        return Q_ENOTFOUND;
    }
    row->is_used = true;
    if (!write_cache_has_value(write_cache, row)) {
        return write_cache->vacated_count > 0 ? get_if_replaced(write_cache, hash, key, out_value)
                                              : Q_ENOTFOUND;
    }
    write_cache->has_read_large |= row->value_size >= LARGE_SIZE;
    *out_value = row->pin_count < ROW_PINS_MAX ? pin(row) : copy_of(write_cache, row_value(row));
    return Q_OK;
}

Q_FLATTEN int write_cache_get(struct engine *engine,
                              struct bytes key,
                              struct engine_value *out_value)
{
    struct write_cache *write_cache = write_cache_of(engine);
    const uint64_t hash = row_cache_hash(&write_cache->cache, key);
    struct row *row = row_cache_find_to_read(&write_cache->cache, hash, key);
    return get_newest(write_cache, hash, key, row, out_value);
}

uint64_t write_cache_below_version(struct engine *engine)
{
    return atomic_load(&write_cache_of(engine)->below_version);
}

/* A write stays visible in the cache, as a row or a deleted range, until its flush has changed
 * `below_version`. So if that version is unchanged and the cache has neither for the key, the
 * offered value is still the newest. */
void write_cache_offer(struct engine *engine, struct write_cache_offer row)
{
    struct write_cache *write_cache = write_cache_of(engine);
    const uint64_t hash = row_cache_hash(&write_cache->cache, row.key);
    const bool is_current = row.version == write_cache_below_version(engine) &&
                            row_cache_find(&write_cache->cache, hash, row.key)->row == NULL &&
                            !write_cache_hides(write_cache, row.key, NULL) &&
                            !write_cache_is_vacant(write_cache, row.key);
    if (is_current && row.value.size <= write_cache_share(write_cache)) {
        count_found_below(write_cache);
        (void)cache_row(write_cache, hash, row.key, ROW_CACHED, row.value);
    }
}

Q_FLATTEN void write_cache_prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    const struct write_cache *write_cache = write_cache_of(engine);
    Q_CHECK(count <= ENGINE_PREFETCH_MAX);
    uint64_t hashes[ENGINE_PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        hashes[i] = row_cache_hash(&write_cache->cache, keys[i]);
    }
    for (uint32_t missing = row_cache_prefetch(&write_cache->cache, hashes, count); missing != 0;
         missing &= missing - 1) {
        engine_prefetch(write_cache->below, &keys[__builtin_ctz(missing)], 1);
    }
}

int write_cache_get_persisted(struct engine *engine,
                              struct bytes key,
                              struct engine_value *out_value)
{
    struct write_cache *write_cache = write_cache_of(engine);
    int err = write_cache_advance(write_cache, false);
    if (err == Q_OK) {
        err = write_cache->below->ops->get_persisted(write_cache->below, key, out_value);
    }
    if (err == Q_OK) {
        struct engine_value below = *out_value;
        *out_value = copy_of(write_cache, below.bytes);
        engine_value_release(write_cache->below, &below);
    }
    return err;
}

void write_cache_value_release(struct engine_value *value)
{
    if (value->pin != NULL) {
        row_unpin(value->pin);
    }
    *value = (struct engine_value){.pin = NULL};
}

/* Whether the key certainly has the same value as in `epoch`. `row` is its row in the hash table,
 * or NULL. Range deletions and ingestions change keys without changing their rows. */
static bool is_unchanged_since(const struct write_cache *write_cache,
                               uint64_t epoch,
                               struct bytes key,
                               const struct row *row)
{
    if ((row != NULL ? row_epoch(row) : write_cache->cache.forgotten_epoch) > epoch) {
        return false;
    }
    const bool may_be_replaced =
        row != NULL && write_cache->vacated_count > 0 && !write_cache_has_value(write_cache, row);
    return !may_be_replaced && !write_cache_is_vacant(write_cache, key) &&
           !write_cache_hides(write_cache, key, row);
}

int write_cache_get_at(struct engine *engine,
                       struct engine_snapshot *snapshot,
                       struct bytes key,
                       struct engine_value *out_value)
{
    struct write_cache *write_cache = write_cache_of(engine);
    const uint64_t hash = row_cache_hash(&write_cache->cache, key);
    struct row *row = row_cache_find_to_read(&write_cache->cache, hash, key);
    if (is_unchanged_since(write_cache, write_cache_snapshot_epoch(snapshot), key, row)) {
        return get_newest(write_cache, hash, key, row, out_value);
    }
    struct engine_value found;
    const int err = write_cache_snapshot_get(snapshot, key, &found);
    if (err != Q_OK) {
        return err;
    }
    *out_value = copy_of(write_cache, found.bytes);
    if (found.pin != NULL) {
        engine_value_release(write_cache->below, &found);
    }
    return Q_OK;
}
