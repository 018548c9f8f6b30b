/* Workload with commands that are near the nodes' per-command memory limits, which all differ.
 *
 * An actor builds a list of random size with SORT STORE, and copies the list: with a single
 * command, in a transaction or in a script. Each result must be complete, or absent after a TOOBIG
 * error. The `state_machine` checker finds replicas that disagree, and the `layout` checker finds
 * pages left behind by a refusal or a crash.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_LARGE_COMMANDS_H
#define Q_SIM_WORKLOAD_COMMANDS_LARGE_COMMANDS_H

#include <stdint.h>

struct world;

struct large_commands {
    uint32_t round;
    uint32_t deleted_to; /* The keys of rounds before this one are known to be deleted. */
    uint32_t step;
    int64_t length;   /* Length of this round's list. */
    int64_t expected; /* Expected length of the key that was written last. */
};

void large_commands_init(struct world *world);

#endif
