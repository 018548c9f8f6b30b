/* Runs a simulation of one dialect (the interface of an older system), or of native HTTP, through
 * its production front end.
 *
 * A run has a few rounds. In each round, clients and an operator work while faults begin and end.
 * Then the cluster must converge, every node must return the same values, and the round's history
 * is checked (docs/internals/sim-dialects.md).
 */
#ifndef Q_SIM_DIALECT_RUN_H
#define Q_SIM_DIALECT_RUN_H

struct sim_options;
struct world_result;

/* Only the options `dialect`, `seed` and `verbose` are used. `dialect` must not be 0. */
void dialect_run(const struct sim_options *options, struct world_result *out_result);

#endif
