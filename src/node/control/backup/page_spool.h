/* A temporary file that sorts a collection's pages into buckets, for collection_reader.c.
 *
 * Pages are added in ascending order of their numbers, to any bucket. Then one bucket at a time is
 * loaded. The file is unlinked as soon as it is created, so a crash leaves nothing behind.
 *
 * The spool is only a cache. After a failed write, a failed read or a wrong checksum it lacks
 * pages, and the caller reads those from the engine.
 */
#ifndef Q_NODE_CONTROL_BACKUP_PAGE_SPOOL_H
#define Q_NODE_CONTROL_BACKUP_PAGE_SPOOL_H

#include "store/file.h"

/* A larger page fills most of an engine block, and so gains nothing from the spool. */
#define SPOOL_PAGE_SIZE_MAX ((size_t)2048)
/* Smallest size of a bucket's write buffer, and so of one read. */
#define SPOOL_CHUNK_SIZE_MIN ((size_t)4096)

struct page_spool;

/* `files` is borrowed, and can have only one spool at a time. Each bucket takes `chunk_size` bytes
 * of memory. The caller owns the result. Returns NULL if the file cannot be created. */
struct page_spool *page_spool_new(struct files *files,
                                  size_t bucket_count,
                                  size_t chunk_size,
                                  uint64_t file_size_max);
void page_spool_free(struct page_spool *spool);

/* Adds a page, but skips one above SPOOL_PAGE_SIZE_MAX. Returns false if the file is full or a
 * write has failed. */
bool page_spool_add(struct page_spool *spool, size_t bucket, uint32_t number, struct bytes page);
/* Replaces the loaded bucket. Returns the bytes that it has read from the file. */
size_t page_spool_load(struct page_spool *spool, size_t bucket);
/* Writes the buffers out, and frees them and the loaded bucket. All functions still work. */
void page_spool_shrink(struct page_spool *spool);
/* Finds a page in the loaded bucket. The result is valid until the next load or shrink. */
bool page_spool_find(const struct page_spool *spool, uint64_t number, struct bytes *out_page);

#endif
