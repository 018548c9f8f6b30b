/* base/backup/record_parts and cli/backup/format/part_reader: parts that are written as a record
 * are read back.
 */
#include "base/backup/record_parts.h"
#include "base/err.h"
#include "base/prng.h"
#include "cli/backup/format/part_reader.h"
#include "harness/test.h"

#define PARTS_MAX 9
#define SIZE      1024

struct value {
    struct record_part parts[PARTS_MAX];
    size_t count;
    struct record_shape shape;
};

static struct bytes draw_bytes(struct prng *prng)
{
    /* Also what looks like a descriptor. */
    static const uint8_t pool[] = {'S', 0, 0, 0, 0, 0, 0, 0, 0, 'H', 0xff, 'M'};
    return bytes_of(pool, prng_below(prng, sizeof pool + 1));
}

static struct value draw_value(struct prng *prng)
{
    static const enum record_kind kinds[] = {RECORD_STRING, RECORD_HASH, RECORD_SET};
    struct value value = {0};
    for (size_t i = 0; i < 3; i++) {
        for (uint64_t left = prng_below(prng, 4); left > 0; left--) {
            struct record_part *part = &value.parts[value.count++];
            *part = (struct record_part){.kind = kinds[i], .value = draw_bytes(prng)};
            part->name = kinds[i] == RECORD_HASH ? draw_bytes(prng) : bytes_of(NULL, 0);
            part->expires_ms = kinds[i] == RECORD_STRING ? prng_below(prng, 3) * 1000 : 0;
            record_shape_add(&value.shape, part);
        }
    }
    return value;
}

static void write_record(const struct value *value, const struct record *head, struct writer *w)
{
    record_write_head(w, head);
    for (size_t i = 0; i < value->count; i++) {
        uint8_t descriptor[RECORD_DESCRIPTOR_SIZE];
        struct bytes elements[RECORD_PART_ELEMENTS_MAX];
        const size_t count =
            record_part_elements(&value->shape, head->kind, &value->parts[i], descriptor, elements);
        for (size_t j = 0; j < count; j++) {
            write_sized(w, elements[j]);
        }
    }
    REQUIRE(!w->failed);
}

/* Returns how many parts the record has; they must be the first ones of `value`. */
static size_t expect_parts(struct bytes in, const struct value *value, bool has_all_times)
{
    struct record_reader records = {0};
    struct part_reader reader = {0};
    size_t count = 0;
    while (in.size > 0) {
        struct record record;
        struct record_part part;
        size_t size = 0;
        REQUIRE(record_read(&records, in, &record, &size) == Q_OK);
        in = bytes_of(in.data + size, in.size - size);
        if (part_reader_take(&reader, &record, &part)) {
            const struct record_part *wanted = &value->parts[count++];
            REQUIRE(part.kind == wanted->kind && bytes_equal(part.value, wanted->value));
            REQUIRE(bytes_equal(part.name, wanted->name));
            REQUIRE(part.expires_ms == (has_all_times || record.is_last ? wanted->expires_ms : 0));
        }
    }
    part_reader_deinit(&reader);
    REQUIRE(records.keys == 1);
    return count;
}

/* How many parts, from the first on, a record of that format holds. */
static size_t kept_count(const struct value *value, unsigned format)
{
    const struct record_shape *shape = &value->shape;
    if (format == RECORD_FORMAT_2 && shape->strings == shape->expiring_strings) {
        return value->count;
    }
    if (shape->strings > 0) {
        return shape->strings;
    }
    return shape->fields > 0 ? shape->fields : shape->members;
}

TEST(format_2_keeps_every_part_that_can_be_read_and_format_1_the_visible_ones)
{
    size_t compounds = 0;
    for (uint64_t seed = 0; seed < 2000; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const struct value value = draw_value(&prng);
        const unsigned format = seed % 2 == 0 ? RECORD_FORMAT_1 : RECORD_FORMAT_2;
        struct record head = {.key = bytes_of_text("key")};
        EXPECT(record_shape_describe(&value.shape, format, &head) == (value.count > 0));
        if (value.count == 0) {
            continue;
        }
        uint8_t memory[SIZE];
        struct writer w = writer_of(memory, sizeof memory);
        write_record(&value, &head, &w);
        EXPECT(expect_parts(bytes_of(memory, writer_size(&w)), &value, format == RECORD_FORMAT_2) ==
               kept_count(&value, format));
        EXPECT(head.kind != RECORD_COMPOUND || format == RECORD_FORMAT_2);
        compounds += head.kind == RECORD_COMPOUND;
    }
    EXPECT(compounds > 100);
}

/* Of the first element of a compound record with `count` elements. */
static int read_descriptor(uint8_t kind, uint64_t expires_ms, size_t size, uint64_t count)
{
    uint8_t memory[SIZE] = {0};
    struct writer w = writer_of(memory, sizeof memory);
    record_write_head(&w, &(struct record){.kind = RECORD_COMPOUND, .count = count});
    const size_t head_size = writer_size(&w);
    write_u32(&w, (uint32_t)size);
    write_u8(&w, kind);
    write_u64(&w, expires_ms);
    struct record_reader reader = {0};
    struct record record;
    size_t taken = 0;
    REQUIRE(record_read(&reader, bytes_of(memory, head_size), &record, &taken) == Q_OK);
    return record_read(&reader, bytes_of(memory + taken, SIZE - taken), &record, &taken);
}

TEST(a_malformed_compound_record_is_refused)
{
    EXPECT(read_descriptor('S', 5, RECORD_DESCRIPTOR_SIZE, 2) == Q_OK);
    EXPECT(read_descriptor('H', 0, RECORD_DESCRIPTOR_SIZE, 3) == Q_OK);
    EXPECT(read_descriptor('S', 5, RECORD_DESCRIPTOR_SIZE, 1) == Q_EPROTO);
    EXPECT(read_descriptor('H', 0, RECORD_DESCRIPTOR_SIZE, 2) == Q_EPROTO);
    EXPECT(read_descriptor('M', 5, RECORD_DESCRIPTOR_SIZE, 2) == Q_EPROTO);
    EXPECT(read_descriptor('L', 0, RECORD_DESCRIPTOR_SIZE, 2) == Q_EPROTO);
    EXPECT(read_descriptor('S', 0, RECORD_DESCRIPTOR_SIZE - 1, 2) == Q_EPROTO);
    EXPECT(read_descriptor('S', 0, RECORD_DESCRIPTOR_SIZE + 1, 2) == Q_EPROTO);
}
