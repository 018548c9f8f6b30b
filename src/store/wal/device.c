/* The file operations of the write-ahead log, which run in a job, outside the owner's thread. A
 * spare is the file of an old segment, kept for reuse. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"

#include <inttypes.h>
#include <stdio.h>

/* One page. A larger write makes a larger folio in the page cache, all of which each small batch
 * would then have to process. */
#define ZERO_CHUNK ((size_t)4096)
/* The file is normally filled with zeros ahead of the log's end, so that a sync need not update the
 * file system's journal. That is skipped after a batch of this size, because writing so much twice
 * costs more than the journal. */
#define LARGE_BATCH ((size_t)32 * 1024)

void wal_segment_path(uint64_t number, char out_path[WAL_PATH_SIZE])
{
    const int size = snprintf(out_path, WAL_PATH_SIZE, WAL_DIRECTORY "/%016" PRIx64 ".seg", number);
    Q_CHECK(size > 0 && size < WAL_PATH_SIZE);
}

void wal_spare_path(uint32_t number, char out_path[WAL_PATH_SIZE])
{
    const int size = snprintf(out_path, WAL_PATH_SIZE, WAL_DIRECTORY "/spare-%" PRIu32, number);
    Q_CHECK(size > 0 && size < WAL_PATH_SIZE);
}

static int sync_log_directory(const struct wal_device *device)
{
    return device->files->sync_directory(device->files->context, WAL_DIRECTORY);
}

/* Creates the file of a new segment, reusing a spare if there is one. Its name is made durable
 * before its first batch is written, or else a synced batch could be in a file that a crash
 * removes. */
static int open_segment(struct wal_device *device, uint64_t number)
{
    const struct files *files = device->files;
    if (device->file != NULL) {
        files->close(files->context, device->file);
        device->file = NULL;
    }
    char path[WAL_PATH_SIZE];
    wal_segment_path(number, path);
    const bool recycles = device->spare_count > 0;
    if (recycles) {
        Q_MARK(WAL_SEGMENT_RECYCLED);
        char spare[WAL_PATH_SIZE];
        wal_spare_path(device->spares[device->spare_count - 1], spare);
        const int err = files->rename(files->context, spare, path);
        if (err != Q_OK) {
            return err;
        }
        device->spare_count--;
    }
    int err = files->open(files->context, path, !recycles, &device->file);
    if (err != Q_OK) {
        return err;
    }
    err = files->size(files->context, device->file, &device->file_size);
    device->stale_size = device->file_size;
    if (err != Q_OK) {
        return err;
    }
    return sync_log_directory(device);
}

static int remove_file(struct wal_device *device, const char *path)
{
    return device->files->remove(device->files->context, path);
}

/* Not synced: a spare that comes back after a crash is a spare again. */
static int remove_spare(struct wal_device *device, uint32_t number)
{
    char path[WAL_PATH_SIZE];
    wal_spare_path(number, path);
    const int err = remove_file(device, path);
    return err == Q_ENOTFOUND ? Q_OK : err;
}

static int remove_spares(struct wal_device *device, const struct wal_job *job)
{
    int err = Q_OK;
    while (job->shrinks && device->spare_count > 0 && err == Q_OK) {
        err = remove_spare(device, device->spares[--device->spare_count]);
    }
    for (size_t i = 0; i < job->deleted_count && err == Q_OK; i++) {
        err = remove_spare(device, job->deleted[i]);
    }
    return err;
}

/* Ends the job's padding with the lookahead (format.h). */
static int look_ahead(const struct wal_device *device, struct wal_job *job)
{
    if (!wal_lookahead_fits(job->batch.body_size)) {
        return Q_OK;
    }
    const size_t size = buf_size(&job->buffer);
    const uint64_t end = job->batch.at.offset + size;
    uint32_t lookahead = WAL_LOOKAHEAD_BLANK;
    if (end < device->stale_size) {
        uint8_t sector[WAL_ALIGN];
        const size_t wanted = min_u64(sizeof sector, device->stale_size - end);
        size_t got = 0;
        const struct files *files = device->files;
        const int err = files->read(files->context, device->file, end, sector, wanted, &got);
        if (err != Q_OK || got != wanted) {
            return err != Q_OK ? err : Q_EIO;
        }
        lookahead = wal_lookahead_of(bytes_of(sector, got));
    }
    uint8_t *batch_end = job->buffer.data + job->buffer.start + size;
    struct writer w = writer_of(batch_end - WAL_LOOKAHEAD_SIZE, WAL_LOOKAHEAD_SIZE);
    write_u32(&w, lookahead);
    return Q_OK;
}

int wal_device_write(struct wal_device *device, struct wal_job *job)
{
    const int removed = remove_spares(device, job);
    if (removed != Q_OK) {
        return removed;
    }
    if (job->rolls) {
        const int err = open_segment(device, job->batch.at.segment);
        if (err != Q_OK) {
            return err;
        }
    }
    const int looked = look_ahead(device, job);
    if (looked != Q_OK) {
        return looked;
    }
    /* Checksums are computed here and not during the append, because this thread waits for the disk
     * anyway. */
    struct bytes all = buf_bytes(&job->buffer);
    const struct bytes body =
        bytes_of(all.data + WAL_BATCH_HEADER_SIZE, all.size - WAL_BATCH_HEADER_SIZE);
    job->batch.checksum = wal_body_checksum(body, job->batch.at);
    wal_batch_encode(&job->batch, job->buffer.data + job->buffer.start);
    const struct files *files = device->files;
    const int err = files->write(files->context, device->file, job->batch.at.offset, all);
    if (err != Q_OK) {
        return err;
    }
    const uint64_t end = job->batch.at.offset + all.size;
    device->file_size = end > device->file_size ? end : device->file_size;
    return Q_OK;
}

static int retire_segment(struct wal_device *device, const struct wal_retired *retired)
{
    const struct files *files = device->files;
    char path[WAL_PATH_SIZE];
    wal_segment_path(retired->number, path);
    int err = Q_OK;
    if (retired->retained.number != 0) {
        char spare[WAL_PATH_SIZE];
        wal_spare_path(retired->retained.spare, spare);
        err = files->rename(files->context, path, spare);
    } else if (retired->is_removed || device->spare_count >= device->spare_max) {
        Q_MARK(WAL_SEGMENT_REMOVED);
        err = remove_file(device, path);
    } else {
        Q_MARK(WAL_SEGMENT_SPARED);
        char spare[WAL_PATH_SIZE];
        wal_spare_path(device->spare_next, spare);
        err = files->rename(files->context, path, spare);
        if (err == Q_OK) {
            device->spares[device->spare_count++] = device->spare_next++;
        }
    }
    if (err != Q_OK) {
        return err;
    }
    /* Sync after each segment, so that a crash leaves a log that begins later, never one with a
     * gap. */
    return sync_log_directory(device);
}

/* Writes the trailer of a segment that is retained for lagging replicas (store/wal/history.h). The
 * trailer indexes the segment's entries, and replaces whatever follows its batches. Recovery of the
 * log ignores it. */
static int write_trailer(const struct files *files,
                         const struct wal_retained *segment,
                         struct bytes trailer)
{
    char path[WAL_PATH_SIZE];
    wal_segment_path(segment->number, path);
    struct file *file = NULL;
    int err = files->open(files->context, path, false, &file);
    if (err != Q_OK) {
        return err;
    }
    err = files->truncate(files->context, file, segment->end);
    if (err == Q_OK) {
        err = files->write(files->context, file, segment->end, trailer);
    }
    if (err == Q_OK) {
        err = files->sync(files->context, file);
    }
    files->close(files->context, file);
    return err == Q_ENOSPC
               ? Q_OK
               : err; /* Without a trailer, the segment is retained only until the next start. */
}

static int retire_segments(struct wal_device *device, const struct wal_job *job)
{
    struct reader trailers = reader_of(buf_bytes(&job->trailers));
    int err = Q_OK;
    for (size_t i = 0; i < job->retired_count && err == Q_OK; i++) {
        const struct wal_retired *retired = &job->retired[i];
        /* A retained segment is renamed to a spare. Write its trailer before that: if a start finds
         * a spare without a trailer, it discards all older retained segments. */
        if (retired->retained.number != 0) {
            err = write_trailer(device->files, &retired->retained,
                                read_bytes(&trailers, retired->trailer_size));
        }
        err = err == Q_OK ? retire_segment(device, retired) : err;
    }
    return err;
}

/* Zero-fills the file ahead of `end` (see WAL_ZERO_AHEAD). The next batch's sync covers these
 * writes. */
static int zero_ahead(struct wal_device *device, uint64_t end)
{
    static const uint8_t zeros[ZERO_CHUNK];
    if (device->file_size >= device->segment_size ||
        device->file_size - end >= WAL_ZERO_AHEAD / 2) {
        return Q_OK;
    }
    uint64_t target = device->file_size + WAL_ZERO_AHEAD;
    target = target < device->segment_size ? target : device->segment_size;
    const struct files *files = device->files;
    while (device->file_size < target) {
        const uint64_t left = target - device->file_size;
        const size_t size = left < ZERO_CHUNK ? (size_t)left : ZERO_CHUNK;
        const int err =
            files->write(files->context, device->file, device->file_size, bytes_of(zeros, size));
        if (err == Q_ENOSPC) {
            return Q_OK; /* Only an optimization; a batch that needs the space will fail. */
        }
        if (err != Q_OK) {
            return err;
        }
        device->file_size += size;
    }
    return Q_OK;
}

int wal_device_sync(struct wal_device *device, const struct wal_job *job)
{
    const struct files *files = device->files;
    const int synced = files->sync(files->context, device->file);
    if (synced != Q_OK) {
        return synced;
    }
    const int err = retire_segments(device, job);
    if (err != Q_OK) {
        return err;
    }
    const size_t size = buf_size(&job->buffer);
    return size < LARGE_BATCH ? zero_ahead(device, job->batch.at.offset + size) : Q_OK;
}

void wal_device_deinit(struct wal_device *device)
{
    if (device->file != NULL) {
        device->files->close(device->files->context, device->file);
    }
    heap_free(device->spares);
}
