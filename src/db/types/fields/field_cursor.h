/* The cursors of HSCAN, SSCAN and ZSCAN, which go through a collection in the order of the hashes
 * of its names.
 *
 * Some clients keep a cursor in an int, so from cluster version 4 on it is the upper 31 bits of the
 * next hash. At version 3 it is bit 40 and the upper 40 bits, and before that the whole hash.
 * Fields whose hashes share those bits come in one page. Cursors of earlier versions are still
 * followed. If a request of an earlier version gets a later version's cursor, it reads it as a hash
 * near the start. The scan then repeats fields, but skips none.
 */
#ifndef Q_DB_TYPES_FIELDS_FIELD_CURSOR_H
#define Q_DB_TYPES_FIELDS_FIELD_CURSOR_H

#include "base/text/glob.h"
#include "db/machine/machine.h"

#define FIELD_CURSOR_MARK      ((uint64_t)1 << 40)
#define FIELD_CURSOR_SHIFT     22
#define FIELD_CURSOR_INT_BITS  31
#define FIELD_CURSOR_INT_SHIFT (62 - FIELD_CURSOR_INT_BITS)

/* Returns the cursor that continues at `hash`. The end of a scan is hash 0 and cursor 0. */
static inline uint64_t field_cursor_of(const struct machine *machine, uint64_t hash)
{
    if (machine->follows_version_4) {
        return hash >> FIELD_CURSOR_INT_SHIFT;
    }
    return machine->follows_version_3 && hash != 0 ? FIELD_CURSOR_MARK | hash >> FIELD_CURSOR_SHIFT
                                                   : hash;
}

static inline uint64_t field_cursor_hash(const struct machine *machine, uint64_t cursor)
{
    if (machine->follows_version_4 && cursor >> FIELD_CURSOR_INT_BITS == 0) {
        return cursor << FIELD_CURSOR_INT_SHIFT;
    }
    const bool is_short = machine->follows_version_3 && cursor / FIELD_CURSOR_MARK == 1;
    return is_short ? (cursor - FIELD_CURSOR_MARK) << FIELD_CURSOR_SHIFT : cursor;
}

/* Whether a page can end between two fields with these hashes. */
static inline bool field_cursor_separates(const struct machine *machine,
                                          uint64_t hash,
                                          uint64_t next)
{
    if (machine->follows_version_4) {
        return (hash ^ next) >> FIELD_CURSOR_INT_SHIFT != 0;
    }
    return (hash ^ next) >> (machine->follows_version_3 ? FIELD_CURSOR_SHIFT : 0) != 0;
}

/* How the MATCH pattern is interpreted. That depends on the cluster version, because a page can be
 * part of the stored reply of a logged transaction. */
static inline enum glob_case field_scan_glob(const struct machine *machine)
{
    return machine->follows_version_4 ? GLOB_EXACT : GLOB_ESCAPED_RANGES;
}

#endif
