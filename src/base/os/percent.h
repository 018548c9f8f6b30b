/* The percent-encoding of RFC 3986. */
#ifndef Q_BASE_OS_PERCENT_H
#define Q_BASE_OS_PERCENT_H

#include "base/os/buf.h"

/* Appends `text`, with %XX for each byte but ASCII letters, digits and the characters of `kept`. */
void percent_encode(struct buf *out, struct bytes text, const char *kept);

#endif
