/* Reads a long string in pieces, in constant memory. liblzf only decompresses whole buffers, so
 * this file has a streaming decoder.
 *
 * LZF is a series of commands, which differ by the top three bits of their first byte:
 *
 *   000LLLLL                    L + 1 literal bytes follow
 *   LLLDDDDD DDDDDDDD           repeat L + 2 bytes from D + 1 bytes back
 *   111DDDDD LLLLLLLL DDDDDDDD  repeat L + 9 bytes from D + 1 bytes back
 */
#include "base/err.h"
#include "base/limits.h"
#include "base/min_max.h"
#include "wire/rdb/private.h"

#define HISTORY_SIZE ((size_t)8192) /* The longest distance of a repeat. */
#define LENGTH_SHIFT 5
#define LONG_REPEAT  7

_Static_assert(HISTORY_SIZE % BITMAP_CHUNK_SIZE == 0, "a piece does not wrap around the history");

struct decoder {
    struct rdb_reader *reader;
    uint64_t unread;     /* Input that is not in `block` yet. */
    struct reader input; /* The rest of `block`. */
    uint64_t size;       /* Size of the whole output. */
    uint64_t written;
    uint8_t block[BITMAP_CHUNK_SIZE];
    uint8_t history[HISTORY_SIZE]; /* A ring of the latest output. */
};

static void emit_piece(struct rdb_reader *reader, uint64_t offset, struct bytes bytes)
{
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_PIECE, .piece = {offset, bytes}});
}

static struct bytes read_block(struct decoder *decoder)
{
    struct rdb_reader *reader = decoder->reader;
    const size_t size = min_u64(decoder->unread, sizeof decoder->block);
    if (reader->err == Q_OK) {
        reader->err = size > 0 ? reader->read(reader->context, decoder->block, size) : Q_EPROTO;
    }
    decoder->unread -= size;
    return bytes_of(decoder->block, size);
}

static uint8_t take_byte(struct decoder *decoder)
{
    if (reader_left(&decoder->input) == 0) {
        decoder->input = reader_of(read_block(decoder));
    }
    return read_u8(&decoder->input);
}

/* Appends `length` bytes, copied from `distance` bytes back in the output, or from the input if
 * `distance` is 0. */
static void put_bytes(struct decoder *decoder, size_t length, size_t distance)
{
    if (length > decoder->size - decoder->written || distance > decoder->written) {
        rdb_fail(decoder->reader, Q_EPROTO);
        return;
    }
    const uint64_t end = decoder->written + length;
    for (uint64_t at = decoder->written; at < end; at++) {
        decoder->history[at % HISTORY_SIZE] =
            distance > 0 ? decoder->history[(at - distance) % HISTORY_SIZE] : take_byte(decoder);
        if ((at + 1) % BITMAP_CHUNK_SIZE == 0 || at + 1 == decoder->size) {
            const uint64_t offset = at - at % BITMAP_CHUNK_SIZE;
            emit_piece(decoder->reader, offset,
                       bytes_of(decoder->history + offset % HISTORY_SIZE, at + 1 - offset));
        }
    }
    decoder->written = end;
}

static void decode_command(struct decoder *decoder)
{
    const size_t first = take_byte(decoder);
    size_t length = first >> LENGTH_SHIFT;
    if (length == 0) {
        put_bytes(decoder, first + 1, 0);
        return;
    }
    length += length == LONG_REPEAT ? take_byte(decoder) : 0U;
    const size_t distance = (first % (1U << LENGTH_SHIFT)) << 8 | take_byte(decoder);
    put_bytes(decoder, length + 2, distance + 1);
}

void rdb_read_pieces(struct rdb_reader *reader, uint64_t size, uint64_t compressed_size)
{
    struct decoder decoder = {
        .reader = reader, .unread = compressed_size > 0 ? compressed_size : size, .size = size};
    emit_piece(reader, size, bytes_of(NULL, 0));
    while (decoder.written < size && reader->err == Q_OK) {
        if (compressed_size > 0) {
            decode_command(&decoder);
        } else {
            emit_piece(reader, decoder.written, read_block(&decoder));
            decoder.written = size - decoder.unread;
        }
    }
    rdb_fail(reader, decoder.unread == 0 && reader_left(&decoder.input) == 0 ? Q_OK : Q_EPROTO);
}
