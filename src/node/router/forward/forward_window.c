#include "node/router/forward/forward_window.h"

#include "base/mark.h"

#include <string.h>

bool forward_is_new(struct forwards_taken *taken, uint64_t id)
{
    if (id > taken->id_max && id - taken->id_max >= FORWARD_WINDOW) {
        memset(taken->seen, 0, sizeof taken->seen);
        memset(taken->chainable, 0, sizeof taken->chainable);
        taken->id_max = id;
    }
    while (taken->id_max < id) {
        taken->id_max++;
        bit_set(taken->seen, taken->id_max, false);
        bit_set(taken->chainable, taken->id_max, false);
    }
    if (!is_in_window(taken, id)) {
        return false; /* Too old to tell; the sender will report an unknown outcome. */
    }
    const bool seen = bit_is_set(taken->seen, id);
    Q_MARK_IF(FORWARD_COPY, seen);
    bit_set(taken->seen, id, true);
    return !seen;
}
