/* Lets WATCH ignore a consumer that has only been seen, as Redis does.
 *
 * That write needs a new version like any other, because the version vouches for the stream's
 * pages. So it records the version of the last other write behind the state in the stream's header,
 * and every other write clears that field. Cluster version 4.
 */
#ifndef Q_DB_TYPES_STREAM_WATCH_H
#define Q_DB_TYPES_STREAM_WATCH_H

#include "db/machine/machine_private.h"

/* The offset of that field, a u64. */
#define STREAM_WATCH_AT 40

/* The oldest version that WATCH cannot tell from the present one. For any type. */
hlc_time value_watch_version(const struct value *value);
/* As version_fits, for a key that a transaction has watched. */
bool value_fits_watch(const struct value *value, int64_t condition);
/* Appends the contents of a stream's row without that field. */
void stream_clear_watch_version(struct bytes contents, struct buf *out);

#endif
