/* The limits of the cluster map (map.h), and the reserved values of its ids and settings. */
#ifndef Q_CORE_CLUSTER_MAP_LIMITS_H
#define Q_CORE_CLUSTER_MAP_LIMITS_H

#include "base/ids.h"

#include <stddef.h>
#include <stdint.h>

/* docs/reference/limits.md explains the limits. A node takes about 1.5 KiB, a shard 260 bytes. */
#define CLUSTER_KEYSPACES_MAX 64
/* Per node: RESP and HTTP, each with an internal and an external address. */
#define CLUSTER_LISTENERS_MAX 4
/* Removed items that stay listed, so that a lagging node can get a delta instead of the whole
 * map. */
#define CLUSTER_GONE_MAX      256
#define CLUSTER_NAME_SIZE_MAX 64 /* With its terminator. */
/* Longest split point in placement by ranges. Every shard has room for one. */
#define CLUSTER_SPLIT_SIZE_MAX 63
/* Highest keyspace number for SELECT. */
#define CLUSTER_NUMBER_MAX 9999
/* Encoded size of the largest whole map. A delta of one change is about 100 bytes to 2 KiB. */
#define CLUSTER_MAP_ENCODED_MAX ((size_t)2460 * 1024)

typedef uint32_t keyspace_id;
#define KEYSPACE_NONE ((keyspace_id)0)

/* Group 0 replicates the map. Data shards have the ids after it. */
#define CLUSTER_GROUP_ROOT  ((group_id)0)
#define CLUSTER_GROUP_FIRST ((group_id)1)

#define CLUSTER_NUMBER_NONE UINT16_MAX
/* The replication factor for a user who names none: the least that survives a lost node. */
#define CLUSTER_RF_DEFAULT 3
/* A replication factor: every node holds a replica, up to CLUSTER_REPLICAS_MAX. */
#define CLUSTER_RF_ALL 0xff
/* A replication factor: the keyspace's creator chooses the number and location of each shard's
 * replicas. The planner moves replicas only off nodes that leave. */
#define CLUSTER_RF_GIVEN 0xfe

#endif
