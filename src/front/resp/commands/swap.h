/* SWAPDB: two keyspaces exchange their numbers and names in the cluster map.
 *
 * Nodes learn of a new map at different times. So the coordinating node first puts a *hold* on the
 * two keyspaces into the map. It closes the gate of each node that has that map (swap_gate.h), also
 * after a restart. Once all nodes have it and their running commands have ended, one change swaps
 * the keyspaces and ends the hold. So every node either holds requests or has the new numbers.
 *
 * Any node releases a hold that lasts too long, after which the map refuses its swap. Safety
 * depends on no clock.
 */
#ifndef Q_FRONT_RESP_COMMANDS_SWAP_H
#define Q_FRONT_RESP_COMMANDS_SWAP_H

#include <stdint.h>

struct front;

void swap_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t swap_deadline(const struct front *front);
/* Call before the node is freed. */
void swap_stop(struct front *front);

#endif
