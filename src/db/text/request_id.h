/* Validates request ids as clients write them in REQID and Idempotency-Key. */
#ifndef Q_DB_TEXT_REQUEST_ID_H
#define Q_DB_TEXT_REQUEST_ID_H

#include "base/bytes.h"

/* An id is <unix ms>-<name>. The time has no leading zero, and the name has 1 to 40 of A-Z a-z 0-9
 * _ -. */
bool request_id_is_sound(struct bytes id);

#endif
