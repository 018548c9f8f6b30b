#include "store/wal/reader.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"

/* A range of the segment that is being hashed. */
struct range {
    struct wal_reader *reader;
    uint64_t offset;
    uint64_t end;
};

static void fill_window(struct wal_reader *reader, uint64_t offset, size_t size)
{
    const size_t wanted = min_u64(reader->size - offset, max_u64(size, WAL_WINDOW_SIZE));
    if (wanted > reader->window_capacity) {
        heap_free(reader->window);
        reader->window = heap_alloc_raw(wanted);
        reader->window_capacity = wanted;
    }
    const struct files *files = reader->files;
    reader->window_offset = offset;
    reader->failure = files->read(files->context, reader->file, offset, reader->window, wanted,
                                  &reader->window_size);
    /* A short read is an error. Treating it as the end of the file would drop acknowledged
     * writes. */
    if (reader->failure == Q_OK && reader->window_size != wanted) {
        reader->failure = Q_EIO;
    }
}

static struct bytes next_part(void *context)
{
    struct range *range = context;
    const struct bytes part = wal_reader_bytes(
        range->reader, range->offset, min_u64(range->end - range->offset, WAL_WINDOW_SIZE));
    range->offset += part.size;
    return part;
}

static uint64_t body_checksum(struct wal_reader *reader,
                              uint64_t offset,
                              const struct wal_batch *batch)
{
    struct range body = {.reader = reader,
                         .offset = offset + WAL_BATCH_HEADER_SIZE,
                         .end = offset + wal_batch_size(batch->body_size)};
    return body.end - body.offset <= WAL_WINDOW_SIZE
               ? wal_body_checksum(next_part(&body), batch->at)
               : wal_body_checksum_parts(next_part, &body, batch->at);
}

void wal_reader_start(struct wal_reader *reader,
                      const struct files *files,
                      struct file *file,
                      uint64_t segment,
                      uint64_t size)
{
    reader->files = files;
    reader->file = file;
    reader->segment = segment;
    reader->size = size;
    reader->window_offset = 0;
    reader->window_size = 0;
}

void wal_reader_deinit(struct wal_reader *reader)
{
    heap_free(reader->window);
    *reader = (struct wal_reader){0};
}

struct bytes wal_reader_bytes(struct wal_reader *reader, uint64_t offset, size_t size)
{
    if (reader->failure != Q_OK || offset >= reader->size || size == 0) {
        return bytes_of_text("");
    }
    const size_t wanted = min_u64(reader->size - offset, size);
    if (offset < reader->window_offset ||
        offset + wanted > reader->window_offset + reader->window_size) {
        fill_window(reader, offset, wanted);
    }
    return reader->failure == Q_OK
               ? bytes_of(reader->window + (offset - reader->window_offset), wanted)
               : bytes_of_text("");
}

bool wal_reader_header(struct wal_reader *reader, uint64_t offset, struct wal_batch *out_batch)
{
    const struct wal_position at = {.segment = reader->segment, .offset = offset};
    return wal_batch_decode(wal_reader_bytes(reader, offset, WAL_BATCH_HEADER_SIZE), at, out_batch);
}

enum wal_found wal_reader_batch(struct wal_reader *reader,
                                uint64_t offset,
                                struct wal_batch *out_batch)
{
    if (!wal_reader_header(reader, offset, out_batch)) {
        return WAL_FOUND_NOTHING;
    }
    const bool is_whole = wal_batch_size(out_batch->body_size) <= reader->size - offset &&
                          body_checksum(reader, offset, out_batch) == out_batch->checksum;
    return is_whole ? WAL_FOUND_BATCH : WAL_FOUND_HEADER;
}

bool wal_reader_record(struct wal_reader *reader,
                       uint64_t *offset,
                       uint64_t end,
                       struct wal_record *out_record)
{
    const uint64_t size =
        wal_record_size(wal_reader_bytes(reader, *offset, WAL_RECORD_HEADER_SIZE));
    if (size > end - *offset) {
        return false;
    }
    struct reader bytes = reader_of(wal_reader_bytes(reader, *offset, (size_t)size));
    *offset += size;
    return wal_record_decode(&bytes, out_record) == Q_OK;
}
