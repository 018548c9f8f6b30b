/* RDB files: those that real servers saved, damaged ones, and seeded round trips. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/rdb_text.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "wire/rdb/file.h"
#include "wire/rdb/write.h"

#include <inttypes.h>

#define FILE_SIZE_MAX 2048

/* Each server saved the same keys. The cluster node has only database 0. */
static const char *const samples[] = {"redis6", "redis7", "redis8", "redis8_cluster", "valkey9"};

#define SAMPLE_COUNT (sizeof samples / sizeof samples[0])

static struct bytes load_sample(size_t index, uint8_t room[FILE_SIZE_MAX])
{
    char path[512];
    (void)snprintf(path, sizeof path, TEST_SOURCE_DIR "/fuzz/corpus/rdb_file/%s", samples[index]);
    FILE *file = fopen(path, "rb");
    REQUIRE(file != NULL);
    const size_t size = fread(room, 1, FILE_SIZE_MAX, file);
    REQUIRE(fclose(file) == 0 && size + 8 < FILE_SIZE_MAX);
    return bytes_of(room, size);
}

static bool has_text(const struct buf *text, const char *part)
{
    return memmem(buf_bytes(text).data, buf_size(text), part, strlen(part)) != NULL;
}

TEST(files_of_redis_and_valkey_are_read_to_their_last_byte)
{
    for (size_t i = 0; i < SAMPLE_COUNT; i++) {
        uint8_t room[FILE_SIZE_MAX] = {0};
        struct buf text = {0};
        uint64_t size = 0;
        const struct bytes file = load_sample(i, room);
        EXPECT(rdb_file_print(bytes_of(room, file.size + 8), &text, &size) == Q_OK);
        EXPECT(size == file.size && has_text(&text, "aux 0 0 redis-bits 64 \n"));
        EXPECT(has_text(&text, "key 0 4000000000123 string  value;\n"));
        EXPECT(has_text(&text, "key 0 0 list  a;7;\n") && has_text(&text, "entry 1-1 f v ;"));
        EXPECT(has_text(&text, "key 5 0 hash  f v 0;\n") == (i != 3));
        EXPECT(has_text(&text, "function 0 0  #!lua name=library") == (i != 0));
        buf_deinit(&text);
    }
}

TEST(a_file_that_is_truncated_or_has_a_flipped_bit_is_refused)
{
    struct buf text = {0};
    for (size_t i = 0; i < SAMPLE_COUNT; i++) {
        uint8_t room[FILE_SIZE_MAX];
        uint64_t size = 0;
        const struct bytes file = load_sample(i, room);
        for (size_t kept = 0; kept < file.size; kept++) {
            EXPECT(rdb_file_print(bytes_of(room, kept), &text, &size) == Q_EPROTO && size <= kept);
            buf_clear(&text);
        }
        for (size_t bit = 0; bit < 8 * file.size; bit++) {
            room[bit / 8] ^= (uint8_t)(1U << bit % 8);
            /* A changed version may be one without checksums: then the file seems to end early. */
            EXPECT(rdb_file_print(file, &text, &size) != Q_OK || size < file.size);
            room[bit / 8] ^= (uint8_t)(1U << bit % 8);
            buf_clear(&text);
        }
    }
    buf_deinit(&text);
}

/* ---- round trips ---- */

struct trip {
    struct prng prng;
    struct rdb_writer writer;
    struct buf expected;
    uint64_t database;
};

static void append(void *out, struct bytes bytes)
{
    buf_append(out, bytes);
}

static uint64_t draw_number(struct trip *trip)
{
    const uint64_t shift = prng_between(&trip->prng, 1, 63);
    return prng_next(&trip->prng) >> shift;
}

/* An unsigned integer, a double and a string, each after its opcode, and the end. */
static void write_module_values(struct trip *trip)
{
    static const uint8_t zeros[9000];
    rdb_write_length(&trip->writer, 2);
    rdb_write_length(&trip->writer, draw_number(trip));
    rdb_write_length(&trip->writer, 4);
    rdb_write_uint(&trip->writer, draw_number(trip), 8);
    rdb_write_length(&trip->writer, 5);
    rdb_write_string(&trip->writer, bytes_of(zeros, prng_below(&trip->prng, sizeof zeros)));
    rdb_write_length(&trip->writer, 0);
}

/* Returns the expiry time that they give the key. */
static uint64_t write_properties(struct trip *trip)
{
    struct rdb_writer *writer = &trip->writer;
    uint64_t expires_ms = 0;
    if (prng_chance(&trip->prng, 1, 4)) {
        trip->database = draw_number(trip);
        rdb_write_uint(writer, RDB_OPCODE_DATABASE, 1);
        rdb_write_length(writer, trip->database);
    }
    if (prng_chance(&trip->prng, 1, 2)) {
        const bool has_seconds = prng_chance(&trip->prng, 1, 2);
        const uint64_t time =
            has_seconds ? prng_between(&trip->prng, 1, INT32_MAX) : draw_number(trip) | 1;
        expires_ms = has_seconds ? 1000 * time : time;
        rdb_write_uint(writer, has_seconds ? RDB_OPCODE_EXPIRY_SECONDS : RDB_OPCODE_EXPIRY_MS, 1);
        rdb_write_uint(writer, time, has_seconds ? 4 : 8);
    }
    if (prng_chance(&trip->prng, 1, 4)) {
        rdb_write_uint(writer, RDB_OPCODE_IDLE, 1);
        rdb_write_length(writer, draw_number(trip));
        rdb_write_uint(writer, RDB_OPCODE_FREQUENCY, 1);
        rdb_write_uint(writer, draw_number(trip), 1);
    }
    if (writer->version < RDB_VERSION_VALKEY_9 && prng_chance(&trip->prng, 1, 4)) {
        rdb_write_uint(writer, RDB_OPCODE_KEY_META, 1);
        rdb_write_length(writer, 1);
        rdb_write_uint(writer, draw_number(trip), 4);
        write_module_values(trip);
    }
    return expires_ms;
}

static void write_key(struct trip *trip)
{
    struct rdb_writer *writer = &trip->writer;
    const uint64_t expires_ms = write_properties(trip);
    const bool is_module = prng_chance(&trip->prng, 1, 3);
    const bool is_valkey = writer->version == RDB_VERSION_VALKEY_9;
    const uint8_t hash_type = is_valkey ? RDB_TYPE_EXPIRING_HASH_1 : RDB_TYPE_EXPIRING_HASH;
    rdb_write_uint(writer, is_module ? 7 : hash_type, 1);
    rdb_write_string(writer, bytes_of_text("name"));
    buf_append_format(&trip->expected, "%s%" PRIu64 " %" PRIu64 " name  ",
                      is_module ? "module key ReJSON-RL" : "key ", trip->database, expires_ms);
    if (is_module) {
        rdb_write_length(writer, UINT64_C(0x45e25238df912c03));
        write_module_values(trip);
    } else {
        const struct rdb_item item = {
            RDB_ITEM_FIELD,
            .field = {bytes_of_text("f"), bytes_of_text("v"), draw_number(trip) >> 16}};
        rdb_write_expiring_head(writer, 1, 1);
        rdb_write_expiring_field(writer, 1, &item.field);
        rdb_item_print(&item, &trip->expected);
    }
    buf_append_text(&trip->expected, "\n");
}

TEST(the_records_that_are_written_are_read_back)
{
    const struct seeds seeds = seeds_of("RDB_FILE", seeds_count(300, 30000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct buf file = {0};
        struct buf text = {0};
        struct trip trip = {
            .writer = {.write = append,
                       .context = &file,
                       .version = seed % 2 == 0 ? RDB_VERSION_REDIS_7_4 : RDB_VERSION_VALKEY_9}};
        uint64_t size = 0;
        seeds_announce(seed);
        prng_init(&trip.prng, seed);
        rdb_begin_file(&trip.writer);
        for (uint64_t left = prng_below(&trip.prng, 12); left > 0; left--) {
            write_key(&trip);
        }
        rdb_end_file(&trip.writer);
        buf_append_text(&trip.expected, "end 0 0   \n");
        EXPECT(rdb_file_print(buf_bytes(&file), &text, &size) == Q_OK && size == buf_size(&file));
        EXPECT(bytes_equal(buf_bytes(&text), buf_bytes(&trip.expected)));
        buf_deinit(&file);
        buf_deinit(&text);
        buf_deinit(&trip.expected);
    }
}
