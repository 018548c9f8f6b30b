/* Conditional writes of registers, based on the version that a client has read (SET IFVERSION).
 *
 * No value is ever written twice, so a version stands for the value that was read with it. The
 * history records such a write as a SET IFEQ of that value, which exposes a condition that is
 * evaluated too early, or not at all.
 */
#ifndef Q_SIM_WORKLOAD_VERSIONS_H
#define Q_SIM_WORKLOAD_VERSIONS_H

#include "sim/workload/workload.h"

/* Makes some reads ask for the version, and turns some SET IFEQ into a condition on the version
 * last read. */
void versions_draw(struct workload *workload, struct operation *operation);
/* Extracts the value and version from the reply to a read that asked for them. Returns false if the
 * reply is malformed. */
bool versions_take(const struct resp_reply *reply, struct answer *out);
/* Keeps what was read for a later write. */
void versions_keep(struct workload *workload,
                   const struct operation *operation,
                   const struct answer *answer);

#endif
