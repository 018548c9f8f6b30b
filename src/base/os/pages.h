/* Large scratch memory that is seldom used in full. Only the pages that are written take up RAM. */
#ifndef Q_BASE_OS_PAGES_H
#define Q_BASE_OS_PAGES_H

#include <stddef.h>

/* Zero-filled. The caller owns it: pages_free. Never NULL, as heap_alloc. */
void *pages_new(size_t size);
/* Untouched pages that count against every limit of the process, also the commit limit. NULL if a
 * limit refuses them. The caller owns them: pages_free. */
void *pages_try_reserve(size_t size);
/* Returns the pages of the range to the system; it then reads as zeros. `offset` is a multiple of
 * 64 KiB. */
void pages_discard(void *pages, size_t offset, size_t size);
/* Like memcpy, but returns the source's pages to the system while copying, so that the bytes are
 * never resident twice. The source may be any memory that is about to be freed. */
void pages_move(void *to, void *from, size_t size);
/* NULL is fine. */
void pages_free(void *pages, size_t size);

#endif
