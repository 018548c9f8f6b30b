/* Reads one segment of the log through a small window, so that recovery needs memory only for the
 * largest record, whatever the size of segments and batches. Internal to store/wal*.
 *
 * A read error is sticky: afterwards every read finds nothing, which looks like the end of the
 * segment. Check `failure` before drawing a conclusion from what was not found.
 */
#ifndef Q_STORE_WAL_READER_H
#define Q_STORE_WAL_READER_H

#include "store/wal/format.h"

#define WAL_WINDOW_SIZE ((size_t)1024 * 1024)

/* Zeroed = no segment. */
struct wal_reader {
    const struct files *files; /* Borrowed. */
    struct file *file;         /* Borrowed. */
    uint64_t segment;
    uint64_t size; /* Size of the file. */
    int failure;
    uint8_t *window; /* Owned: `window_size` bytes of the file, from `window_offset` on. */
    size_t window_capacity;
    size_t window_size;
    uint64_t window_offset;
};

/* What lies at an offset. */
enum wal_found { WAL_FOUND_NOTHING, WAL_FOUND_HEADER, WAL_FOUND_BATCH };

/* Switches to an open segment file of `size` bytes. */
void wal_reader_start(struct wal_reader *reader,
                      const struct files *files,
                      struct file *file,
                      uint64_t segment,
                      uint64_t size);
void wal_reader_deinit(struct wal_reader *reader);

/* `size` bytes, or fewer at the end of the file. Borrowed until the next call. */
struct bytes wal_reader_bytes(struct wal_reader *reader, uint64_t offset, size_t size);
/* True if a valid batch header is at `offset`. Does not check the body. */
bool wal_reader_header(struct wal_reader *reader, uint64_t offset, struct wal_batch *out_batch);
/* As wal_reader_header, and verifies the checksum of the body. */
enum wal_found wal_reader_batch(struct wal_reader *reader,
                                uint64_t offset,
                                struct wal_batch *out_batch);
/* Takes the record at *offset, which must end by `end`; false when it is malformed. The payload is
 * borrowed until the next call. */
bool wal_reader_record(struct wal_reader *reader,
                       uint64_t *offset,
                       uint64_t end,
                       struct wal_record *out_record);

#endif
