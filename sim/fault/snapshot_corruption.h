/* The fault `staged_rot`: a bit flips in a snapshot that a node is still receiving. The file is not
 * yet part of the replica, so the fault may hit any node at any time. The checker `staged` demands
 * that no such file is ever committed for installation. */
#ifndef Q_SIM_FAULT_SNAPSHOT_CORRUPTION_H
#define Q_SIM_FAULT_SNAPSHOT_CORRUPTION_H

struct host;

/* Runs the checker, and sometimes the fault. Call it after each turn of the host's node. */
void snapshot_corruption_turn(struct host *host);

#endif
