/* A cluster that begins with one or two nodes, grows while machines fail, and then loses disks.
 *
 * Its keyspaces ask for at least three replicas before there are nodes for them, and are never
 * altered. Half of the clusters begin at cluster version 7, which forgets what was asked for, and
 * are finalized at some point. The checker `growth` requires that the loss of one disk at a time
 * costs no acknowledged key, and that a keyspace which is to have one replica gets no more.
 */
#ifndef Q_SIM_OPERATOR_GROWTH_H
#define Q_SIM_OPERATOR_GROWTH_H

#include "sim/check/violation.h"

void growth_run(uint64_t seed, struct violation *violation);
/* Also prints the operator's steps and the maps. */
void growth_trace(uint64_t seed, struct violation *violation);

#endif
