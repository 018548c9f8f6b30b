/* A scenario, run after some seeds, in which silent corruption spreads within a Raft replica.
 *
 * A key's version changes on one replica, which may be the leader. A command that compares or
 * stores that version then has a different effect there. The key is then overwritten, so that only
 * the consequences remain. The checker `spreading_damage` requires that this replica, and no other,
 * is quarantined, and that all states end up equal.
 *
 * Clients may get wrong replies meanwhile, so the main run, which checks replies, cannot inject
 * this fault.
 */
#ifndef Q_SIM_SCENARIO_SPREADING_DAMAGE_H
#define Q_SIM_SCENARIO_SPREADING_DAMAGE_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void spreading_damage_run(uint64_t seed, struct violation *violation);

#endif
