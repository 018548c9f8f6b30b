#include "node/raft/snapshot/chunk_reader.h"

#include "base/check.h"
#include "node/context/context.h"
#include "node/raft/snapshot/message.h"

/* Bytes of rows in a chunk. LZ4 looks no further back than this. */
#define CHUNK_SIZE ((size_t)64 * 1024)
/* Chunk size for group 0, whose send window is small. */
#define MAP_CHUNK_SIZE ((size_t)16 * 1024)
/* An iterator keeps files from being deleted, so a new one is taken after this many bytes. */
#define ITERATED_SIZE_MAX ((uint64_t)8 * 1024 * 1024)

/* Moves a new iterator to the next chunk's first row. False if there is none. */
static bool open_iterator(struct chunk_reader *reader)
{
    const struct engine_ops *ops = reader->view->ops;
    struct storage_key end;
    storage_key_space(&end, reader->group, SPACE_END);
    reader->iterator = ops->iterator_new(reader->view, NULL, buf_bytes(&reader->next_key),
                                         storage_key_bytes(&end));
    return ops->iterator_next(reader->iterator);
}

/* A row is: key size u32, value size u32, the key without its group, the value. */
static void append_row(struct buf *rows, struct bytes key, struct bytes value)
{
    Q_CHECK(key.size > sizeof(group_id));
    buf_append_uint(rows, key.size - sizeof(group_id), 4);
    buf_append_uint(rows, value.size, 4);
    buf_append(rows, bytes_of(key.data + sizeof(group_id), key.size - sizeof(group_id)));
    buf_append(rows, value);
}

static int read_rows(struct chunk_reader *reader, struct buf *rows)
{
    const struct engine_ops *ops = reader->view->ops;
    if (reader->iterated_size >= ITERATED_SIZE_MAX) {
        chunk_reader_pause(reader);
    }
    bool has_row = reader->iterator != NULL || open_iterator(reader);
    while (has_row && buf_size(rows) < reader->chunk_size) {
        const struct bytes key = ops->iterator_key(reader->iterator);
        append_row(rows, key, ops->iterator_value(reader->iterator));
        reader->key_count += key.data[sizeof(group_id)] == SPACE_KEY;
        has_row = ops->iterator_next(reader->iterator);
    }
    reader->iterated_size += buf_size(rows);
    buf_clear(&reader->next_key);
    if (has_row) {
        buf_append(&reader->next_key, ops->iterator_key(reader->iterator));
    }
    return ops->iterator_error(reader->iterator);
}

void chunk_reader_init(struct chunk_reader *reader,
                       const struct node_context *ctx,
                       struct engine *view,
                       group_id group,
                       bool compresses)
{
    const size_t size = ctx->options.snapshot_chunk_size > 0 ? ctx->options.snapshot_chunk_size
                        : group == CLUSTER_GROUP_ROOT        ? MAP_CHUNK_SIZE
                                                             : CHUNK_SIZE;
    *reader = (struct chunk_reader){
        .view = view, .group = group, .chunk_size = size, .compresses = compresses};
    struct storage_key first;
    storage_key_space(&first, group, SPACE_META);
    chunk_reader_seek(reader, storage_key_bytes(&first), 0);
}

void chunk_reader_deinit(struct chunk_reader *reader)
{
    chunk_reader_pause(reader);
    buf_deinit(&reader->next_key);
}

void chunk_reader_seek(struct chunk_reader *reader, struct bytes key, uint64_t key_count)
{
    chunk_reader_pause(reader);
    reader->key_count = key_count;
    buf_clear(&reader->next_key);
    buf_append(&reader->next_key, key);
}

bool chunk_reader_is_at_end(const struct chunk_reader *reader)
{
    return buf_size(&reader->next_key) == 0;
}

int chunk_reader_next(struct chunk_reader *reader, struct buf *chunk, uint32_t *out_rows_size)
{
    Q_CHECK(!chunk_reader_is_at_end(reader));
    struct buf plain = {0};
    struct buf *rows = reader->compresses ? &plain : chunk;
    buf_clear(rows);
    const int err = read_rows(reader, rows);
    if (err == Q_OK) {
        *out_rows_size = (uint32_t)buf_size(rows);
    }
    if (err == Q_OK && reader->compresses) {
        snapshot_pack(buf_bytes(rows), chunk);
    }
    buf_deinit(&plain);
    return err;
}

void chunk_reader_pause(struct chunk_reader *reader)
{
    if (reader->iterator != NULL) {
        reader->view->ops->iterator_free(reader->iterator);
        reader->iterator = NULL;
    }
    reader->iterated_size = 0;
}
