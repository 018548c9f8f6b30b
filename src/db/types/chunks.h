/* A long string that has been edited, stored as a collection of chunks (docs/formats/storage.md),
 * so that an edit costs the chunks that it touches. Bytes that no chunk holds are zero.
 *
 * Errors are sticky, as in collection.h.
 */
#ifndef Q_DB_TYPES_CHUNKS_H
#define Q_DB_TYPES_CHUNKS_H

#include "db/collection/collection.h"

#define CHUNK_SIZE ((size_t)4096)

struct chunks {
    /* Opened by the caller, with the tag VALUE_STRING_TREE; the rest is zero at first. */
    struct collection collection;
    struct buf edited;   /* Owned: by index, a pointer to each edited chunk or NULL. */
    size_t first_edited; /* The lowest index that has one. */
};

/* As much of [offset, offset + size) as there is. */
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
void chunks_patch(struct chunks *chunks, size_t offset, struct bytes part);
/* Stores the edits, and the string's new size. */
void chunks_save(struct chunks *chunks, size_t size);
/* Q_OK or the first error. */
int chunks_close(struct chunks *chunks);

/* Appends the whole string whose key's row has these contents; as collection_open_stored. */
int chunks_read_stored(struct engine *engine,
                       struct engine_snapshot *snapshot,
                       group_id group,
                       struct bytes contents,
                       struct buf *out);

#endif
