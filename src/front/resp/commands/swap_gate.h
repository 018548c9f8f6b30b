/* Each node's part in SWAPDB (swap.c). While the cluster map changes, the node's gate is closed:
 * commands and HTTP requests on the two keyspaces are held. Afterwards each RESP connection moves
 * to the keyspace that has its selected number.
 *
 *   message                                    answer
 *   'W', 1, client u64, two keyspace ids u32   SWAP_READY once no command is in flight
 *   'W', 2, client u64, map version u64        SWAP_READY once this node has that map
 */
#ifndef Q_FRONT_RESP_COMMANDS_SWAP_GATE_H
#define Q_FRONT_RESP_COMMANDS_SWAP_GATE_H

#include "front/commands.h"

#define SWAP_TAG 'W'
/* A closed gate opens by itself after this time, which is longer than the coordinator needs to
 * drain the nodes and change the map. */
#define SWAP_CLOSED_MS_MAX 10000
enum swap_message { SWAP_CLOSE = 1, SWAP_OPEN };
enum swap_answer { SWAP_READY = 1, SWAP_NOT_YET, SWAP_OCCUPIED };

struct front;

void swap_gate_receive(struct front *front, struct bytes message, struct buf *answer);
/* Moves the connections if the node's map shows a swap. A map can arrive between turns, so call it
 * before a connection chooses its keyspace. */
void swap_gate_follow_map(struct front *front);
/* Returns whether requests on that keyspace must wait. KEYSPACE_NONE = keyspace 0. */
bool swap_gate_is_closed(const struct front *front, keyspace_id id);
/* Returns true if the command must wait; its session is woken later. */
bool swap_gate_holds(const struct call *call);
/* Lets held commands try again. */
void swap_gate_wake(struct front *front);
/* Follows the cluster map, and opens a gate whose coordinator is lost. */
void swap_gate_turn(struct front *front, uint64_t now_ms);

#endif
