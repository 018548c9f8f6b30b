/* Reads entries of the log's history from one segment, for several streams at once. */
#include "base/array.h"
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"
#include "store/wal/reader.h"

/* A scan that finds little ends after this many bytes of the file, so that other scans get their
 * turn. */
#define SCAN_DISTANCE_MAX ((uint64_t)16 * 1024 * 1024)

struct pass {
    struct wal_scan *scan;
    struct wal_reader reader;
    struct wal_place place;
    size_t delivered;  /* Bytes. */
    size_t open_count; /* Cursors that want more entries. */
};

void wal_cursor_aim(struct wal_cursor *cursor,
                    group_id stream,
                    const struct wal_span *span,
                    uint64_t first,
                    uint64_t last)
{
    /* Kept entries (kept.h) may lie before the entries that precede them in the stream. */
    if (cursor->stream != stream || cursor->next != first || cursor->segment != span->at.segment ||
        span->at.offset < cursor->span_offset) {
        cursor->place = (struct wal_place){.offset = span->at.offset};
    }
    cursor->stream = stream;
    cursor->next = first;
    cursor->last = span->last < last ? span->last : last;
    cursor->term = span->term;
    cursor->segment = span->at.segment;
    cursor->span_offset = span->at.offset;
}

bool wal_cursor_seek(
    struct wal *wal, struct wal_cursor *cursor, group_id stream, uint64_t first, uint64_t last)
{
    Q_CHECK(first <= last);
    const struct wal_span *span = wal_span_from(wal, stream, first);
    if (span == NULL || span->first > first ||
        wal_position_compare(span->at, wal->durable_at) >= 0) {
        return false;
    }
    wal_cursor_aim(cursor, stream, span, first, last);
    return true;
}

void wal_scan_begin(const struct wal *wal, struct wal_scan *scan)
{
    Q_CHECK(scan->cursor_count > 0);
    const uint64_t number = scan->cursors[0].segment;
    const struct wal_retained *retained = wal_retained_find(wal, number);
    scan->files = wal->device.files;
    scan->is_retained = retained != NULL;
    scan->spare = retained != NULL ? retained->spare : 0;
    scan->end = retained != NULL ? retained->end : 0;
    for (size_t i = 0; i < wal->segment_count; i++) {
        if (wal->segments[i].number == number) {
            scan->end = wal->segments[i].end;
        }
    }
    Q_CHECK(scan->end > 0);
}

static struct wal_cursor *cursor_of(const struct wal_scan *scan, group_id stream)
{
    const size_t at = LOWER_BOUND(i, scan->cursor_count - 1, scan->cursors[i].stream < stream);
    return scan->cursors[at].stream == stream ? &scan->cursors[at] : NULL;
}

static bool enter_batch(struct pass *pass)
{
    const uint64_t offset = (pass->place.offset + WAL_ALIGN - 1) / WAL_ALIGN * WAL_ALIGN;
    struct wal_batch batch;
    if (wal_reader_batch(&pass->reader, offset, &batch) != WAL_FOUND_BATCH) {
        return false;
    }
    pass->place.offset = offset + WAL_BATCH_HEADER_SIZE;
    pass->place.verified_end = pass->place.offset + batch.body_size;
    return true;
}

static bool read_record(struct pass *pass)
{
    const uint64_t start = pass->place.offset;
    struct wal_record record;
    if (!wal_reader_record(&pass->reader, &pass->place.offset, pass->place.verified_end, &record)) {
        return false;
    }
    struct wal_cursor *cursor = cursor_of(pass->scan, record.entry.stream);
    if (cursor == NULL || record.entry.index != cursor->next || cursor->next > cursor->last ||
        start < cursor->place.offset) {
        return true;
    }
    /* The segment also holds entries that were replaced later. Those have another term. */
    if (record.entry.term == cursor->term) {
        const size_t size = (size_t)(pass->place.offset - start);
        buf_append(&cursor->records, wal_reader_bytes(&pass->reader, start, size));
        cursor->place = pass->place;
        cursor->next++;
        pass->open_count -= cursor->next > cursor->last;
        pass->delivered += size;
    }
    return true;
}

static int scan_file(struct wal_scan *scan, struct file *file)
{
    struct pass pass = {.scan = scan, .place.offset = UINT64_MAX, .open_count = scan->cursor_count};
    for (size_t i = 0; i < scan->cursor_count; i++) {
        if (scan->cursors[i].place.offset < pass.place.offset) {
            pass.place = scan->cursors[i].place;
        }
    }
    wal_reader_start(&pass.reader, scan->files, file, scan->cursors[0].segment, scan->end);
    const uint64_t stop = pass.place.offset + SCAN_DISTANCE_MAX;
    bool is_sound = true;
    while (is_sound && pass.open_count > 0 && pass.delivered < scan->size_max &&
           pass.place.offset < stop) {
        is_sound =
            pass.place.offset < pass.place.verified_end ? read_record(&pass) : enter_batch(&pass);
    }
    for (size_t i = 0; i < scan->cursor_count; i++) {
        struct wal_cursor *cursor = &scan->cursors[i];
        if (cursor->next <= cursor->last && cursor->place.offset < pass.place.offset) {
            cursor->place = pass.place;
        }
    }
    const int failure = pass.reader.failure;
    wal_reader_deinit(&pass.reader);
    return failure != Q_OK || is_sound ? failure : Q_ECORRUPT;
}

int wal_scan_run(struct wal_scan *scan)
{
    const struct files *files = scan->files;
    char path[WAL_PATH_SIZE];
    struct file *file = NULL;
    /* The job that renames a retained segment may still be running, so try the old name first. */
    wal_segment_path(scan->cursors[0].segment, path);
    int err = files->open(files->context, path, false, &file);
    if (err == Q_ENOTFOUND && scan->is_retained) {
        wal_spare_path(scan->spare, path);
        err = files->open(files->context, path, false, &file);
    }
    if (err != Q_OK) {
        return err;
    }
    err = scan_file(scan, file);
    files->close(files->context, file);
    return err;
}

bool wal_scan_is_stale(const struct wal *wal, const struct wal_scan *scan)
{
    const uint64_t number = scan->cursors[0].segment;
    return scan->is_retained ? wal_retained_find(wal, number) == NULL
                             : number < wal->segments[0].number;
}

void wal_scan_clear(struct wal_scan *scan)
{
    for (size_t i = 0; i < scan->cursor_count; i++) {
        buf_deinit(&scan->cursors[i].records);
    }
    heap_free(scan->cursors);
    *scan = (struct wal_scan){0};
}

struct wal_entry wal_take_entry(struct bytes *records)
{
    struct reader r = reader_of(*records);
    struct wal_record record;
    const int err = wal_record_decode(&r, &record);
    Q_CHECK(err == Q_OK);
    *records = bytes_of(r.at, reader_left(&r));
    return record.entry;
}
