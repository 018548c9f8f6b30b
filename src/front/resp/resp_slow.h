/* How long commands take, command by command. */
#ifndef Q_FRONT_RESP_RESP_SLOW_H
#define Q_FRONT_RESP_RESP_SLOW_H

#include "front/commands.h"
#include "front/slow_log.h"

struct session;

void slow_command_note(struct slow_command *out, const struct call *call);
/* It was answered: kept when it took long enough. */
void slow_command_answered(struct session *session,
                           const struct slow_command *command,
                           uint64_t took_us);

#endif
