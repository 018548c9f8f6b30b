/* SWAPDB: two keyspaces exchange their numbers and names in the cluster map.
 *
 * Nodes learn of a new map at different times. So the coordinating node first closes every node's
 * gate, which holds new commands on the two keyspaces (swap_gate.h), and waits until the running
 * commands have ended, then changes the map, and then opens each gate once its node has that map.
 * No client sees the old contents after another saw the new.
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
