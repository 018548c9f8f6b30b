#include "cli/export/counted_items.h"

#include <errno.h>

#define PIECE_SIZE 16384

static void append(void *context, struct bytes bytes)
{
    struct counted_items *items = context;
    if (items->failure == 0 && !spool_append(&items->spool, bytes)) {
        items->failure = errno;
    }
}

void counted_items_begin(struct counted_items *items, const struct rdb_writer *like)
{
    counted_items_deinit(items);
    *items = (struct counted_items){.writer = {.write = append,
                                               .context = items,
                                               .version = like->version,
                                               .has_short_backlen = like->has_short_backlen}};
}

bool counted_items_write(const struct counted_items *items, struct rdb_writer *writer)
{
    if (items->failure != 0) {
        errno = items->failure;
        return false;
    }
    const uint64_t total = spool_size(&items->spool);
    writer->depends_on_backlen |= items->writer.depends_on_backlen;
    rdb_write_length(writer, items->count);
    for (uint64_t offset = 0; offset < total; offset += PIECE_SIZE) {
        uint8_t piece[PIECE_SIZE];
        const size_t size = total - offset < PIECE_SIZE ? (size_t)(total - offset) : PIECE_SIZE;
        if (!spool_read(&items->spool, offset, piece, size)) {
            return false;
        }
        rdb_write_bytes(writer, bytes_of(piece, size));
    }
    return true;
}

void counted_items_deinit(struct counted_items *items)
{
    spool_deinit(&items->spool);
}
