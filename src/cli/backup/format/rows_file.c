#include "cli/backup/format/rows_file.h"

#include "base/err.h"
#include "base/hash.h"

#define FRAME_SIZE    12
#define PAGE_SIZE_MAX ((size_t)64 * 1024 * 1024)

static const uint8_t head[10] = {'Q', 'R', 'T', 'G', 'R', 'O', 'U', 'P', 4, 0};

int rows_file_open(struct data_writer *writer, struct object_store *store, uint32_t number)
{
    const struct data_file file = {.number = number, .has_rows = true};
    const int err = data_writer_open(writer, store, file);
    return err == Q_OK ? data_writer_append(writer, bytes_of(head, sizeof head)) : err;
}

int rows_file_add(struct data_writer *writer, struct bytes page)
{
    uint8_t frame[FRAME_SIZE];
    struct writer w = writer_of(frame, sizeof frame);
    write_u32(&w, (uint32_t)page.size);
    write_u64(&w, hash_bytes(page));
    const int err = data_writer_append(writer, bytes_of(frame, sizeof frame));
    return err == Q_OK ? data_writer_append(writer, page) : err;
}

/* The page is borrowed until the next call. */
static int read_page(struct data_reader *reader, struct bytes *out_page)
{
    struct bytes frame = {0};
    int err = data_reader_take(reader, FRAME_SIZE, &frame);
    struct reader r = reader_of(frame);
    const size_t size = read_u32(&r);
    const uint64_t checksum = read_u64(&r);
    if (err == Q_OK) {
        err = size <= PAGE_SIZE_MAX ? data_reader_take(reader, size, out_page) : Q_ECORRUPT;
    }
    return err == Q_OK && hash_bytes(*out_page) != checksum ? Q_ECORRUPT : err;
}

int shard_read_rows(const struct object_store *backup,
                    const json_t *data,
                    int (*visit)(void *context, struct bytes page),
                    void *context,
                    char *error,
                    size_t error_size)
{
    struct shard_chain chain;
    struct data_reader reader;
    struct bytes bytes = {0};
    manifest_get_chain(data, &chain);
    data_reader_init(&reader, backup, &chain.files[0]);
    int err = data_reader_take(&reader, sizeof head, &bytes);
    err = err == Q_OK && !bytes_equal(bytes, bytes_of(head, sizeof head)) ? Q_EPROTO : err;
    int visited = Q_OK;
    while (err == Q_OK && visited == Q_OK && data_reader_left(&reader) > 0) {
        err = read_page(&reader, &bytes);
        visited = err == Q_OK && visit != NULL ? visit(context, bytes) : Q_OK;
    }
    err = err == Q_OK && visited == Q_OK ? data_reader_verify(&reader) : err;
    if (err != Q_OK) {
        data_reader_explain(&reader, err, error, error_size);
    }
    data_reader_deinit(&reader);
    return err != Q_OK ? err : visited;
}
