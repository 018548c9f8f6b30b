/* Reads objects from an object store (object_store.h), decrypting them if the store has a key. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/store/backend.h"

#include <inttypes.h>

#define BLOCK_SIZE ((size_t)64 * 1024)
/* Larger than any object, and small enough that stored offsets do not overflow. */
#define OFFSET_MAX ((uint64_t)1 << 60)

struct object_reader {
    struct object_store *store;
    char name[OBJECT_NAME_SIZE];
    void *handle;
    uint64_t stored_size;
    uint64_t size;
    uint64_t position;
    uint64_t end;
    struct buf plain;       /* The bytes from `position` on that were read ahead. */
    struct cipher *cipher;  /* NULL = no encryption. */
    uint64_t message_index; /* The next message to decrypt. */
    struct buf message;     /* The current message, as it is stored. */
};

static int open_stored(struct object_reader *reader, uint64_t offset, uint64_t end)
{
    return reader->store->backend->open_reader(reader->store, reader->name, offset, end,
                                               &reader->handle, &reader->stored_size);
}

static int read_stored(struct object_reader *reader, size_t size, struct buf *out)
{
    const int err = reader->store->backend->read(reader->handle, buf_reserve(out, size + 1), size);
    buf_added(out, err == Q_OK ? size : 0);
    return err;
}

static int explain(struct object_reader *reader, enum cipher_result result, uint64_t offset)
{
    struct object_store *store = reader->store;
    switch (result) {
    case CIPHER_OK: return Q_OK;
    case CIPHER_NOT_ENCRYPTED:
        return object_store_fail(store, Q_EINVAL, reader->name,
                                 "is not encrypted, but --encryption-key-file was given");
    case CIPHER_NEWER_FORMAT:
        return object_store_fail(store, Q_EINVAL, reader->name,
                                 "is encrypted in a format that needs a newer quorate");
    case CIPHER_WRONG_KEY:
        return object_store_fail(store, Q_EINVAL, reader->name,
                                 "is encrypted with another key than the one in %s",
                                 store->key_file);
    case CIPHER_DAMAGED: break;
    }
    const bool is_last = buf_size(&reader->message) + offset == reader->stored_size;
    return object_store_fail(store, Q_ECORRUPT, reader->name,
                             "fails authentication from byte %" PRIu64 " on: it was %saltered%s",
                             offset, is_last ? "truncated or " : "",
                             offset == 0 ? ", or written under another name" : "");
}

static int decrypt_message(struct object_reader *reader)
{
    const uint64_t offset = cipher_stored_offset(reader->message_index++);
    const uint64_t end = min_u64(cipher_stored_offset(reader->message_index), reader->stored_size);
    buf_clear(&reader->message);
    const int err = read_stored(reader, end - offset, &reader->message);
    if (err != Q_OK) {
        return err;
    }
    return explain(reader,
                   cipher_decrypt(reader->cipher, buf_bytes(&reader->message), &reader->plain),
                   offset);
}

/* Opens the stored range from the start of the section that contains `position` to the message that
 * contains `end`. */
static int open_messages(struct object_reader *reader)
{
    reader->message_index =
        reader->position / CIPHER_MESSAGE_SIZE / CIPHER_SECTION_MESSAGES * CIPHER_SECTION_MESSAGES;
    const int err = open_stored(reader, cipher_stored_offset(reader->message_index),
                                cipher_stored_offset(reader->end / CIPHER_MESSAGE_SIZE + 1));
    reader->size = cipher_plain_size(reader->stored_size);
    return err;
}

static int open_encrypted(struct object_reader *reader)
{
    int err = open_messages(reader);
    while (err == Q_OK && reader->position > reader->size) {
        /* Only the last message proves that the object ends before the range. */
        reader->store->backend->close_reader(reader->handle);
        reader->position = reader->size;
        reader->end = reader->size;
        err = open_messages(reader);
    }
    reader->cipher =
        cipher_new(&reader->store->key, object_base_name(reader->name), reader->message_index);
    while (err == Q_OK && reader->message_index <= reader->position / CIPHER_MESSAGE_SIZE) {
        buf_clear(&reader->plain);
        err = decrypt_message(reader);
    }
    if (err == Q_OK) {
        buf_trim(&reader->plain, reader->position % CIPHER_MESSAGE_SIZE);
    }
    return err;
}

static int open_plain(struct object_reader *reader)
{
    int err = open_stored(reader, reader->position,
                          reader->end > CIPHER_MAGIC_SIZE ? reader->end : CIPHER_MAGIC_SIZE);
    reader->size = reader->stored_size;
    if (err == Q_OK && reader->position == 0 && reader->size >= CIPHER_MAGIC_SIZE) {
        err = read_stored(reader, CIPHER_MAGIC_SIZE, &reader->plain);
    }
    if (bytes_equal(buf_bytes(&reader->plain), bytes_of_text(CIPHER_MAGIC))) {
        return object_store_fail(reader->store, Q_EINVAL, reader->name,
                                 "is encrypted: give its key with --encryption-key-file");
    }
    return err;
}

int object_reader_open(struct object_store *store,
                       const char *name,
                       uint64_t offset,
                       uint64_t size,
                       struct object_reader **out_reader)
{
    int err = object_store_check_name(store, name);
    if (err != Q_OK) {
        return err;
    }
    struct object_reader *reader = heap_alloc(sizeof *reader);
    reader->store = store;
    memcpy(reader->name, name, strlen(name) + 1);
    reader->position = min_u64(offset, OFFSET_MAX);
    reader->end = reader->position + min_u64(size, OFFSET_MAX);
    err = object_store_is_encrypted(store) ? open_encrypted(reader) : open_plain(reader);
    if (err != Q_OK) {
        object_reader_close(reader);
        return err;
    }
    reader->position = min_u64(reader->position, reader->size);
    reader->end = min_u64(reader->end, reader->size);
    *out_reader = reader;
    return Q_OK;
}

uint64_t object_reader_size(const struct object_reader *reader)
{
    return reader->size;
}

static int read_ahead(struct object_reader *reader)
{
    if (reader->cipher != NULL) {
        return decrypt_message(reader);
    }
    return read_stored(reader, min_u64(BLOCK_SIZE, reader->end - reader->position), &reader->plain);
}

int object_reader_read(struct object_reader *reader, void *data, size_t size, size_t *out_size)
{
    size = min_u64(size, reader->end - reader->position);
    int err = Q_OK;
    for (size_t done = 0; done < size && err == Q_OK;) {
        const size_t part = min_u64(size - done, buf_size(&reader->plain));
        memcpy((uint8_t *)data + done, buf_bytes(&reader->plain).data, part);
        buf_trim(&reader->plain, part);
        reader->position += part;
        done += part;
        err = done < size ? read_ahead(reader) : Q_OK;
    }
    if (err == Q_OK && reader->cipher != NULL && reader->position == reader->size &&
        reader->message_index == reader->size / CIPHER_MESSAGE_SIZE) {
        err = decrypt_message(reader); /* The last message is empty, but it proves the end. */
    }
    if (err == Q_OK) {
        *out_size = size;
    }
    return err;
}

void object_reader_close(struct object_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    reader->store->backend->close_reader(reader->handle);
    cipher_free(reader->cipher);
    buf_deinit(&reader->plain);
    buf_deinit(&reader->message);
    heap_free(reader);
}

int object_store_get(struct object_store *store,
                     const char *name,
                     size_t size_max,
                     struct buf *out_contents)
{
    struct object_reader *reader = NULL;
    int err = object_reader_open(store, name, 0, OBJECT_TO_END, &reader);
    if (err != Q_OK) {
        return err;
    }
    size_t size = 0;
    if (reader->size > size_max) {
        err = object_store_fail(store, Q_ETOOBIG, name, "has more than %zu bytes", size_max);
    } else {
        err = object_reader_read(reader, buf_reserve(out_contents, reader->size + 1), reader->size,
                                 &size);
    }
    buf_added(out_contents, size);
    object_reader_close(reader);
    return err;
}
