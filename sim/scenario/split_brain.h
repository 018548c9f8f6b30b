/* A scenario, run after some seeds, in which most nodes of a cluster restart with empty disks.
 *
 * The main run never loses a majority of the disks, and always boots with all listed nodes. Here a
 * cluster forms in either bootstrap mode, and all nodes but one are wiped. The survivor may be a
 * listed node that started only after the founding; it must then get the node id of its place in
 * the list, and get it only once. It may also be a node that joined later, may stall before it
 * answers, or may die after one node has heard it; that node may then lose power. No second cluster
 * may form, and every waiting node must report why it waits.
 */
#ifndef Q_SIM_SCENARIO_SPLIT_BRAIN_H
#define Q_SIM_SCENARIO_SPLIT_BRAIN_H

#include "sim/check/violation.h"

void split_brain_check(uint64_t seed, struct violation *violation);

#endif
