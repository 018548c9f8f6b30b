/* Damages the last batch of a log, where no peer can notice it.
 *
 * A minority of the nodes is stopped, so that the others need the victim for each commit. Then all
 * others stop too, which leaves no witness for the rollback check. The victim and the minority come
 * back first: they are a majority without the victim's last entries. The checkers forget only what
 * the victim's disk has lost, so `leader_completeness` and the histories see if those are lost.
 */
#ifndef Q_SIM_FAULT_LAST_BATCH_H
#define Q_SIM_FAULT_LAST_BATCH_H

#include <stdbool.h>

struct host;
struct world;

/* Flips a bit in the last batch of the host's log. Returns false if there is none. */
bool last_batch_rot(struct host *host);
/* Tells the checkers what the host, which has just started, has lost with that batch. */
void last_batch_note_loss(struct host *host);
/* After the faults: does what `status` tells the operator while replicas with a cut log wait for a
 * node that stays broken. */
void last_batch_waive_lost_nodes(struct world *world);

#endif
