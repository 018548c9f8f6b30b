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
/* Returns false if the vector `applied` would have too many entries of departed origins once the
 * shard's leaving replicas are gone. The replica must then free entries first. The limit leaves a
 * free entry for every replica of any later map. */
bool departed_has_room(const struct cluster_shard *shard, const struct vector *applied);

#endif
