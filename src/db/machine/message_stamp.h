/* Stores the timestamp of a shard's last log entry that has a Pub/Sub message record
 * (db/pubsub/logged_messages.h).
 *
 * The records are kept only in memory. The timestamp is part of the shard's state, so after a
 * restart or a snapshot it shows which readers have missed no record
 * (docs/decisions/0131). It is stored from the first entry with
 * REQUEST_STAMP_MESSAGES on.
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

/* Returns a timestamp after which no applied entry has a record; 0 = no entry has one. If the shard
 * has been written to but stores no timestamp yet, the result assumes that any applied entry may
 * have a record. */
hlc_time message_stamp_bound(const struct machine *machine);

/* Q_OK, Q_ECORRUPT or the engine's error. */
int message_stamp_load(struct machine *machine);
/* Stores the stamp as part of the entry that is being applied. */
void message_stamp_store(struct machine *machine, hlc_time stamp);

#endif
