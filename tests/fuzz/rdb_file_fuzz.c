/* libFuzzer target: RDB files. Nothing may be read out of bounds, and a file ends where the reader
 * says. A checksum of 0 is not checked, so the fuzzer reaches that end. */
#include "base/check.h"
#include "base/err.h"
#include "harness/rdb_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0};
    uint64_t end = 0;
    uint64_t again = 0;
    if (size > 0 && rdb_file_print(bytes_of(data, size), &text, &end) == Q_OK) {
        buf_clear(&text);
        Q_CHECK(end <= size && rdb_file_print(bytes_of(data, end), &text, &again) == Q_OK);
        buf_clear(&text);
        Q_CHECK(again == end && rdb_file_print(bytes_of(data, end - 1), &text, &again) != Q_OK);
    }
    buf_deinit(&text);
    return 0;
}
