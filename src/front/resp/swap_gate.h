/* Each node's part in SWAPDB (resp_swap.c): holds its RESP clients' commands on data while the
 * cluster map changes, and then moves their connections to the keyspace that has their number.
 *
 *   message                                    answer
 *   'W', 1, client u64, two keyspace ids u32   SWAP_READY once no command is in flight
 *   'W', 2, client u64, map version u64        SWAP_READY once this node has that map
 */
#ifndef Q_FRONT_RESP_SWAP_GATE_H
#define Q_FRONT_RESP_SWAP_GATE_H

#include "front/commands.h"

#define SWAP_TAG 'W'
enum swap_message { SWAP_CLOSE = 1, SWAP_OPEN };
enum swap_answer { SWAP_READY = 1, SWAP_NOT_YET, SWAP_OCCUPIED };

struct front;

void swap_gate_receive(struct front *front, struct bytes message, struct buf *answer);
/* True: the command must wait, and its session is woken. */
bool swap_gate_holds(const struct call *call);
/* Lets held commands try again. */
void swap_gate_wake(struct front *front);
/* Follows the cluster map, and opens a gate whose coordinator is lost. */
void swap_gate_turn(struct front *front, uint64_t now_ms);

#endif
