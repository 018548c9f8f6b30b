/* SCAN of one shard where keys share what a cursor can say of a place. */
#include "unit/db/bench.h"

#include <stdio.h>

#define KEYS      40
#define CALLS_MAX 1000

/* Found by trying out 1,500,000: their places differ below KEY_PLACE_COARSE_BITS only. */
static const char *const PAIRS[][2] = {{"{t}363868", "{t}417406"},
                                       {"{t}355797", "{t}976972"},
                                       {"{t}63312", "{t}707791"},
                                       {"{t}158633", "{t}417150"}};
#define PAIR_COUNT (sizeof PAIRS / sizeof PAIRS[0])

static void set(struct bench *b, const char *key)
{
    const struct bytes args[] = {T(key), T("v")};
    (void)write_one(b, (struct request){.op = OP_SET, .args = args, .arg_count = 2});
}

static bool is_of_pair(struct bytes key, size_t pair)
{
    return bytes_equal(key, T(PAIRS[pair][0])) || bytes_equal(key, T(PAIRS[pair][1]));
}

/* One call. Both of a pair are in it, or none. Returns the number of keys. */
static size_t scan_once(struct bench *b, int64_t *cursor, int64_t count)
{
    buf_clear(&b->reply);
    const struct request scan = {.op = OP_SCAN, .a = *cursor, .b = count};
    REQUIRE(machine_read(&b->machine, &scan, &b->reply) == Q_OK);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item;
    size_t found = 0;
    size_t of_pair[PAIR_COUNT] = {0};
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY);
    REQUIRE(reply_read(&r, &item) && bytes_to_int64(item.bytes, cursor));
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY);
    for (; reply_read(&r, &item); found++) {
        for (size_t i = 0; i < PAIR_COUNT; i++) {
            of_pair[i] += is_of_pair(item.bytes, i);
        }
    }
    for (size_t i = 0; i < PAIR_COUNT; i++) {
        REQUIRE(of_pair[i] != 1);
    }
    return found;
}

TEST(keys_that_a_cursor_cannot_tell_apart_come_together)
{
    struct bench b;
    bench_open(&b);
    for (size_t i = 0; i < PAIR_COUNT; i++) {
        const uint64_t first = key_place(T(PAIRS[i][0]));
        const uint64_t second = key_place(T(PAIRS[i][1]));
        REQUIRE(first != second);
        REQUIRE(first >> KEY_PLACE_COARSE_BITS == second >> KEY_PLACE_COARSE_BITS);
        set(&b, PAIRS[i][0]);
        set(&b, PAIRS[i][1]);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "{t}key%u", i);
        set(&b, key);
    }
    for (int64_t count = 1; count <= 4; count++) {
        int64_t cursor = 0;
        size_t found = 0;
        int calls = 0;
        do {
            found += scan_once(&b, &cursor, count);
            EXPECT((uint64_t)cursor % ((uint64_t)1 << KEY_PLACE_COARSE_BITS) == 0);
            calls++;
        } while (cursor != 0 && calls < CALLS_MAX);
        EXPECT(cursor == 0 && found == KEYS + 2 * PAIR_COUNT);
    }
    bench_close(&b);
}

/* Keys, values and versions of one call; returns how many keys there were. */
static size_t scan_values(struct bench *b, int64_t *cursor, int64_t count, size_t *out_nils)
{
    const struct request scan = {
        .op = OP_SCAN, .flags = REQUEST_SCAN_VALUES, .a = *cursor, .b = count};
    buf_clear(&b->reply);
    REQUIRE(machine_read(&b->machine, &scan, &b->reply) == Q_OK);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item;
    REQUIRE(reply_read(&r, &item) && reply_read(&r, &item));
    REQUIRE(bytes_to_int64(item.bytes, cursor) && reply_read(&r, &item));
    const int64_t items = item.integer;
    for (int64_t i = 0; i < items; i += 3) {
        REQUIRE(reply_read(&r, &item) && item.kind == REPLY_BULK);
        REQUIRE(reply_read(&r, &item) && (item.kind == REPLY_BULK || item.kind == REPLY_NIL));
        *out_nils += item.kind == REPLY_NIL ? 1 : 0;
        REQUIRE(reply_read(&r, &item) && item.kind == REPLY_INTEGER && item.integer > 0);
    }
    REQUIRE(reader_is_done(&r));
    return (size_t)items / 3;
}

TEST(values_come_with_their_keys_until_there_are_enough_bytes)
{
    struct bench b;
    bench_open(&b);
    const size_t size = SCAN_BYTES / 4;
    uint8_t *large = heap_alloc(size);
    for (unsigned i = 0; i < 12; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key%u", i);
        (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T(key), bytes_of(large, size))});
    }
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("list"), T("a"))});
    int64_t cursor = 0;
    size_t nils = 0;
    size_t found = 0;
    size_t calls = 0;
    do {
        const size_t count = scan_values(&b, &cursor, 1000, &nils);
        EXPECT(count <= 5);
        found += count;
        calls++;
    } while (cursor != 0 && calls < CALLS_MAX);
    EXPECT(found == 13 && nils == 1 && calls >= 3);
    heap_free(large);
    bench_close(&b);
}

/* A shard of large values that match nothing must not be walked through in one go. */
TEST(a_call_ends_when_it_has_met_enough_bytes)
{
    struct bench b;
    bench_open(&b);
    const size_t size = SCAN_MET_BYTES / 8;
    uint8_t *large = heap_alloc(size);
    for (unsigned i = 0; i < 12; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "key%u", i);
        (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T(key), bytes_of(large, size))});
    }
    int64_t cursor = 0;
    EXPECT(scan_once(&b, &cursor, 1000) == 8 && cursor != 0);
    EXPECT(scan_once(&b, &cursor, 1000) == 4 && cursor == 0);
    heap_free(large);
    bench_close(&b);
}
