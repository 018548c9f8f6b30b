/* Functions shared among the files of core/raft, and private to that folder. */
#ifndef Q_CORE_RAFT_RAFT_PRIVATE_H
#define Q_CORE_RAFT_RAFT_PRIVATE_H

#include "base/check.h"
#include "base/plant.h"
#include "core/raft/raft.h"

/* ---- raft.c: roles and the outbox ---- */

/* NULL when `id` is not a member. */
struct raft_progress *raft_progress_mutable(struct raft *raft, node_id id);
/* Becomes a follower of `leader`, which may be NODE_NONE, in `term`, which must not be below the
 * current term. Ends any leadership, transfer and pending reads. */
void raft_become_follower(struct raft *raft, raft_term term, node_id leader);
/* Advances raft->now_ms to `now_ms`; it never decreases. */
void raft_observe_time(struct raft *raft, uint64_t now_ms);

/* Returns the time of the next heartbeats: the next multiple of their interval, so that the
 * heartbeats of all groups that a node leads go out in one frame to each peer. The first interval
 * may be shorter. */
static inline uint64_t raft_next_heartbeat(const struct raft *raft)
{
    return raft->now_ms - raft->now_ms % raft->config.heartbeat_ms + raft->config.heartbeat_ms;
}
/* Restarts the election timer with the last drawn timeout. */
void raft_restart_election_timer(struct raft *raft);
void raft_draw_election_timeout(struct raft *raft);
/* Queues a reply or request. Fills in the sender, and the term if it is zero. Pass `gated` if the
 * message depends on state that may not be durable yet, so that it waits for the save. */
void raft_send(struct raft *raft, struct raft_message message, bool gated);
/* Appends to the log, and updates last_hlc, the configuration and the lease. */
void raft_append_entry(struct raft *raft, const struct raft_entry *entry);

/* ---- election.c ---- */

/* Only a voter may campaign, or a former voter whose removal is not committed yet. */
bool raft_may_campaign(const struct raft *raft);
void raft_campaign(struct raft *raft, bool forced);
/* Sends a VOTE or PRE_VOTE for `term`. */
void raft_request_vote(struct raft *raft, enum raft_message_kind kind, raft_term term, node_id to);
void raft_on_vote_request(struct raft *raft, const struct raft_message *message);
void raft_on_vote_reply(struct raft *raft, const struct raft_message *message);
/* Call when the current term has become durable, and with it a candidate's vote for itself. */
void raft_own_term_durable(struct raft *raft);
/* Whether a live leader is known, so that vote requests must be ignored (section 4.2.3 of Ongaro's
 * dissertation). */
bool raft_leader_is_alive(const struct raft *raft);

/* ---- cut_log.c ---- */

/* Call for every VOTE and PRE_VOTE, before it is handled. */
void raft_cut_note_request(struct raft *raft, const struct raft_message *request);
/* Enters the last term in which a vote may have been lost, once all voters have told. */
void raft_cut_skip_terms(struct raft *raft);
/* Call while the log is cut, for each message of the current leader. */
void raft_cut_note_leader(struct raft *raft, const struct raft_message *message);
/* Call when there is a leader, which changes the members' logs. */
void raft_cut_forget_logs(struct raft *raft);
/* Whether the replica may vote in `term` for a log that ends so. True unless its own was cut. */
bool raft_cut_allows_vote(const struct raft *raft,
                          raft_term term,
                          raft_term last_term,
                          raft_index last_index);
/* Whether all other voters have told of less complete logs. Those with a cut log then vote only for
 * this replica, so it must campaign even in quarantine. */
bool raft_cut_needs_own_log(const struct raft *raft);
/* Call after answering a pre-vote. Sends one in return if the asker may need to know where this
 * replica's log ends. */
void raft_cut_tell_log(struct raft *raft, node_id asker);

/* ---- suspect.c ---- */

bool raft_leader_has_exited(const struct raft *raft);
/* Call after answering a pre-vote for a later term while the leader is known to have exited. */
void raft_answered_early_pre_vote(struct raft *raft,
                                  const struct raft_message *request,
                                  bool granted);

/* ---- replication.c ---- */

void raft_become_probe(struct raft *raft, struct raft_progress *progress);
void raft_on_append(struct raft *raft,
                    const struct raft_message *message,
                    const struct raft_entry *entries);
void raft_on_append_reply(struct raft *raft, const struct raft_message *message);
void raft_on_heartbeat(struct raft *raft, const struct raft_message *message, bool was_quiet);
void raft_on_heartbeat_reply(struct raft *raft, const struct raft_message *message);
/* Every follower gets a heartbeat at the next collect. */
void raft_want_heartbeats(struct raft *raft);

/* ---- commit.c ---- */

/* Moves commit_index forward to `index` if it is larger. */
void raft_commit_to(struct raft *raft, raft_index index);
/* Leader: the highest index that is durable on a quorum. */
raft_index raft_quorum_match(const struct raft *raft);
/* Leader: commits what a quorum holds. */
void raft_commit_by_quorum(struct raft *raft);
/* Drops the entries after `last`, and removes them from the saves in flight. */
void raft_truncate_tail(struct raft *raft, raft_index last);
/* Clears promised_term and promised_index (raft.h) once the durable log has caught up with them. */
void raft_redeem_promise(struct raft *raft);
/* Whether the oldest save in flight is older than an election timeout. */
bool raft_storage_is_stuck(const struct raft *raft);
void raft_count_uncommitted(struct raft *raft);

/* ---- membership.c ---- */

/* Call after appending `entry`. If it changes the configuration, the change takes effect at
 * once. */
void raft_take_configuration(struct raft *raft, const struct raft_entry *entry);
/* Recomputes the configuration in force after the log was truncated or replaced. */
void raft_refresh_configuration(struct raft *raft);
/* Updates `base` before the entries up to `index` are compacted. */
void raft_advance_base(struct raft *raft, raft_index index);
/* Rebuilds raft->progress for the current members, keeping the state of those that remain. */
void raft_sync_progress(struct raft *raft);
/* Calls raft_configuration_agreed for the configuration in force. `values` is indexed like
 * raft->progress. */
uint64_t raft_agreed(const struct raft *raft, const uint64_t *values);
/* Q_OK, or why no configuration may be proposed now: see raft_propose_configuration. */
int raft_may_configure(const struct raft *raft);
/* Leader: appends the entry that leaves a committed joint configuration, even one proposed by an
 * earlier leader. */
void raft_leave_joint(struct raft *raft);
/* Leader: steps down once the entry that removed its vote is committed. Call it only after sending
 * that commit index to the followers, which are waiting for it. */
void raft_step_down_if_removed(struct raft *raft);

/* ---- read_index.c ---- */

void raft_reads_cancel(struct raft *raft);
/* Starts a round when reads wait and none is in flight. */
void raft_reads_start(struct raft *raft);
/* Call when the heartbeat timer fires. Repeats a round in flight, which may have been lost. */
void raft_reads_retry(struct raft *raft);
/* When a round that has asked only some followers asks all; UINT64_MAX = never. */
uint64_t raft_reads_deadline(const struct raft *raft);
void raft_reads_tick(struct raft *raft);
/* Context a heartbeat carries now; 0 = none. */
uint64_t raft_reads_context(const struct raft *raft);
void raft_reads_acked(struct raft *raft, struct raft_progress *progress, uint64_t context);

/* ---- lease.c ---- */

/* Call after an entry was appended and its configuration has taken effect. */
void raft_lease_appended(struct raft *raft);
/* Leader: call after a quorum has advanced the commit index. */
void raft_lease_committed(struct raft *raft);
/* Leader: gives up its lease, and says so in the TIMEOUT_NOW message, if the receiver then need not
 * wait out the lease after its election. */
void raft_lease_release(struct raft *raft, struct raft_message *timeout_now);
/* Starts the wait for earlier leaders' leases. Call after winning, before appending the no-op. */
void raft_lease_elected(struct raft *raft);
/* Ends that wait when its time has passed. */
void raft_lease_tick(struct raft *raft);

/* ---- transfer.c ---- */

void raft_transfer_clear(struct raft *raft);
/* Leader: tells `to` to campaign at once. */
void raft_send_timeout_now(struct raft *raft, node_id to);
/* Sends TIMEOUT_NOW if the transfer's target has caught up. */
void raft_transfer_advance(struct raft *raft);
/* Returns a live voter: preferred_successor, or else the one with the longest log, or NODE_NONE.
 * Unless the leader `can_replicate` before it leaves, only a voter with the longest log is
 * returned, because no other could win. */
node_id raft_best_successor(const struct raft *raft, bool can_replicate);
/* Times out a transfer, and gives up leadership if the disk is stalled or the replica is
 * quarantined. */
void raft_transfer_tick(struct raft *raft);
void raft_on_timeout_now(struct raft *raft, const struct raft_message *message);

/* ---- quiescence.c ---- */

/* Leader, when heartbeats are due: quiesces the group if it is idle, and returns whether it did. */
bool raft_try_quiesce(struct raft *raft);
/* Follower, after a heartbeat: returns true if it has quiesced, and so need not reply. */
bool raft_quiesce_follower(struct raft *raft, const struct raft_message *message);
/* Records activity, which postpones quiescence. */
void raft_note_busy(struct raft *raft);
/* Wakes the replica if the message shows activity. */
void raft_wake_on_message(struct raft *raft, const struct raft_message *message);

/* ---- snapshot.c ---- */

void raft_enter_snapshot(struct raft *raft, struct raft_progress *progress);

/* collect.c */
/* Records that the entries from next_index to `last` are sent, and returns their message. */
struct raft_message raft_make_append(struct raft *raft,
                                     struct raft_progress *progress,
                                     raft_term prev_term,
                                     raft_index last,
                                     size_t bytes);

#endif
