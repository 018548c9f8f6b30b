#include "cli/backup/format/data_file.h"

#include "base/err.h"
#include "base/hash.h"

#include <stdio.h>

#define BLOCK_SIZE ((size_t)64 * 1024)
/* All deltas of a shard are open together, so each is read in ranges that need little memory. */
#define DELTA_RANGE_SIZE (16 * BLOCK_SIZE)
/* Shorter skips are read and discarded, which is cheaper than another request. */
#define SEEK_MIN (16 * BLOCK_SIZE)

void data_file_name(const struct data_file *file, char out[DATA_FILE_NAME_SIZE])
{
    if (file->layer > 0) {
        (void)snprintf(out, DATA_FILE_NAME_SIZE, "%08u.%02u.delta", file->number, file->layer);
    } else {
        (void)snprintf(out, DATA_FILE_NAME_SIZE, "%08u.%s", file->number,
                       file->has_rows ? "rows" : "shard");
    }
}

bool data_file_is_name(const char *name)
{
    const size_t size = strspn(name, "0123456789.");
    const char *kind = name + size;
    return size > 8 &&
           (strcmp(kind, "shard") == 0 || strcmp(kind, "delta") == 0 || strcmp(kind, "rows") == 0);
}

struct object_store *data_file_store(const struct object_store *backup,
                                     const struct data_file *file)
{
    if (file->folder[0] == '\0') {
        return object_store_at(backup, "");
    }
    struct object_store *parent = object_store_at(backup, "..");
    struct object_store *sibling = object_store_at(parent, file->folder);
    object_store_close(parent);
    return sibling;
}

/* ---- writing ---- */

int data_writer_open(struct data_writer *writer, struct object_store *store, struct data_file file)
{
    char name[DATA_FILE_NAME_SIZE];
    data_file_name(&file, name);
    *writer = (struct data_writer){.file = file};
    return object_writer_open(store, name, OBJECT_REPLACE, &writer->object) == Q_OK ? Q_OK : Q_EIO;
}

static int write_block(struct data_writer *writer)
{
    const struct bytes block = buf_bytes(&writer->block);
    writer->file.checksum = hash_bytes_seeded(block, writer->file.checksum);
    writer->file.size += block.size;
    const int err = object_writer_append(writer->object, block);
    buf_clear(&writer->block);
    return err == Q_OK ? Q_OK : Q_EIO;
}

int data_writer_append(struct data_writer *writer, struct bytes bytes)
{
    int err = Q_OK;
    for (size_t at = 0; at < bytes.size && err == Q_OK;) {
        const size_t room = BLOCK_SIZE - buf_size(&writer->block);
        const size_t size = bytes.size - at < room ? bytes.size - at : room;
        buf_append(&writer->block, bytes_of(bytes.data + at, size));
        at += size;
        err = size == room ? write_block(writer) : Q_OK;
    }
    return err;
}

int data_writer_commit(struct data_writer *writer)
{
    int err = buf_size(&writer->block) > 0 ? write_block(writer) : Q_OK;
    err = err == Q_OK && object_writer_commit(writer->object) == Q_OK ? Q_OK : Q_EIO;
    data_writer_close(writer);
    return err;
}

void data_writer_close(struct data_writer *writer)
{
    object_writer_close(writer->object);
    writer->object = NULL;
    buf_deinit(&writer->block);
}

/* ---- reading ---- */

void data_reader_init(struct data_reader *reader,
                      const struct object_store *backup,
                      const struct data_file *file)
{
    *reader = (struct data_reader){.file = *file, .store = data_file_store(backup, file)};
}

void data_reader_deinit(struct data_reader *reader)
{
    object_reader_close(reader->object);
    object_store_close(reader->store);
    buf_deinit(&reader->bytes);
    *reader = (struct data_reader){0};
}

uint64_t data_reader_left(const struct data_reader *reader)
{
    return reader->file.size - reader->offset - reader->skipped + buf_size(&reader->bytes);
}

static int open_range(struct data_reader *reader)
{
    char name[DATA_FILE_NAME_SIZE];
    data_file_name(&reader->file, name);
    object_reader_close(reader->object);
    reader->object = NULL;
    reader->offset += reader->skipped;
    reader->skipped = 0;
    const uint64_t left = reader->file.size - reader->offset;
    const uint64_t size =
        reader->file.layer > 0 && left > DELTA_RANGE_SIZE ? DELTA_RANGE_SIZE : left;
    reader->object_end = reader->offset + size;
    return object_reader_open(reader->store, name, reader->offset, size, &reader->object);
}

static int read_block(struct data_reader *reader)
{
    if (reader->store_err == Q_OK &&
        (reader->offset >= reader->object_end || reader->skipped >= SEEK_MIN)) {
        reader->store_err = open_range(reader);
    }
    size_t size = 0;
    uint8_t *room = buf_reserve(&reader->bytes, BLOCK_SIZE);
    if (reader->store_err == Q_OK) {
        reader->store_err = object_reader_read(reader->object, room, BLOCK_SIZE, &size);
    }
    if (reader->store_err != Q_OK) {
        return reader->store_err;
    }
    if (size == 0 || object_reader_size(reader->object) != reader->file.size) {
        return Q_ECORRUPT;
    }
    reader->checksum = hash_bytes_seeded(bytes_of(room, size), reader->checksum);
    reader->offset += size;
    buf_added(&reader->bytes, size);
    const size_t passed = reader->skipped < size ? (size_t)reader->skipped : size;
    buf_trim(&reader->bytes, passed);
    reader->skipped -= passed;
    return Q_OK;
}

int data_reader_need(struct data_reader *reader, size_t size)
{
    int err = size <= data_reader_left(reader) ? Q_OK : Q_ECORRUPT;
    while (err == Q_OK && buf_size(&reader->bytes) < size) {
        err = read_block(reader);
    }
    return err;
}

int data_reader_take(struct data_reader *reader, size_t size, struct bytes *out_bytes)
{
    const int err = data_reader_need(reader, size);
    if (err == Q_OK) {
        *out_bytes = bytes_of(buf_bytes(&reader->bytes).data, size);
        buf_trim(&reader->bytes, size);
    }
    return err;
}

int data_reader_skip(struct data_reader *reader, uint64_t size)
{
    if (size > data_reader_left(reader)) {
        return Q_ECORRUPT;
    }
    const size_t held = size < buf_size(&reader->bytes) ? (size_t)size : buf_size(&reader->bytes);
    buf_trim(&reader->bytes, held);
    reader->skipped += size - held;
    return Q_OK;
}

int data_reader_verify(struct data_reader *reader)
{
    int err = Q_OK;
    while (err == Q_OK && reader->offset < reader->file.size) {
        buf_clear(&reader->bytes);
        err = read_block(reader);
    }
    return err == Q_OK && reader->checksum != reader->file.checksum ? Q_ECORRUPT : err;
}

void data_reader_explain(const struct data_reader *reader, int err, char *error, size_t error_size)
{
    if (reader->store_err != Q_OK) {
        (void)snprintf(error, error_size, "%s", object_store_error(reader->store));
        return;
    }
    char name[DATA_FILE_NAME_SIZE];
    data_file_name(&reader->file, name);
    (void)snprintf(error, error_size, "%s/%s %s", object_store_location(reader->store), name,
                   err == Q_EPROTO ? "is not a backup data file, or is from a later version"
                                   : "is damaged: it is not what was written");
}
