/* Declares the checkers of the cluster's invariants, which are called while a run proceeds.
 *
 * Most checkers take the oracle of one group (what is known of the group across all nodes, see
 * oracle.h) and the mirror (the observed Raft state) of the node that has just had its turn. They
 * examine only what that turn changed, and report into oracle->violation. docs/internals/sim.md
 * lists the invariants.
 */
#ifndef Q_SIM_CHECK_CHECKS_H
#define Q_SIM_CHECK_CHECKS_H

#include "base/bytes.h"
#include "node/node.h"
#include "sim/check/oracle.h"

/* Each term has at most one leader, and no node names a leader that did not win that term. */
void check_election_safety(struct oracle *oracle, const struct mirror *mirror);
/* Term, commit index and applied index never decrease, and a vote does not change within a term. */
void check_monotone(struct oracle *oracle, const struct mirror *mirror);
/* Call after a log sync: a node never has two different durable votes in one term. */
void check_durable_vote(struct oracle *oracle, const struct mirror *mirror);
/* Call before mirror_recovered: a restarted node has recovered everything that was durable. */
void check_recovered(struct oracle *oracle, const struct mirror *mirror, const struct raft *raft);
/* On all nodes, entries with the same index and term are equal and follow equal prefixes. */
void check_log_matching(struct oracle *oracle, const struct mirror *mirror);
/* A leader only appends, and no node drops an entry that it knows to be committed. */
void check_leader_append_only(struct oracle *oracle, const struct mirror *mirror);
/* Call before check_committed: newly committed entries are durable on a quorum. */
void check_committed_is_durable(struct oracle *oracle, const struct mirror *mirror);
/* Only one entry is committed at each index, and a leader commits through an entry of its own
 * term. */
void check_committed(struct oracle *oracle, const struct mirror *mirror);
/*  A new leader holds every entry committed in earlier terms. */
void check_leader_completeness(struct oracle *oracle, const struct mirror *mirror);
/* Quorums of successive configurations overlap, and at most one change is uncommitted. Call after
 * check_committed. Records the newest committed configuration in the oracle. */
void check_configuration(struct oracle *oracle,
                         const struct mirror *mirror,
                         const struct raft *raft);
/* Nodes started with one member list form one cluster. `known` holds the first cluster id that was
 * reported, or 0 before that. */
void check_cluster(struct violation *violation, uint64_t *known, node_id node, uint64_t id);
/* Replicas have equal state at equal applied indexes. */
void check_state_hash(struct oracle *oracle, node_id node, raft_index applied, uint64_t hash);
/* Makes the check of check_state_hash after every turn, using the incremental hash of
 * audit/digest.h. */
void check_digest(struct oracle *oracle, node_id node, raft_index applied, uint64_t digest);
/* Raft's queues and replication windows are within their limits. */
void check_bounds(struct oracle *oracle, const struct mirror *mirror, const struct raft *raft);
/* The limits that a node was started with, and its number of groups. */
struct load_limits {
    size_t requests;
    size_t request_bytes;
    size_t groups;
    uint64_t entries; /* Log entries of all groups together. */
};
/* Call after a turn: the requests, messages and entries that the node holds are within `limits`. */
void check_load(struct violation *violation,
                node_id node,
                const struct load_limits *limits,
                const struct node_load *load);
/* A session's unparsed input and unread replies, in bytes, are within their limits. No reply in the
 * simulator is larger than the largest value. */
void check_session(struct violation *violation, size_t input, size_t output);
/* A repeated request id gets the same reply as the first time. */
void check_repeat(struct violation *violation,
                  struct bytes request_id,
                  struct bytes first,
                  struct bytes repeat);
/* A different command that reuses the id of a completed request gets an error. */
void check_reuse(struct violation *violation,
                 struct bytes request_id,
                 bool is_error,
                 struct bytes reply);
/* Call after a turn: a leader with no expiring keys has proposed no tick (an entry that only
 * advances the shard's time). `expiring` counts such keys both before and after the turn. */
void check_ticks(struct oracle *oracle,
                 const struct mirror *mirror,
                 const struct raft *raft,
                 uint64_t expiring);
/* Call after a turn: an entry that receives migrated keys is stamped later than the time of the
 * source shard. Otherwise the keys' versions would go back, and expired keys could return. */
void check_slot_migration(struct oracle *oracle,
                          const struct mirror *mirror,
                          const struct raft *raft);
/* Call at the end of a run: no node holds a key more than `patience_ms` after it expired by the
 * leader's clock. `next_ms` is the earliest expiry time of the node's keys. */
void check_expired(struct violation *violation,
                   node_id node,
                   uint64_t next_ms,
                   uint64_t clock_ms,
                   uint64_t patience_ms);
/* CheckQuorum: a leader that has not heard from a quorum for a long time steps down. */
void check_leader_quorum(struct oracle *oracle, struct mirror *mirror, const struct raft *raft);
/* PreVote: a node becomes a candidate only if a quorum could have answered it. `heard` is the set
 * of peers whose frames reached the node within the last three election timeouts. Do not call it
 * for an election that a leadership transfer requested. */
void check_candidate_contact(struct oracle *oracle, const struct mirror *mirror, uint32_t heard);
/* Call before a message leaves: the vote or acknowledgement in the message is durable at its
 * sender. The sender's log begins after `start_index`; earlier entries are in its applied state. */
void check_sent(struct oracle *oracle, const struct raft_message *message, raft_index start_index);
/* The entries that a leader counts for a voter, or any node for itself, are on the counted node's
 * disk. */
void check_match(struct oracle *oracle, const struct mirror *mirror, const struct raft *raft);
/* A read is confirmed only by ReadIndex rounds sent after it arrived, so no new read may join a
 * round that was already sent. `round` is the newest round sent. `waiting_before` counts the reads
 * that wait for mirror->round_sent or an earlier round, and `waiting_now` those that wait for
 * `round` or an earlier one. */
void check_reads(struct oracle *oracle,
                 struct mirror *mirror,
                 uint64_t round,
                 size_t waiting_before,
                 size_t waiting_now);
/* A node that holds a lease by its own clock would read every entry that any node has committed. */
void check_lease(struct oracle *oracle, const struct raft *raft, uint64_t now_ms);
/* After a node has received a heartbeat of its own or a later term, it follows the sender. */
void check_follows(struct oracle *oracle,
                   node_id node,
                   const struct raft *raft,
                   const struct raft_message *message);
/* A node that gets a leader's message or a pre-vote request of an earlier term answers with its own
 * term. Without that answer the sender would never learn of the later term, and a node whose term
 * is ahead of a working majority could never rejoin it. Call before the outbox is emptied. */
void check_told(struct oracle *oracle, const struct raft *raft, const struct raft_message *message);
/* A node that hears its leader grants no pre-vote or vote (section 4.2.3 of the Raft dissertation).
 * Call after such a node has received a request of a later term that no leadership transfer forced.
 * Examines the outbox from position `outbox_before` on. */
void check_loyal(struct oracle *oracle, const struct raft *raft, size_t outbox_before);
/* Each process of a node has a higher incarnation number than all earlier ones, which identifies
 * messages addressed to an earlier process. `earlier` is the highest number of the earlier
 * processes, and `now` is the number that this process writes into its messages. */
void check_incarnation(struct violation *violation, node_id node, uint64_t earlier, uint64_t now);
/* A frame from another cluster changes no Raft state. `before` and `after` are the node's state
 * around that frame. */
void check_foreign(struct oracle *oracle,
                   node_id node,
                   const struct raft *before,
                   const struct raft *after);
/* A leader sends something to every connected voter in each heartbeat interval. `silent_ms` is the
 * time since the last message, the connection or the election, whichever is latest. */
void check_heartbeats(struct oracle *oracle,
                      const struct mirror *mirror,
                      node_id peer,
                      uint64_t silent_ms,
                      uint32_t heartbeat_ms);
/* A quiesced replica relies on other nodes being alive, and wakes up when it stops hearing one of
 * them. `heard` is the set of nodes from which something arrived recently. `now_ms` is the node's
 * clock. */
void check_quiet(struct oracle *oracle,
                 struct mirror *mirror,
                 const struct raft *raft,
                 uint32_t heard,
                 uint64_t now_ms);
/* While a group is quiesced, the nodes of its leader and of each follower keep sending each other
 * messages. `silent_ms` is the time since the node last sent `peer` a message of any kind. */
void check_liveness(struct oracle *oracle,
                    const struct mirror *mirror,
                    node_id peer,
                    uint64_t silent_ms,
                    uint32_t election_min_ms);
/* A leader whose log device hangs steps down. `busy_us` is the time that the current write has
 * taken since the last call; it is 0 if there is no write or a new one has begun. */
void check_leader_disk(struct oracle *oracle,
                       struct mirror *mirror,
                       uint64_t busy_us,
                       uint32_t election_max_ms);
/* Local reads may be stale but never wrong. A growing string or list must be a prefix of `closing`,
 * the result of the run's final read. A counter, which only increases here, must not exceed
 * `closing`. A register must hold a value that was written to it. */
void check_local_growing(struct violation *violation,
                         const char *key,
                         struct bytes seen,
                         struct bytes closing);
void check_local_counter(struct violation *violation,
                         const char *key,
                         struct bytes seen,
                         struct bytes closing);
void check_local_register(struct violation *violation,
                          const char *key,
                          struct bytes seen,
                          bool was_written);

#endif
