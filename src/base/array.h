/* Searching, inserting and removing in arrays of any type. Nothing is allocated; for arrays that
 * grow, see base/os/heap_array.h.
 *
 * These are macros so that they keep the item's type, and cost no call on the request path. The
 * arguments `items` and `count` must have no side effects.
 */
#ifndef Q_BASE_ARRAY_H
#define Q_BASE_ARRAY_H

#include <stddef.h>
#include <string.h>

/* Binary search: the first index `i` below `count` for which the expression `is_before` is false,
 * or `count`. The expression must be false for all later indexes too. `count` is evaluated once,
 * and is at most SIZE_MAX / 2.
 *
 * usage: const size_t place = LOWER_BOUND(i, map->node_count, map->nodes[i].id < id);
 */
#define LOWER_BOUND(i, count, is_before)                                                           \
    __extension__({                                                                                \
        size_t low_ = 0;                                                                           \
        for (size_t high_ = (count); low_ < high_;) {                                              \
            const size_t i = (low_ + high_) / 2;                                                   \
            if (is_before) {                                                                       \
                low_ = (i) + 1;                                                                    \
            } else {                                                                               \
                high_ = (i);                                                                       \
            }                                                                                      \
        }                                                                                          \
        low_;                                                                                      \
    })

/* Inserts the last argument at `index`, and increments `count`. The array must have room for it.
 * The item must not depend on the array. */
#define ARRAY_INSERT(items, count, index, ...)                                                     \
    do {                                                                                           \
        const size_t index_ = (index);                                                             \
        memmove((items) + index_ + 1, (items) + index_, ((count)-index_) * sizeof *(items));       \
        (items)[index_] = (__VA_ARGS__);                                                           \
        (count)++;                                                                                 \
    } while (0)

/* Removes `removed` items from `index` on, and lowers `count`. The others keep their order. `items`
 * must not be NULL. */
#define ARRAY_REMOVE(items, count, index, removed)                                                 \
    do {                                                                                           \
        const size_t index_ = (index);                                                             \
        const size_t removed_ = (removed);                                                         \
        (count) -= removed_;                                                                       \
        memmove((items) + index_, (items) + index_ + removed_,                                     \
                ((count)-index_) * sizeof *(items));                                               \
    } while (0)

#endif
