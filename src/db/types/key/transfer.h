/* Checks a key against the limits of the keyspace that MOVE or COPY takes it to. */
#ifndef Q_DB_TYPES_KEY_TRANSFER_H
#define Q_DB_TYPES_KEY_TRANSFER_H

#include "db/machine/machine.h"

/* Appends an error unless RESTORE would accept the key's DUMP with this limit on each value. Writes
 * no key. Returns Q_OK or the engine's error. */
int key_check_values(struct machine *machine, struct bytes key, uint64_t limit, struct buf *reply);
/* The same check of a payload, for the arguments of RESTORE (rdb_restore.c). */
int key_check_payload(struct machine *machine, const struct request *request, struct buf *reply);

#endif
