/* Writes and copies objects of an object store (object_store.h), encrypting them if the store has a
 * key. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/store/backend.h"

#define BATCH_SIZE ((size_t)64 * 1024)

struct object_writer {
    struct object_store *store;
    char name[OBJECT_NAME_SIZE];
    void *handle;
    int err;               /* The first failure; an object with a hole must never be committed. */
    struct cipher *cipher; /* NULL = no encryption. */
    struct buf message;    /* Plaintext, less than a full message. */
    struct buf batch;      /* Bytes in stored form that have not been passed to the backend yet. */
};

int object_writer_open(struct object_store *store,
                       const char *name,
                       enum object_mode mode,
                       struct object_writer **out_writer)
{
    int err = object_store_check_name(store, name);
    if (err != Q_OK) {
        return err;
    }
    struct object_writer *writer = heap_alloc(sizeof *writer);
    writer->store = store;
    memcpy(writer->name, name, strlen(name) + 1);
    if (object_store_is_encrypted(store)) {
        writer->cipher = cipher_new(&store->key, object_base_name(writer->name), 0);
    }
    err = store->backend->open_writer(store, writer->name, mode, &writer->handle);
    if (err != Q_OK) {
        object_writer_close(writer);
        return err;
    }
    *out_writer = writer;
    return Q_OK;
}

static void encrypt_message(struct object_writer *writer)
{
    cipher_encrypt(writer->cipher, buf_bytes(&writer->message), &writer->batch);
    buf_clear(&writer->message);
}

static void flush_batch(struct object_writer *writer)
{
    if (writer->err == Q_OK) {
        writer->err = writer->store->backend->append(writer->handle, buf_bytes(&writer->batch));
    }
    buf_clear(&writer->batch);
}

int object_writer_append(struct object_writer *writer, struct bytes bytes)
{
    for (size_t at = 0; at < bytes.size && writer->err == Q_OK;) {
        const size_t size =
            min_u64(bytes.size - at, CIPHER_MESSAGE_SIZE - buf_size(&writer->message));
        buf_append(writer->cipher != NULL ? &writer->message : &writer->batch,
                   bytes_of(bytes.data + at, size));
        at += size;
        if (buf_size(&writer->message) == CIPHER_MESSAGE_SIZE) {
            encrypt_message(writer);
        }
        if (buf_size(&writer->batch) >= BATCH_SIZE) {
            flush_batch(writer);
        }
    }
    return writer->err;
}

int object_writer_commit(struct object_writer *writer)
{
    if (writer->cipher != NULL) {
        encrypt_message(writer);
    }
    flush_batch(writer);
    if (writer->err == Q_OK) {
        writer->err = writer->store->backend->commit(writer->handle);
    }
    return writer->err;
}

void object_writer_close(struct object_writer *writer)
{
    if (writer == NULL) {
        return;
    }
    writer->store->backend->close_writer(writer->handle);
    cipher_free(writer->cipher);
    buf_deinit(&writer->message);
    buf_deinit(&writer->batch);
    heap_free(writer);
}

int object_store_put(struct object_store *store,
                     const char *name,
                     enum object_mode mode,
                     struct bytes contents)
{
    struct object_writer *writer = NULL;
    int err = object_writer_open(store, name, mode, &writer);
    if (err == Q_OK) {
        (void)object_writer_append(writer, contents); /* The commit returns any failure. */
        err = object_writer_commit(writer);
    }
    object_writer_close(writer);
    return err;
}

static int stream_from(struct object_writer *writer, struct object_store *source, const char *name)
{
    uint8_t block[CIPHER_MESSAGE_SIZE];
    size_t size = sizeof block;
    struct object_reader *reader = NULL;
    int err = object_reader_open(source, name, 0, OBJECT_TO_END, &reader);
    while (err == Q_OK && writer->err == Q_OK && size == sizeof block) {
        err = object_reader_read(reader, block, sizeof block, &size);
        if (err == Q_OK) {
            (void)object_writer_append(writer, bytes_of(block, size)); /* Sets writer->err. */
        }
    }
    object_reader_close(reader);
    if (err != Q_OK) {
        memmove(writer->store->error, source->error, sizeof source->error);
        return err;
    }
    return object_writer_commit(writer);
}

int object_store_copy(struct object_store *store,
                      const char *name,
                      struct object_store *source,
                      const char *source_name)
{
    if (object_store_check_name(store, name) != Q_OK ||
        object_store_check_name(store, source_name) != Q_OK) {
        return Q_EINVAL;
    }
    const bool has_same_stored_form =
        memcmp(store->key.id, source->key.id, sizeof store->key.id) == 0 &&
        (!object_store_is_encrypted(store) ||
         strcmp(object_base_name(name), object_base_name(source_name)) == 0);
    if (has_same_stored_form && store->backend == source->backend &&
        store->backend->copy(store, name, source, source_name)) {
        return Q_OK;
    }
    struct object_writer *writer = NULL;
    int err = object_writer_open(store, name, OBJECT_CREATE, &writer);
    if (err == Q_OK) {
        err = stream_from(writer, source, source_name);
    }
    object_writer_close(writer);
    return err;
}
