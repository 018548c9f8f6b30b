/* Large scratch memory that is seldom used in full: it takes only the pages that are written. */
#ifndef Q_BASE_OS_PAGES_H
#define Q_BASE_OS_PAGES_H

#include <stddef.h>

/* Zero-filled. The caller owns it: pages_free. Never NULL, as heap_alloc. */
void *pages_new(size_t size);
/* Gives the pages of that part back; it reads as zeros again. `offset` is a multiple of 64 KiB. */
void pages_discard(void *pages, size_t offset, size_t size);
/* As memcpy, but the pages of the source, which is any memory that is about to be freed, are given
 * back on the way. So the bytes do not take memory twice. */
void pages_move(void *to, void *from, size_t size);
/* NULL is fine. */
void pages_free(void *pages, size_t size);

#endif
