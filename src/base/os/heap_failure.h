/* What happens when the kernel refuses memory to base/os/heap.h or base/os/pages.h. By default the
 * process stops. A program can set a handler that frees memory, or explains the failure. */
#ifndef Q_BASE_OS_HEAP_FAILURE_H
#define Q_BASE_OS_HEAP_FAILURE_H

#include <stdbool.h>
#include <stddef.h>

#define HEAP_CAUSE_SIZE 256

/* Runs in the thread that wanted `size` bytes, and must not allocate. Returns true if the
 * allocation should be tried again. Otherwise it writes the cause and its remedy to `cause`. */
typedef bool (*heap_failure_fn)(size_t size, char *cause, size_t cause_size);

/* Call it before any other thread starts. */
void heap_set_failure_handler(heap_failure_fn handler);
/* Returns if the refused allocation should be tried again, and otherwise stops the process. */
void heap_handle_failure(size_t size);

#endif
