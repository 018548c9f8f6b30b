/* MOVE, and COPY to another database.
 *
 * Each database has its own log, so the key is read, and then written to the target. MOVE then
 * deletes the source if its version is still the one that was read. If not, it deletes its own copy
 * and begins again. Nothing is deleted unless the write to the target is known to have succeeded,
 * so a failure can leave the key in both databases, but never in neither.
 */
#ifndef Q_FRONT_RESP_COMMANDS_TRANSFER_H
#define Q_FRONT_RESP_COMMANDS_TRANSFER_H

#include "front/commands.h"

/* Whether it is a well-formed MOVE or COPY that names another database than the selected one. */
bool transfer_names_database(const struct call *call, int64_t *out_number);
/* For such a command, and for any MOVE. */
struct resp_task *start_transfer(struct call *call);

struct front;

/* Whether one under way reads or writes the keyspace, even if its client has gone. */
bool transfers_use(const struct front *front, keyspace_id keyspace);
/* Repeats the steps of MOVEs whose outcome is open. */
void transfers_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t transfers_deadline(const struct front *front);
/* Before the node is freed. */
void transfers_stop(struct front *front);

#endif
