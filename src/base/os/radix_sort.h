/* Sorts items that begin with a uint64_t, in time linear in their number as far as that prefix
 * decides their order. It reads nothing that an item points to, except to break ties. */
#ifndef Q_BASE_OS_RADIX_SORT_H
#define Q_BASE_OS_RADIX_SORT_H

#include <stddef.h>

/* As qsort. `break_tie` is called only for items with equal prefixes, and must be a total order for
 * the result to be the same everywhere. */
void radix_sort(void *items,
                size_t count,
                size_t size,
                int (*break_tie)(const void *, const void *));

#endif
