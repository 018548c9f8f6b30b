/* Checks that a node is removed only if a client names it, or if it does not answer and so blocks
 * an operator's command (an eviction) or its own addition.
 *
 * The checker does not know which hosts the coordinating node considered silent. It accepts an
 * eviction if any subset of the hosts with faults would justify it, by the rules in
 * docs/reference/dialects.md.
 */
#ifndef Q_SIM_DIALECT_EVICTIONS_H
#define Q_SIM_DIALECT_EVICTIONS_H

#include "sim/dialect/driver.h"

/* Call it when the operator sends a command to `via`. */
void evictions_note_command(struct testbed *bed, node_id via, const struct admin_call *call);
/* The hosts whose addition may be withdrawn in this round, because they may have seemed silent. */
uint32_t evictions_withdrawable(const struct testbed *bed);
/* Call it with each new map. */
void evictions_check(struct testbed *bed, const struct cluster_map *map);

#endif
