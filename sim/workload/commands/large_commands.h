/* An actor whose commands are near the memory limits of the nodes, which all differ.
 *
 * It builds a list of a random size with SORT STORE, and copies it: alone, in a transaction or in a
 * script. Each result must be whole, or absent after TOOBIG. The state_machine checker finds
 * replicas that disagree, and the layout checker pages that a refusal or a crash has left.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_LARGE_COMMANDS_H
#define Q_SIM_WORKLOAD_COMMANDS_LARGE_COMMANDS_H

#include <stdint.h>

struct world;

struct large_commands {
    uint32_t round;
    uint32_t deleted_to; /* The keys of earlier rounds are known to be gone. */
    uint32_t step;
    int64_t length;   /* Of the list of this round. */
    int64_t expected; /* Of the key that was written last. */
};

void large_commands_init(struct world *world);

#endif
