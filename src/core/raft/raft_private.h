/* What the files of core/raft share and nobody else may use. */
#ifndef Q_CORE_RAFT_RAFT_PRIVATE_H
#define Q_CORE_RAFT_RAFT_PRIVATE_H

#include "base/check.h"
#include "base/plant.h"
#include "core/raft/raft.h"

/* ---- raft.c: roles and the outbox ---- */

/* NULL when `id` is not a member. */
struct raft_progress *raft_progress_mutable(struct raft *raft, node_id id);
/* Enters `term` (>= the present one) as follower of `leader`, or of nobody. Leadership, transfer
 * and reads of the old role end here. */
void raft_become_follower(struct raft *raft, raft_term term, node_id leader);
/* It is `now_ms`, or later: time never goes back here. */
void raft_observe_time(struct raft *raft, uint64_t now_ms);

/* When the next heartbeats leave: at multiples of their interval, so that those of all groups a
 * node leads leave together, in one frame to each peer. The first one may come early. */
static inline uint64_t raft_next_heartbeat(const struct raft *raft)
{
    return raft->now_ms - raft->now_ms % raft->config.heartbeat_ms + raft->config.heartbeat_ms;
}
/* The election timer starts anew, with the timeout drawn last. */
void raft_restart_election_timer(struct raft *raft);
void raft_draw_election_timeout(struct raft *raft);
/* Queues a reply or request; fills in sender and term when they are zero. `gated`: its meaning
 * rests on state that may not be durable yet. */
void raft_send(struct raft *raft, struct raft_message message, bool gated);
/* Appends to the log and keeps what depends on its tail. */
void raft_append_entry(struct raft *raft, const struct raft_entry *entry);

/* ---- election.c ---- */

/* Only who votes may stand, or who did until an entry that is not committed yet. */
bool raft_may_campaign(const struct raft *raft);
void raft_campaign(struct raft *raft, bool forced);
void raft_on_vote_request(struct raft *raft, const struct raft_message *message);
void raft_on_vote_reply(struct raft *raft, const struct raft_message *message);
/* A candidate's vote for itself is durable. */
void raft_own_vote_durable(struct raft *raft);
/* True when a live leader is known, so that nobody may take its place (section 4.2.3). */
bool raft_leader_is_alive(const struct raft *raft);

/* ---- suspect.c ---- */

bool raft_leader_has_exited(const struct raft *raft);
/* It has answered a pre-vote for a later term, and knows that the leader has exited. */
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
/* Drops the tail after `last`; no save in flight speaks for it any more. */
void raft_truncate_tail(struct raft *raft, raft_index last);
/* Drops the promise of an earlier life once what is durable here keeps it. */
void raft_redeem_promise(struct raft *raft);
/* True when the oldest save in flight is older than an election timeout (B40). */
bool raft_storage_is_stuck(const struct raft *raft);
void raft_count_uncommitted(struct raft *raft);

/* ---- membership.c ---- */

/* The last entry was appended: its configuration, if it is one, is in force now. */
void raft_take_configuration(struct raft *raft, const struct raft_entry *entry);
/* The log was cut or replaced: finds anew what is in force. */
void raft_refresh_configuration(struct raft *raft);
/* The entries up to `index` are about to leave the log. */
void raft_advance_base(struct raft *raft, raft_index index);
/* One progress for each member; what was known of those that stay is kept. */
void raft_sync_progress(struct raft *raft);
/* What the configuration in force agrees on (raft_configuration_agreed); one value for each
 * progress, in their order. */
uint64_t raft_agreed(const struct raft *raft, const uint64_t *values);
/* Q_OK, or why no configuration may be proposed now: see raft_propose_configuration. */
int raft_may_configure(const struct raft *raft);
/* Leader: ends a committed joint configuration, its own or that of a leader before it. */
void raft_leave_joint(struct raft *raft);
/* Leader: gives up once the entry that took its vote is committed. The caller has told that commit
 * to the others first: it is what they wait for. */
void raft_step_down_if_removed(struct raft *raft);

/* ---- read_index.c ---- */

void raft_reads_cancel(struct raft *raft);
/* Starts a round when reads wait and none is in flight. */
void raft_reads_start(struct raft *raft);
/* The heartbeat timer fired: a round still in flight may have been lost. */
void raft_reads_retry(struct raft *raft);
/* When a round that has asked only some followers asks all; UINT64_MAX = never. */
uint64_t raft_reads_deadline(const struct raft *raft);
void raft_reads_tick(struct raft *raft);
/* Context a heartbeat carries now; 0 = none. */
uint64_t raft_reads_context(const struct raft *raft);
void raft_reads_acked(struct raft *raft, struct raft_progress *progress, uint64_t context);

/* ---- lease.c ---- */

/* The last entry was appended, and its configuration is in force. */
void raft_lease_appended(struct raft *raft);
/* Leader: a quorum has moved the commit index. */
void raft_lease_committed(struct raft *raft);
/* Leader: gives up its lease and says so in the message, if that spares its receiver the wait. */
void raft_lease_release(struct raft *raft, struct raft_message *timeout_now);
/* It has won, and not yet appended its no-op: the wait for the leases of others begins ... */
void raft_lease_elected(struct raft *raft);
/* ... and may be over. */
void raft_lease_tick(struct raft *raft);

/* ---- transfer.c ---- */

void raft_transfer_clear(struct raft *raft);
/* Leader: tells `to` to campaign at once. */
void raft_send_timeout_now(struct raft *raft, node_id to);
/* The target may have caught up. */
void raft_transfer_advance(struct raft *raft);
/* A live voter: preferred_successor, or else the one with the longest log; NODE_NONE = none. Unless
 * the leader `can_replicate` before it leaves, only a longest log can win the election. */
node_id raft_best_successor(const struct raft *raft, bool can_replicate);
/* Time-outs of a transfer and of a leader whose own log stands still. */
void raft_transfer_tick(struct raft *raft);
void raft_on_timeout_now(struct raft *raft, const struct raft_message *message);

/* ---- quiescence.c ---- */

/* Leader, when heartbeats are due: true when these are the last. */
bool raft_try_quiesce(struct raft *raft);
/* A heartbeat of the leader was taken: true when it was the last and need not be answered. */
bool raft_quiesce_follower(struct raft *raft, const struct raft_message *message);
/* Something is asked for here: not quiet too soon. */
void raft_note_busy(struct raft *raft);
/* A message arrived that may be such a thing. */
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
