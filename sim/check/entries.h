/* Checks that every replica gets the same reply and the same keyspace events from a log entry.
 *
 * In a run with tiny slices some nodes keep the usual ones (entries_slice_steps). So an entry that
 * is interrupted and suspended is compared with one that is not. The `state_machine` checker
 * compares the states.
 */
#ifndef Q_SIM_CHECK_ENTRIES_H
#define Q_SIM_CHECK_ENTRIES_H

#include <stdint.h>

struct host;

/* Returns the node's option command_slice_steps. */
uint32_t entries_slice_steps(const struct host *host);
/* Call after a node has started. Runs this checker and that of sim/check/eviction.h on each entry
 * that the node applies. */
void entries_watch(struct host *host);

#endif
