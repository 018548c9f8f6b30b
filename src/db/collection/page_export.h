/* Exports the stored pages along root-to-leaf paths of a collection, for a remote reader that has
 * only some of the pages. */
#ifndef Q_DB_COLLECTION_PAGE_EXPORT_H
#define Q_DB_COLLECTION_PAGE_EXPORT_H

#include "db/collection/collection.h"

/* A path from a root to a leaf (docs/formats/transactions.md). */
struct page_path {
    struct bytes key; /* Chooses the child in pages at or below `level`; empty = `rank` does. */
    uint64_t rank;    /* Chooses the child in pages above `level`. */
    /* How many bytes of neighbouring leaves to export too: those after the path's leaf, or if
     * negative, those before it. */
    int32_t read_ahead;
    uint8_t tree;
    uint8_t level; /* The reader already has the pages above this level. */
};

void page_path_write(struct buf *out, const struct page_path *path);
struct page_path page_path_read(struct reader *r);

struct page_export {
    struct buf *out; /* Gets each page once, after its parent: number u64, size u32, page. */
    size_t room;     /* Bytes left for pages; each page also counts its decoded form. */
    bool has_leaf;   /* Set after the first path, which is exported whatever its size. */
    bool is_full;
    uint64_t end_rank; /* The rank after the last exported leaf. */
};

/* Exports the pages of one path. The collection must be used for nothing else, and records any
 * error. A path outside the collection has no pages. */
void page_export_path(struct page_export *export,
                      struct collection *collection,
                      const struct page_path *path);

#endif
