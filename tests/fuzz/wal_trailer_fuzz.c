/* Fuzzes the index in the trailer of a retained segment. Whatever the bytes are, the spans of each
 * stream must be ascending and disjoint afterwards. */
#include "base/check.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wal wal = {.stream_table = heap_alloc(WAL_STREAM_SLOTS * sizeof(uint16_t))};
    const struct bytes halves[] = {bytes_of(data, size / 2),
                                   bytes_of(data + size / 2, size - size / 2)};
    for (size_t half = 0; half < 2; half++) {
        const struct wal_retained segment = {.number = half + 1, .end = 4096};
        const bool is_valid = wal_trailer_apply(&wal, &segment, halves[half]);
        for (size_t slot = 0; slot < wal.stream_count; slot++) {
            const struct wal_stream *stream = &wal.streams[slot];
            for (size_t i = 0; i < stream->span_count; i++) {
                const struct wal_span *span = &stream->spans[i];
                Q_CHECK(is_valid && span->first > 0 && span->first <= span->last);
                Q_CHECK(i == 0 || span->first > span[-1].last);
                Q_CHECK(wal_span_from(&wal, stream->id, span->first) == span);
            }
        }
    }
    wal_index_deinit(&wal);
    return 0;
}
