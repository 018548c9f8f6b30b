/* The RDB codec: payloads that real servers wrote, and seeded round trips. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/rdb_text.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "wire/rdb/write.h"

#define NUMBERS   "a;7;-100;4000;-30000;8000000;-2000000000;9000000000000000000;"
#define ENTRIES   "entry 1-1 f 1 ;entry 5-0 g 3 h 4 ;last 5-0 "
#define STREAM    ENTRIES "deleted 1-2 2 of 3;g at 1-1 "
#define ITEMS_MAX 40

/* Each file holds what DUMP returned on that server. A '*' stands for digits: a time. */
static const char *const samples[][2] = {
    {"redis6_list", NUMBERS},
    {"redis6_zset", "a 1.5;7 2;b inf;"},
    {"redis6_hash", "a 1 0;b x 0;"},
    {"redis6_stream", ENTRIES "deleted 0-0 2 of 2;g at 1-1 -1;pending 1-1 * 1;c *;owns 1-1 ;"},
    {"redis7_integer", "-30000;"},
    {"redis7_lzf", "abababababababababababababababababababab;"},
    {"redis7_list", NUMBERS},
    {"redis7_intset", "-70000;1;"},
    {"redis7_zset", "a 1.5;7 2;b inf;"},
    {"redis7_hash", "a 1 0;b x 0;"},
    {"redis7_stream", STREAM "-1;pending 1-1 * 1;c *;owns 1-1 ;"},
    {"redis8_set", "a;7;"},
    {"redis8_expiring_listpack", "a 1 4000000000123;b x 0;"},
    {"redis8_expiring_hash", "a 1 4000000000123;"},
    {"redis8_stream", STREAM "-1;pending 1-1 0 1;c *; 0;owns 1-1 ;"},
    {"redis8_producers", "entry *-0 f v ;last *-0 deleted 0-0 1 of 1;"},
    {"valkey9_expiring_hash", "a 1 4000000000123;b x 0;"},
    {"valkey9_stream", STREAM "-1;pending 1-1 * 1;c *;owns 1-1 ;"},
};

#define SAMPLE_COUNT (sizeof samples / sizeof samples[0])

static struct bytes load_sample(size_t index, uint8_t room[1024])
{
    char path[512];
    (void)snprintf(path, sizeof path, TEST_SOURCE_DIR "/fuzz/corpus/rdb/%s", samples[index][0]);
    FILE *file = fopen(path, "rb");
    REQUIRE(file != NULL);
    const size_t size = fread(room, 1, 1024, file);
    REQUIRE(fclose(file) == 0);
    return bytes_of(room, size);
}

static int print_payload(struct bytes payload, size_t cut, struct buf *out)
{
    uint8_t type = 0;
    uint32_t version = 0;
    struct bytes value = {0};
    REQUIRE(rdb_open_payload(payload, &type, &version, &value));
    buf_clear(out);
    return rdb_value_print(type, version, bytes_of(value.data, value.size - cut), out);
}

static bool matches(struct bytes text, const char *pattern)
{
    size_t at = 0;
    for (; *pattern != '\0'; pattern++) {
        while (*pattern == '*' && at < text.size && text.data[at] >= '0' && text.data[at] <= '9') {
            at++;
        }
        if (*pattern != '*' && (at == text.size || text.data[at++] != (uint8_t)*pattern)) {
            return false;
        }
    }
    return at == text.size;
}

TEST(the_checksum_is_that_of_redis)
{
    EXPECT(rdb_checksum(0, bytes_of_text("123456789")) == UINT64_C(0xe9c6d914c4b8d9ca));
}

TEST(payloads_of_redis_and_valkey_are_read)
{
    struct buf text = {0};
    for (size_t i = 0; i < SAMPLE_COUNT; i++) {
        uint8_t room[1024];
        const int err = print_payload(load_sample(i, room), 0, &text);
        print_message("# %s: %.*s\n", samples[i][0], (int)buf_size(&text),
                      (const char *)buf_bytes(&text).data);
        EXPECT(err == Q_OK && matches(buf_bytes(&text), samples[i][1]));
    }
    buf_deinit(&text);
}

TEST(a_payload_that_is_cut_short_or_changed_is_refused)
{
    struct buf text = {0};
    for (size_t i = 0; i < SAMPLE_COUNT; i++) {
        uint8_t room[1024];
        const struct bytes payload = load_sample(i, room);
        for (size_t cut = 1; cut <= payload.size - 11; cut++) {
            EXPECT(print_payload(payload, cut, &text) == Q_EPROTO);
        }
        for (size_t bit = 0; bit < 8 * payload.size; bit++) {
            uint8_t type = 0;
            uint32_t version = 0;
            struct bytes value;
            room[bit / 8] ^= (uint8_t)(1U << bit % 8);
            EXPECT(!rdb_open_payload(payload, &type, &version, &value));
            /* With a matching checksum it may be another value, but must stay in bounds. */
            (void)rdb_value_print(room[0], room[payload.size - 10],
                                  bytes_of(room + 1, payload.size - 11), &text);
            room[bit / 8] ^= (uint8_t)(1U << bit % 8);
            buf_clear(&text);
        }
    }
    buf_deinit(&text);
}

TEST(unknown_types_and_impossible_sizes_are_refused)
{
    struct buf text = {0};
    EXPECT(rdb_kind_of(7, 10) == RDB_UNSUPPORTED && rdb_kind_of(28, 14) == RDB_UNSUPPORTED);
    EXPECT(rdb_kind_of(24, 12) == RDB_HASH && rdb_kind_of(24, 80) == RDB_UNSUPPORTED);
    EXPECT(rdb_value_print(7, 10, bytes_of_text("x"), &text) == Q_EPROTO);
    EXPECT(rdb_value_print(0, 10, bytes_of_text("\x80\x7f\xff\xff\xff"), &text) == Q_ETOOBIG);
    EXPECT(rdb_value_print(0, 10, bytes_of_text("\xc3\x01\x7f\xffx"), &text) == Q_EPROTO);
    EXPECT(rdb_value_print(1, 10, bytes_of_text("\x81\xff\xff\xff\xff\xff\xff\xff\xff"), &text) ==
           Q_EPROTO);
    EXPECT(buf_size(&text) == 0);
}

/* ---- round trips ---- */

struct trip {
    struct prng prng;
    struct rdb_writer writer;
    struct buf payload;
    struct buf expected;
    uint8_t noise[20000];
    uint8_t numbers[4][20];
    size_t numbers_drawn;
};

static void append(void *out, struct bytes bytes)
{
    buf_append(out, bytes);
}

/* Of any magnitude. */
static uint64_t draw_number(struct trip *trip)
{
    const uint64_t shift = prng_below(&trip->prng, 64);
    return prng_next(&trip->prng) >> shift;
}

static struct rdb_id draw_id(struct trip *trip)
{
    const uint64_t ms = draw_number(trip);
    return (struct rdb_id){ms, draw_number(trip)};
}

/* An integer, or bytes of a size at which an encoding changes. */
static struct bytes draw_string(struct trip *trip)
{
    static const size_t sizes[] = {0, 1, 2, 62, 124, 4094, 16376, 16382};
    if (prng_chance(&trip->prng, 1, 3)) {
        uint8_t *room = trip->numbers[trip->numbers_drawn++ % 4];
        const uint64_t number = draw_number(trip);
        const bool is_negative = prng_chance(&trip->prng, 1, 2);
        return bytes_of(room, bytes_from_int64((int64_t)(is_negative ? ~number : number), room));
    }
    const size_t size = sizes[prng_below(&trip->prng, prng_chance(&trip->prng, 1, 8) ? 8 : 5)];
    return bytes_of(trip->noise, size + prng_below(&trip->prng, 4));
}

static void write_item(struct trip *trip, enum rdb_type type)
{
    const struct bytes name = draw_string(trip);
    struct rdb_item item = {.kind = RDB_ITEM_ELEMENT, .element = name};
    if (type == RDB_TYPE_ZSET) {
        const double score = (double)draw_number(trip) / 7 - 100;
        item = (struct rdb_item){RDB_ITEM_MEMBER, .member = {.name = name, .score = score}};
        rdb_write_member(&trip->writer, name, score);
    } else if (type == RDB_TYPE_EXPIRING_HASH) {
        const uint64_t ms = draw_number(trip) >> 17;
        item = (struct rdb_item){RDB_ITEM_FIELD,
                                 .field = {name, draw_string(trip), ms < 1000 ? 0 : ms}};
        rdb_write_expiring_field(&trip->writer, 1000, &item.field);
    } else {
        rdb_write_string(&trip->writer, name);
    }
    if (type == RDB_TYPE_HASH) {
        item = (struct rdb_item){RDB_ITEM_FIELD, .field = {name, draw_string(trip), 0}};
        rdb_write_string(&trip->writer, item.field.value);
    }
    rdb_item_print(&item, &trip->expected);
}

static void write_node(struct trip *trip, size_t count)
{
    struct buf fields[ITEMS_MAX] = {0};
    struct rdb_entry entries[ITEMS_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 2 * prng_between(&trip->prng, 1, 2); k > 0; k--) {
            const bool is_common = k % 2 == 0 && prng_chance(&trip->prng, 3, 4);
            const struct bytes word = is_common ? bytes_of_text("name") : draw_string(trip);
            buf_append_uint(&fields[i], word.size, 4);
            buf_append(&fields[i], word);
        }
        entries[i] = (struct rdb_entry){draw_id(trip), buf_bytes(&fields[i])};
        rdb_item_print(&(struct rdb_item){RDB_ITEM_ENTRY, .entry = entries[i]}, &trip->expected);
    }
    rdb_write_node(&trip->writer, entries, count);
    for (size_t i = 0; i < count; i++) {
        buf_deinit(&fields[i]);
    }
}

static void write_stream(struct trip *trip, size_t count)
{
    struct rdb_writer *writer = &trip->writer;
    const struct rdb_id id = draw_id(trip);
    const int64_t time = (int64_t)draw_number(trip);
    rdb_write_length(writer, 2);
    write_node(trip, count);
    write_node(trip, 1);
    const struct bytes name = draw_string(trip);
    const struct rdb_item items[] = {
        {RDB_ITEM_STATE, .state = {count + 1, id, {0, 0}, {1, 2}, draw_number(trip)}},
        {RDB_ITEM_GROUP, .group = {name, id, (int64_t)count - 2}},
        {RDB_ITEM_PENDING, .pending = {id, time, count}},
        {RDB_ITEM_CONSUMER, .consumer = {name, time}},
        {RDB_ITEM_OWNED, .owned = id}};
    rdb_write_stream_state(writer, &items[0].state);
    rdb_write_length(writer, 1);
    rdb_write_group(writer, &items[1].group);
    rdb_write_length(writer, 1);
    rdb_write_pending(writer, &items[2].pending);
    rdb_write_length(writer, 1);
    rdb_write_consumer(writer, &items[3].consumer);
    rdb_write_length(writer, 1);
    rdb_write_owned(writer, id);
    for (size_t i = 0; i < sizeof items / sizeof items[0]; i++) {
        rdb_item_print(&items[i], &trip->expected);
    }
}

static void write_value(struct trip *trip, enum rdb_type type)
{
    const size_t count = type == RDB_TYPE_STRING ? 1 : prng_between(&trip->prng, 1, ITEMS_MAX);
    rdb_write_uint(&trip->writer, type, 1);
    if (type == RDB_TYPE_STREAM_2) {
        write_stream(trip, count);
        return;
    }
    if (type == RDB_TYPE_EXPIRING_HASH) {
        rdb_write_expiring_head(&trip->writer, 1000, count);
    } else if (type != RDB_TYPE_STRING) {
        rdb_write_length(&trip->writer, count);
    }
    for (size_t i = 0; i < count; i++) {
        write_item(trip, type);
    }
}

TEST(what_is_written_is_read_back)
{
    static const enum rdb_type types[] = {RDB_TYPE_STRING,  RDB_TYPE_LIST, RDB_TYPE_SET,
                                          RDB_TYPE_ZSET,    RDB_TYPE_HASH, RDB_TYPE_EXPIRING_HASH,
                                          RDB_TYPE_STREAM_2};
    static struct trip trip;
    struct buf text = {0};
    const struct seeds seeds = seeds_of("RDB", seeds_count(700, 70000));
    for (size_t i = 0; i < sizeof trip.noise; i++) {
        trip.noise[i] = (uint8_t)(i * 131 + 255);
    }
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        prng_init(&trip.prng, seed);
        buf_clear(&trip.payload);
        buf_clear(&trip.expected);
        trip.writer = (struct rdb_writer){.write = append, .context = &trip.payload};
        write_value(&trip, types[seed % (sizeof types / sizeof types[0])]);
        rdb_end_payload(&trip.writer, RDB_VERSION_REDIS_7_4);
        EXPECT(print_payload(buf_bytes(&trip.payload), 0, &text) == Q_OK);
        EXPECT(bytes_equal(buf_bytes(&text), buf_bytes(&trip.expected)));
    }
    buf_deinit(&text);
    buf_deinit(&trip.payload);
    buf_deinit(&trip.expected);
}
