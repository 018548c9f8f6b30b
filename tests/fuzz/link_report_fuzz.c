/* Fuzz: the faults that a node reports of its links. Whatever is read names each member once, and
 * is written as the bytes it came from. */
#include "base/check.h"
#include "node/control/health/link_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct link_report report;
    link_report_read(&r, &report);
    if (r.failed) {
        return 0;
    }
    for (size_t i = 0; i < report.count; i++) {
        Q_CHECK(link_report_faults(&report, report.rows[i].node) == report.rows[i].faults);
    }
    uint8_t again[LINK_REPORT_SIZE_MAX];
    struct writer w = writer_of(again, sizeof again);
    link_report_write(&w, &report);
    Q_CHECK(!w.failed && writer_size(&w) == size && memcmp(again, data, size) == 0);
    return 0;
}
