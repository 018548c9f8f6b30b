/* MOVE, and COPY to another database.
 *
 * Each database has its own Raft log, so this cannot be atomic: the key is read, and then written
 * to the target. MOVE then deletes the source if its version is still the one that was read. If
 * not, MOVE deletes the copy that it wrote and starts again. Nothing is deleted unless the write to
 * the target is known to have succeeded, so a failure can leave the key in both databases, but
 * never in neither.
 */
#ifndef Q_FRONT_RESP_COMMANDS_TRANSFER_H
#define Q_FRONT_RESP_COMMANDS_TRANSFER_H

#include "front/commands.h"

/* Returns whether the call is a well-formed MOVE or COPY that names a database other than the
 * selected one. */
bool transfer_names_database(const struct call *call, int64_t *out_number);
/* Starts such a command, or any MOVE. */
struct resp_task *start_transfer(struct call *call);

struct front;

/* Returns whether a transfer in progress uses the keyspace, even if its client has gone. */
bool transfers_use(const struct front *front, keyspace_id keyspace);
/* Repeats the steps of MOVEs whose outcome is unknown. */
void transfers_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t transfers_deadline(const struct front *front);
/* Call before the node is freed. */
void transfers_stop(struct front *front);

#endif
