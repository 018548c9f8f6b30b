/* Reachability marks of core/raft: a part of the table in base/mark_rows.h. */
#ifndef Q_BASE_MARK_ROWS_RAFT_H
#define Q_BASE_MARK_ROWS_RAFT_H

#define Q_MARK_RAFT_MAP(X)                                                                         \
    X(RAFT_LEADER_EXITED, "a follower learns that its leader's process has exited")                \
    X(RAFT_EXIT_ASKS_AGAIN, "after an exit, a replica refuses a shorter log and asks itself")      \
    X(RAFT_EXIT_STOPS_YIELDING, "long after an exit, a granted pre-vote postpones no timer")       \
    X(RAFT_EXIT_YIELDS, "after an exit, a pre-candidate yields to another")                        \
    X(RAFT_PRE_VOTE_IGNORED, "a pre-vote is ignored because the leader is alive")                  \
    X(RAFT_VOTE_IGNORED, "a vote of a higher term is ignored because the leader is alive")         \
    X(RAFT_VOTE_FORCED, "a transfer's vote is looked at though the leader is alive")               \
    X(RAFT_PRE_VOTE_STALE_LOG, "a pre-vote is refused for a log shorter than ours")                \
    X(RAFT_CUT_COVERED, "a replica with a cut log has stored what its leader has")                 \
    X(RAFT_CUT_ELECTED, "a cut log is the most complete one, and is elected")                      \
    X(RAFT_VOTE_STALE_LOG, "a vote is refused for a log shorter than ours")                        \
    X(RAFT_VOTE_TAKEN, "a vote is refused because it went to another candidate")                   \
    X(RAFT_VOTE_REPEATED, "a vote is granted once more to the same candidate")                     \
    X(RAFT_VOTE_REPLY_LATE, "a vote arrives when its election is over")                            \
    X(RAFT_VOTE_REPLY_DOUBLED, "a second answer of the same voter is not counted")                 \
    X(RAFT_PRE_VOTE_REPLY_OLD, "a pre-vote arrives that was asked for an earlier term")            \
    X(RAFT_ELECTION_REFUSED, "a candidate gives up because a quorum said no")                      \
    X(RAFT_CAMPAIGN_DISK_STUCK, "no campaign is begun because the log device hangs")               \
    X(RAFT_LEADER_BY_TRANSFER, "a transfer's target becomes leader")                               \
    X(RAFT_LEADER_INHERITS, "a new leader has entries that are not known to be committed")         \
    X(RAFT_CHECK_QUORUM, "a leader that hears no quorum steps down")                               \
    X(RAFT_LEADER_OUTDATED, "a leader hears a higher term")                                        \
    X(RAFT_CANDIDATE_OUTDATED, "a candidate hears a higher term")                                  \
    X(RAFT_CANDIDATE_FOLLOWS, "a candidate meets the leader of its own term")                      \
    X(RAFT_PRE_CANDIDATE_FOLLOWS, "a pre-candidate meets the leader of its term")                  \
    X(RAFT_OLD_LEADER_TOLD, "a leader of an earlier term is told the present one")                 \
    X(RAFT_OLD_PRE_CANDIDATE_TOLD, "a pre-candidate of an earlier term is told the present one")   \
    X(RAFT_OLD_TERM_DROPPED, "a message of an earlier term is dropped without an answer")          \
    X(RAFT_COMMIT_HELD_BACK, "a quorum holds entries of an earlier term and they do not commit")   \
    X(RAFT_COMMIT_OLD_TERMS, "an entry of the leader's term commits those of earlier terms")       \
    X(RAFT_CONFLICT, "a follower cuts a tail that conflicts with its leader's log")                \
    X(RAFT_CONFLICT_SAVING, "a tail is cut while a save of it is in flight")                       \
    X(RAFT_APPEND_BELOW_COMMIT, "an append begins before our commit index")                        \
    X(RAFT_APPEND_HELD, "an append brings nothing that is not held already")                       \
    X(RAFT_APPEND_OVERLAPS, "an append begins with entries that are held already")                 \
    X(RAFT_APPEND_GAP, "an append is refused because entries before it are missing")               \
    X(RAFT_APPEND_MISMATCH, "an append is refused because the entry before it differs")            \
    X(RAFT_HINT_BELOW_LEADER, "a leader skips entries of its own log that the hint rules out")     \
    X(RAFT_PROBE_STALE, "a refusal answers an earlier probe")                                      \
    X(RAFT_REPLICATE_REFUSED, "a follower in REPLICATE refuses an append and is probed")           \
    X(RAFT_REPLICATE_BROKEN, "a follower in REPLICATE loses its connection and is probed")         \
    X(RAFT_ACK_OUTDATED, "an acknowledgement of less than what is known is ignored")               \
    X(RAFT_ACK_RAISED, "an acknowledgement waits for a save and is raised by the next append")     \
    X(RAFT_SNAPSHOT_OVERTAKEN, "a follower that gets a snapshot catches up by itself")             \
    X(RAFT_SNAPSHOT_FROM_PROBE, "a probed follower needs a snapshot")                              \
    X(RAFT_SNAPSHOT_FROM_REPLICATE, "the log is compacted past a follower in REPLICATE")           \
    X(RAFT_SNAPSHOT_NOT_TO_DEAD, "no snapshot is begun for a follower that says nothing")          \
    X(RAFT_SNAPSHOT_DONE, "a follower has installed a snapshot and is probed behind it")           \
    X(RAFT_SNAPSHOT_FAILED, "a snapshot failed and the follower is probed again")                  \
    X(RAFT_COMMITS_PACED, "a leader slows its commits for a follower that falls behind")           \
    X(CATCH_UP_FROM_DISK, "a follower is sent entries that were read from disk")                   \
    X(CATCH_UP_SHARED_READ, "one read of the log serves several shards")                           \
    X(WAL_SEGMENT_RETAINED, "a segment is retained for a replica that lags")                       \
    X(WAL_HISTORY_LOADED, "a start finds a retained segment")                                      \
    X(RAFT_WINDOW_FULL, "an append waits because the window is full")                              \
    X(RAFT_WINDOW_QUERIED, "an empty append follows a full window")                                \
    X(RAFT_APPEND_CUT, "an append is cut at its size limit")                                       \
    X(RAFT_COMMIT_AHEAD_OF_DISK, "entries are committed elsewhere before they are durable here")   \
    X(RAFT_SAVES_OVERLAP, "a save is emitted while another one is in flight")                      \
    X(RAFT_READ_WIDENED, "a ReadIndex round asks the followers that it had left out")              \
    X(READ_CONFIRMED_BY_ORIGIN, "the follower that forwards a read confirms it")                   \
    X(UNLOGGED_ANSWERED, "a write without effect is answered without an entry")                    \
    X(UNLOGGED_SCRIPT, "a script without effect waits like a read")                                \
    X(UNLOGGED_AWAITS_COMMIT, "a write without effect waits for entries to commit")                \
    X(UNLOGGED_TESTED_AGAIN, "a write is tested again on a newer state")                           \
    X(UNLOGGED_STARTS_OVER, "a write that waited like a read starts over")                         \
    X(RAFT_READ_RETRIED, "a ReadIndex round is tried again at the next heartbeat")                 \
    X(RAFT_READ_WAITS_FOR_TERM, "a read waits for the first commit of the leader's term")          \
    X(RAFT_READ_VOIDED, "a ReadIndex round ends with its leader's term")                           \
    X(RAFT_READ_SECOND_BEST, "a quorum confirms an older round than the newest")                   \
    X(RAFT_LEASE_RENEWED, "a no-op is appended to renew a lease")                                  \
    X(RAFT_LEASE_WAITED, "a new leader has waited until earlier leases were over")                 \
    X(RAFT_LEASE_RELEASED, "a new leader need not wait: the lease was released for it")            \
    X(LEASING_CONFIRMS_EARLIER, "a lease confirms a read that was waiting for a round")            \
    X(RAFT_TRANSFER_WAITS, "a transfer waits until its target has caught up")                      \
    X(RAFT_TRANSFER_TIMED_OUT, "nothing came of a transfer in time")                               \
    X(RAFT_TRANSFER_DISK_STUCK, "a leader whose log device hangs hands over")                      \
    X(RAFT_TRANSFER_FENCED, "a leader whose state is wrong hands over")                            \
    X(RAFT_NO_SUCCESSOR, "a leader whose log device hangs finds nobody and steps down")            \
    X(RAFT_PROPOSE_IN_TRANSFER, "a proposal is put off while leadership is handed over")           \
    X(RAFT_RESTORE_RESETS, "an installed snapshot lies outside the log: it begins anew")

#endif
