/* Elections with a replica whose log was cut (docs/internals/raft.md#cut-logs).
 *
 * A start drops an unreadable last batch of the log. It was probably torn before its sync, but it
 * may have been damaged afterwards, and then held votes or entries that were acknowledged. So the
 * replica's own log no longer shows which candidates are complete. It votes, also for itself, only
 * once every other voter has told where its log ends, and then only for the most complete log.
 * Requests for votes and pre-votes tell that, so no other message is needed.
 *
 * This lasts until the replica leads, or has stored what a leader has.
 */
#ifndef Q_CORE_RAFT_CUT_LOG_H
#define Q_CORE_RAFT_CUT_LOG_H

#include "core/raft/state.h"

/* Call after raft_recovered, at every start until raft->cut.is_up has been false. */
void raft_recover_cut(struct raft *raft);
/* Stops waiting for that member's log, which may have had the only copy of a committed entry. Does
 * nothing if it is no member. */
void raft_cut_waive(struct raft *raft, node_id id);

#endif
