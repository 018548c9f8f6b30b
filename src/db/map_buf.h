/* Encoded cluster maps in growing memory: for files, messages and log entries. */
#ifndef Q_DB_MAP_BUF_H
#define Q_DB_MAP_BUF_H

#include "base/os/buf.h"
#include "core/cluster/map.h"

/* Appends what changed after version `since`, 0 = the whole map (cluster_map_delta). */
void map_append(struct buf *out, const struct cluster_map *map, uint64_t since);

#endif
