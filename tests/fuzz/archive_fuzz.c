/* Fuzz: the envelopes, segments, catalogs and events of an archive. Whatever is accepted is read
 * back the same after it is written, and a catalog stays valid under retention and gaps. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "cli/backup/archive/format/catalog.h"
#include "cli/backup/archive/format/envelope.h"
#include "cli/backup/archive/format/segment.h"
#include "cli/backup/archive/retention.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_envelope(struct bytes in)
{
    const struct envelope_place place = {.kind = ENVELOPE_CATALOG};
    struct buf stored = {0};
    struct buf body = {0};
    size_t size = 0;
    if (envelope_read(in, place, &body) == Q_OK) {
        Q_CHECK(envelope_size(in, &size) == Q_OK && size == in.size);
    }
    envelope_write(&stored, place, in);
    Q_CHECK(envelope_read(buf_bytes(&stored), place, &body) == Q_OK);
    Q_CHECK(bytes_equal(buf_bytes(&body), in));
    buf_deinit(&stored);
    buf_deinit(&body);
}

static struct buf copy_segment(struct bytes in)
{
    struct segment_reader reader = {.in = reader_of(in)};
    struct segment_writer writer = {0};
    struct archive_item item;
    while (segment_read(&reader, &item) && item.kind != ARCHIVE_END) {
        segment_write(&writer, &item);
    }
    return writer.body;
}

static void check_segment(struct bytes in)
{
    struct buf once = copy_segment(in);
    struct buf twice = copy_segment(buf_bytes(&once));
    Q_CHECK(bytes_equal(buf_bytes(&once), buf_bytes(&twice)));
    buf_deinit(&once);
    buf_deinit(&twice);
}

static void check_catalog(struct bytes in)
{
    struct catalog catalog;
    if (!catalog_read(in, &catalog)) {
        return;
    }
    struct catalog_event event;
    for (struct reader r = reader_of(buf_bytes(&catalog.events)); catalog_event_read(&r, &event);) {
        Q_CHECK(strlen(event.name) < sizeof event.name);
    }
    const uint64_t latest_ms = catalog_latest_ms(&catalog);
    struct buf written = {0};
    struct retention retention;
    retention_init(&retention, &catalog, (struct retention_clock){0});
    retention_request(&retention, 1000, true);
    catalog_drop_bases(&catalog, retention_expired_count(&retention, &catalog));
    catalog_write(&written, &catalog);
    catalog_deinit(&catalog);
    Q_CHECK(catalog_read(buf_bytes(&written), &catalog));
    catalog_end_span(&catalog, "a gap");
    Q_CHECK(catalog_latest_ms(&catalog) == latest_ms);
    catalog_deinit(&catalog);
    buf_deinit(&written);
}

static void check_retention(struct bytes in)
{
    struct buf stored = {0};
    struct buf written = {0};
    struct retention retention;
    buf_append(&stored, in);
    buf_append_uint(&stored, hash_bytes_seeded(in, 1), 8);
    if (retention_read(buf_bytes(&stored), 1, &retention) == Q_OK) {
        retention_write(&written, &retention, 1);
        Q_CHECK(buf_size(&written) == buf_size(&stored));
        Q_CHECK(retention_read(buf_bytes(&written), 1, &retention) == Q_OK);
    }
    buf_deinit(&stored);
    buf_deinit(&written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_retention(bytes_of(data, size));
    check_envelope(bytes_of(data, size));
    check_segment(bytes_of(data, size));
    check_catalog(bytes_of(data, size));
    return 0;
}
