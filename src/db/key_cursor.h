/* The cursor of SCAN as clients see it from cluster version 3 on.
 *
 * Some clients keep a cursor in a double, so it is below 2^53: the upper 51 bits of a place
 * (db/machine/keys.h), and then two bits. The lowest is always set, which tells it from a place.
 * The other says that the scan is a merged one (node/router/scan_cursor.h).
 */
#ifndef Q_DB_KEY_CURSOR_H
#define Q_DB_KEY_CURSOR_H

#include "db/machine/keys.h"

#define KEY_CURSOR_END    ((uint64_t)1 << 53)
#define KEY_CURSOR_SHORT  1U
#define KEY_CURSOR_MERGED 2U

static inline bool key_cursor_is_short(uint64_t cursor)
{
    return cursor < KEY_CURSOR_END && (cursor & KEY_CURSOR_SHORT) != 0;
}

static inline uint64_t key_cursor_of(uint64_t place)
{
    return place >> KEY_PLACE_COARSE_BITS << 2 | KEY_CURSOR_SHORT;
}

/* Of a short cursor. */
static inline uint64_t key_cursor_place(uint64_t cursor)
{
    return cursor >> 2 << KEY_PLACE_COARSE_BITS;
}

#endif
