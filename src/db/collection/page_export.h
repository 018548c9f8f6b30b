/* Exports the stored pages on paths through a collection, for a reader that has only some of them.
 */
#ifndef Q_DB_COLLECTION_PAGE_EXPORT_H
#define Q_DB_COLLECTION_PAGE_EXPORT_H

#include "db/collection/collection.h"

/* A path from a root to a leaf (docs/formats/transactions.md). */
struct page_path {
    struct bytes key; /* Leads the way below `level`; empty = the rank does. */
    uint64_t rank;    /* Leads the way down to `level`. */
    /* Bytes of the leaves that follow the path's own, or if negative, that precede it. */
    int32_t read_ahead;
    uint8_t tree;
    uint8_t level; /* The reader has the pages above it. */
};

void page_path_write(struct buf *out, const struct page_path *path);
struct page_path page_path_read(struct reader *r);

struct page_export {
    struct buf *out; /* Gets each page once, after its parent: number u64, size u32, page. */
    size_t room;     /* For pages, each of which also counts with its decoded form. */
    bool has_leaf;   /* The first path is exported whatever its size. */
    bool is_full;
    uint64_t end_rank; /* Behind the last leaf. */
};

/* The collection is used for nothing else, and keeps any error. A path outside it has no pages. */
void page_export_path(struct page_export *export,
                      struct collection *collection,
                      const struct page_path *path);

#endif
