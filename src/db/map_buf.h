/* Allocates cluster maps on the heap, and encodes them into growable buffers. */
#ifndef Q_DB_MAP_BUF_H
#define Q_DB_MAP_BUF_H

#include "base/os/buf.h"
#include "core/cluster/map.h"

/* Returns an empty map, to be freed with heap_free. Its arrays, over a megabyte, are not zeroed. */
struct cluster_map *map_new(void);
/* cluster_map_merge, with scratch memory of its own. */
int map_merge(struct cluster_map *map, struct bytes delta);
/* Appends what changed after version `since`, 0 = the whole map (cluster_map_delta). */
void map_append(struct buf *out, const struct cluster_map *map, uint64_t since);

#endif
