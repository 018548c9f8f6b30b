/* A node that goes on without the only other one of its cluster.
 *
 * DESIGN (docs/internals/recover.md)
 *
 * Of two nodes one votes on the cluster map. When it is dead the other one cannot even remove it.
 * Where clients ask for that and expect it to be done (node_options.goes_on_alone), the node that
 * is left does by itself what `quorate recover` does for an operator: it becomes a cluster of its
 * own, with another id. Nobody else has to agree, because there is nobody else; so there are never
 * two parts of the survivors that disagree. Larger clusters have three voters or more: without one
 * of them the rest is a majority, and without two nobody may decide.
 *
 *   node stopped -> survey written to the file `alone` -> the plan applied -> file removed
 *
 * The file is the decision. Before it is durable nothing has happened; from then on no start comes
 * past the rest, whose every step can be done again, and which follows from the survey alone.
 */
#ifndef Q_COMPAT_COMMON_NODE_FORCE_SINGLE_NODE_H
#define Q_COMPAT_COMMON_NODE_FORCE_SINGLE_NODE_H

#include "node/control/disaster/recover.h"
#include "node/parts.h"

#define ALONE_PATH     "alone"
#define ALONE_PATH_NEW "alone.new"

/* No node runs on the directory. Decides that it goes on alone, and writes nothing else; the engine
 * is only read. Q_OK, or why not, with its text: then all is as before. */
int force_single_node_decide(const struct recover_disk *disk, char *error, size_t error_size);
/* Before each start: does what was decided, if anything was. Q_OK, or an error with its text: then
 * no node may start. */
int force_single_node_finish(const struct recover_disk *disk, char *error, size_t error_size);

/* `lost` is the only other member, and the only one that votes on the cluster map; and this node
 * may go on without it when it was silent for ALONE_SILENCE_MS. */
#define ALONE_SILENCE_MS 3000
bool node_can_force_single(const struct node_context *ctx, node_id lost);

#endif
