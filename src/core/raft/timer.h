/* Triggers or postpones a replica's timeouts on request, or switches pre-vote off, for the
 * experiments (the "lab") of `quorate dev`.
 *
 * The raft_timer calls do what a fast or a slow clock could do to the election timer and to
 * CheckQuorum, so they cannot affect safety. They leave leases alone. The timeout itself happens in
 * raft_tick.
 */
#ifndef Q_CORE_RAFT_TIMER_H
#define Q_CORE_RAFT_TIMER_H

#include "core/raft/raft.h"

/* False for a leader, and for a replica that may not campaign. A quiesced follower has a timer,
 * which is stopped. */
bool raft_timer_exists(const struct raft *raft);
/* Makes the election timer run out now, even in a quiesced group. Returns false if the replica has
 * no such timer. */
bool raft_timer_expire(struct raft *raft, uint64_t now_ms);
/* Starts the election timer again, with the same timeout. */
void raft_timer_restart(struct raft *raft, uint64_t now_ms);
/* Puts off the timeout that a tick at `now_ms` would find due: an election, or a leader's
 * CheckQuorum. Returns whether it has put off an election. */
bool raft_timer_postpone(struct raft *raft, uint64_t now_ms);
/* While it is set, a timeout starts a new term at once, as in the Raft paper. That is as safe, but
 * a replica that cannot win then deposes working leaders. Replicas may differ in this setting. */
void raft_skip_pre_vote(struct raft *raft, bool skips);

#endif
