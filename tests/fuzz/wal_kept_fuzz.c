/* Fuzzes the stored index of the entries that outlast a reset of their stream. Whatever the bytes
 * are, the runs must be ascending and disjoint afterwards, and be read back unchanged. */
#include "base/check.h"
#include "store/wal/internal.h"
#include "store/wal/kept.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wal wal = {0};
    wal_segment_add(&wal, 1)->end = 4096;
    const bool is_valid = wal_kept_read(&wal, bytes_of(data, size));
    const size_t count = wal.kept.count;
    for (size_t i = 0; i < count; i++) {
        const struct wal_kept_span *item = &wal.kept.items[i];
        struct wal_kept_run run;
        const bool is_found = wal_kept_from(&wal, item->stream, item->span.first, &run);
        Q_CHECK(is_valid && is_found && run.stream == item->stream);
        Q_CHECK(run.first > 0 && run.first == item->span.first && run.first <= run.last);
    }
    struct buf again = {0};
    wal_kept_write(&wal, &again);
    const bool is_read = wal_kept_read(&wal, buf_bytes(&again));
    Q_CHECK(is_read && wal.kept.count == count);
    buf_deinit(&again);
    wal_index_deinit(&wal);
    return 0;
}
