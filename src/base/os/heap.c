#include "base/os/heap.h"

#include "base/check.h"
#include "base/inline.h"

#include <stdio.h>
#include <stdlib.h>

static void *check_allocation(void *memory, size_t size)
{
    if (memory == NULL) {
        (void)fprintf(stderr, "quorate: out of memory (%zu bytes wanted); stopping\n", size);
        abort();
    }
    return memory;
}

void *heap_alloc(size_t size)
{
    return check_allocation(calloc(1, size > 0 ? size : 1), size);
}

void *heap_alloc_raw(size_t size)
{
    return check_allocation(malloc(size > 0 ? size : 1), size);
}

void *heap_realloc(void *memory, size_t size)
{
    return check_allocation(realloc(memory, size > 0 ? size : 1), size);
}

void heap_free(void *memory)
{
    /* jemalloc takes its slow path for NULL. */
    if (memory != NULL) {
        free(memory);
    }
}

Q_NOINLINE void check_failed(const char *file, int line, const char *expr)
{
    (void)fprintf(stderr, "quorate: check failed at %s:%d: %s\n", file, line, expr);
    abort();
}
