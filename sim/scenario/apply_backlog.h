/* A scenario, run after some seeds, in which entries are small but take milliseconds to apply, so
 * that a replica that was away has the log seconds before it has the state. The checker `ready`
 * requires:
 * - Such a replica does not lead, count as up to date or replace a voter, and its lag is reported.
 * - Once it has caught up, it may lead, counts as up to date, and may replace a voter.
 * - A leader that stops, or whose disk hangs, transfers leadership to the other follower.
 * - No write fails. */
#ifndef Q_SIM_SCENARIO_APPLY_BACKLOG_H
#define Q_SIM_SCENARIO_APPLY_BACKLOG_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void apply_backlog_run(uint64_t seed, struct violation *violation);

#endif
