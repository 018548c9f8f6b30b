/* Drops a stale Raft replica if its disk has no room for both the old data and the new (decision
 * 0067).
 *
 * A replica is *blocked* when it has declined entries for lack of disk space. If compactions do not
 * help (node/groups/disk_admission.h), its node asks the shard's leader for permission to drop it,
 * for one shard at a time. The leader makes the replica a learner, and then grants the drop
 * (control/rebalance/demotion.h). The replica deletes its state and log, keeps its term, its vote
 * and the position of its log's end, and starts again empty.
 *
 * A blocked replica cannot log the change that demotes it, and a grant can arrive late. So the
 * grant names a committed entry after that change, and the replica obeys only if it has never held
 * that entry. Such a replica has not counted towards any commit since the change, so no commit
 * depends on its data alone. The leader keeps it a learner for as long as the grant is valid.
 */
#ifndef Q_NODE_CONTROL_LIFECYCLE_REPLICA_DROP_H
#define Q_NODE_CONTROL_LIFECYCLE_REPLICA_DROP_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

/* Starts zeroed. */
struct replica_drop {
    group_id group; /* The shard whose drop is requested, until `until_ms`. */
    uint64_t until_ms;
    uint64_t tick_at_ms;
    bool has_work; /* As of the last tick. */
};

void replica_drop_tick(struct control *control);
uint64_t replica_drop_deadline(const struct control *control);
/* Handles a PEER_DROP: a request or a grant. */
void replica_drop_receive(struct control *control, node_id from, struct reader *r);

#endif
