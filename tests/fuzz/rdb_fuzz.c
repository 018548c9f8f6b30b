/* libFuzzer target: DUMP payloads, whose checksum is ignored. Nothing may be read out of bounds,
 * and no value is a prefix of another. */
#include "base/check.h"
#include "base/err.h"
#include "harness/rdb_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 12) {
        return 0;
    }
    struct buf text = {0};
    const uint32_t version = data[size - 10];
    if (rdb_value_print(data[0], version, bytes_of(data + 1, size - 11), &text) == Q_OK) {
        buf_clear(&text);
        Q_CHECK(rdb_value_print(data[0], version, bytes_of(data + 1, size - 12), &text) != Q_OK);
    }
    buf_deinit(&text);
    Q_CHECK(rdb_pieces_agree(bytes_of(data + 1, size - 11)));
    return 0;
}
