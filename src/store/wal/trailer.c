/* Writes and reads the trailer of a segment that is retained for lagging replicas
 * (store/wal/history.h). The trailer indexes the segment's entries, so a start rebuilds the index
 * without reading any entry. docs/formats/wal.md has the bytes. */
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"

#define MAGIC       UINT32_C(0x31525751) /* "QWR1" */
#define FOOTER_SIZE ((size_t)28)
/* Far above the trailer of any segment. A footer that claims more counts as damaged. */
#define TRAILER_SIZE_MAX ((uint64_t)16 * 1024 * 1024)

static void encode_stream(const struct wal_stream *stream, uint64_t segment, struct buf *out)
{
    size_t end = stream->span_count;
    while (end > 0 && stream->spans[end - 1].at.segment > segment) {
        end--;
    }
    if (end == 0) {
        return;
    }
    size_t first = end;
    while (first > 0 && stream->spans[first - 1].at.segment == segment) {
        first--;
    }
    buf_append_uint(out, stream->id, 4);
    buf_append_uint(out, stream->spans[0].at.segment, 8);
    buf_append_uint(out, end - first, 4);
    for (size_t i = first; i < end; i++) {
        const struct wal_span *span = &stream->spans[i];
        buf_append_uint(out, span->first, 8);
        buf_append_uint(out, span->last, 8);
        buf_append_uint(out, span->term, 8);
        buf_append_uint(out, span->previous_term, 8);
        buf_append_uint(out, span->at.offset, 8);
    }
}

void wal_trailer_encode(const struct wal *wal, const struct wal_retained *segment, struct buf *out)
{
    const size_t start = buf_size(out);
    for (size_t i = 0; i < wal->stream_count; i++) {
        encode_stream(&wal->streams[i], segment->number, out);
    }
    buf_append_uint(out, MAGIC, 4);
    buf_append_uint(out, segment->number, 8);
    buf_append_uint(out, segment->end, 8);
    const struct bytes trailer = bytes_of(buf_bytes(out).data + start, buf_size(out) - start);
    buf_append_uint(out, hash_bytes(trailer), 8);
}

static bool decode_stream(struct wal *wal, struct reader *r, const struct wal_retained *segment)
{
    const size_t slot = wal_slot_get(wal, read_u32(r));
    if (slot == WAL_SLOT_NONE) {
        return false;
    }
    struct wal_stream *stream = &wal->streams[slot];
    stream->is_forgotten = false;
    wal_spans_trim_before(stream, read_u64(r));
    for (uint32_t left = read_u32(r); left > 0; left--) {
        struct wal_span span = {.first = read_u64(r), .at.segment = segment->number};
        span.last = read_u64(r);
        span.term = read_u64(r);
        span.previous_term = read_u64(r);
        span.at.offset = read_u64(r);
        if (r->failed || span.first == 0 || span.last < span.first || span.last == WAL_INDEX_NONE ||
            span.at.offset >= segment->end) {
            return false;
        }
        wal_spans_append(stream, span);
    }
    return !r->failed;
}

bool wal_trailer_apply(struct wal *wal, const struct wal_retained *segment, struct bytes index)
{
    struct reader r = reader_of(index);
    bool is_valid = true;
    while (is_valid && reader_left(&r) > 0) {
        is_valid = decode_stream(wal, &r, segment);
    }
    /* A stream that this trailer does not list was reset, so its older spans are dropped. To detect
     * that in the next trailer, every stream is marked as forgotten here, and decode_stream clears
     * the mark. */
    for (size_t i = 0; i < wal->stream_count; i++) {
        struct wal_stream *stream = &wal->streams[i];
        if (stream->is_forgotten || !is_valid) {
            stream->span_count = 0;
        }
        stream->is_forgotten = true;
    }
    return is_valid;
}

/* Replaces the contents of `out` with the bytes [offset, end) of the file. */
static bool read_range(
    const struct files *files, struct file *file, uint64_t offset, uint64_t end, struct buf *out)
{
    const size_t size = (size_t)(end - offset);
    size_t count = 0;
    buf_clear(out);
    const int err = files->read(files->context, file, offset, buf_reserve(out, size), size, &count);
    if (err != Q_OK || count != size) {
        return false;
    }
    buf_added(out, size);
    return true;
}

static bool read_open_trailer(const struct files *files,
                              struct file *file,
                              struct wal_retained *segment,
                              struct buf *index)
{
    uint64_t size = 0;
    if (files->size(files->context, file, &size) != Q_OK || size < FOOTER_SIZE ||
        !read_range(files, file, size - FOOTER_SIZE, size, index)) {
        return false;
    }
    struct reader footer = reader_of(buf_bytes(index));
    const uint32_t magic = read_u32(&footer);
    segment->number = read_u64(&footer);
    segment->end = read_u64(&footer);
    const uint64_t checksum = read_u64(&footer);
    if (magic != MAGIC || segment->end > size - FOOTER_SIZE ||
        size - segment->end > TRAILER_SIZE_MAX ||
        !read_range(files, file, segment->end, size - sizeof checksum, index) ||
        hash_bytes(buf_bytes(index)) != checksum) {
        return false;
    }
    buf_chop_to(index, (size_t)(size - FOOTER_SIZE - segment->end));
    return true;
}

/* Fills `segment` and `index` from the file segment->spare. A file that cannot be read has no
 * trailer: history is a cache, and must not keep a node from starting. */
static bool read_trailer(const struct files *files, struct wal_retained *segment, struct buf *index)
{
    char path[WAL_PATH_SIZE];
    wal_spare_path(segment->spare, path);
    struct file *file = NULL;
    if (files->open(files->context, path, false, &file) != Q_OK) {
        return false;
    }
    const bool is_valid = read_open_trailer(files, file, segment, index);
    files->close(files->context, file);
    return is_valid;
}

void wal_history_load(struct wal *wal, uint64_t oldest, const uint32_t *spares, size_t count)
{
    const struct files *files = wal->device.files;
    /* chain[i] is the segment that comes i + 1 before the log's oldest one. */
    struct wal_retained *chain = heap_alloc((count + 1) * sizeof *chain);
    struct buf index = {0};
    for (size_t i = 0; i < count; i++) {
        struct wal_retained segment = {.spare = spares[i]};
        if (read_trailer(files, &segment, &index) && segment.number < oldest &&
            oldest - segment.number <= count) {
            chain[oldest - segment.number - 1] = segment;
        }
    }
    size_t length = 0;
    while (chain[length].number != 0) {
        length++;
    }
    for (size_t i = length; i > 0; i--) {
        Q_MARK(WAL_HISTORY_LOADED);
        struct wal_retained again = chain[i - 1];
        if (!read_trailer(files, &again, &index)) {
            buf_clear(&index);
        }
        /* An invalid or empty index discards the history before it. */
        (void)wal_trailer_apply(wal, &chain[i - 1], buf_bytes(&index));
        wal_retained_add(wal, chain[i - 1]);
    }
    buf_deinit(&index);
    heap_free(chain);
}
