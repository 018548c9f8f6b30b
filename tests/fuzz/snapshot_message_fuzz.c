/* libFuzzer target: the messages of a snapshot transfer, the rows of a chunk, and the list of
 * parts. What is accepted must be written back as the same bytes. */
#include "base/check.h"
#include "node/raft/snapshot/message.h"
#include "node/raft/snapshot/parts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_rows(const struct snapshot_data *chunk)
{
    struct buf rows = {0};
    if (chunk->rows_size > 0 && snapshot_unpack(chunk->packed, chunk->rows_size, &rows)) {
        struct reader r = reader_of(buf_bytes(&rows));
        struct storage_key key;
        struct storage_key end;
        struct bytes value;
        storage_key_space(&end, chunk->group, SPACE_END);
        while (snapshot_row_read(&r, chunk->group, &key, &value)) {
            Q_CHECK(bytes_compare(storage_key_bytes(&key), storage_key_bytes(&end)) < 0);
        }
    }
    buf_deinit(&rows);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = bytes_of(data, size);
    struct reader readers[] = {reader_of(input), reader_of(input), reader_of(input)};
    struct snapshot_data chunk;
    struct snapshot_reply reply;
    struct snapshot_transfer notice;
    struct snapshot_parts parts;
    struct buf again = {0};
    if (snapshot_data_read(&readers[0], &chunk)) {
        snapshot_data_append(&again, &chunk);
        read_rows(&chunk);
    } else if (snapshot_reply_read(&readers[1], &reply)) {
        snapshot_reply_append(&again, &reply);
    } else if (snapshot_notice_read(&readers[2], &notice)) {
        snapshot_notice_append(&again, &notice);
    } else if (snapshot_parts_read(input, &parts)) {
        snapshot_parts_append(&again, &parts);
        snapshot_parts_clear(&parts);
    }
    Q_CHECK(buf_size(&again) == 0 || bytes_equal(buf_bytes(&again), input));
    buf_deinit(&again);
    return 0;
}
