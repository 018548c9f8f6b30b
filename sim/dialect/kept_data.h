/* Reads the data that removed nodes have set aside instead of deleting, and checks that it holds
 * the acknowledged writes that the cluster has lost. */
#ifndef Q_SIM_DIALECT_KEPT_DATA_H
#define Q_SIM_DIALECT_KEPT_DATA_H

#include "sim/dialect/testbed.h"

/* Recovers a copy of the stopped host's storage as `quorate recover` does, and records its keys. */
void kept_data_read(struct testbed *bed, node_id place);
/* Call it at the end of a round, with the values of the converged cluster. */
void kept_data_check(struct testbed *bed, const uint32_t values[ROUND_KEYS]);

#endif
