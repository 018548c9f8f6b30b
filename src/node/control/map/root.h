/* Group 0 on this node: the group that replicates the cluster map.
 *
 * Its voters are the map's `root`; other nodes have no replica of it and pull the map
 * (node/control/map/map_exchange). Its first leader proposes the map that the genesis makes as the
 * first entry; from then on commands (core/cluster/change) make newer ones, and whoever applies
 * them lives by them at the end of the turn.
 */
#ifndef Q_NODE_CONTROL_MAP_ROOT_H
#define Q_NODE_CONTROL_MAP_ROOT_H

#include "node/parts.h"

/* Proposes the first map when that is due, and takes over a newer one. */
void root_turn(struct control *control);
/* The view has become newer: it is stored, and lived by. */
void root_map_is_newer(struct control *control);
/* Allocate and free control->metadata. */
void metadata_init(struct control *control);
void metadata_deinit(struct control *control);

#endif
