/* Each node's part in SWAPDB (swap.h). While the node's map has a hold, its gate is closed:
 * commands and HTTP requests on the two keyspaces wait. After the swap, each RESP connection moves
 * to the keyspace that has its selected number.
 *
 * The coordinator asks with 'W', an enum swap_question and a map version u64. A node answers with
 * one byte once it has that map and the answer is yes, and else with nothing.
 */
#ifndef Q_FRONT_RESP_COMMANDS_SWAP_GATE_H
#define Q_FRONT_RESP_COMMANDS_SWAP_GATE_H

#include "front/commands.h"

#define SWAP_TAG 'W'
/* A node may still show the old numbers for this time, which is shorter than the coordinator waits
 * for it to learn of the swap. */
#define SWAP_DOUBT_MS 2000
/* A node releases a hold after this time, which is longer than the coordinator waits for the
 * nodes. If the map has no majority for that, the held requests are refused after the second. */
#define SWAP_RELEASE_MS 5000
#define SWAP_REFUSE_MS  10000
#define SWAP_REFUSAL    "a SWAPDB holds this database, and needs a majority to end"

/* Release 0.7.0 used the numbers 1 and 2. */
enum swap_question {
    SWAP_IS_DRAINED = 3, /* No request on the held keyspaces is in flight. */
    SWAP_IS_SETTLED,     /* Subscribers have all their events, and clients' caches are flushed. */
    SWAP_HAS_MAP
};

struct front;

void swap_gate_receive(struct front *front, struct bytes message, struct buf *answer);
/* Closes or opens the gate, and moves the connections after a swap. A map can arrive between turns,
 * so call it before a connection chooses its keyspace. */
void swap_gate_follow_map(struct front *front);
/* Returns whether requests on that keyspace must wait. KEYSPACE_NONE = keyspace 0. */
bool swap_gate_is_closed(const struct front *front, keyspace_id id);
/* Returns true if the command must wait; its session is woken later. */
bool swap_gate_holds(const struct call *call);
/* Returns true if what would wait is refused instead, with SWAP_REFUSAL. */
bool swap_gate_refuses(const struct front *front);
/* Lets held commands try again. */
void swap_gate_wake(struct front *front);
/* Follows the cluster map, and wakes the held requests when they are to be refused. */
void swap_gate_turn(struct front *front, uint64_t now_ms);

#endif
