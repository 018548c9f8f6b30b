/* Fuzz: the messages of transactions across shards. What decodes is encoded to the same bytes. */
#include "base/check.h"
#include "base/varint.h"
#include "db/collection/page_export.h"
#include "db/cross_shard/messages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes in = bytes_of(data, size);
    struct buf out = {0};
    struct reader r = reader_of(in);
    const struct lock_head head = lock_head_read(&r);
    if (reader_is_done(&r)) {
        lock_head_write(&out, &head);
        Q_CHECK(bytes_equal(buf_bytes(&out), in));
    }
    struct write_set set;
    if (write_set_read(in, &set)) {
        buf_clear(&out);
        for (r = reader_of(set.changes); reader_left(&r) > 0;) {
            if (set.flags == WRITES_COMMANDS) {
                const struct bytes command = command_list_next(&r);
                uint8_t length[VARINT_SIZE_MAX];
                buf_append(&out,
                           bytes_of(length, (size_t)(varint_put(length, command.size) - length)));
                buf_append(&out, command);
            } else {
                const struct key_change change = key_change_read(&r);
                key_change_write(&out, &change);
            }
        }
        Q_CHECK(bytes_equal(buf_bytes(&out), set.changes));
    }
    r = reader_of(in);
    const struct page_path path = page_path_read(&r);
    if (reader_is_done(&r)) {
        buf_clear(&out);
        page_path_write(&out, &path);
        Q_CHECK(bytes_equal(buf_bytes(&out), in));
    }
    (void)page_list_is_sound(in);
    (void)key_list_is_sound(in);
    buf_deinit(&out);
    return 0;
}
