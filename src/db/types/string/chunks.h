/* Stores a long, edited string as a collection of chunks (docs/formats/storage.md), so that an edit
 * rewrites only the chunks that it touches. Bytes that no chunk holds are zero.
 *
 * Errors are sticky, as in collection.h.
 */
#ifndef Q_DB_TYPES_STRING_CHUNKS_H
#define Q_DB_TYPES_STRING_CHUNKS_H

#include "db/collection/collection.h"

#define CHUNK_SIZE BITMAP_CHUNK_SIZE

struct chunks {
    /* The caller zeroes the struct, then opens this with the tag VALUE_STRING_TREE. */
    struct collection collection;
    struct buf edited; /* Owned: edited chunks not yet in the tree, sorted by index. */
};

/* A part of a string, with its offset in the string. */
struct string_piece {
    size_t offset;
    struct bytes bytes;
};

/* Whether a string of that size is a large bitmap. Only the bit commands create one. It is
 * always in chunks, and is processed piece by piece. */
static inline bool is_large_bitmap(uint64_t size)
{
    return size > VALUE_SIZE_MAX;
}

/* Returns the part of [offset, offset + size) that lies inside `all`. */
static inline struct bytes bytes_part(struct bytes all, size_t offset, size_t size)
{
    const size_t left = offset < all.size ? all.size - offset : 0;
    return left == 0 ? bytes_of(NULL, 0) : bytes_of(all.data + offset, size < left ? size : left);
}

static inline void buf_append_zeros(struct buf *buf, size_t size)
{
    if (size > 0) {
        memset(buf_reserve(buf, size), 0, size);
        buf_added(buf, size);
    }
}

/* The size of the stored string. */
uint64_t chunks_size(struct collection *collection);
/* Appends a part of the string, with the edits. */
void chunks_read(struct chunks *chunks, size_t offset, size_t size, struct buf *out);
/* Returns the size of a chunked string, given the contents of its key's row. */
uint64_t chunks_stored_size(struct bytes contents);
/* Reads the stored chunk at position `rank` in the tree, borrowed until the next chunk is read.
 * Returns false if there is none. */
bool chunks_piece_at(struct collection *collection, uint64_t rank, struct string_piece *out_piece);
/* The number of stored chunks before the one that would hold `offset`. */
uint64_t chunks_rank_of(struct collection *collection, size_t offset);

/* Overwrites the bytes at `offset` with `part`. `size` is the size of the string after the
 * patch. */
void chunks_patch(struct chunks *chunks, size_t offset, struct bytes part, size_t size);
/* Puts a chunk straight into the tree. The chunk must begin at a multiple of CHUNK_SIZE and not be
 * empty. */
void chunks_put(struct collection *collection, struct string_piece chunk);
/* Stores the edits, and the string's new size. */
void chunks_save(struct chunks *chunks, size_t size);
/* Frees the chunks. Returns Q_OK or the first error. */
int chunks_close(struct chunks *chunks);

/* Appends a whole chunked string, given the contents of its key's row. The arguments are those of
 * collection_open_stored. */
int chunks_read_stored(struct engine *engine,
                       struct engine_snapshot *snapshot,
                       group_id group,
                       struct bytes contents,
                       struct buf *out);

#endif
