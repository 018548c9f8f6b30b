#include "db/eviction/heat_table.h"

#include "base/check.h"
#include "base/os/heap_array.h"

#define SEGMENT_SIZE (HEAT_SEGMENT_BUCKETS * sizeof(struct heat_bucket))
/* The mean number of keys in a bucket below which the table shrinks. */
#define SPARSE_LOAD 2

_Static_assert(sizeof(struct heat_bucket) == 64, "a bucket is one cache line");

static void add_segment(struct heat_table *table)
{
    ARRAY_RESERVE(table->segments, table->segment_count, table->segment_capacity, 1);
    table->segments[table->segment_count++] = heap_alloc_raw(SEGMENT_SIZE);
}

/* Adds a bucket, which takes about half of the entries of an older one. */
static void split_bucket(struct heat_table *table)
{
    const size_t index = table->bucket_count++;
    if (index == table->segment_count * HEAT_SEGMENT_BUCKETS) {
        add_segment(table);
    }
    table->mask = index > table->mask ? 2 * table->mask + 1 : table->mask;
    struct heat_bucket *from = heat_table_at(table, index & (table->mask >> 1));
    struct heat_bucket *to = heat_table_at(table, index);
    *to = (struct heat_bucket){0};
    for (size_t i = 0; i < HEAT_BUCKET_ENTRIES; i++) {
        if ((from->entries[i].hash & table->mask) == index) {
            to->entries[i] = from->entries[i];
            from->entries[i] = (struct heat_entry){0};
        }
    }
}

/* Returns a free entry, or else the one with the lowest score. */
static struct heat_entry *weakest_entry(struct heat_bucket *bucket, struct heat_clock clock)
{
    for (size_t i = 0; i < HEAT_BUCKET_ENTRIES; i++) {
        if (bucket->entries[i].hash == 0) {
            return &bucket->entries[i];
        }
    }
    struct heat_entry *weakest = NULL;
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < HEAT_BUCKET_ENTRIES; i++) {
        const uint64_t score = heat_score(clock, bucket->entries[i].heat);
        weakest = score < lowest ? &bucket->entries[i] : weakest;
        lowest = min_u64(lowest, score);
    }
    return weakest;
}

static struct heat_entry *insert(struct heat_table *table,
                                 struct heat_clock clock,
                                 struct heat_entry entry,
                                 bool may_fail)
{
    struct heat_entry *slot = weakest_entry(heat_table_bucket(table, entry.hash), clock);
    if (may_fail && heat_score(clock, slot->heat) > heat_score(clock, entry.heat)) {
        return NULL;
    }
    heat_table_set(table, slot, entry.heat);
    *slot = entry;
    return slot;
}

/* Undoes the last split. */
static void merge_bucket(struct heat_table *table, struct heat_clock clock)
{
    const struct heat_bucket last = *heat_table_at(table, --table->bucket_count);
    table->mask = table->bucket_count - 1 <= table->mask >> 1 ? table->mask >> 1 : table->mask;
    for (size_t i = 0; i < HEAT_BUCKET_ENTRIES; i++) {
        table->key_count -= last.entries[i].heat != 0;
        if (last.entries[i].hash != 0) {
            (void)insert(table, clock, last.entries[i], true); /* The table is lossy. */
        }
    }
}

void heat_table_init(struct heat_table *table)
{
    *table = (struct heat_table){0};
    add_segment(table);
    heat_table_clear(table);
}

void heat_table_deinit(struct heat_table *table)
{
    for (size_t i = 0; i < table->segment_count; i++) {
        heap_free(table->segments[i]);
    }
    heap_free(table->segments);
    *table = (struct heat_table){0};
}

void heat_table_clear(struct heat_table *table)
{
    table->bucket_count = 1;
    table->mask = 0;
    table->key_count = 0;
    *heat_table_at(table, 0) = (struct heat_bucket){0};
}

struct heat_entry *heat_table_add(struct heat_table *table,
                                  struct heat_clock clock,
                                  struct heat_entry entry,
                                  bool may_fail)
{
    Q_CHECK(entry.hash != 0);
    const bool has_room = table->bucket_count < table->segment_count * HEAT_SEGMENT_BUCKETS ||
                          heat_table_size(table) + SEGMENT_SIZE <= table->size_max;
    /* The first segment exists anyway, so a small table takes all of it. */
    const size_t load = table->bucket_count < HEAT_SEGMENT_BUCKETS ? 1 : HEAT_BUCKET_LOAD;
    if (has_room && table->key_count >= load * table->bucket_count) {
        split_bucket(table);
    }
    return insert(table, clock, entry, may_fail);
}

bool heat_table_shrink(struct heat_table *table, struct heat_clock clock)
{
    const size_t kept_count = (table->segment_count - 1) * HEAT_SEGMENT_BUCKETS;
    if (kept_count == 0 || (table->key_count >= SPARSE_LOAD * kept_count &&
                            heat_table_size(table) <= table->size_max + table->size_max / 8)) {
        return false;
    }
    while (table->bucket_count > kept_count) {
        merge_bucket(table, clock);
    }
    heap_free(table->segments[--table->segment_count]);
    if (table->segment_count <= table->segment_capacity / 4) {
        table->segment_capacity /= 2;
        ARRAY_RESIZE(table->segments, table->segment_capacity);
    }
    return true;
}

bool heat_table_is_coldest(const struct heat_table *table,
                           struct heat_clock clock,
                           uint32_t hash,
                           uint64_t score)
{
    const struct heat_entry *entries = heat_table_bucket(table, hash)->entries;
    for (size_t i = 0; i < HEAT_BUCKET_ENTRIES; i++) {
        if (entries[i].heat != 0 && entries[i].hash != hash &&
            heat_score(clock, entries[i].heat) < score) {
            return false;
        }
    }
    return true;
}
