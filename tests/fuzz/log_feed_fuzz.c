/* Fuzz: what archivers and nodes exchange. What is accepted can be written again, and used. */
#include "base/check.h"
#include "base/err.h"
#include "db/archive/log_page.h"
#include "db/archive/row_page.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int copy_row(void *context, struct bytes key, struct bytes value)
{
    buf_clear(context);
    buf_append(context, key);
    buf_append(context, value);
    return Q_OK;
}

static void check_positions(struct bytes in)
{
    struct log_positions positions = {0};
    Q_CHECK(in.size == 0 || log_positions_read(in, &positions));
    for (size_t i = 0; i < positions.count; i++) {
        const struct archive_position position = log_positions_at(&positions, i);
        struct archive_position found;
        Q_CHECK(log_positions_find(&positions, position.group, &found));
        Q_CHECK(found.index == position.index);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes in = bytes_of(data, size);
    struct buf back = {0};
    struct log_report report;
    if (log_report_read(in, &report)) {
        log_report_write(&back, &report);
        Q_CHECK(bytes_equal(buf_bytes(&back), in));
        check_positions(report.positions);
    }
    struct reader r = reader_of(in);
    struct log_section section;
    if (log_section_read(&r, &section)) {
        buf_clear(&back);
        log_section_write(&back, &section);
        Q_CHECK(buf_size(&back) == size - reader_left(&r));
    }
    r = reader_of(in);
    struct log_checksum checksum;
    if (log_checksum_read(&r, &checksum)) {
        buf_clear(&back);
        log_checksum_write(&back, &checksum);
        Q_CHECK(bytes_equal(buf_bytes(&back), bytes_of(data, size - reader_left(&r))));
    }
    const int err = row_page_read(in, copy_row, &back);
    Q_CHECK(err == Q_OK || err == Q_EPROTO);
    buf_deinit(&back);
    return 0;
}
