/* Encodes the SCAN cursor that clients see.
 *
 * A cursor encodes a *place*, a position in scan order (db/machine/keys.h), in one of two forms.
 * The low bits tell the forms from each other and from plain places:
 *   first form    the upper 51 bits of the place | merged | 1
 *   second form   its upper 43 bits, reversed | merged | 1 | 0
 *
 * `merged` marks a scan that merges the pages of several shards (node/router/scan/scan_cursor.h).
 * The second form has at most the 14 digits that Lua prints. Pages end at places with many trailing
 * zeros, so it is usually far shorter. A scan that is limited to some slots (db/keys/slot_set.h)
 * puts a tag of 7 bits above that form. The cursor then still fits a JavaScript number.
 */
#ifndef Q_DB_KEYS_KEY_CURSOR_H
#define Q_DB_KEYS_KEY_CURSOR_H

#include <stdbool.h>
#include <stdint.h>

/* Returns where to end a page between a key at `last` and one at `next`: the place above `last` and
 * up to `next` that has the shortest cursor. Returns 0 if the keys are too close, and belong to one
 * page. */
uint64_t key_cursor_boundary(uint64_t last, uint64_t next);

/* Returns the cursor for a place. A place that the second form cannot express gets the first
 * form. */
uint64_t key_cursor_of(uint64_t place, bool is_merged);
/* Whether the cursor has one of the two forms, which the functions below require. */
bool key_cursor_is_short(uint64_t cursor);
bool key_cursor_is_merged(uint64_t cursor);
uint64_t key_cursor_place(uint64_t cursor);

#define KEY_CURSOR_TAG_MAX 127

/* Only the second form has room for a tag; other cursors are returned unchanged. */
uint64_t key_cursor_with_tag(uint64_t cursor, uint8_t tag);
/* Removes the cursor's tag and stores it in *out_tag; 0 = none. Returns false if the cursor does
 * not have the second form. */
bool key_cursor_take_tag(uint64_t *cursor, uint8_t *out_tag);

#endif
