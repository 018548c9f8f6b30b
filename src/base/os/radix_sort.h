/* Sorts items that begin with a uint64_t, in time linear in their number as far as that prefix
 * decides their order. It reads nothing that an item points to, except to break ties. */
#ifndef Q_BASE_OS_RADIX_SORT_H
#define Q_BASE_OS_RADIX_SORT_H

#include <stdbool.h>
#include <stddef.h>

/* As qsort. `break_tie` is called only for items with equal prefixes, and must be a total order for
 * the result to be the same everywhere. NULL keeps such items in their order. */
void radix_sort(void *items,
                size_t count,
                size_t size,
                int (*break_tie)(const void *, const void *));

/* Is told of a sort's progress, in items moved or compared. Returns false to abandon the sort. */
struct sort_observer {
    bool (*goes_on)(void *context, size_t count);
    void *context;
};

/* As radix_sort, and calls the observer every few thousand items. An abandoned sort leaves the
 * items in some order. */
void radix_sort_observed(void *items,
                         size_t count,
                         size_t size,
                         int (*break_tie)(const void *, const void *),
                         struct sort_observer observer);

#endif
