/* Redis' glob patterns: `*`, `?`, `[a-z]`, `[^a]`, `\` before a byte meant literally. Pure. */
#ifndef Q_BASE_TEXT_GLOB_H
#define Q_BASE_TEXT_GLOB_H

#include "base/bytes.h"

enum glob_case {
    GLOB_EXACT,          /* SCAN MATCH. */
    GLOB_ESCAPED_RANGES, /* SCAN MATCH up to release 0.3.0: an escaped byte may begin a range. */
    GLOB_IGNORE_CASE     /* ASCII; CONFIG GET, COMMAND LIST. */
};

/* True when the whole text matches. At most O(pattern * text) steps, no recursion. */
bool glob_matches(struct bytes pattern, struct bytes text, enum glob_case how);

/* Writes a pattern that matches exactly `text`, and returns its size. `out` has room for 2 *
 * text.size bytes. */
size_t glob_quote(struct bytes text, uint8_t *out);

#endif
