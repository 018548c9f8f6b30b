/* Fuzz: PEER_HITS. A report that is accepted has exactly one encoding. */
#include "base/check.h"
#include "node/router/key_stats/hit_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    uint64_t sent_ms = 0;
    if (!hit_report_open(&r, &sent_ms)) {
        return 0;
    }
    struct buf back = {0};
    buf_append_uint(&back, sent_ms, 8);
    while (reader_left(&r) > 0) {
        hit_row_write(&back, hit_row_read(&r));
    }
    Q_CHECK(!r.failed && bytes_equal(buf_bytes(&back), bytes_of(data, size)));
    buf_deinit(&back);
    return 0;
}
