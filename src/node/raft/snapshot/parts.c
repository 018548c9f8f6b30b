#include "node/raft/snapshot/parts.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/ingester.h"

#include <stdio.h>

#define PART_RECORD_SIZE 28
/* A file's hash is chained over blocks of this size, so it is part of the format. */
#define HASH_BLOCK_SIZE ((size_t)256 * 1024)

void snapshot_progress_append(struct buf *out, const struct snapshot_progress *progress)
{
    buf_append_uint(out, progress->group, 4);
    buf_append_uint(out, progress->from, 4);
    buf_append_uint(out, progress->from_incarnation, 8);
    buf_append_uint(out, progress->id, 8);
    buf_append_uint(out, progress->index, 8);
    buf_append_uint(out, progress->index_term, 8);
    buf_append_uint(out, progress->sequence, 4);
    buf_append_uint(out, progress->part_count, 4);
    buf_append_uint(out, progress->size, 8);
    buf_append_uint(out, progress->checksum, 8);
    buf_append_uint(out, progress->spent_ms, 8);
}

struct snapshot_progress snapshot_progress_read(struct reader *r)
{
    struct snapshot_progress progress = {.group = read_u32(r)};
    progress.from = read_u32(r);
    progress.from_incarnation = read_u64(r);
    progress.id = read_u64(r);
    progress.index = read_u64(r);
    progress.index_term = read_u64(r);
    progress.sequence = read_u32(r);
    progress.part_count = read_u32(r);
    progress.size = read_u64(r);
    progress.checksum = read_u64(r);
    progress.spent_ms = read_u64(r);
    return progress;
}

void snapshot_parts_clear(struct snapshot_parts *parts)
{
    heap_free(parts->items);
    *parts = (struct snapshot_parts){0};
}

void snapshot_parts_add(struct snapshot_parts *parts,
                        const struct snapshot_progress *after,
                        uint64_t file_hash)
{
    const struct snapshot_progress *before = &parts->end;
    Q_CHECK(after->part_count == before->part_count + 1);
    parts->items = heap_realloc(parts->items, after->part_count * sizeof *parts->items);
    parts->items[before->part_count] =
        (struct snapshot_part){before->sequence, before->size, before->checksum, file_hash};
    parts->end = *after;
}

void snapshot_parts_rewind(struct snapshot_parts *parts, uint32_t number)
{
    Q_CHECK(number < parts->end.part_count);
    parts->end.sequence = parts->items[number].sequence;
    parts->end.size = parts->items[number].size;
    parts->end.checksum = parts->items[number].checksum;
    parts->end.part_count = number;
    parts->is_complete = false;
}

void snapshot_parts_append(struct buf *out, const struct snapshot_parts *parts)
{
    snapshot_progress_append(out, &parts->end);
    buf_append_uint(out, parts->is_complete, 1);
    for (uint32_t i = 0; i < parts->end.part_count; i++) {
        buf_append_uint(out, parts->items[i].sequence, 4);
        buf_append_uint(out, parts->items[i].size, 8);
        buf_append_uint(out, parts->items[i].checksum, 8);
        buf_append_uint(out, parts->items[i].file_hash, 8);
    }
}

bool snapshot_parts_read(struct bytes in, struct snapshot_parts *out_parts)
{
    struct reader r = reader_of(in);
    const struct snapshot_progress end = snapshot_progress_read(&r);
    const uint8_t is_complete = read_u8(&r);
    if (r.failed || is_complete > 1 || end.part_count == 0 ||
        reader_left(&r) != (uint64_t)end.part_count * PART_RECORD_SIZE) {
        return false;
    }
    struct snapshot_part *items = heap_alloc(end.part_count * sizeof *items);
    for (uint32_t i = 0; i < end.part_count; i++) {
        items[i].sequence = read_u32(&r);
        items[i].size = read_u64(&r);
        items[i].checksum = read_u64(&r);
        items[i].file_hash = read_u64(&r);
    }
    *out_parts = (struct snapshot_parts){end, items, is_complete == 1};
    return true;
}

int snapshot_part_hash(const struct files *files, uint32_t number, uint64_t *out_hash)
{
    char path[INGEST_PATH_SIZE];
    (void)snprintf(path, sizeof path, INGEST_PART_PATH, number);
    struct file *file = NULL;
    int err = files->open(files->context, path, false, &file);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_ECORRUPT : err;
    }
    uint64_t size = 0;
    err = files->size(files->context, file, &size);
    uint64_t hash = size;
    uint8_t *block = heap_alloc_raw(HASH_BLOCK_SIZE);
    for (uint64_t at = 0; err == Q_OK && at < size; at += HASH_BLOCK_SIZE) {
        const size_t wanted = min_u64(size - at, HASH_BLOCK_SIZE);
        size_t got = 0;
        err = files->read(files->context, file, at, block, wanted, &got);
        err = err == Q_OK && got < wanted ? Q_EIO : err;
        hash = hash_bytes_seeded(bytes_of(block, got), hash);
    }
    heap_free(block);
    files->close(files->context, file);
    if (err == Q_OK) {
        *out_hash = hash;
    }
    return err;
}

int snapshot_part_verify(const struct files *files,
                         const struct snapshot_parts *parts,
                         uint32_t number)
{
    Q_CHECK(number < parts->end.part_count);
    uint64_t hash = 0;
    const int err = snapshot_part_hash(files, number, &hash);
    return err == Q_OK && hash != parts->items[number].file_hash ? Q_ECORRUPT : err;
}
