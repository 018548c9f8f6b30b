/* The limits of the cluster map (map.h), and the reserved values of its ids and settings. */
#ifndef Q_CORE_CLUSTER_MAP_LIMITS_H
#define Q_CORE_CLUSTER_MAP_LIMITS_H

#include "base/ids.h"

#include <stdint.h>

/* Limits, with their reasons; docs/reference/limits.md. A node is about 1.5 KiB, a shard 230. */
#define CLUSTER_KEYSPACES_MAX 64
/* Of a node: two doors, each seen from inside and from outside. */
#define CLUSTER_LISTENERS_MAX 4
/* What went and is still listed, so that those who are that far behind need not take the whole. */
#define CLUSTER_GONE_MAX      256
#define CLUSTER_NAME_SIZE_MAX 64 /* With its terminator. */
/* A split point of ranges; every shard has room for one. */
#define CLUSTER_SPLIT_SIZE_MAX 63
/* For SELECT. */
#define CLUSTER_NUMBER_MAX 9999

typedef uint32_t keyspace_id;
#define KEYSPACE_NONE ((keyspace_id)0)

/* The group that replicates the map; shards of keys come after it. */
#define CLUSTER_GROUP_ROOT  ((group_id)0)
#define CLUSTER_GROUP_FIRST ((group_id)1)

#define CLUSTER_NUMBER_NONE UINT16_MAX
/* A replication factor: every node holds a replica, up to CLUSTER_REPLICAS_MAX. */
#define CLUSTER_RF_ALL 0xff
/* Likewise: whoever made the keyspace says where the replicas of each shard are, and how many. The
 * planner moves only those of nodes that leave. */
#define CLUSTER_RF_GIVEN 0xfe

#endif
