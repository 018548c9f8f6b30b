/* Reads a whole collection in the order of its entries, with bounded memory and few disk reads.
 *
 * A large collection is a tree of pages. Pages are stored by number, and a page created by a split
 * gets the next free number. So if a collection was filled in random order, neighbouring leaves lie
 * far apart on disk, and reading one costs a whole block of the engine, about eight times the
 * leaf's size. When the first leaves read are that scattered, and the block cache cannot hold the
 * rest, the reader sorts the remaining pages through a temporary file (page_spool.h):
 *
 *   1. It walks the inner pages, and assigns each run of leaves to a bucket.
 *   2. It reads the pages in stored order, and adds each to its bucket.
 *   3. It loads one bucket at a time, and serves the collection's reads from that.
 *
 * A sort first asks its owner for memory. While the owner withholds that, the sort is suspended:
 * its buffers go to the file, and pages are read from the engine.
 */
#ifndef Q_NODE_CONTROL_BACKUP_COLLECTION_READER_H
#define Q_NODE_CONTROL_BACKUP_COLLECTION_READER_H

#include "db/collection/collection.h"
#include "store/file.h"

/* Limits on sorting; zeroed = never sort. The owner may change the numbers between calls. */
struct sort_limits {
    struct files *files; /* Borrowed: where the spool goes. */
    uint64_t size_min;   /* Smallest collection that is worth sorting. */
    uint64_t memory_max; /* The most that a new sort asks for. */
    uint64_t disk_max;
    uint64_t reserved; /* The memory that the owner has granted. */
};

struct collection_reader;

/* `contents` is the value in the key's row, and `tag` its type. `contents`, `engine` and `limits`
 * are borrowed. The caller owns the result. */
struct collection_reader *collection_reader_new(struct engine *engine,
                                                group_id group,
                                                uint8_t tag,
                                                struct bytes contents,
                                                const struct sort_limits *limits);
void collection_reader_free(struct collection_reader *reader);
/* Returns the collection. Its `err` holds the first error, including those of
 * collection_reader_prepare. */
struct collection *collection_reader_collection(struct collection_reader *reader);

struct sort_memory {
    uint64_t wanted; /* The sort continues only while this much is reserved; 0 = no sort. */
    uint64_t held;
};

/* `reader` may be NULL. */
struct sort_memory collection_reader_memory(const struct collection_reader *reader);
/* Suspends the sort without reading an entry. Writes to the spool, and invalidates pointers to
 * entries read earlier. */
void collection_reader_suspend(struct collection_reader *reader);

/* What a call of collection_reader_prepare has read, in bytes. */
struct sort_step {
    size_t size;
    size_t spool_size; /* The part of `size` that came from the spool. */
    bool wants_memory; /* A sort is about to begin: reserve its memory before the next call. */
};

/* Call before reading each entry, with its rank (position), which must never decrease. Invalidates
 * pointers to entries read earlier. Returns false if it has done one step of sorting, and must be
 * called again. */
bool collection_reader_prepare(struct collection_reader *reader,
                               uint64_t rank,
                               struct sort_step *out_step);

#endif
