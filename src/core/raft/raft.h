/* Raft as a pure state machine: events go in by function call, effects come out of raft_collect.
 *
 * DESIGN
 *
 * The protocol calls nothing outside itself: no clock, no allocation, no I/O. Functions that need
 * the time take `now_ms` (monotonic). Functions only change state. raft_collect gathers the
 * resulting effects once per turn of the node's loop, so that all proposals of a turn go out
 * together. The semantics are etcd/raft's (PreVote, CheckQuorum, Probe/Replicate/Snapshot progress,
 * asynchronous storage). Section numbers refer to Ongaro's dissertation.
 *
 * STORAGE IS ASYNCHRONOUS
 *
 * RAFT_EFFECT_SAVE asks for hard state, entries or both to be made durable, in order, and has a
 * `save` number. Messages that depend on a save (votes, append acknowledgements, own vote requests)
 * are "gated": they carry its number in `after_save`, and must not be sent before it is durable.
 * The leader's own appends are not gated: it sends in parallel with its own write, and counts
 * itself only once its entries are durable. Entries are handed out for APPLY only when committed
 * AND durable here, so applied state never runs ahead of the local log.
 *
 * OWNERSHIP
 *
 * The caller owns struct raft, the ring buffer inside `log`, and all payloads. Entries given to
 * raft_propose or raft_receive are copied as descriptors; their payloads must stay valid while the
 * log holds the index (RAFT_EFFECT_SAVE tells which entries are replaced). Entries that Raft adds
 * by itself have no payload.
 *
 * MEMBERS
 *
 * The newest configuration in the log is in force, committed or not (section 4.1); before the first
 * one, `base` is. This replica need not be a member: it may have been removed without knowing, or
 * not added yet. It then accepts a leader's messages and answers vote requests, but does not
 * campaign.
 */
#ifndef Q_CORE_RAFT_RAFT_H
#define Q_CORE_RAFT_RAFT_H

#include "core/raft/effect.h"
#include "core/raft/state.h"

/* Starts a replica as follower from its stored state. `slots` is the ring buffer for the log
 * (capacity a power of two), and `base` the configuration as of the log's start. Then pass the
 * stored entries, valid and in order, to raft_recover_entry, and call raft_recovered. The whole log
 * then counts as durable, and `applied` is what the storage engine holds. If `applied` is beyond
 * the log or below its start, the caller must first reset the log to `applied`. */
void raft_init(struct raft *raft,
               const struct raft_config *config,
               const struct raft_configuration *base,
               struct raft_entry *slots,
               size_t capacity,
               struct raft_hard_state hard);
void raft_recover_entry(struct raft *raft, const struct raft_entry *entry);
/* Call before raft_recovered if an earlier replica of this group on this node was deleted with its
 * log, which ended at (term, index). The deleted replica's acknowledgements still bind this one, as
 * its "promise": it votes for no candidate whose log is behind (term, index), including itself.
 * That holds until this replica's durable log is at least as up to date (section 3.6.1). */
void raft_recover_promise(struct raft *raft, raft_term term, raft_index index);
/* Whether a log that ends with (term, index) is at least as up to date as the promise. */
bool raft_keeps_promise(const struct raft *raft, raft_term term, raft_index index);
void raft_recovered(struct raft *raft, uint64_t now_ms, raft_index applied);
/* Starts the replica's part in the protocol. Before this call it must get neither ticks nor
 * messages. */
void raft_resume(struct raft *raft, uint64_t now_ms);

/* ---- events ---- */

/* Advances time. Cheap; call it in every turn and at raft_next_deadline. */
void raft_tick(struct raft *raft, uint64_t now_ms);
/* Returns the monotonic time at which raft_tick must be called next, or UINT64_MAX if no timer
 * runs, as in a quiesced group. */
uint64_t raft_next_deadline(const struct raft *raft);

/* Leader: whether all members have the whole log and commit index and have answered recently, and
 * nothing is pending. With quiet_after_ms, the group quiesces by itself after that idle time. */
bool raft_may_quiesce(const struct raft *raft);
/* Wakes this replica if it is quiesced, and restarts its timers. It may be called at any time, and
 * must be called:
 * - when the node of a quiesced follower's leader, or of a quiesced leader's follower, falls silent
 *   or restarts;
 * - before raft_propose, raft_propose_configuration and raft_read_index, which have no `now_ms`
 *   parameter with which to restart the timers.
 *
 * Messages wake a replica by themselves.
 */
void raft_wake(struct raft *raft, uint64_t now_ms);
/* Like raft_wake, for when the node that this quiesced replica relies on has been silent for
 * election_min_ms. A follower subtracts that time from its timeout, so that it campaigns as soon as
 * if it had missed heartbeats. */
void raft_wake_by_silence(struct raft *raft, uint64_t now_ms);

/* Handles a message. `entries` are the message->entry_count entries after prev_index, each valid
 * (raft_entry_is_valid). The caller guarantees raft_log_room(&raft->log) >= entry_count. Messages
 * that are not for this node, or that no correct peer sends, are dropped. Messages from non-members
 * are handled, because the sender may know a newer configuration, but their replies count towards
 * no quorum. */
void raft_receive(struct raft *raft,
                  uint64_t now_ms,
                  const struct raft_message *message,
                  const struct raft_entry *entries);

/* Leader: appends one command. Returns Q_OK and its index; Q_ENOTLEADER; Q_EBUSY when the
 * uncommitted bytes are at their limit or leadership is being transferred. The entry's term and
 * kind are set here; hlc comes from the caller and is raised above the last entry's if need be. The
 * log's ring buffer must have room. */
int raft_propose(struct raft *raft, hlc_time hlc, struct bytes payload, raft_index *out_index);

/* Leader: proposes a change to the configuration `target`, which is not joint (chapter 4). If only
 * learners differ, the entry is `target` itself. If voters differ, it is a joint configuration,
 * which Raft leaves by itself once that is committed. Its lease_ms is this leader's setting, not
 * that of `target`.
 *
 * The entry's payload is written to `payload`, which needs room for RAFT_CONFIGURATION_SIZE_MAX and
 * must stay valid like any payload. The log's ring buffer must have room.
 *
 * Returns Q_OK and the entry's index, or:
 * - Q_ENOTLEADER;
 * - Q_EUNAVAILABLE before the first commit of this term;
 * - Q_EPENDING while the last change is not committed;
 * - Q_EJOINT while a joint configuration is in force;
 * - Q_EBUSY during a leadership transfer;
 * - Q_ELAGGING if a new voter is not yet a learner that has acknowledged an entry of this term. The
 *   exception: the group's only learner may trade places with a voter once a majority has
 *   acknowledged such an entry. The caller must then check that this majority still has its logs;
 * - Q_EINVAL, Q_EEXIST and Q_ETOOBIG as raft_configuration_change.
 */
int raft_propose_configuration(struct raft *raft,
                               hlc_time hlc,
                               const struct raft_configuration *target,
                               struct writer *payload,
                               raft_index *out_index);

/* Finds the configuration in force after entry `index`, in [log.start_index, log.last_index], for a
 * snapshot at that index. Returns the index of the entry that set it, or the log's start. */
raft_index raft_configuration_at(const struct raft *raft,
                                 raft_index index,
                                 struct raft_configuration *out);

/* Everything up to save `number` is durable. Completions come in order. */
void raft_persisted(struct raft *raft, uint64_t now_ms, uint64_t number);

/* Storage has applied everything up to `index`. */
void raft_applied(struct raft *raft, raft_index index);

/* Leader: asks to confirm leadership for a read. Returns Q_OK and a context, or Q_ENOTLEADER. The
 * read may be served once a READ effect has at least this context and its index is applied. If
 * leadership is lost (ROLE effect), the contexts are void, and the read must go to the new
 * leader. */
int raft_read_index(struct raft *raft, uint64_t *out_context);

/* Leader: transfers leadership to `to` (section 3.10). Returns Q_ENOTLEADER, or Q_EINVAL if `to` is
 * not a voter or is about to lose its vote. */
int raft_transfer(struct raft *raft, uint64_t now_ms, node_id to);

/* Drops the log up to `index` <= applied; `base` moves along. The caller frees payloads after it.
 */
void raft_compact(struct raft *raft, raft_index index);

/* Call when a snapshot at (index, term), with the configuration as of that index, is durably
 * installed here. The log restarts empty after it, unless it holds that very entry, in which case
 * only the prefix is dropped. Returns false, without a change, if index <= commit_index (a stale
 * snapshot). */
bool raft_restore(struct raft *raft,
                  raft_index index,
                  raft_term term,
                  const struct raft_configuration *configuration);

/* Sets or lifts the quarantine of a replica whose applied state cannot be trusted. A quarantined
 * replica does not campaign, even on TIMEOUT_NOW, unless its log is ahead of all others and none is
 * elected (cut_log.h). As leader it transfers leadership, or steps down if that fails. It still
 * votes and stores entries, because its log is sound. */
void raft_quarantine(struct raft *raft, bool is_fenced);

/* Call when the applied state was durably replaced by the state as of `index`. That entry must be
 * in the log, committed, durable here and above applied_index. Log, term and vote are unchanged. */
void raft_rebuilt(struct raft *raft, raft_index index);

/* Leader: the snapshot stream to `to` has ended. `ok` means that the follower has installed
 * `index`. */
void raft_snapshot_done(struct raft *raft, node_id to, bool ok, raft_index index);

/* The connection to a peer was lost or made: a replicating follower goes back to probing. */
void raft_peer_unreachable(struct raft *raft, node_id peer);

/* ---- effects ---- */

/* Writes up to `max` effects (max >= 16) and returns how many; call again until it returns 0. Order
 * matters: carry them out as they come. A SAVE comes before the messages that wait for it. */
size_t raft_collect(struct raft *raft, struct raft_effect *out_effects, size_t max);
/* Like raft_collect, but returns only the effects for disk and network, so that these can work
 * while the caller applies entries. */
size_t raft_collect_output(struct raft *raft, struct raft_effect *out_effects, size_t max);

/* Asserts every invariant that can be seen from inside. The simulator calls it after each step. */
void raft_check(const struct raft *raft);

const char *raft_role_name(enum raft_role role);

/* NULL when `id` is not a member. */
const struct raft_progress *raft_progress_of(const struct raft *raft, node_id id);

#endif
