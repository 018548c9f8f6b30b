/* Reads of single keys from the table, which caches what they find in the engine below. */
#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "store/cache/write_cache_private.h"

Q_NOINLINE bool table_ranges_hide(const struct table *table,
                                  struct bytes key,
                                  const struct row *row)
{
    for (size_t i = 0; i <= table->sealed_count; i++) {
        const struct memtable *layer = table->layers[i];
        if (memtable_has_ranges(layer) &&
            (row != NULL ? memtable_hides(layer, row)
                         : memtable_hides_until(layer, key, MEMTABLE_NOW).size > 0)) {
            return true;
        }
    }
    return row != NULL && table->sweeping != NULL && memtable_hides(table->sweeping, row);
}

static struct engine_value pin(struct row *row)
{
    row->pin_count++;
    return (struct engine_value){.bytes = row_value(row), .pin = row};
}

/* A value that is in no cache, and goes when it is released. */
Q_NOINLINE static struct engine_value copy_of(struct table *table, struct bytes value)
{
    struct row *row = row_cache_new_row(&table->cache, (struct bytes){0}, value.size);
    row_set(row, ROW_CACHED, value, 0);
    const struct engine_value copy = pin(row);
    row_cache_free(&table->cache, row);
    return copy;
}

/* Keeps what the engine below said of a key that has no row. */
static struct row *remember(
    struct table *table, uint64_t hash, struct bytes key, enum row_kind kind, struct bytes value)
{
    struct row_cache *cache = &table->cache;
    table_evict(table, 1);
    row_cache_reserve(cache, 1);
    struct row *row = row_cache_new_row(cache, key, value.size);
    row_set(row, kind, value, memtable_epoch(table->layers[0]));
    row_cache_put(cache, row_cache_find(cache, hash, key), hash, row);
    return row;
}

static void count_found_below(struct table *table)
{
    const size_t full = table->full_key_count;
    table->stats.capacity_misses += full > 0 && table->cache.key_count >= full - full / FULL_PART;
}

Q_NOINLINE static int get_from_below(struct table *table,
                                     uint64_t hash,
                                     struct bytes key,
                                     struct engine_value *out_value)
{
    table->stats.misses++;
    struct engine_value value;
    const int err = engine_get(table->below, key, &value);
    table->stats.put_off += err == Q_EAGAIN;
    const bool may_cache = !table_is_vacant(table, key);
    if (err == Q_ENOTFOUND && may_cache) {
        (void)remember(table, hash, key, ROW_ABSENT, (struct bytes){0});
    }
    if (err != Q_OK) {
        return err;
    }
    count_found_below(table);
    table->has_read_large |= value.bytes.size >= LARGE_SIZE;
    (void)table_advance(table, false); /* What can be read is right, whatever became of a flush. */
    *out_value = may_cache && value.bytes.size <= table_share(table)
                     ? pin(remember(table, hash, key, ROW_CACHED, value.bytes))
                     : copy_of(table, value.bytes);
    engine_value_release(table->below, &value);
    return Q_OK;
}

Q_FLATTEN int table_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct table *table = table_of(engine);
    const uint64_t hash = row_cache_hash(&table->cache, key);
    struct row *row = row_cache_find_to_read(&table->cache, hash, key);
    if (row == NULL && engine_may_have(table->below, key) && !table_hides(table, key, NULL)) {
        return get_from_below(table, hash, key, out_value);
    }
    table->stats.hits++;
    if (row == NULL) {
        return Q_ENOTFOUND;
    }
    row->is_used = true;
    if (!table_has_value(table, row)) {
        return Q_ENOTFOUND;
    }
    table->has_read_large |= row->value_size >= LARGE_SIZE;
    *out_value = row->pin_count < ROW_PINS_MAX ? pin(row) : copy_of(table, row_value(row));
    return Q_OK;
}

uint64_t table_below_version(struct engine *engine)
{
    return atomic_load(&table_of(engine)->below_version);
}

/* A write leaves a row or a deleted range in the table until its flush has changed the version. So
 * with the same version and neither of those, the engine below still has the newest value. */
void table_offer(struct engine *engine, struct table_offer row)
{
    struct table *table = table_of(engine);
    const uint64_t hash = row_cache_hash(&table->cache, row.key);
    const bool is_current = row.version == table_below_version(engine) &&
                            row_cache_find(&table->cache, hash, row.key)->row == NULL &&
                            !table_hides(table, row.key, NULL) && !table_is_vacant(table, row.key);
    if (is_current && row.value.size <= table_share(table)) {
        count_found_below(table);
        (void)remember(table, hash, row.key, ROW_CACHED, row.value);
    }
}

Q_FLATTEN void table_prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    const struct table *table = table_of(engine);
    Q_CHECK(count <= ENGINE_PREFETCH_MAX);
    uint64_t hashes[ENGINE_PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        hashes[i] = row_cache_hash(&table->cache, keys[i]);
    }
    for (uint32_t missing = row_cache_prefetch(&table->cache, hashes, count); missing != 0;
         missing &= missing - 1) {
        engine_prefetch(table->below, &keys[__builtin_ctz(missing)], 1);
    }
}

int table_get_persisted(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct table *table = table_of(engine);
    int err = table_advance(table, false);
    if (err == Q_OK) {
        err = table->below->ops->get_persisted(table->below, key, out_value);
    }
    if (err == Q_OK) {
        struct engine_value below = *out_value;
        *out_value = copy_of(table, below.bytes);
        engine_value_release(table->below, &below);
    }
    return err;
}

void table_value_release(struct engine_value *value)
{
    if (value->pin != NULL) {
        row_unpin(value->pin);
    }
    *value = (struct engine_value){.pin = NULL};
}

int table_get_at(struct engine *engine,
                 struct engine_snapshot *snapshot,
                 struct bytes key,
                 struct engine_value *out_value)
{
    struct table *table = table_of(engine);
    table->scans.rows++;
    struct engine_value found;
    const int err = table_snapshot_get(snapshot, key, &found);
    if (err != Q_OK) {
        return err;
    }
    *out_value = copy_of(table, found.bytes);
    if (found.pin != NULL) {
        engine_value_release(table->below, &found);
    }
    return Q_OK;
}
