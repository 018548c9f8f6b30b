/* A scenario, run after some seeds, in which nodes come back at new addresses.
 *
 * In each round some nodes, often all, lose power and restart elsewhere with the new list. Nodes
 * that stay keep their old list. Starts are staggered, messages are lost, and a node may lose power
 * again before the map has its address. Afterwards every map must have every address, every node
 * its old number, and every node must read the write that was acknowledged before the round.
 */
#ifndef Q_SIM_SCENARIO_NEW_ADDRESSES_H
#define Q_SIM_SCENARIO_NEW_ADDRESSES_H

#include "sim/check/violation.h"

void new_addresses_check(uint64_t seed, struct violation *violation);

#endif
