/* Lets WATCH ignore a write that only updates a consumer's seen time, as Redis does.
 *
 * Such a write gives the key a new version like any other, because the version identifies the
 * contents of the stream's pages. So it also records the version of the last real write, in a field
 * of the stream's header after the stream_state. Every other write clears this watch field.
 */
#ifndef Q_DB_TYPES_STREAM_WATCH_H
#define Q_DB_TYPES_STREAM_WATCH_H

#include "db/machine/machine_private.h"

/* Offset of the watch field, a u64, in the stream's header. */
#define STREAM_WATCH_AT 40

/* Returns the oldest version that WATCH treats as equal to the value's current version. Works for
 * any type. */
hlc_time value_watch_version(const struct value *value);
/* Like version_fits, for a key that a transaction has watched. */
bool value_fits_watch(const struct value *value, int64_t condition);
/* Appends the contents of a stream's row without the watch field. */
void stream_clear_watch_version(struct bytes contents, struct buf *out);

#endif
