/* Allocation that may fail, for library code that runs in other programs. These functions return
 * NULL when memory runs out, whereas those of base/os/heap.h stop the process. */
#ifndef Q_BASE_OS_HEAP_TRY_H
#define Q_BASE_OS_HEAP_TRY_H

#include <stddef.h>

/* Zero-filled; NULL when there is no memory. The caller owns it: heap_try_free. */
void *heap_try_alloc(size_t size);
/* As realloc; NULL leaves the old memory as it is. New bytes are not initialised. */
void *heap_try_resize(void *memory, size_t size);
/* NULL is fine. */
void heap_try_free(void *memory);

#endif
