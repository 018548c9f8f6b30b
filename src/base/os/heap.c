#include "base/os/heap.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap_failure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static heap_failure_fn failure_handler;

void heap_set_failure_handler(heap_failure_fn handler)
{
    failure_handler = handler;
}

Q_NOINLINE void heap_handle_failure(size_t size)
{
    char cause[HEAP_CAUSE_SIZE] = "the kernel refused it";
    if (failure_handler == NULL || !failure_handler(size, cause, sizeof cause)) {
        (void)fprintf(stderr, "quorate: out of memory (%zu bytes wanted); %s; stopping\n", size,
                      cause);
        abort();
    }
}

/* As realloc, after an allocation of this size has failed. */
Q_NOINLINE static void *retry(void *memory, size_t size)
{
    void *result = NULL;
    while (result == NULL) {
        heap_handle_failure(size);
        result = realloc(memory, size > 0 ? size : 1);
    }
    return result;
}

void *heap_alloc(size_t size)
{
    void *result = calloc(1, size > 0 ? size : 1);
    return result != NULL ? result : memset(retry(NULL, size), 0, size);
}

void *heap_alloc_raw(size_t size)
{
    void *result = malloc(size > 0 ? size : 1);
    return result != NULL ? result : retry(NULL, size);
}

void *heap_realloc(void *memory, size_t size)
{
    void *result = realloc(memory, size > 0 ? size : 1);
    return result != NULL ? result : retry(memory, size);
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
