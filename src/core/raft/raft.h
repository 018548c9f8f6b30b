/* Raft as a pure state machine: events go in by function call, effects come out of raft_collect.
 *
 * DESIGN
 *
 * The protocol never calls anybody: no clock, no allocation, no I/O. Every function that hears of
 * time takes `now_ms` (monotonic). Functions only change state; what has to happen in the world is
 * gathered by raft_collect once per loop turn, so that all proposals of a turn go out together.
 * The semantics are etcd/raft's (PreVote, CheckQuorum, Probe/Replicate/Snapshot progress,
 * asynchronous storage); sections cited are of Ongaro's dissertation.
 *
 * STORAGE IS ASYNCHRONOUS
 *
 * RAFT_EFFECT_SAVE asks for hard state and/or entries to be made durable, in order, and has a
 * `save` number. Messages whose meaning rests on it (votes, append acknowledgements, own vote
 * requests) carry that number in `after_save` and must not leave before raft_persisted(save) could
 * be called. The leader's own appends are not gated: it sends in parallel with its own write and
 * counts itself only once its entries are durable.
 *
 * Entries are handed out for APPLY only when committed AND durable here, so applied state never
 * runs ahead of the local log.
 *
 * OWNERSHIP
 *
 * The caller owns struct raft, the ring inside `log`, and all payloads. Entries given to
 * raft_propose or raft_receive are copied as descriptors; their payloads must stay valid while the
 * log holds the index (see RAFT_EFFECT_SAVE for how the node learns which are held). Entries that
 * raft adds by itself have no payload.
 *
 * MEMBERS
 *
 * The newest configuration in the log is in force, committed or not (section 4.1); before the
 * first one it is `base`. This replica need not be a member: removed without knowing, or not added
 * yet, it takes what a leader sends and answers who asks for its vote, but does not campaign.
 */
#ifndef Q_CORE_RAFT_RAFT_H
#define Q_CORE_RAFT_RAFT_H

#include "core/raft/effect.h"
#include "core/raft/state.h"

/* Starts as follower from what recovery found. `slots` is the ring for the log (capacity a power
 * of two), `base` the configuration as of the log's start. Recovered entries (raft_entry_is_valid)
 * are then fed with raft_recover_entry (in order), and raft_recovered ends recovery: everything in
 * the log is durable, `applied` is what storage holds. When applied is beyond the log or below its
 * start the caller must have reset the log to applied first. */
void raft_init(struct raft *raft,
               const struct raft_config *config,
               const struct raft_configuration *base,
               struct raft_entry *slots,
               size_t capacity,
               struct raft_hard_state hard);
void raft_recover_entry(struct raft *raft, const struct raft_entry *entry);
/* Before raft_recovered: this replica was taken away with its log, and is started again. What it
 * acknowledged then still binds it: whoever lacks it gets no vote, this replica's own included. So
 * until its log is durable up to (term, index) or behind it in the order of section 3.6.1. */
void raft_recover_promise(struct raft *raft, raft_term term, raft_index index);
/* A log that ends with (term, index) holds all that. */
bool raft_keeps_promise(const struct raft *raft, raft_term term, raft_index index);
void raft_recovered(struct raft *raft, uint64_t now_ms, raft_index applied);
/* It takes part from now on: until here it got neither ticks nor messages. */
void raft_resume(struct raft *raft, uint64_t now_ms);

/* ---- events ---- */

/* Time moved. Cheap; call every turn and at raft_next_deadline. */
void raft_tick(struct raft *raft, uint64_t now_ms);
/* When raft_tick must be called next, absolute, monotonic; UINT64_MAX = not before something else
 * happens, as in a quiet group. */
uint64_t raft_next_deadline(const struct raft *raft);

/* Leader: all members hold, know and have lately confirmed all there is, nothing is asked and
 * nothing is under way. With quiet_after_ms raft goes quiet by itself after that time. */
bool raft_may_quiesce(const struct raft *raft);
/* Ends the quiet of this replica, if any: its timers start. The caller must do so when the node of
 * a quiet follower's leader, or that of a quiet leader's follower, falls silent or is a new
 * process, and before raft_propose, raft_propose_configuration and raft_read_index, which do not
 * hear of time; it may at any time. Messages wake a replica by themselves. */
void raft_wake(struct raft *raft, uint64_t now_ms);
/* As raft_wake, when the node that the quiet of this replica rests on has been silent for
 * election_min_ms: a follower counts that time, so that its election comes as soon as if it had
 * missed heartbeats. */
void raft_wake_by_silence(struct raft *raft, uint64_t now_ms);

/* A message arrived. `entries` are message->entry_count entries following prev_index, each
 * raft_entry_is_valid. The caller guarantees raft_log_room(&raft->log) >= entry_count. Messages
 * that are not for this node, or that no correct peer sends, are dropped. One from a node that is
 * no member is taken: it may know a newer configuration; as an answer it counts for nothing. */
void raft_receive(struct raft *raft,
                  uint64_t now_ms,
                  const struct raft_message *message,
                  const struct raft_entry *entries);

/* Leader: appends one command. Returns Q_OK and its index; Q_ENOTLEADER; Q_EBUSY when the
 * uncommitted bytes are at their limit or leadership is being transferred. The entry's term and
 * kind are set here; hlc comes from the caller and is raised above the last entry's if need be.
 * Room in the ring is the caller's duty. */
int raft_propose(struct raft *raft, hlc_time hlc, struct bytes payload, raft_index *out_index);

/* Leader: proposes to go over to `target`, which is not joint (chapter 4). When only learners
 * differ the entry is target itself; when voters do it is a joint configuration, and raft leaves
 * that by itself once it is committed. The entry's payload is written to `payload` (room for
 * RAFT_CONFIGURATION_SIZE_MAX), which is the caller's memory and stays as any payload.
 * Its lease_ms is this leader's, whatever that of `target` is.
 *
 * Returns Q_OK and the entry's index; Q_ENOTLEADER; Q_EUNAVAILABLE before the first commit of this
 * term; Q_EPENDING while the last change is not committed; Q_EJOINT while a joint configuration is
 * in force; Q_EBUSY while leadership is transferred; Q_ELAGGING when a new voter is not yet a
 * learner that has acknowledged an entry of this term, unless the only learner trades places with a
 * voter and a majority has acknowledged one; Q_EINVAL, Q_EEXIST and Q_ETOOBIG as
 * raft_configuration_change. The caller must check that this majority still has its logs.
 * Room in the ring is the caller's duty. */
int raft_propose_configuration(struct raft *raft,
                               hlc_time hlc,
                               const struct raft_configuration *target,
                               struct writer *payload,
                               raft_index *out_index);

/* The configuration after entry `index`, held or the start of the log: for a snapshot of the state
 * there. Returns the index of the entry that brought it, at least the log's start. */
raft_index raft_configuration_at(const struct raft *raft,
                                 raft_index index,
                                 struct raft_configuration *out);

/* Everything up to save `number` is durable. Completions come in order. */
void raft_persisted(struct raft *raft, uint64_t now_ms, uint64_t number);

/* Storage has applied everything up to `index`. */
void raft_applied(struct raft *raft, raft_index index);

/* Leader: asks to confirm leadership for a read. Returns Q_OK and a context; Q_ENOTLEADER. The
 * read may be served when a READ_READY effect has context >= this one and applied >= its index.
 * When leadership is lost the contexts are void (ROLE effect): ask again elsewhere. */
int raft_read_index(struct raft *raft, uint64_t *out_context);

/* Leader: hand leadership to `to` (section 3.10). Q_ENOTLEADER, Q_EINVAL for one that is no voter
 * or is about to become none. */
int raft_transfer(struct raft *raft, uint64_t now_ms, node_id to);

/* Drops the log up to `index` <= applied; `base` moves along. The caller frees payloads after it.
 */
void raft_compact(struct raft *raft, raft_index index);

/* A snapshot (index, term, the configuration as of index) was durably installed here; the log
 * becomes empty after it, unless it holds that very entry, in which case only the prefix goes.
 * Returns false, changing nothing, when index <= commit_index (a stale snapshot). */
bool raft_restore(struct raft *raft,
                  raft_index index,
                  raft_term term,
                  const struct raft_configuration *configuration);

/* The state here is not to be trusted, or is again: a fenced replica does not campaign, not even
 * when it is told to, and one that leads hands over, or steps down when nobody takes it. It votes
 * and holds entries as any other: its log is sound. */
void raft_quarantine(struct raft *raft, bool is_fenced);

/* The state was replaced, durably, by that as of `index`, an entry that the log holds: applied <
 * index <= committed, durable here. Log, term and vote stay as they are. */
void raft_rebuilt(struct raft *raft, raft_index index);

/* Leader: the snapshot stream to a follower ended. `ok`: it has installed `index`. */
void raft_snapshot_done(struct raft *raft, node_id to, bool ok, raft_index index);

/* The connection to a peer was lost or made: a replicating follower goes back to probing. */
void raft_peer_unreachable(struct raft *raft, node_id peer);

/* ---- effects ---- */

/* Writes up to `max` effects (max >= 16) and returns how many; call again until it returns 0. Order
 * matters: carry them out as they come. A SAVE comes before the messages that wait for it. */
size_t raft_collect(struct raft *raft, struct raft_effect *out_effects, size_t max);
/* Only those for disk and network, which can work while the caller applies. raft_collect has the
 * rest. */
size_t raft_collect_output(struct raft *raft, struct raft_effect *out_effects, size_t max);

/* Asserts every invariant that can be seen from inside. The simulator calls it after each step. */
void raft_check(const struct raft *raft);

const char *raft_role_name(enum raft_role role);

/* NULL when `id` is not a member. */
const struct raft_progress *raft_progress_of(const struct raft *raft, node_id id);

#endif
