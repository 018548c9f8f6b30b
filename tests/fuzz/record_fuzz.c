/* Fuzz: records of a cut and of a backup. No input may be read past its end, what is read is
 * written as the bytes it came from, and it does not matter in how many pieces they come. */
#include "base/backup/record.h"
#include "base/check.h"
#include "base/err.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The bytes that a record begins with, but for a value's, have one reading. */
static void check_back(struct bytes in, const struct record *record)
{
    static uint8_t back[RECORD_HEAD_SIZE_MAX + RECORD_SLOT_SIZE];
    struct writer w = writer_of(back, sizeof back);
    switch (record->kind) {
    case RECORD_STRING:
    case RECORD_LIST:
    case RECORD_SET:
    case RECORD_HASH:
    case RECORD_FIELDS:
    case RECORD_COMPOUND:
    case RECORD_ZSET:
    case RECORD_BITMAP:
    case RECORD_STREAM:
    case RECORD_EXPIRING_HASH:
    case RECORD_SIBLINGS: record_write_head(&w, record); break;
    case RECORD_SLOT: record_write_slot(&w, record); break;
    case RECORD_END: record_write_end(&w, record); break;
    case RECORD_ELEMENT: write_u32(&w, (uint32_t)record->value.size); break;
    }
    Q_CHECK(!w.failed && writer_size(&w) <= in.size);
    Q_CHECK(memcmp(back, in.data, writer_size(&w)) == 0);
}

/* Reads all there is, looking at `step` more bytes at a time. */
static struct record_reader read_all(const uint8_t *data, size_t size, size_t step)
{
    struct record_reader reader = {0};
    size_t at = 0;
    size_t seen = 0;
    for (;;) {
        struct record record;
        size_t taken = 0;
        const struct bytes in = bytes_of(data + at, seen - at);
        const int result = record_read(&reader, in, &record, &taken);
        if (result == Q_OK) {
            Q_CHECK(taken > 0 && taken <= in.size);
            check_back(in, &record);
            at += taken;
        } else if (result == Q_EAGAIN && seen < size) {
            seen = size - seen < step ? size : seen + step;
        } else {
            return reader;
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct record_reader whole = read_all(data, size, size > 0 ? size : 1);
    const struct record_reader pieces = read_all(data, size, 3);
    Q_CHECK(whole.keys == pieces.keys && whole.digest == pieces.digest);
    return 0;
}
