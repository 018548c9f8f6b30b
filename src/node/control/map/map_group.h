/* Connects this node's replica of group 0, which replicates the cluster map, to its cached map.
 *
 * The voters are the map's `root`; other nodes pull the map (map_exchange.h). The first leader
 * proposes the founding map as the first entry, and later entries are commands
 * (core/cluster/change). A node switches to the resulting map at the end of the turn.
 */
#ifndef Q_NODE_CONTROL_MAP_MAP_GROUP_H
#define Q_NODE_CONTROL_MAP_MAP_GROUP_H

#include "node/parts.h"

/* Proposes the first map when that is due, and adopts a newer map from group 0. */
void map_group_turn(struct control *control);
/* Call when the cached map has become newer. Stores it, and makes the node follow it. */
void map_group_has_newer_map(struct control *control);
/* Allocate and free control->metadata. */
void metadata_init(struct control *control);
void metadata_deinit(struct control *control);

#endif
