/* Decides when the origins that have left a shard can be removed from its version vector.
 *
 * V has VECTOR_MAX entries, and a shard outlives any number of nodes. Simply deleting an entry
 * would make that origin's writes look new again, and revive keys whose tombstones are purged.
 *
 * So an entry is freed only when the floor of V covers it. The floor may pass a departed origin
 * once all replicas have the same writes of it, and this module tracks which peers do.
 */
#ifndef Q_CORE_LEADERLESS_LIFECYCLE_DEPARTED_H
#define Q_CORE_LEADERLESS_LIFECYCLE_DEPARTED_H

#include "core/leaderless/lifecycle/life_view.h"
#include "core/leaderless/message.h"

/* The other entries of V are reserved for the replicas of any later map. */
#define DEPARTED_MAX (VECTOR_MAX - REPLICAS_MAX)

/* The peers whose last report agreed with V on every departed origin. Zeroed = none. */
struct departed {
    uint64_t version; /* The cluster_shard.changed for which they reported. */
    size_t count;
    node_id nodes[REPLICAS_MAX];
};

void departed_reported(struct departed *departed,
                       const struct life_view *view,
                       node_id from,
                       const struct leaderless_message *report);
/* Whether every peer has reported a match since the shard's replicas last changed. */
bool departed_all_agree(const struct departed *departed, const struct life_view *view);
/* The latest time in V of an origin that is not among `holders`; 0 = there is none. */
hlc_time departed_newest(const struct leaderless *core, const struct holders *holders);
/* The number of departed origins in `applied` once the shard's leaving replicas are gone. */
size_t departed_count(const struct cluster_shard *shard, const struct vector *applied);

#endif
