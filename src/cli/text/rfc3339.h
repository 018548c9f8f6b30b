/* Reads a time as in RFC 3339, such as 2026-03-01T14:05:09.250+01:00, or as people and common tools
 * write it. The text must name one instant: a zone is never guessed. */
#ifndef Q_CLI_TEXT_RFC3339_H
#define Q_CLI_TEXT_RFC3339_H

#include "base/bytes.h"

/* Gives milliseconds since 1970, rounded down. A space may stand for the T, and the seconds may be
 * left out. The zone may follow a space, and is Z, UTC, GMT, +01, +0100 or +01:00. A Unix time has
 * 10, 13, 16 or 19 digits, for seconds to nanoseconds. It also reads the default
 * output of date(1) in the C locale. Returns NULL, or what is wrong. */
const char *rfc3339_read(struct bytes text, uint64_t *out_ms);

#endif
