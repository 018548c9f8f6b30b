/* Idempotency ids as clients write them: REQID and Idempotency-Key. */
#ifndef Q_DB_TEXT_REQUEST_ID_H
#define Q_DB_TEXT_REQUEST_ID_H

#include "base/bytes.h"

/* <unix ms>-<name>: 1 to 40 of A-Z a-z 0-9 _ -, and the time without a zero before it. */
bool request_id_is_sound(struct bytes id);

#endif
