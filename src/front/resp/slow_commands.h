/* How long commands take, command by command. */
#ifndef Q_FRONT_RESP_SLOW_COMMANDS_H
#define Q_FRONT_RESP_SLOW_COMMANDS_H

#include "base/os/buf.h"
#include "front/commands.h"
#include "front/stats/slow_log.h"

struct front;
struct slot;

void slow_command_note(struct slow_command *out, const struct call *call);
/* Appends the same for command `number`, from 1, of a transaction. */
void slow_queued_note(struct buf *notes, size_t number, const struct call *call);
/* The slot's command was answered: it is kept if it took long enough. A transaction with a heavy
 * command is kept as that command. */
void slow_command_answered(const struct slot *slot, uint64_t took_us);
/* The same for a command that a task serves, which adds to the times of slot->node_request. */
void slow_task_note(struct slot *slot, const struct call *call);
void slow_task_answered(const struct slot *slot);

/* Appends the lines of INFO latencystats. */
void latency_print_percentiles(const struct front *front, struct buf *out);

#endif
