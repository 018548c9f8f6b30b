/* A scenario, run after some seeds, in which a cluster is founded with a password file, or is
 * closed later. Meanwhile nodes lose power, pause, are cut off or stay down, and a stranger poses
 * as a member and offers a secret of its own. The checker `gate` requires:
 * - No closed node trusts the stranger, except for GATE_AGREE_MS if it has been open before.
 * - No closed node has the stranger's secret.
 * - A node without the password gets no map until it is invited.
 * - Without TLS, closing is refused while a member is down. With TLS, the others then serve.
 * - After the faults, all members have stored the same settled secret, and serve. */
#ifndef Q_SIM_SCENARIO_ACCESS_CLOSING_H
#define Q_SIM_SCENARIO_ACCESS_CLOSING_H

#include "sim/check/violation.h"

/* Runs the scenario of that seed. */
void closing_run(uint64_t seed, struct violation *violation);

#endif
