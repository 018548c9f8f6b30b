/* Registers written on condition of the version that a client has read.
 *
 * No value is ever written twice, so a version stands for the value that was read with it. To the
 * history such a write is a SET IFEQ of that value: a condition that is judged too early, or not at
 * all, shows there.
 */
#ifndef Q_SIM_WORKLOAD_VERSIONS_H
#define Q_SIM_WORKLOAD_VERSIONS_H

#include "sim/workload/workload.h"

/* Makes some reads ask for the version, and some SET IFEQ of a register take the last one read. */
void versions_draw(struct workload *workload, struct operation *operation);
/* Takes value and version out of the answer to a read that asked for it. False: it is none. */
bool versions_take(const struct resp_reply *reply, struct answer *out);
/* Keeps what was read for a later write. */
void versions_keep(struct workload *workload,
                   const struct operation *operation,
                   const struct answer *answer);

#endif
