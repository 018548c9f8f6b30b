/* Shrinks a two-node cluster to its surviving node, without a quorum.
 *
 * DESIGN (docs/internals/recover.md)
 *
 * In a two-node cluster only one node votes on the cluster map. If that voter dies, the survivor
 * cannot even remove it. With node_options.goes_on_alone, when a client requests the removal, the
 * survivor runs the disaster recovery of `quorate recover` by itself and becomes a one-node cluster
 * with a new id. There is no other survivor that could disagree. Larger clusters have at least
 * three voters, so they keep a majority after one loss, and must not decide after losing the
 * majority.
 *
 *   stop node -> write survey to the file `alone` -> apply plan -> remove file
 *
 * The survey describes the data directory, and the recovery plan depends only on the survey.
 * Writing the file is the commit point: before that nothing has changed, and afterwards every start
 * first completes the remaining steps, which are idempotent.
 */
#ifndef Q_COMPAT_COMMON_NODE_FORCE_SINGLE_NODE_H
#define Q_COMPAT_COMMON_NODE_FORCE_SINGLE_NODE_H

#include "node/control/disaster/recover.h"
#include "node/parts.h"

#define ALONE_PATH "alone"

/* Commits the decision by writing the survey file, and writes nothing else. No node may be running
 * on the directory. Returns Q_OK, or an error with its text; after an error nothing has changed. */
int force_single_node_decide(const struct recover_disk *disk, char *error, size_t error_size);
/* Call before each start. Completes the recovery if the survey file exists. Returns Q_OK, or an
 * error with its text; after an error the node must not start. */
int force_single_node_finish(const struct recover_disk *disk, char *error, size_t error_size);

/* node_can_force_single returns whether this node may drop `lost`, the only other member and the
 * only voter on the cluster map. The caller must also wait until `lost` has been silent for
 * ALONE_SILENCE_MS. */
#define ALONE_SILENCE_MS 3000
bool node_can_force_single(const struct node_context *ctx, node_id lost);

#endif
