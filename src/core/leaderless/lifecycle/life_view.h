/* The input of a replica's life cycle (replica_life.h): what its node knows at one moment.
 *
 * The rules depend on the cluster map, the failure detector and the log, which core cannot read. So
 * the caller fills this struct for each event. Its pointers are borrowed for that call.
 */
#ifndef Q_CORE_LEADERLESS_LIFECYCLE_LIFE_VIEW_H
#define Q_CORE_LEADERLESS_LIFECYCLE_LIFE_VIEW_H

#include "core/cluster/map.h"
#include "core/leaderless/leaderless.h"

/* How a replica began, if it was added to its shard. Zeroed for a shard's first replicas. */
struct life_start {
    /* Writes of this node up to here are those of an earlier replica on it. A lost shard may have
     * restarted without them, so they prove no rollback. */
    hlc_time earlier_until;
    /* The lost replicas without whose state the shard may have restarted. A new replica's V covers
     * its node's earlier writes, so no drain would bring those. The fill therefore drops these
     * nodes, which hand all their writes over if they return. Empty once the fill has ended. */
    struct cluster_members passed_over;
};

struct life_view {
    const struct leaderless *core;
    const struct cluster_shard *shard;
    struct holders holders; /* Includes their liveness, the map's version and the stable time. */
    hlc_time first_stamp;   /* This process's first timestamp; 0 = none yet. */

    /* Needed only while the shard moves or the replica joins. Bit i is holders.members[i]. */
    uint32_t lost;  /* Nodes that a move does not wait for. */
    uint32_t wiped; /* Lost nodes whose directory the map records as lost. */
    /* Last map version that marked a current or leaving replica as wiped. */
    uint64_t wiped_version;

    bool gives_up_lost;     /* A shard whose replicas are all lost may restart empty. */
    bool awaits_lost;       /* A lost replica that is dropped can still hand over its writes. */
    bool lost_may_return;   /* The directory of some lost replica may still exist. */
    bool is_successor;      /* A reshard fills this replica, not its peers. */
    bool is_proposing;      /* A PLACED map command is in flight, or was just answered. */
    bool is_vector_pending; /* A fetched vector or a floor is logged and not yet applied. */
    bool has_stranded; /* V omits writes that the target lacks, so it does not count for a move. */
};

static inline bool life_view_is_lost(const struct life_view *view, node_id id)
{
    return (view->lost >> holders_place(&view->holders, id) & 1) != 0;
}

static inline bool life_view_is_wiped(const struct life_view *view, node_id id)
{
    return (view->wiped >> holders_place(&view->holders, id) & 1) != 0;
}

#endif
