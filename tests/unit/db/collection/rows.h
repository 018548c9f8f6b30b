/* Looks at the rows of a bench's shard. */
#ifndef Q_TESTS_UNIT_DB_COLLECTION_ROWS_H
#define Q_TESTS_UNIT_DB_COLLECTION_ROWS_H

#include "db/collection/rows.h"
#include "unit/db/bench.h"

static inline size_t rows_of_space(struct bench *bench, enum space space)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, bench->machine.group, space);
    storage_key_space(&to, bench->machine.group, space + 1);
    const struct engine_ops *ops = bench->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(bench->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    size_t count = 0;
    while (ops->iterator_next(iterator)) {
        count++;
    }
    ops->iterator_free(iterator);
    return count;
}

/* Applies OP_MAINTAIN until there is no work left; returns how often. */
static inline size_t maintain_fully(struct bench *bench)
{
    size_t entries = 0;
    while (machine_needs_maintenance(&bench->machine)) {
        REQUIRE(++entries < 100000);
        (void)write_one(bench, (struct request){.op = OP_MAINTAIN});
    }
    return entries;
}

static inline void open_tree(struct bench *bench, const char *key, struct collection *out)
{
    REQUIRE(collection_open(out, &bench->machine, T(key), VALUE_STRING_TREE, &bench->reply));
}

/* Saves, closes and commits it. Returns the number of rows written or deleted. */
static inline size_t save_tree(struct bench *bench, struct collection *collection)
{
    collection_save(collection);
    REQUIRE(collection_close(collection) == Q_OK);
    const size_t rows = bench->machine.overlay.operation_count;
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    return rows;
}

/* Appends the numbers from 0 on, 8 bytes each, to the first tree of a key. */
static inline void fill_tree(struct bench *bench, const char *key, uint64_t count)
{
    struct collection collection;
    open_tree(bench, key, &collection);
    for (uint64_t i = 0; i < count; i++) {
        tree_insert_at(&collection.trees[0], tree_count(&collection.trees[0]), bytes_of(&i, 8));
    }
    (void)save_tree(bench, &collection);
}

static inline bool holds_numbers(struct bench *bench, const char *key, uint64_t count)
{
    struct collection collection;
    open_tree(bench, key, &collection);
    struct tree_entry entry;
    uint64_t i = 0;
    while (tree_at(&collection.trees[0], i, &entry) && bytes_equal(entry.value, bytes_of(&i, 8))) {
        i++;
    }
    const bool is_whole = i == count && tree_count(&collection.trees[0]) == count;
    return collection_close(&collection) == Q_OK && is_whole;
}

#endif
