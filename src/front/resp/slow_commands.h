/* Records slow RESP commands for the slow log and for LATENCY. */
#ifndef Q_FRONT_RESP_SLOW_COMMANDS_H
#define Q_FRONT_RESP_SLOW_COMMANDS_H

#include "base/os/buf.h"
#include "front/commands.h"
#include "front/stats/slow_log.h"

struct front;
struct slot;

void slow_command_note(struct slow_command *out, const struct call *call);
/* Appends a description of command `number` (from 1) of a transaction to `notes`. */
void slow_queued_note(struct buf *notes, size_t number, const struct call *call);
/* Call when the slot's command has been answered; logs it if it was slow. A transaction is logged
 * as its slowest command, if the node has named one. */
void slow_command_answered(const struct slot *slot, uint64_t took_us);
/* Call these at the start and end of a command that runs as a task. The task adds its times to
 * slot->node_request. */
void slow_task_note(struct slot *slot, const struct call *call);
void slow_task_answered(const struct slot *slot);

/* Appends the lines of INFO latencystats. */
void latency_print_percentiles(const struct front *front, struct buf *out);

#endif
