/* Commands inside MULTI that are about the node or the connection: CONFIG, INFO, CLIENT and so on.
 *
 * No shard can run them, so each has a placeholder in the transaction. Once that has committed, the
 * node runs them in order, and their replies take the placeholders' places. They do not run if it
 * is discarded or refused. Nothing behind EXEC is served until they have run.
 *
 * FLUSHALL is queued as FLUSHDB, and what it does to the other databases is deferred.
 */
#ifndef Q_FRONT_RESP_DEFERRED_H
#define Q_FRONT_RESP_DEFERRED_H

#include "front/commands.h"

struct deferred;
struct slot;

/* Of the row of a command, or of its subcommand if it has one. */
bool command_is_deferred(const struct command *command);
/* Appends the command, which is number `place` of its transaction, to `lines`. */
void deferred_add(struct buf *lines, size_t place, const struct call *call);

/* For the EXEC in `slot`, with `count` commands. The caller owns the result; NULL without lines. */
struct deferred *deferred_new(struct slot *slot, struct bytes lines, size_t count);
void deferred_free(struct deferred *deferred);

/* Takes the node's reply to a slot. True: commands are to run first, and the slot's request is
 * answered once more afterwards. */
bool deferred_begin(struct slot *slot, struct bytes reply);
/* True if the task was that of a deferred command, which has its reply now. */
bool deferred_task_ended(const struct resp_task *task, struct bytes printed);
/* For resp_print_exec; NULL if the slot has no deferred commands. Borrowed until deferred_end. */
const struct buf *deferred_replies(const struct slot *slot);
/* The slot is answered. */
void deferred_end(struct slot *slot);

#endif
