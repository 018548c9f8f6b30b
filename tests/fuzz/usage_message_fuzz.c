/* Fuzz: PEER_USAGE. A message that is accepted has exactly one encoding. */
#include "base/check.h"
#include "node/raft/eviction/usage_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct buf back = {0};
    keyspace_id keyspace = KEYSPACE_NONE;
    const struct node_usage usage = usage_head_read(&r, &keyspace);
    usage_head_write(&back, keyspace, &usage);
    while (!r.failed && reader_left(&r) > 0) {
        const struct usage_row row = usage_row_read(&r);
        usage_row_write(&back, &row);
    }
    Q_CHECK(r.failed || bytes_equal(buf_bytes(&back), bytes_of(data, size)));
    buf_deinit(&back);
    return 0;
}
