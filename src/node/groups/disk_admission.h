/* Decides which data a node accepts from its peers as its disk fills (decision 0067).
 *
 * A node that used its last bytes could neither log a deletion nor compact it. So it stops adding
 * data at its *floor* (disk_space.h), a threshold of free space that leaves room for one
 * compaction. Below the floor it still takes deletions, and the writes for which its shard has no
 * quorum without it.
 *
 * A replica that has declined data is *blocked*. Peers then report the sizes of their replicas,
 * which show whether the live data would fit. If so, the node discards its outdated data: see
 * control/lifecycle/replica_drop.h, and transfer_free_space in leaderless/repair/transfer.h.
 */
#ifndef Q_NODE_GROUPS_DISK_ADMISSION_H
#define Q_NODE_GROUPS_DISK_ADMISSION_H

#include "node/groups/replica_state.h"

enum admission_kind {
    ADMISSION_BACKLOG, /* Data that no client waits for. */
    ADMISSION_AWAITED, /* A write that has no quorum yet. */
    ADMISSION_FREEING  /* Adds no data. */
};

/* Whether `size` bytes of the shard may be logged. If not, its replica is blocked. */
bool disk_admission_takes(struct groups *groups,
                          group_id group,
                          enum admission_kind kind,
                          uint64_t size);
/* Like disk_admission_takes, for a Raft append. An empty append is declined if the answer would
 * only make the leader resend declined entries. */
bool disk_admission_takes_append(struct replica *replica,
                                 const struct raft_message *append,
                                 const struct raft_entry *entries);
/* Like disk_admission_takes, for a snapshot of `total` bytes, of which `stored` are on the disk
 * already. A total of 0 means that the size is not known yet. */
bool disk_admission_takes_snapshot(struct groups *groups,
                                   group_id group,
                                   uint64_t total,
                                   uint64_t stored);
/* The last of the committed entries [first, last] that may be applied now; first - 1 if none. A
 * small entry, such as COPY, can have a large result. */
raft_index disk_admission_applicable(struct replica *replica, raft_index first, raft_index last);

/* Unblocks the replicas that have room again, and updates the disk's status. `elapsed_ms` is the
 * time since the last call. */
void disk_admission_review(struct groups *groups, uint64_t elapsed_ms, bool receives_snapshot);
/* The size that the local replica will have once it is current, as far as that is known. */
uint64_t disk_admission_live_size(const struct groups *groups, const struct route *route);
/* Whether replicas are blocked although the live data would fit, and compactions have not helped.
 */
bool disk_admission_is_stuck(const struct groups *groups);
/* Records that outdated data was deleted, which restarts the wait before disk_admission_is_stuck is
 * true. */
void disk_admission_note_freed(struct groups *groups);

#endif
