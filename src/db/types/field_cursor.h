/* The cursors of HSCAN, SSCAN and ZSCAN, which go through a collection in the order of hashes.
 *
 * Some clients keep a cursor in a double, so from cluster version 3 on it is short: bit 40, and the
 * upper 40 bits of the next hash. Fields whose hashes share those bits come in one page. Earlier
 * cursors are whole hashes, and are still followed. Release 0.2.0 reads a short cursor as a hash
 * near the start, so it repeats fields and skips none.
 */
#ifndef Q_DB_TYPES_FIELD_CURSOR_H
#define Q_DB_TYPES_FIELD_CURSOR_H

#include "db/machine/machine.h"

#define FIELD_CURSOR_MARK  ((uint64_t)1 << 40)
#define FIELD_CURSOR_SHIFT 22

/* The cursor that continues at `hash`; 0 at the end, which is hash 0. */
static inline uint64_t field_cursor_of(const struct machine *machine, uint64_t hash)
{
    return machine->follows_version_3 && hash != 0 ? FIELD_CURSOR_MARK | hash >> FIELD_CURSOR_SHIFT
                                                   : hash;
}

static inline uint64_t field_cursor_hash(const struct machine *machine, uint64_t cursor)
{
    const bool is_short = machine->follows_version_3 && cursor / FIELD_CURSOR_MARK == 1;
    return is_short ? (cursor - FIELD_CURSOR_MARK) << FIELD_CURSOR_SHIFT : cursor;
}

/* Whether a page can end between two fields with these hashes. */
static inline bool field_cursor_separates(const struct machine *machine,
                                          uint64_t hash,
                                          uint64_t next)
{
    return (hash ^ next) >> (machine->follows_version_3 ? FIELD_CURSOR_SHIFT : 0) != 0;
}

#endif
