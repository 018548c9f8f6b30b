/* The format of OP_EFFECTS: the log entry that holds the writes of a script, or of a transaction,
 * that the leader has evaluated.
 *   a, b      the log index and the timestamp that it was computed for
 *   args[0]   the first key of the request
 *   args[1]   the request's reply
 *   args[2]   digest u64 of the replies that the writes had; then each write as size u32 and what
 *             request_encode writes
 *
 * Applying the entry repeats the writes. If the entry has another index or timestamp, or a write
 * has another reply, it does nothing and replies TRYAGAIN.
 */
#ifndef Q_DB_SCRIPT_EFFECTS_H
#define Q_DB_SCRIPT_EFFECTS_H

#include "base/os/buf.h"
#include "db/request.h"

enum { EFFECTS_KEY, EFFECTS_REPLY, EFFECTS_WRITES, EFFECTS_ARG_COUNT };

/* Makes `writes` an empty args[EFFECTS_WRITES]. */
void effects_clear(struct buf *writes);
bool effects_are_empty(const struct buf *writes);
void effects_add(struct buf *writes, const struct request *write, struct bytes reply);
/* Whether every write in `effects` can be decoded into `spare`. */
bool effects_are_sound(const struct request *effects, struct bytes *spare, size_t spare_count);

#endif
