/* The command INFO.
 *
 * info_counts_keys returns whether this call must ask the shards for their key counts, and so runs
 * as a task.
 */
#ifndef Q_FRONT_RESP_COMMANDS_INFO_H
#define Q_FRONT_RESP_COMMANDS_INFO_H

#include "front/commands.h"

bool info_counts_keys(const struct call *call);
/* Starts that task. */
struct resp_task *start_info(struct call *call);

struct front;

/* The bytes that the connections of this node hold. */
uint64_t info_client_memory(const struct front *front);

#endif
