#include "node/router/key_stats/sketch.h"

#include "base/hash.h"
#include "base/os/heap.h"

#define SET_SIZE    ((size_t)4)
#define SET_COUNT   ((size_t)64)
#define ENTRY_COUNT (SET_SIZE * SET_COUNT)

struct sketch_entry {
    uint64_t hash; /* Hash of keyspace and key; equal hashes count as one key. */
    uint64_t credit;
    uint64_t count;
    uint64_t earlier_count;
    uint8_t *key; /* Owned. */
    uint32_t key_size;
    keyspace_id keyspace;
};

static void age_sketch(struct key_sketch *sketch, uint64_t now_ms)
{
    if (now_ms < sketch->began_ms + sketch->period_ms) {
        return;
    }
    const uint64_t periods = (now_ms - sketch->began_ms) / sketch->period_ms;
    sketch->began_ms += periods * sketch->period_ms;
    sketch->has_earlier_period = true;
    for (size_t i = 0; sketch->entries != NULL && i < ENTRY_COUNT; i++) {
        struct sketch_entry *entry = &sketch->entries[i];
        entry->earlier_count = periods == 1 ? entry->count : 0;
        entry->count = 0;
        entry->credit = entry->credit < entry->earlier_count ? entry->credit : entry->earlier_count;
    }
}

void key_sketch_deinit(struct key_sketch *sketch)
{
    for (size_t i = 0; sketch->entries != NULL && i < ENTRY_COUNT; i++) {
        heap_free(sketch->entries[i].key);
    }
    heap_free(sketch->entries);
}

/* Frees the entry with the least credit among those with more than their share of the bytes. */
static void drop_long_key(struct key_sketch *sketch)
{
    size_t weakest = 0;
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < ENTRY_COUNT; i++) {
        const struct sketch_entry *entry = &sketch->entries[i];
        if (entry->key_size > SKETCH_KEY_BYTES_MAX / ENTRY_COUNT && entry->credit <= least) {
            weakest = i;
            least = entry->credit;
        }
    }
    sketch->key_bytes -= sketch->entries[weakest].key_size;
    heap_free(sketch->entries[weakest].key);
    sketch->entries[weakest] = (struct sketch_entry){0};
}

void key_sketch_add(struct key_sketch *sketch, const struct ranked_key *key, uint64_t now_ms)
{
    age_sketch(sketch, now_ms);
    if (sketch->entries == NULL) {
        sketch->entries = heap_alloc(ENTRY_COUNT * sizeof *sketch->entries);
    }
    const uint64_t hash = hash_bytes_seeded(key->key, key->keyspace);
    struct sketch_entry *set = &sketch->entries[hash % SET_COUNT * SET_SIZE];
    struct sketch_entry *weakest = set;
    for (struct sketch_entry *entry = set; entry < set + SET_SIZE; entry++) {
        if (entry->hash == hash) {
            entry->credit += key->amount;
            entry->count += key->amount;
            return;
        }
        weakest = entry->credit < weakest->credit ? entry : weakest;
    }
    if (weakest->credit >= key->amount) {
        weakest->credit -= key->amount;
        return;
    }
    sketch->key_bytes = sketch->key_bytes - weakest->key_size + key->key.size;
    uint8_t *copy = heap_realloc(weakest->key, key->key.size + 1);
    if (key->key.size > 0) {
        memcpy(copy, key->key.data, key->key.size);
    }
    *weakest = (struct sketch_entry){.hash = hash,
                                     .credit = key->amount - weakest->credit,
                                     .count = key->amount,
                                     .key = copy,
                                     .key_size = (uint32_t)key->key.size,
                                     .keyspace = key->keyspace};
    while (sketch->key_bytes > SKETCH_KEY_BYTES_MAX) {
        drop_long_key(sketch);
    }
}

void key_sketch_rank(struct key_sketch *sketch,
                     uint64_t least,
                     uint64_t now_ms,
                     struct key_ranking *out)
{
    age_sketch(sketch, now_ms);
    out->count = 0;
    out->window_ms =
        now_ms - sketch->began_ms + (sketch->has_earlier_period ? sketch->period_ms : 0);
    for (size_t i = 0; sketch->entries != NULL && i < ENTRY_COUNT; i++) {
        const struct sketch_entry *entry = &sketch->entries[i];
        const struct ranked_key key = {.keyspace = entry->keyspace,
                                       .key = bytes_of(entry->key, entry->key_size),
                                       .amount = entry->count + entry->earlier_count};
        if (key.amount >= least) {
            key_ranking_insert(out, &key);
        }
    }
}

void key_ranking_insert(struct key_ranking *ranking, const struct ranked_key *key)
{
    if (ranking->count == TOP_KEYS_MAX && ranking->keys[TOP_KEYS_MAX - 1].amount >= key->amount) {
        return;
    }
    ranking->count += ranking->count < TOP_KEYS_MAX;
    size_t at = ranking->count - 1;
    for (; at > 0 && ranking->keys[at - 1].amount < key->amount; at--) {
        ranking->keys[at] = ranking->keys[at - 1];
    }
    ranking->keys[at] = *key;
}
