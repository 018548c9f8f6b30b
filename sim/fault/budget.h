/* The fault budget: decides which faults may coincide, so that a correct cluster must survive every
 * run.
 *
 * DESIGN
 *
 * A transient fault destroys nothing that was promised. Any number of processes, links and clocks
 * may have such faults at once, all machines may lose power together, and the cluster must come
 * back when the faults end. A damaging fault removes or changes what a disk had promised to keep,
 * and only other machines can restore that. So it may hit at most a minority: whatever is committed
 * was durable on a majority, so a good copy remains. A machine counts as damaged until it is known
 * to be whole again. A damaged machine must notice the damage. It may refuse to start, or start
 * over, but must never serve, acknowledge or spread wrong data.
 *
 * A minority here is a minority of the nodes that also leaves every group a quorum of voters. With
 * one or two nodes there is none, so nothing is damaged.
 *
 * The same rule limits what may stay broken for ever after the faults of a run end. The rest is the
 * "core": a majority of the nodes, none of them damaged, all connected to each other. The core must
 * converge, answer clients and keep a stable leader, whatever the other nodes do.
 */
#ifndef Q_SIM_FAULT_BUDGET_H
#define Q_SIM_FAULT_BUDGET_H

#include "base/ids.h"

#include <stdbool.h>
#include <stddef.h>

struct host;
struct prng;
struct world;

/* Whether this machine's disk may be damaged now. The machine may be damaged already. A caller that
 * damages it must call budget_damaged. */
bool budget_may_damage(const struct world *world, const struct host *host);
/* Whether no machine is damaged, about to be damaged, or broken for ever. */
bool budget_is_sound(const struct world *world);
/* Records that the machine's disk is damaged. The machine counts as lost until budget_repaired. */
void budget_damaged(struct host *host);
/* Records that the machine holds everything again that it must. The fault that damaged it decides
 * when. */
void budget_repaired(struct host *host);
size_t budget_damaged_count(const struct world *world);
/* Whether this node may stay broken for ever, in addition to those that already do. */
bool budget_may_stay_broken(const struct world *world, const struct host *host);
/* Whether the node must be healthy after the faults. Excludes absent nodes, those that stay broken,
 * and those that rightly refused to start. */
bool budget_is_in_core(const struct world *world, node_id id);
/* Returns a running node for a client to connect to, or NODE_NONE. After the faults, the node is in
 * the core. */
node_id budget_choose_host(const struct world *world, struct prng *prng);

#endif
