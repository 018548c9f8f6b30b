/* Fuzz: the rows of a health report. Whatever is read is written as the bytes it came from. */
#include "base/check.h"
#include "base/os/heap.h"
#include "node/control/health/health_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t count = size / HEALTH_ROW_SIZE;
    struct replica_health *rows = heap_alloc((count + 1) * sizeof *rows);
    const bool is_valid = health_rows_read(bytes_of(data, size), rows);
    for (size_t i = 0; is_valid && i < count; i++) {
        uint8_t again[HEALTH_ROW_SIZE];
        struct writer w = writer_of(again, sizeof again);
        health_row_write(&w, &rows[i]);
        Q_CHECK(!w.failed && memcmp(again, data + i * sizeof again, sizeof again) == 0);
        Q_CHECK(rows[i].state > REPLICA_CURRENT && rows[i].state < REPLICA_UNREPORTED);
    }
    heap_free(rows);
    return 0;
}
