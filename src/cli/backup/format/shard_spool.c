#include "cli/backup/format/shard_spool.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/store/cipher.h"
#include "core/cluster/slot.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

/* The file has only whole blocks. The rest stays in memory, which is all of a small shard. */
#define BLOCK_MESSAGES 64
#define BLOCK_SIZE     (BLOCK_MESSAGES * CIPHER_MESSAGE_SIZE)

struct shard_spool {
    int fd;
    struct cipher_key key;
    struct cipher *encrypter; /* Owned; NULL if the file is not encrypted. */
    struct cipher *decrypter; /* Owned; NULL if the file is not encrypted. */
    struct buf unparsed;
    struct record_reader reader;
    struct record slot; /* The sums of the slot that is being read. */
    struct buf tail;    /* The records that follow the file's blocks. */
    struct buf stored;  /* One block, as it is in the file. */
    struct buf plain;   /* That block, decrypted. */
    uint64_t written_count;
    uint64_t taken_count;
};

static bool write_block(struct shard_spool *spool)
{
    struct bytes block = bytes_of(buf_bytes(&spool->tail).data, BLOCK_SIZE);
    if (spool->encrypter != NULL) {
        buf_clear(&spool->stored);
        for (size_t at = 0; at < BLOCK_SIZE; at += CIPHER_MESSAGE_SIZE) {
            cipher_encrypt(spool->encrypter, bytes_of(block.data + at, CIPHER_MESSAGE_SIZE),
                           &spool->stored);
        }
        block = buf_bytes(&spool->stored);
    }
    const bool is_written = write(spool->fd, block.data, block.size) == (ssize_t)block.size;
    buf_trim(&spool->tail, BLOCK_SIZE);
    spool->written_count++;
    return is_written;
}

static bool append(struct shard_spool *spool, struct bytes bytes)
{
    buf_append(&spool->tail, bytes);
    bool is_written = true;
    while (is_written && buf_size(&spool->tail) >= BLOCK_SIZE) {
        is_written = write_block(spool);
    }
    return is_written;
}

/* A block begins a cipher section, so its messages have the same offsets as the first messages of
 * an encrypted object. */
static bool decrypt_block(struct shard_spool *spool, const uint8_t *block)
{
    _Static_assert(BLOCK_MESSAGES % CIPHER_SECTION_MESSAGES == 0, "a block is whole sections");
    buf_clear(&spool->plain);
    for (uint64_t i = 0; i < BLOCK_MESSAGES; i++) {
        const uint64_t at = cipher_stored_offset(i);
        const struct bytes message = bytes_of(block + at, cipher_stored_offset(i + 1) - at);
        if (cipher_decrypt(spool->decrypter, message, &spool->plain) != CIPHER_OK) {
            return false;
        }
    }
    return true;
}

/* Adds the finished slot to the table. Returns false if the slots are out of order. */
static bool end_slot(struct shard_spool *spool, struct shard_table *table)
{
    return spool->slot.keys == 0 || shard_table_add(table, &spool->slot);
}

/* Counts a record toward its slot. Returns Q_EAGAIN if more records are expected, Q_OK after a
 * matching RECORD_END, or Q_EPROTO. */
static int count_record(struct shard_spool *spool,
                        const struct record *record,
                        struct shard_table *table)
{
    if (record->kind == RECORD_SLOT) {
        return Q_EPROTO;
    }
    if (record->kind == RECORD_END) {
        const bool is_whole = end_slot(spool, table) && record->keys == table->keys &&
                              record->digest == table->digest;
        return is_whole ? Q_OK : Q_EPROTO;
    }
    const uint16_t slot =
        record->kind == RECORD_ELEMENT ? spool->slot.slot : slot_of_key(record->key);
    if (slot != spool->slot.slot) {
        if (!end_slot(spool, table)) {
            return Q_EPROTO;
        }
        spool->slot = (struct record){.slot = slot};
    }
    spool->slot.keys += record->is_last;
    spool->slot.digest += record->is_last ? record->digest : 0;
    spool->slot.size += shard_record_size(record);
    return Q_EAGAIN;
}

struct shard_spool *shard_spool_new(const struct object_store *store)
{
    const char *directory =
        object_store_is_directory(store) ? object_store_location(store) : getenv("TMPDIR");
    const int fd = directory != NULL ? open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600) : -1;
    if (fd < 0) {
        return NULL;
    }
    struct shard_spool *spool = heap_alloc(sizeof *spool);
    spool->fd = fd;
    if (!object_store_is_encrypted(store)) {
        return spool;
    }
    if (getrandom(&spool->key, sizeof spool->key, 0) != (ssize_t)sizeof spool->key) {
        shard_spool_free(spool);
        return NULL;
    }
    spool->encrypter = cipher_new(&spool->key, "spool", 0);
    spool->decrypter = cipher_new(&spool->key, "spool", 0);
    return spool;
}

void shard_spool_free(struct shard_spool *spool)
{
    if (spool != NULL) {
        (void)close(spool->fd); /* The contents are no longer needed. */
        cipher_free(spool->encrypter);
        cipher_free(spool->decrypter);
        buf_deinit(&spool->unparsed);
        buf_deinit(&spool->tail);
        buf_deinit(&spool->stored);
        buf_deinit(&spool->plain);
        heap_free(spool);
    }
}

int shard_spool_add(struct shard_spool *spool, struct bytes page, struct shard_table *table)
{
    buf_append(&spool->unparsed, page);
    for (;;) {
        const struct bytes bytes = buf_bytes(&spool->unparsed);
        struct record record;
        size_t size = 0;
        int result = record_read(&spool->reader, bytes, &record, &size);
        if (result != Q_OK) {
            return result;
        }
        result = count_record(spool, &record, table);
        if (result != Q_EAGAIN) {
            return size == bytes.size ? result : Q_EPROTO;
        }
        if (!append(spool, bytes_of(bytes.data, size))) {
            return Q_EIO;
        }
        buf_trim(&spool->unparsed, size);
    }
}

bool shard_spool_take(struct shard_spool *spool, struct bytes *out_records)
{
    if (spool->taken_count >= spool->written_count) {
        const bool is_over = spool->taken_count++ > spool->written_count;
        *out_records = is_over ? bytes_of(NULL, 0) : buf_bytes(&spool->tail);
        return true;
    }
    const bool is_plain = spool->decrypter == NULL;
    const size_t size = is_plain ? BLOCK_SIZE : cipher_stored_offset(BLOCK_MESSAGES);
    const off_t offset = (off_t)(spool->taken_count++ * size);
    buf_clear(&spool->stored);
    uint8_t *block = buf_reserve(&spool->stored, size);
    if (pread(spool->fd, block, size, offset) != (ssize_t)size ||
        (!is_plain && !decrypt_block(spool, block))) {
        return false;
    }
    /* If this fails, the space is freed when the file is closed. */
    (void)fallocate(spool->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, (off_t)size);
    *out_records = is_plain ? bytes_of(block, size) : buf_bytes(&spool->plain);
    return true;
}
