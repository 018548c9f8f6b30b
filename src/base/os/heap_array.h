/* Arrays of any type that grow on the heap. An empty array may be NULL, and its owner frees it with
 * heap_free. Growing invalidates pointers to items, and leaves new items uninitialised. The
 * arguments `items`, `count` and `capacity` must have no side effects. */
#ifndef Q_BASE_OS_HEAP_ARRAY_H
#define Q_BASE_OS_HEAP_ARRAY_H

#include "base/array.h"
#include "base/os/heap.h"

/* Reallocates the array for exactly `capacity` items. */
#define ARRAY_RESIZE(items, capacity) ((items) = heap_realloc(items, (capacity) * sizeof *(items)))

/* Makes room for one more item: a full array doubles its capacity, which starts at `first`. */
#define ARRAY_RESERVE(items, count, capacity, first)                                               \
    do {                                                                                           \
        if ((count) == (capacity)) {                                                               \
            (capacity) = (capacity) > 0 ? 2 * (capacity) : (first);                                \
            ARRAY_RESIZE(items, capacity);                                                         \
        }                                                                                          \
    } while (0)

/* Appends the last argument to an array without spare capacity, and increments `count`. The item is
 * evaluated first, so it may depend on the array. */
#define ARRAY_APPEND(items, count, ...)                                                            \
    do {                                                                                           \
        __typeof__(*(items)) const item_ = (__VA_ARGS__);                                          \
        ARRAY_RESIZE(items, (count) + 1);                                                          \
        (items)[(count)++] = item_;                                                                \
    } while (0)

#endif
