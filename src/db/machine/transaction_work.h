/* The measure by which the commands of a transaction are compared (slowest_command.h). */
#ifndef Q_DB_MACHINE_TRANSACTION_WORK_H
#define Q_DB_MACHINE_TRANSACTION_WORK_H

#include "db/machine/machine.h"

/* The machine_work that one step of Lua stands for. */
#define LUA_STEP_WORK 16

/* As machine_work, plus the size of the reply and the steps of Lua. A command's work is the
 * difference between the results before and after it. */
static inline int64_t transaction_work(const struct machine *machine,
                                       const struct buf *reply,
                                       uint64_t lua_steps)
{
    return machine_work(machine) + (int64_t)(buf_size(reply) + LUA_STEP_WORK * lua_steps);
}

#endif
