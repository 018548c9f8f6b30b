/* base/backup/record: what is written is read, in pieces of any size, and nothing else is. */
#include "base/backup/record.h"
#include "base/err.h"
#include "base/os/buf.h"
#include "harness/test.h"

static void add_head(struct buf *out, const struct record *record)
{
    struct writer w = writer_of(buf_reserve(out, RECORD_HEAD_SIZE_MAX), RECORD_HEAD_SIZE_MAX);
    record_write_head(&w, record);
    REQUIRE(!w.failed);
    buf_added(out, writer_size(&w));
}

static void add_value(struct buf *out, const char *text)
{
    buf_append_uint(out, strlen(text), 4);
    buf_append_text(out, text);
}

static void add_string(struct buf *out, const char *key, const char *value, uint64_t expires_ms)
{
    const struct record record = {
        .kind = RECORD_STRING, .key = bytes_of_text(key), .expires_ms = expires_ms};
    add_head(out, &record);
    add_value(out, value);
}

static void add_list(struct buf *out, const char *key, const char *const *elements, size_t count)
{
    const struct record record = {.kind = RECORD_LIST, .key = bytes_of_text(key), .count = count};
    add_head(out, &record);
    for (size_t i = 0; i < count; i++) {
        add_value(out, elements[i]);
    }
}

/* Reads one record that has to be there, and drops it. */
static struct record next(struct record_reader *reader, struct buf *in)
{
    struct record record;
    size_t size = 0;
    REQUIRE(record_read(reader, buf_bytes(in), &record, &size) == Q_OK);
    REQUIRE(size <= buf_size(in));
    in->start += size; /* What it borrows stays. */
    return record;
}

TEST(strings_lists_and_sums_are_read_as_they_were_written)
{
    static const char *const elements[] = {"one", "", "three"};
    struct buf bytes = {0};
    struct record_reader reader = {0};
    add_string(&bytes, "k", "value", 77);
    add_list(&bytes, "l", elements, 3);
    const struct record string = next(&reader, &bytes);
    EXPECT(string.kind == RECORD_STRING && string.expires_ms == 77 && string.is_last);
    EXPECT(bytes_equal(string.key, bytes_of_text("k")));
    EXPECT(bytes_equal(string.value, bytes_of_text("value")));
    EXPECT(reader.keys == 1 && reader.digest == string.digest);
    const struct record list = next(&reader, &bytes);
    EXPECT(list.kind == RECORD_LIST && list.count == 3 && !list.is_last);
    for (size_t i = 0; i < 3; i++) {
        const struct record element = next(&reader, &bytes);
        EXPECT(element.kind == RECORD_ELEMENT && element.is_last == (i == 2));
        EXPECT(bytes_equal(element.value, bytes_of_text(elements[i])));
    }
    EXPECT(reader.keys == 2 && reader.elements_left == 0 && buf_size(&bytes) == 0);
    uint8_t sums[RECORD_SLOT_SIZE + RECORD_END_SIZE];
    struct writer w = writer_of(sums, sizeof sums);
    record_write_slot(&w, &(struct record){.slot = 9, .keys = 2, .size = 100, .digest = 5});
    record_write_end(&w, &(struct record){.keys = 3, .digest = 6});
    EXPECT(!w.failed && writer_size(&w) == sizeof sums);
    buf_append(&bytes, bytes_of(sums, sizeof sums));
    const struct record slot = next(&reader, &bytes);
    EXPECT(slot.kind == RECORD_SLOT && slot.slot == 9 && slot.keys == 2 && slot.size == 100);
    const struct record end = next(&reader, &bytes);
    EXPECT(end.kind == RECORD_END && end.keys == 3 && end.digest == 6);
    buf_deinit(&bytes);
}

TEST(a_record_that_is_not_whole_is_asked_for_again)
{
    static const char *const elements[] = {"e"};
    struct buf bytes = {0};
    add_string(&bytes, "key", "value", 0);
    const size_t first = buf_size(&bytes);
    add_list(&bytes, "list", elements, 1);
    for (size_t size = 0; size < buf_size(&bytes); size++) {
        struct record_reader reader = {0};
        struct record record;
        size_t taken = 0;
        size_t at = 0;
        const uint8_t *data = buf_bytes(&bytes).data;
        while (record_read(&reader, bytes_of(data + at, size - at), &record, &taken) == Q_OK) {
            at += taken;
        }
        EXPECT(record_read(&reader, bytes_of(data + at, size - at), &record, &taken) == Q_EAGAIN);
        EXPECT(reader.keys == (size >= first ? 1 : 0));
    }
    buf_deinit(&bytes);
}

TEST(the_sum_does_not_depend_on_the_order_of_keys_and_does_on_everything_else)
{
    struct buf here = {0};
    struct buf there = {0};
    struct record_reader a = {0};
    struct record_reader b = {0};
    add_string(&here, "a", "1", 0);
    add_string(&here, "b", "2", 5);
    add_string(&there, "b", "2", 5);
    add_string(&there, "a", "1", 0);
    (void)next(&a, &here);
    (void)next(&a, &here);
    (void)next(&b, &there);
    (void)next(&b, &there);
    EXPECT(a.digest == b.digest && a.keys == b.keys);
    static const char *const one[] = {"xy"};
    static const char *const two[] = {"x", "y"};
    static const char *const turned[] = {"y", "x"};
    uint64_t digests[7];
    struct buf each = {0};
    for (size_t i = 0; i < 7; i++) {
        struct record_reader reader = {0};
        buf_clear(&each);
        switch (i) {
        case 0: add_string(&each, "k", "xy", 0); break;
        case 1: add_string(&each, "k", "xy", 1); break;
        case 2: add_string(&each, "kx", "y", 0); break;
        case 3: add_list(&each, "k", one, 1); break;
        case 4: add_list(&each, "k", two, 2); break;
        case 5: add_list(&each, "k", turned, 2); break;
        default: add_string(&each, "k", "", 0); break;
        }
        while (buf_size(&each) > 0) {
            (void)next(&reader, &each);
        }
        digests[i] = reader.digest;
        for (size_t j = 0; j < i; j++) {
            EXPECT(digests[i] != digests[j]);
        }
    }
    buf_deinit(&here);
    buf_deinit(&there);
    buf_deinit(&each);
}

/* Judges a record of which only the beginning is there. */
static int judge(const struct record *head, uint64_t value_size)
{
    struct buf bytes = {0};
    struct record_reader reader = {0};
    struct record record;
    size_t size = 0;
    add_head(&bytes, head);
    buf_append_uint(&bytes, value_size, 4);
    const int result = record_read(&reader, buf_bytes(&bytes), &record, &size);
    buf_deinit(&bytes);
    return result;
}

TEST(what_cannot_be_is_refused_before_its_bytes_are_waited_for)
{
    const struct record string = {.kind = RECORD_STRING, .key = bytes_of_text("k")};
    const struct record empty = {.kind = RECORD_LIST, .key = bytes_of_text("k")};
    EXPECT(judge(&string, VALUE_SIZE_MAX) == Q_EAGAIN);
    EXPECT(judge(&string, VALUE_SIZE_MAX + 1) == Q_EPROTO);
    EXPECT(judge(&empty, 0) == Q_EPROTO);
    struct record_reader reader = {0};
    struct record record;
    size_t size = 0;
    static const uint8_t unknown[] = {'Y'};
    static const uint8_t long_key[] = {'S', 0, 0, 0, 0, 0, 0, 0, 0, 0x01, 0x40};
    static const uint8_t longest_key[] = {'S', 0, 0, 0, 0, 0, 0, 0, 0, 0x00, 0x40};
    EXPECT(record_read(&reader, bytes_of(unknown, 1), &record, &size) == Q_EPROTO);
    EXPECT(record_read(&reader, bytes_of(long_key, 11), &record, &size) == Q_EPROTO);
    EXPECT(record_read(&reader, bytes_of(longest_key, 11), &record, &size) == Q_EAGAIN);
}
