/* The simulated operator: runs a cluster by random documented commands while machines fail.
 *
 * A cluster of one to five founders, with the options of a drawn profile, grows and gets keyspaces
 * of both engines. Then come rounds of commands: add, replace, drain, undo, remove, create, alter,
 * drop, reshard, recover, and restarts on an empty disk. Most commands do not wait for the previous
 * one, some follow a failure at once, and up to two more failures hit each. After each round the
 * failures end and the operator repairs the cluster. A few runs end with dozens of replacements in
 * a row.
 *
 * The operator uses a testnet (sim/world/testnet.h), because an ordinary run (sim/world/world.h)
 * ties node numbers to machines.
 */
#ifndef Q_SIM_OPERATOR_OPERATOR_H
#define Q_SIM_OPERATOR_OPERATOR_H

#include "sim/check/violation.h"

struct operator_result {
    uint64_t simulated_ms;
    uint64_t commands;
    uint64_t operations; /* Successful requests of the clients in a run with failovers. */
    uint64_t failures;
    uint64_t hash; /* Differs if the run took another course. */
};

struct operator_result operator_run(uint64_t seed, bool is_verbose, struct violation *violation);
/* The same for a cluster in two zones with --span-zones. The operator also alters that setting,
 * changes the zones of nodes, and recovers from the loss of a zone. */
struct operator_result operator_run_in_zones(uint64_t seed,
                                             bool is_verbose,
                                             struct violation *violation);
/* Loses a zone of such a cluster three times, under load and during other commands, and each time
 * fails over with `recover zone`, and back. */
struct operator_result operator_run_failovers(uint64_t seed,
                                              bool is_verbose,
                                              struct violation *violation);

#endif
