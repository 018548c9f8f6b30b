/* Dumps a large bitmap into a backup, and restores it (docs/formats/backup.md). The format is pairs
 * of a decimal offset and the bytes there. The first pair is the bitmap's size with no bytes, and
 * each other pair is one stored chunk. */
#include "base/err.h"
#include "base/min_max.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/types/string/string_value.h"

static uint64_t dump_count(struct collection *collection)
{
    return 1 + tree_count(&collection->trees[0]);
}

/* Chunks are padded, because their stored size depends on the order of the writes, and a restored
 * bitmap must have the same digest. */
static struct bytes dump_at(struct collection *collection,
                            uint64_t index,
                            size_t part,
                            struct buf *scratch)
{
    const size_t size = chunks_size(collection);
    struct string_piece piece = {.offset = size};
    if (index > 0) {
        (void)chunks_piece_at(collection, index - 1, &piece); /* An error is sticky. */
    }
    if (part == 0) {
        buf_append_format(scratch, "%zu", piece.offset);
    } else {
        buf_append(scratch, piece.bytes);
        buf_append_zeros(scratch, min_u64(size - piece.offset, CHUNK_SIZE) - piece.bytes.size);
    }
    return buf_bytes(scratch);
}

const struct type type_large_bitmap = {.record = RECORD_BITMAP,
                                       .dump_width = 2,
                                       .dump_count = dump_count,
                                       .dump_at = dump_at,
                                       .restore = "Q.BITRESTORE"};

/* Only the chunks that are named get stored, in whichever order the pieces arrive. */
static int restore_pieces(struct string *string, const void *parsed, struct buf *reply)
{
    const struct request *request = parsed;
    int err = Q_OK;
    string_use_chunks(string);
    for (size_t at = 1; at < request->arg_count && err == Q_OK; at += 2) {
        int64_t offset = 0;
        (void)bytes_to_int64(request->args[at], &offset); /* bitmap_restore has checked it. */
        err = string_patch(string, (size_t)offset, request->args[at + 1]);
    }
    notify_event(string->machine, "setrange", string->key);
    reply_integer(reply, (int64_t)string->size);
    return err;
}

int bitmap_restore(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (request->arg_count % 2 == 0) {
        reply_error(reply, "ERR", "wrong number of arguments for 'q.bitrestore' command");
        return Q_OK;
    }
    size_t chunk_count = 0;
    for (size_t at = 1; at < request->arg_count; at += 2) {
        int64_t offset = 0;
        if (!parse_count(request->args[at], "offset is out of range", &offset, reply) ||
            !bitmap_size_fits(machine, request, (uint64_t)offset + request->args[at + 1].size,
                              reply)) {
            return Q_OK;
        }
        const size_t span = (size_t)offset % CHUNK_SIZE + request->args[at + 1].size;
        chunk_count += (span + CHUNK_SIZE - 1) / CHUNK_SIZE;
    }
    if (!bitmap_edits_fit(chunk_count, reply)) {
        return Q_OK;
    }
    return string_run(machine, request->args[0], restore_pieces, request, reply);
}
