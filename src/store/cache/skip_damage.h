/* Finds where a scan can go on after a block that cannot be read.
 *
 * An engine does not say which keys such a block has. But a seek to one of them fails, and a seek
 * past the last one succeeds. So a binary search over the first bytes of all possible keys finds
 * the end of the damage.
 */
#ifndef Q_STORE_CACHE_SKIP_DAMAGE_H
#define Q_STORE_CACHE_SKIP_DAMAGE_H

#include "base/os/buf.h"
#include "store/engine.h"

/* A scan of the keys [from, to) has failed before its first row; an empty `to` means no end.
 * Replaces `out_key` with a key above `from` and below `to` at which a seek succeeds, or empties it
 * if none was found. Sound rows between two damaged blocks may be skipped too. */
void skip_damage(struct engine *engine, struct bytes from, struct bytes to, struct buf *out_key);

#endif
