/* Fuzz: the payload of FUNCTION RESTORE, and the first line of each library in it. The input gets a
 * sound checksum. Whatever is read can be written and read again. */
#include "base/check.h"
#include "db/reply.h"
#include "db/script/function_payload.h"
#include "db/script/source.h"
#include "wire/rdb/rdb.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf payload = {0};
    struct buf texts = {0};
    struct buf again = {0};
    struct buf error = {0};
    size_t count = 0;
    buf_append(&payload, bytes_of(data, size));
    buf_append_uint(&payload, RDB_VERSION_REDIS_7_0, 2);
    buf_append_uint(&payload, rdb_checksum(0, buf_bytes(&payload)), 8);
    const bool is_read = function_payload_read(buf_bytes(&payload), &texts, &count, &error);
    Q_CHECK(is_read == (buf_size(&error) == 0));
    if (is_read) {
        buf_clear(&payload);
        function_payload_write(buf_bytes(&texts), &payload);
        Q_CHECK(function_payload_read(buf_bytes(&payload), &again, &count, &error));
        Q_CHECK(bytes_equal(buf_bytes(&again), buf_bytes(&texts)));
    }
    struct reply_item text;
    for (struct reader r = reader_of(buf_bytes(&texts)); reply_read(&r, &text);) {
        struct library_source source;
        Q_CHECK(!library_source_read(text.bytes, &source, &error) ||
                script_name_is_valid(source.name));
    }
    buf_deinit(&payload);
    buf_deinit(&texts);
    buf_deinit(&again);
    buf_deinit(&error);
    return 0;
}
