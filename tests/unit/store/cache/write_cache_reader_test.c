/* Other threads read snapshots of a cache over RocksDB while its owner writes and flushes. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "server/threads/flush_thread.h"
#include "store/cache/write_cache.h"

#include <pthread.h>
#include <stdatomic.h>

#define KEYS   3000
#define ROUNDS 30
#define SLICES 3

struct key {
    uint8_t bytes[2];
};

struct reading {
    struct engine *reader;
    struct engine_snapshot *snapshot;
    struct engine_iterator *iterator;
    uint32_t expected[KEYS]; /* 0 = the key is absent. */
    size_t next;
    size_t wrong_count;
    atomic_bool is_done;
};

static struct bytes key_of(size_t number, struct key *room)
{
    *room = (struct key){{(uint8_t)(number >> 8), (uint8_t)number}};
    return bytes_of(room->bytes, sizeof room->bytes);
}

static bool reads_right(struct reading *reading, size_t number)
{
    const struct engine_ops *ops = reading->reader->ops;
    const struct bytes expected = bytes_of(&reading->expected[number], sizeof(uint32_t));
    struct key room;
    struct engine_value value;
    const int err =
        engine_get_at(reading->reader, reading->snapshot, key_of(number, &room), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND && reading->expected[number] == 0;
    }
    const bool is_right = bytes_equal(value.bytes, expected);
    engine_value_release(reading->reader, &value);
    return is_right && ops->iterator_next(reading->iterator) &&
           bytes_equal(ops->iterator_key(reading->iterator), key_of(number, &room)) &&
           bytes_equal(ops->iterator_value(reading->iterator), expected);
}

/* Each slice has a thread of its own, and takes over the iterator of the last one. */
static void *read_slice(void *argument)
{
    struct reading *reading = argument;
    if (reading->iterator == NULL) {
        reading->iterator = reading->reader->ops->iterator_new(
            reading->reader, reading->snapshot, bytes_of_text(""), bytes_of_text("z"));
    }
    for (size_t i = 0; i < KEYS / SLICES; i++) {
        reading->wrong_count += !reads_right(reading, reading->next++);
    }
    atomic_store(&reading->is_done, true);
    return NULL;
}

static void write_randomly(struct engine *table, uint32_t *values, struct prng *prng)
{
    const size_t number = prng_below(prng, KEYS - 20);
    struct key rooms[2];
    struct engine_operation operation = {.kind = ENGINE_DELETE, .key = key_of(number, &rooms[0])};
    values[number] = 0;
    if (prng_chance(prng, 3, 4)) {
        values[number] = (uint32_t)prng_between(prng, 1, 1000000);
        operation.kind = ENGINE_PUT;
        operation.value = bytes_of(&values[number], sizeof *values);
    } else if (prng_chance(prng, 1, 50)) {
        memset(&values[number], 0, 20 * sizeof *values);
        operation.kind = ENGINE_DELETE_RANGE;
        operation.value = key_of(number + 20, &rooms[1]);
    } else if (prng_chance(prng, 1, 10)) { /* These two sort the active layer. */
        table->ops->snapshot_free(table, table->ops->snapshot_new(table));
    } else if (prng_chance(prng, 1, 10)) {
        (void)write_cache_unflushed_size(table, operation.key, bytes_of_text("z"));
    }
    REQUIRE(table->ops->write(table, &operation, 1) == Q_OK);
}

static void read_beside_writes(struct engine *table,
                               struct engine *reader,
                               uint32_t *values,
                               struct prng *prng)
{
    struct reading reading = {.reader = reader, .snapshot = reader->ops->snapshot_new(reader)};
    memcpy(reading.expected, values, sizeof reading.expected);
    if (prng_chance(prng, 1, 2)) { /* Seals the active layer, which can then be released. */
        REQUIRE(table->ops->flush(table, false) == Q_OK);
    }
    for (int slice = 0; slice < SLICES; slice++) {
        pthread_t thread;
        atomic_store(&reading.is_done, false);
        engine_snapshot_lend(reader, reading.snapshot, true);
        REQUIRE(pthread_create(&thread, NULL, read_slice, &reading) == 0);
        for (int i = 0; i < 100 || (i < 2000 && !atomic_load(&reading.is_done)); i++) {
            write_randomly(table, values, prng);
        }
        REQUIRE(pthread_join(thread, NULL) == 0);
        engine_snapshot_lend(reader, reading.snapshot, false);
    }
    REQUIRE(reading.wrong_count == 0 && !reader->ops->iterator_next(reading.iterator));
    reader->ops->iterator_free(reading.iterator);
    reader->ops->snapshot_free(reader, reading.snapshot);
}

TEST(a_reader_sees_exactly_its_snapshot_whatever_the_owner_does_meanwhile)
{
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    struct engine *rocks = NULL;
    char error[512];
    REQUIRE(rocks_open(directory.path, &rocks, error, sizeof error) == Q_OK);
    struct flush_thread thread;
    const struct write_cache_options options = {
        .memory_max = (size_t)384 * 1024, .gap_rows_min = 1, .flusher = flush_thread_init(&thread)};
    struct engine *table = write_cache_new(rocks, &options);
    struct engine *reader = engine_reader_new(table);
    uint32_t values[KEYS] = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < ROUNDS; i++) {
        read_beside_writes(table, reader, values, &prng);
    }
    REQUIRE(table->ops->flush(table, true) == Q_OK);
    EXPECT(write_cache_stats(table).flushes > 1 && write_cache_stats(table).seeks >= ROUNDS);
    engine_reader_free(table, reader);
    table->ops->close(table);
    rocks->ops->close(rocks);
    temporary_directory_remove(&directory);
}
