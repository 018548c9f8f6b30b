#include "cli/backup/format/shard_reader.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"

/* One more than a shard file with the most deltas, because a backup adds another delta before it
 * rewrites the shard. */
#define LAYERS_MAX (SHARD_DELTAS_MAX + 2)

struct shard_layer {
    struct data_reader reader;
    /* The rest of the current edit. The shard file acts as one insertion. */
    struct delta_edit edit;
};

/* Bytes that come from the file of one layer and pass through those above it. */
struct piece {
    size_t source;
    size_t last; /* The top layer, or the layer that drops the bytes. */
    uint64_t size;
};

static struct shard_layer *add_layer(struct shard_reader *stream,
                                     const struct object_store *backup,
                                     const struct data_file *file)
{
    Q_CHECK(stream->count < LAYERS_MAX && stream->offset == 0);
    stream->last_read = stream->count++;
    struct shard_layer *layer = &stream->layers[stream->last_read];
    data_reader_init(&layer->reader, backup, file);
    layer->edit.action = DELTA_INSERT;
    return layer;
}

int shard_stream_open(struct shard_reader *stream,
                      const struct object_store *backup,
                      const struct shard_chain *chain)
{
    *stream = (struct shard_reader){.layers = heap_alloc(LAYERS_MAX * sizeof *stream->layers)};
    struct shard_layer *base = add_layer(stream, backup, &chain->files[0]);
    int err = shard_file_read_table(&base->reader, &stream->table);
    base->edit.size = data_reader_left(&base->reader);
    for (size_t i = 1; i < chain->count && err == Q_OK; i++) {
        err = shard_stream_add(stream, backup, &chain->files[i]);
    }
    return err;
}

int shard_stream_add(struct shard_reader *stream,
                     const struct object_store *backup,
                     const struct data_file *delta)
{
    return delta_read_head(&add_layer(stream, backup, delta)->reader);
}

/* Follows the current edits from the top layer down to one that inserts. A piece of size 0 means
 * the end of the stream. */
static int find_piece(struct shard_reader *stream, uint64_t size_max, struct piece *out_piece)
{
    struct piece piece = {.source = stream->count, .last = stream->count - 1, .size = size_max};
    struct delta_edit *edit = NULL;
    do {
        stream->last_read = --piece.source;
        edit = &stream->layers[piece.source].edit;
        if (edit->size == 0 && edit->action != DELTA_END && piece.source > 0) {
            const int err = delta_read_edit(&stream->layers[piece.source].reader, edit);
            if (err != Q_OK) {
                return err;
            }
        }
        piece.last = edit->action == DELTA_DROP ? piece.source : piece.last;
        if (edit->action == DELTA_DROP || edit->size < piece.size) {
            piece.size = edit->size;
        }
    } while (edit->action == DELTA_KEEP || edit->action == DELTA_DROP);
    *out_piece = piece;
    return piece.size == 0 && piece.source < stream->count - 1 ? Q_ECORRUPT : Q_OK;
}

/* Reads from a piece, and shortens the piece to the bytes that were read. */
static int read_piece(struct data_reader *reader, struct piece *piece, struct bytes *out_bytes)
{
    const int err = data_reader_need(reader, 1);
    const struct bytes held = buf_bytes(&reader->bytes);
    piece->size = held.size < piece->size ? held.size : piece->size;
    *out_bytes = bytes_of(held.data, (size_t)piece->size);
    buf_trim(&reader->bytes, out_bytes->size);
    return err;
}

/* Advances over the next piece that no layer drops. If `out_bytes` is NULL, the piece is skipped
 * instead of read. */
static int next_piece(struct shard_reader *stream, uint64_t size_max, struct bytes *out_bytes)
{
    struct piece piece;
    do {
        int err = find_piece(stream, size_max, &piece);
        if (err != Q_OK || piece.size == 0) {
            return err == Q_OK && out_bytes == NULL ? Q_ECORRUPT : err;
        }
        struct data_reader *reader = &stream->layers[piece.source].reader;
        err = out_bytes != NULL ? read_piece(reader, &piece, out_bytes)
                                : data_reader_skip(reader, piece.size);
        if (err != Q_OK) {
            return err;
        }
        for (size_t i = piece.source; i <= piece.last; i++) {
            stream->layers[i].edit.size -= piece.size;
        }
    } while (stream->layers[piece.last].edit.action == DELTA_DROP);
    stream->offset += piece.size;
    return Q_OK;
}

int shard_stream_read(struct shard_reader *stream, uint64_t size_max, struct bytes *out_bytes)
{
    Q_CHECK(size_max > 0);
    const uint64_t offset = stream->offset;
    const int err = next_piece(stream, size_max, out_bytes);
    if (stream->offset == offset) {
        *out_bytes = bytes_of(NULL, 0);
    }
    return err;
}

int shard_stream_skip(struct shard_reader *stream, uint64_t size)
{
    const uint64_t end = stream->offset + size;
    int err = Q_OK;
    while (err == Q_OK && stream->offset < end) {
        err = next_piece(stream, end - stream->offset, NULL);
    }
    return err;
}

void shard_stream_explain(const struct shard_reader *stream, int err, char *error, size_t size)
{
    data_reader_explain(&stream->layers[stream->last_read].reader, err, error, size);
}

void shard_stream_close(struct shard_reader *stream)
{
    for (size_t i = 0; i < stream->count; i++) {
        data_reader_deinit(&stream->layers[i].reader);
    }
    heap_free(stream->layers);
    shard_table_deinit(&stream->table);
    *stream = (struct shard_reader){0};
}

/* ---- a whole shard ---- */

static int scan_all(struct shard_reader *stream, struct shard_scan *scan)
{
    struct bytes bytes;
    int err = Q_OK;
    do {
        err = shard_stream_read(stream, UINT64_MAX, &bytes);
        err = err == Q_OK ? shard_scan_add(scan, bytes) : err;
    } while (err == Q_OK && bytes.size > 0);
    return err == Q_OK && !shard_scan_is_done(scan) ? Q_ECORRUPT : err;
}

static int verify_files(struct shard_reader *stream)
{
    int err = Q_OK;
    for (size_t i = 0; i < stream->count && err == Q_OK; i++) {
        stream->last_read = i;
        err = data_reader_verify(&stream->layers[i].reader);
    }
    return err;
}

int shard_read(const struct object_store *backup,
               const json_t *data,
               record_visit_fn visit,
               void *context,
               char *error,
               size_t error_size)
{
    struct shard_chain chain;
    struct shard_reader stream;
    manifest_get_chain(data, &chain);
    if (chain.files[0].has_rows) {
        (void)snprintf(error, error_size,
                       "%s is a base of an archive, which holds rows instead of records",
                       object_store_location(backup));
        return Q_EPROTO;
    }
    struct shard_scan scan = {
        .table = chain.count == 1 ? &stream.table : NULL, .visit = visit, .context = context};
    int err = shard_stream_open(&stream, backup, &chain);
    err = err == Q_OK ? scan_all(&stream, &scan) : err;
    if (err == Q_OK && (scan.totals.keys != chain.keys || scan.totals.digest != chain.digest)) {
        err = Q_ECORRUPT;
    }
    /* Even after corrupt records, verify the checksums: only they tell which file is at fault. */
    if (!scan.is_cancelled && (err == Q_OK || err == Q_ECORRUPT)) {
        const int verified = verify_files(&stream);
        err = verified != Q_OK ? verified : err;
    }
    if (!scan.is_cancelled && err != Q_OK) {
        shard_stream_explain(&stream, err, error, error_size);
    }
    shard_scan_deinit(&scan);
    shard_stream_close(&stream);
    return err;
}
