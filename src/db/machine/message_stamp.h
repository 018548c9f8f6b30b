/* The stamp of a shard's last entry that has a message record (db/pubsub/logged_messages.h).
 *
 * Records are kept only in memory. The stamp is part of the shard's state, so after a restart or a
 * snapshot it shows which readers have missed none (docs/decisions/0144-message-stamp.md). It is
 * stored from the first entry with REQUEST_STAMP_MESSAGES on, which needs cluster version 5.
 */
#ifndef Q_DB_MACHINE_MESSAGE_STAMP_H
#define Q_DB_MACHINE_MESSAGE_STAMP_H

#include "core/hlc/hlc.h"

#include <stdbool.h>

struct machine;

struct message_stamp {
    hlc_time last;
    bool is_stored;
};

/* No applied entry after the result has a record; 0 = none has. Without a stored stamp, any entry
 * of a shard that has been written may have one. */
hlc_time message_stamp_bound(const struct machine *machine);

/* Q_OK, Q_ECORRUPT or the engine's error. */
int message_stamp_load(struct machine *machine);
/* Stores the stamp as part of the entry that is being applied. */
void message_stamp_store(struct machine *machine, hlc_time stamp);

#endif
