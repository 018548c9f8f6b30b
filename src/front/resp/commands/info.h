/* INFO, when it has to ask the shards how many keys they have. */
#ifndef Q_FRONT_RESP_COMMANDS_INFO_H
#define Q_FRONT_RESP_COMMANDS_INFO_H

#include "front/commands.h"

bool info_counts_keys(const struct call *call);
/* As the `start` of a handler. */
struct resp_task *start_info(struct call *call);

struct front;

/* The bytes that the connections of this node hold. */
uint64_t info_client_memory(const struct front *front);

#endif
