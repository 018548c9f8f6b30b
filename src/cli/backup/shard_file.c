#include "cli/backup/shard_file.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_SIZE ((size_t)64 * 1024)
#define HEAD_SIZE  ((size_t)10)

static const uint8_t magic[8] = {'Q', 'R', 'T', 'S', 'H', 'A', 'R', 'D'};

void shard_file_name(uint32_t number, char out[SHARD_FILE_NAME_SIZE])
{
    (void)snprintf(out, SHARD_FILE_NAME_SIZE, "%08u.shard", number);
}

/* ---- the table ---- */

void shard_table_deinit(struct shard_table *table)
{
    heap_free(table->slots);
    *table = (struct shard_table){0};
}

bool shard_table_add(struct shard_table *table, const struct record *slot)
{
    const bool is_behind = table->count == 0 || slot->slot > table->slots[table->count - 1].slot;
    if (table->count >= SHARD_SLOTS_MAX || slot->slot >= SHARD_SLOTS_MAX || !is_behind ||
        slot->keys == 0) {
        return false;
    }
    if ((table->count & (table->count - 1)) == 0) { /* Full: its room is a power of two. */
        const size_t room = table->count == 0 ? 1 : table->count * 2;
        table->slots = heap_realloc(table->slots, room * sizeof *table->slots);
    }
    table->slots[table->count++] = (struct shard_slot){
        .slot = slot->slot, .keys = slot->keys, .size = slot->size, .digest = slot->digest};
    table->keys += slot->keys;
    table->size += slot->size;
    table->digest += slot->digest;
    return true;
}

/* ---- looking at records ---- */

void shard_scan_deinit(struct shard_scan *scan)
{
    buf_deinit(&scan->bytes);
}

bool shard_scan_is_done(const struct shard_scan *scan)
{
    return scan->at == scan->table->count && buf_size(&scan->bytes) == 0;
}

/* The record is the last one of its slot when the slot's keys are complete. */
static int count_record(struct shard_scan *scan, const struct record *record, size_t size)
{
    const struct shard_slot *slot = &scan->table->slots[scan->at];
    scan->size += size;
    if (!record->is_last || scan->reader.keys < slot->keys) {
        return scan->size <= slot->size ? Q_OK : Q_ECORRUPT;
    }
    if (scan->size != slot->size || scan->reader.digest != slot->digest) {
        return Q_ECORRUPT;
    }
    scan->reader = (struct record_reader){0};
    scan->size = 0;
    scan->at++;
    return Q_OK;
}

int shard_scan_add(struct shard_scan *scan, struct bytes bytes)
{
    buf_append(&scan->bytes, bytes);
    while (scan->at < scan->table->count) {
        struct record record;
        size_t size = 0;
        int result = record_read(&scan->reader, buf_bytes(&scan->bytes), &record, &size);
        if (result == Q_EAGAIN) {
            return Q_OK;
        }
        if (result != Q_OK || record.kind == RECORD_SLOT || record.kind == RECORD_END) {
            return Q_ECORRUPT;
        }
        const unsigned format = record_format_of(record.kind);
        if (format > RECORD_FORMAT_1 && format > scan->table->format) {
            if (!scan->takes_any_format) {
                return Q_ECORRUPT;
            }
            scan->needed_format = format > scan->needed_format ? format : scan->needed_format;
        }
        result = count_record(scan, &record, size);
        if (result == Q_OK && scan->visit != NULL) {
            result = scan->visit(scan->context, &record);
        }
        if (result != Q_OK) {
            return result;
        }
        buf_trim(&scan->bytes, size);
    }
    return buf_size(&scan->bytes) == 0 ? Q_OK : Q_ECORRUPT;
}

/* ---- writing ---- */

int shard_file_write_all(int fd, struct bytes bytes)
{
    size_t written = 0;
    while (written < bytes.size) {
        const ssize_t count = write(fd, bytes.data + written, bytes.size - written);
        if (count < 0 && errno != EINTR) {
            return Q_EIO;
        }
        written += count > 0 ? (size_t)count : 0;
    }
    return Q_OK;
}

static int write_block(struct shard_writer *writer, size_t size)
{
    const struct bytes block = bytes_of(buf_bytes(&writer->block).data, size);
    writer->checksum = hash_bytes_seeded(block, writer->checksum);
    writer->size += size;
    const int result = shard_file_write_all(writer->fd, block);
    buf_trim(&writer->block, size);
    return result;
}

static int put(struct shard_writer *writer, struct bytes bytes)
{
    int result = Q_OK;
    buf_append(&writer->block, bytes);
    while (result == Q_OK && buf_size(&writer->block) >= BLOCK_SIZE) {
        result = write_block(writer, BLOCK_SIZE);
    }
    return result;
}

/* All slots, and their sum. */
static int put_table(struct shard_writer *writer, const struct shard_table *table)
{
    uint8_t bytes[HEAD_SIZE + RECORD_SLOT_SIZE + RECORD_END_SIZE];
    struct writer head = writer_of(bytes, sizeof bytes);
    write_bytes(&head, bytes_of(magic, sizeof magic));
    write_u16(&head, (uint16_t)(table->format > 0 ? table->format : RECORD_FORMAT_1));
    int result = put(writer, bytes_of(bytes, writer_size(&head)));
    for (size_t i = 0; i < table->count && result == Q_OK; i++) {
        const struct shard_slot *slot = &table->slots[i];
        const struct record record = {
            .slot = slot->slot, .keys = slot->keys, .size = slot->size, .digest = slot->digest};
        struct writer w = writer_of(bytes, sizeof bytes);
        record_write_slot(&w, &record);
        result = put(writer, bytes_of(bytes, writer_size(&w)));
    }
    const struct record end = {.keys = table->keys, .digest = table->digest};
    struct writer w = writer_of(bytes, sizeof bytes);
    record_write_end(&w, &end);
    return result == Q_OK ? put(writer, bytes_of(bytes, writer_size(&w))) : result;
}

int shard_writer_open(struct shard_writer *writer,
                      int directory_fd,
                      uint32_t number,
                      const struct shard_table *table)
{
    char name[SHARD_FILE_NAME_SIZE];
    shard_file_name(number, name);
    *writer = (struct shard_writer){.scan = {.table = table, .takes_any_format = true}};
    writer->fd =
        openat(directory_fd, name, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    return writer->fd >= 0 ? put_table(writer, table) : Q_EIO;
}

int shard_writer_add(struct shard_writer *writer, struct bytes records)
{
    const int result = shard_scan_add(&writer->scan, records);
    return result == Q_OK ? put(writer, records) : result;
}

/* The records turned out to need a later format than the head names. The checksum begins with the
 * head, so the file is read once more. */
static int raise_format(struct shard_writer *writer)
{
    uint8_t *block = buf_reserve(&writer->block, BLOCK_SIZE);
    struct writer w = writer_of(block, 2);
    write_u16(&w, (uint16_t)writer->scan.needed_format);
    if (pwrite(writer->fd, block, 2, sizeof magic) != 2) {
        return Q_EIO;
    }
    writer->checksum = 0;
    for (uint64_t at = 0; at < writer->size; at += BLOCK_SIZE) {
        const size_t size =
            writer->size - at < BLOCK_SIZE ? (size_t)(writer->size - at) : BLOCK_SIZE;
        if (pread(writer->fd, block, size, (off_t)at) != (ssize_t)size) {
            return Q_EIO;
        }
        writer->checksum = hash_bytes_seeded(bytes_of(block, size), writer->checksum);
    }
    return Q_OK;
}

int shard_writer_finish(struct shard_writer *writer)
{
    if (!shard_scan_is_done(&writer->scan)) {
        return Q_ECORRUPT;
    }
    const size_t left = buf_size(&writer->block);
    int result = left > 0 ? write_block(writer, left) : Q_OK;
    result = result == Q_OK && writer->scan.needed_format > 0 ? raise_format(writer) : result;
    return result == Q_OK && fsync(writer->fd) != 0 ? Q_EIO : result;
}

void shard_writer_deinit(struct shard_writer *writer)
{
    if (writer->fd >= 0) {
        (void)close(writer->fd); /* What counts was synced. */
    }
    writer->fd = -1;
    buf_deinit(&writer->block);
    shard_scan_deinit(&writer->scan);
}

/* ---- reading ---- */

/* A file that is read from its beginning. */
struct shard_reader {
    int fd;
    uint64_t size; /* Read so far, ... */
    uint64_t checksum;
    struct buf bytes; /* ... and of that, what was not looked at yet. */
    struct shard_table table;
};

/* A block more. Q_OK, Q_ENOTFOUND at the end, Q_EIO. */
static int read_block(struct shard_reader *reader)
{
    uint8_t *room = buf_reserve(&reader->bytes, BLOCK_SIZE);
    size_t size = 0;
    while (size < BLOCK_SIZE) {
        const ssize_t count = read(reader->fd, room + size, BLOCK_SIZE - size);
        if (count == 0) {
            break;
        }
        if (count < 0 && errno != EINTR) {
            return Q_EIO;
        }
        size += count > 0 ? (size_t)count : 0;
    }
    if (size == 0) {
        return Q_ENOTFOUND;
    }
    reader->checksum = hash_bytes_seeded(bytes_of(room, size), reader->checksum);
    reader->size += size;
    buf_added(&reader->bytes, size);
    return Q_OK;
}

/* Q_OK, Q_EPROTO: not a file of ours, or of a later format; Q_EIO. */
static int read_head(struct shard_reader *reader)
{
    const int result = read_block(reader);
    if (result == Q_EIO) {
        return result;
    }
    struct reader r = reader_of(buf_bytes(&reader->bytes));
    const struct bytes found = read_bytes(&r, sizeof magic);
    const uint16_t format = read_u16(&r);
    if (r.failed || !bytes_equal(found, bytes_of(magic, sizeof magic)) ||
        format < RECORD_FORMAT_1 || format > RECORD_FORMAT_3) {
        return Q_EPROTO;
    }
    reader->table.format = format;
    buf_trim(&reader->bytes, HEAD_SIZE);
    return Q_OK;
}

/* Q_OK, Q_ECORRUPT, Q_EIO. */
static int read_table(struct shard_reader *reader)
{
    struct record_reader records = {0};
    for (;;) {
        struct record record;
        size_t size = 0;
        int result = record_read(&records, buf_bytes(&reader->bytes), &record, &size);
        if (result == Q_EAGAIN) {
            result = read_block(reader);
            if (result == Q_OK) {
                continue;
            }
            return result == Q_EIO ? Q_EIO : Q_ECORRUPT;
        }
        if (result != Q_OK) {
            return Q_ECORRUPT;
        }
        buf_trim(&reader->bytes, size);
        if (record.kind == RECORD_END) {
            const struct shard_table *table = &reader->table;
            return record.keys == table->keys && record.digest == table->digest ? Q_OK : Q_ECORRUPT;
        }
        if (record.kind != RECORD_SLOT || !shard_table_add(&reader->table, &record)) {
            return Q_ECORRUPT;
        }
    }
}

static int read_records(struct shard_reader *reader, struct shard_scan *scan)
{
    int result = Q_OK;
    while (result == Q_OK) {
        result = shard_scan_add(scan, buf_bytes(&reader->bytes));
        buf_clear(&reader->bytes);
        if (result == Q_OK) {
            result = read_block(reader);
        }
    }
    if (result != Q_ENOTFOUND) {
        return result;
    }
    return shard_scan_is_done(scan) ? Q_OK : Q_ECORRUPT;
}

static int read_whole(struct shard_reader *reader,
                      const struct shard_file *file,
                      struct shard_scan *scan)
{
    struct stat status;
    if (fstat(reader->fd, &status) != 0) {
        return Q_EIO;
    }
    int result = read_head(reader);
    if (result == Q_OK) {
        result = (uint64_t)status.st_size == file->size ? read_table(reader) : Q_ECORRUPT;
    }
    if (result == Q_OK) {
        result = read_records(reader, scan);
    }
    const bool is_same = reader->size == file->size && reader->checksum == file->checksum &&
                         reader->table.keys == file->keys && reader->table.digest == file->digest;
    return result == Q_OK && !is_same ? Q_ECORRUPT : result;
}

static void explain(int result, const char *name, char *error, size_t size)
{
    if (result == Q_ECORRUPT) {
        (void)snprintf(error, size, "%s is damaged: it is not what was written", name);
    } else if (result == Q_EPROTO) {
        (void)snprintf(error, size, "%s is not a backup data file, or is from a later version",
                       name);
    } else if (result == Q_ENOTFOUND || result == Q_EIO) {
        (void)snprintf(error, size, "%s cannot be read: %s", name, strerror(errno));
    }
}

int shard_file_read(int directory_fd,
                    const struct shard_file *file,
                    int (*visit)(void *context, const struct record *record),
                    void *context,
                    char *error,
                    size_t error_size)
{
    char name[SHARD_FILE_NAME_SIZE];
    shard_file_name(file->number, name);
    struct shard_reader reader = {.fd = openat(directory_fd, name, O_RDONLY | O_CLOEXEC)};
    struct shard_scan scan = {.table = &reader.table, .visit = visit, .context = context};
    int result = errno == ENOENT ? Q_ENOTFOUND : Q_EIO;
    if (reader.fd >= 0) {
        result = read_whole(&reader, file, &scan);
    }
    explain(result, name, error, error_size);
    if (reader.fd >= 0) {
        (void)close(reader.fd);
    }
    shard_scan_deinit(&scan);
    shard_table_deinit(&reader.table);
    buf_deinit(&reader.bytes);
    return result;
}

bool shard_file_open(int directory_fd,
                     uint32_t number,
                     int *out_fd,
                     struct shard_table *out_table,
                     uint64_t *out_offset)
{
    char name[SHARD_FILE_NAME_SIZE];
    shard_file_name(number, name);
    struct shard_reader reader = {.fd = openat(directory_fd, name, O_RDONLY | O_CLOEXEC)};
    if (reader.fd < 0) {
        return false;
    }
    const bool is_read = read_head(&reader) == Q_OK && read_table(&reader) == Q_OK;
    const uint64_t offset = reader.size - buf_size(&reader.bytes);
    buf_deinit(&reader.bytes);
    if (!is_read) {
        shard_table_deinit(&reader.table);
        (void)close(reader.fd);
        return false;
    }
    *out_fd = reader.fd;
    *out_table = reader.table;
    *out_offset = offset;
    return true;
}
