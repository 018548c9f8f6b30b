/* Advances a Raft shard's time so that keys expire, and lets reads wait for that. */
#ifndef Q_NODE_ROUTER_READ_TIME_TICK_H
#define Q_NODE_ROUTER_READ_TIME_TICK_H

#include "node/router/request/requests.h"

/* A leader's clock for expiry. It is never behind a timestamp that the replica has issued or
 * seen. */
uint64_t time_tick_clock_ms(const struct router *router, const struct replica *replica);
/* Proposes an OP_TICK when keys are due to expire. */
void time_tick_turn(struct router *router, struct replica *replica);
/* When time_tick_turn will have something to do; UINT64_MAX when nothing is known to be due. */
uint64_t time_tick_deadline(struct router *router, struct replica *replica);
/* Call it with time_tick_clock_ms when a read continues. If shard time was rewound since the read
 * began, its own time would expire keys early and move the shard ahead again. Then this clears that
 * time and returns true, and the read must start over. */
bool time_tick_drop_rewound(struct node_request *read, uint64_t clock_ms);
/* Defers an unlisted read until shard time reaches `due_ms`. Returns false if that is 0, or the
 * replica does not lead. */
bool time_tick_wait(struct replica *replica, struct node_request *request, uint64_t due_ms);

#endif
