/* Runs the commands inside MULTI that concern the node or the connection: CONFIG, INFO, CLIENT and
 * so on.
 *
 * No shard can run them, so each has a placeholder in the transaction. Once the transaction has
 * committed, the front end runs them in order, and their replies replace the placeholders. They do
 * not run if the transaction is discarded or refused. Commands after EXEC wait until they have run.
 */
#ifndef Q_FRONT_RESP_DEFERRED_H
#define Q_FRONT_RESP_DEFERRED_H

#include "front/commands.h"

struct deferred;
struct slot;

/* `command` is the subcommand's row if the command has one. */
bool command_is_deferred(const struct command *command);
/* Appends the command, which has index `place` in its transaction, to `lines`. */
void deferred_add(struct buf *lines, size_t place, const struct call *call);

/* Creates the state for the EXEC in `slot`, which has `count` commands. The caller owns the result,
 * which is NULL if `lines` is empty. */
struct deferred *deferred_new(struct slot *slot, struct bytes lines, size_t count);
void deferred_free(struct deferred *deferred);

/* Call with the node's reply to a slot. Returns true if deferred commands must run first; the
 * request's `done` is then called again afterwards. */
bool deferred_begin(struct slot *slot, struct bytes reply);
/* Returns true, after storing the reply, if the task belonged to a deferred command. */
bool deferred_task_ended(const struct resp_task *task, struct bytes printed);
/* Returns the printed replies for resp_print_exec, or NULL if the slot has no deferred commands.
 * Valid until deferred_end. */
const struct buf *deferred_replies(const struct slot *slot);
/* Call when the slot has been answered. */
void deferred_end(struct slot *slot);

#endif
