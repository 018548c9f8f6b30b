/* Validates request ids as clients write them in REQID and Idempotency-Key, and ties them to their
 * users. */
#ifndef Q_DB_TEXT_REQUEST_ID_H
#define Q_DB_TEXT_REQUEST_ID_H

#include "base/bytes.h"
#include "base/limits.h"

/* From cluster version 8, a node appends the *owner* to a client's id: this mark, which no sound id
 * has, and a hash u64 of the user's name. */
#define REQUEST_ID_OWNER_MARK     '.'
#define REQUEST_ID_OWNER_SIZE     ((size_t)9)
#define REQUEST_ID_OWNED_SIZE_MAX (REQUEST_ID_SIZE_MAX + REQUEST_ID_OWNER_SIZE)

/* An id is <unix ms>-<name>. The time has no leading zero, and the name has 1 to 40 of A-Z a-z 0-9
 * _ -. */
bool request_id_is_sound(struct bytes id);
/* Returns the sound `id` with `user` as its owner. The result borrows from `room`. */
struct bytes request_id_own(struct bytes id,
                            const char *user,
                            uint8_t room[REQUEST_ID_OWNED_SIZE_MAX]);
/* Returns the end of the id that names its owner; empty if it has none. */
struct bytes request_id_owner(struct bytes id);

#endif
