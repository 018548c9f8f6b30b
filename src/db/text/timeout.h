/* Parses the timeout argument of blocking commands. 0 means no limit. */
#ifndef Q_DB_TEXT_TIMEOUT_H
#define Q_DB_TEXT_TIMEOUT_H

#include "base/bytes.h"
#include "base/os/buf.h"

/* Seconds, with a fraction that is rounded up to a millisecond. False after appending an error
 * reply. */
bool parse_timeout(struct bytes text, uint64_t *out_ms, struct buf *error);
/* Whole milliseconds. False after appending an error reply. */
bool parse_timeout_ms(struct bytes text, uint64_t *out_ms, struct buf *error);

#endif
