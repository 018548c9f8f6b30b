/* This node's replicas of leaderless shards (docs/internals/leaderless.md).
 *
 * core/leaderless decides which writes a replica accepts and sends, and when it joins or leaves.
 * This part gives it a log, a state and peers. Any node with a replica coordinates reads and writes
 * (rounds.h).
 *
 *   own write ─┐
 *   stretch  ──┼─> leaderless_log_append ─> the node's log ─> db/, V ─> rounds, reports, peers
 *   repair   ──┘
 *
 * Replicas receive writes in different orders, so they cannot share a log as in Raft. Each numbers
 * its own entries from 1. They share the node's log files and syncs with the Raft groups. Entries
 * stay in memory for peers that lack them, up to a limit; a peer that needs older ones gets a state
 * transfer (transfer.h).
 *
 * One clock stamps all writes of the node (clock_driver.h). Heartbeats and reports continue until
 * every write is stable, so an idle shard sends nothing.
 */
#ifndef Q_NODE_LEADERLESS_SHARDS_H
#define Q_NODE_LEADERLESS_SHARDS_H

#include "base/list.h"
#include "core/leaderless/leaderless.h"
#include "core/leaderless/lifecycle/replica_life.h"
#include "core/leaderless/message.h"
#include "core/leaderless/stable_time.h"
#include "db/machine/machine.h"
#include "node/context/payload.h"
#include "node/leaderless/repair/scan_position.h"
#include "node/leaderless/repair/scrub.h"
#include "node/leaderless/storage/change_feed.h"
#include "node/leaderless/storage/log_entry.h"
#include "node/parts.h"
#include "store/wal/wal.h"

struct transfer;
struct moving;
struct filling;
struct crdt_store;
struct hints;
struct write_round;

/* The stream of the log that holds the node's clock. */
#define GROUP_CLOCK ((group_id)UINT32_MAX)

/* Its part of the stable time (replication.c). */
struct leaderless_replica_low {
    hlc_time reported;
    hlc_time next;       /* Is reported when ... */
    hlc_time next_after; /* ... all peers have the own writes up to here. */
};

struct leaderless_replica {
    struct leaderless_shards *shards; /* Borrowed, like the next. */
    struct node_context *ctx;
    struct holders holders; /* The cache of leaderless_holders, for one version of the map. */
    group_id group;
    struct leaderless core;
    struct replica_life life;
    struct machine machine;
    struct leaderless_entry *entries; /* Owned ring: [first, last]. */
    size_t capacity;
    raft_index first;
    raft_index last;
    uint64_t bytes;         /* Of their payloads. */
    struct vector gone;     /* Last operation of each origin before `first`. */
    raft_index released;    /* The log on disk may forget up to here. */
    uint64_t release_at_ms; /* Not before. */
    struct list link;       /* In shards->all. */
    struct list log_link;   /* In shards->logging: entries wait for the log. */
    struct list held;       /* Questions about writes that have not come yet. */
    size_t held_count;
    struct transfer *transfer;  /* Owned; NULL = none is under way. */
    struct moving *moving;      /* Owned; NULL = it stays where it is. */
    uint64_t ask_at_ms;         /* Peers are not asked before for what they have of others. */
    wal_lsn drained_ticket;     /* Of the STATE that retires the replica; 0 = none. */
    raft_index jump_index;      /* The last JUMP that this process has logged. */
    raft_index transfer_index;  /* `last` when a state transfer last ended. */
    raft_index departure_index; /* `last` when a peer last left the shard. */
    struct list news_link;      /* In shards->news: peers may lack something. */
    hlc_time awaited;           /* The newest own write that waits for receipts. */
    /* The highest level of the durable writes that wait for the stream to leave; else ONE. */
    enum leaderless_level urgency;
    keyspace_id successor;   /* While the keyspace is resharded (predecessor.h). */
    struct filling *filling; /* Owned; NULL unless a reshard fills this replica (successor.h). */
    hlc_time since;          /* Writes are stamped above cluster_keyspace.since. */
    raft_index merged_until; /* The last entry whose value merges with others. */
    struct leaderless_replica_low low;
    struct transfer_progress progress;
    struct transfer_resume resume;
    uint64_t transfer_at_ms;     /* Peers cannot start another transfer before. */
    struct list senders;         /* Owned: scans of this replica (page_reader.h). */
    struct list stranded;        /* Owned: struct stranded_list, by origin. */
    struct buf expired_position; /* Owned: how far expired_values.c has come. */
    struct leaderless_checks checks;
    struct leaderless_feed feed;
};

static inline bool leaderless_has_state(const struct leaderless_replica *replica)
{
    return replica_life_has_state(&replica->life);
}

/* ---- shards.c: life ---- */

struct leaderless_shards *leaderless_shards_new(struct node_context *ctx,
                                                struct links *links,
                                                struct groups *groups,
                                                struct router *router);
/* Frees the replicas; leaderless_shards_free then frees the rest. */
void leaderless_shards_stop(struct leaderless_shards *shards);
void leaderless_shards_free(struct leaderless_shards *shards);
/* Allocate and free this part's state of a peer. */
void leaderless_shards_peer_added(struct peer *peer);
void leaderless_shards_peer_freed(struct peer *peer);
/* The peer's writes are not taken before then (node_options.resume_delay_ms). */
void leaderless_ignore_peer_until(struct peer *peer, uint64_t at_ms);
/* For tests with tiny disks: lowers the size of a stream's messages. */
void leaderless_set_range_max(struct leaderless_shards *shards, size_t size);
size_t leaderless_shards_count(const struct leaderless_shards *shards);
/* Starts one, with what the log has of it. Takes the payloads. */
int leaderless_replica_start(struct leaderless_shards *shards,
                             group_id group,
                             const struct leaderless_log_found *found,
                             char *error,
                             size_t error_size);
/* For recovery: one that only takes leaderless_log_replay and never runs. NULL when db/ cannot be
 * read. */
struct leaderless_replica *leaderless_replica_new_shadow(struct leaderless_shards *shards,
                                                         group_id group,
                                                         const struct leaderless_state *state);
void leaderless_replica_free(struct leaderless_replica *replica);
/* Updates each replica's peers, and the nodes that the stable time depends on, from the map. */
void leaderless_shards_follow_map(struct leaderless_shards *shards);
/* A connection came up. */
void leaderless_shards_on_peer_connected(struct leaderless_shards *shards, node_id peer);
void leaderless_shards_turn(struct leaderless_shards *shards);
uint64_t leaderless_shards_deadline(const struct leaderless_shards *shards);
/* Asserts the invariants of the clock and all replicas, between two turns. */
void leaderless_shards_check(const struct leaderless_shards *shards);

/* ---- holders.c ---- */

/* The replicas of the shard as this node sees them, itself first. */
struct holders leaderless_holders(const struct leaderless_shards *shards, group_id group);
/* Whether the node has booted, and its Raft groups have passed the rollback check. */
bool leaderless_shards_may_run(const struct leaderless_shards *shards);
/* Whether the replica may run, has a complete state, and is a member of its shard. */
bool leaderless_replica_may_serve(const struct leaderless_replica *replica);
/* Whether this node's map lists it as a present replica, not as a joining or leaving one. */
bool leaderless_replica_is_member(const struct leaderless_replica *replica);

/* ---- replica_log.c, log_apply.c, log_trim.c ---- */

struct leaderless_state leaderless_state_of(const struct leaderless_replica *replica);
/* Logs the state, releases the log's dropped entries, and puts off the next periodic save. */
void leaderless_save_state(struct leaderless_replica *replica);
/* Takes the payload. The stream of a LEADERLESS_ENTRY_WRITE's origin has been told
 * (leaderless_write, _take).
 */
void leaderless_log_append(struct leaderless_replica *replica,
                           enum leaderless_entry_kind kind,
                           struct payload *payload,
                           const struct leaderless_return *answer_to);
/* A LEADERLESS_ENTRY_JUMP: the replica has all that a replica with that vector had. */
void leaderless_log_jump(struct leaderless_replica *replica, const struct vector *to);
/* As leaderless_log_append, for what the log has already: at start. */
void leaderless_log_restore(struct leaderless_replica *replica,
                            enum leaderless_entry_kind kind,
                            struct payload *payload);
/* Applies what is durable by now. */
void leaderless_shards_log_done(struct leaderless_shards *shards);
/* The same at start. Q_OK, or why the state cannot be used. */
int leaderless_log_apply_recovered(struct leaderless_replica *replica);
/* Takes the next entry of the log, applies it unless the state has it, and drops it. */
int leaderless_log_replay(struct leaderless_replica *shadow,
                          enum leaderless_entry_kind kind,
                          struct bytes bytes);
void leaderless_log_free_entries(struct leaderless_replica *replica);
/* The key's next record behind entry *at, which is not applied yet; false if there is none. */
bool leaderless_log_next_record(const struct leaderless_replica *replica,
                                struct bytes key,
                                raft_index *at,
                                struct leaderless_record *out_record);
/* Something in the log that is not applied yet may change the key. */
bool leaderless_replica_is_writing(const struct leaderless_replica *replica, struct bytes key);
/* The disk has to catch up before the replica asks for more pages of a state. */
bool leaderless_replica_is_backlogged(const struct leaderless_replica *replica);
/* V, as far as others may go by it, and versions are held against it: a new replica has had
 * nothing, not even what its node wrote as an earlier replica. */
const struct vector *leaderless_replica_vector(const struct leaderless_replica *replica);
/* Drops the entries that no peer needs, and more beyond the replica's share of `keep_bytes`. */
void leaderless_log_trim(struct leaderless_replica *replica, uint64_t keep_bytes);
/* The same for all replicas. */
void leaderless_shards_trim(struct leaderless_shards *shards, uint64_t keep_bytes);
/* The log wants the segment back in which entries up to `index` are. */
void leaderless_log_release(struct leaderless_replica *replica, raft_index index);
/* Room for that many more operations of an origin. */
void leaderless_make_stream_room(struct leaderless_replica *replica,
                                 origin_id origin,
                                 size_t count);

/* ---- outbox.c ---- */

/* A message about a shard, which leaves with leaderless_shards_flush together with others to that
 * peer. The caller appends what stands behind it, of `tail_size` bytes, to the result
 * (leaderless_append_record); NULL when it cannot be sent. */
struct buf *leaderless_send(struct leaderless_shards *shards,
                            node_id to,
                            group_id group,
                            const struct leaderless_message *message,
                            size_t tail_size);
/* Likewise; the caller appends all `size` bytes of the message. */
struct buf *leaderless_send_bytes(struct leaderless_shards *shards,
                                  node_id to,
                                  group_id group,
                                  size_t size);
void leaderless_append_record(struct buf *out, struct bytes record);
void leaderless_shards_flush(struct leaderless_shards *shards);

/* ---- replication.c ---- */

void leaderless_shards_receive(struct leaderless_shards *shards, node_id from, struct reader *r);
/* Streams to core.peers[place] what it lacks. */
void leaderless_replica_push(struct leaderless_replica *replica, size_t place);
void leaderless_replica_report(struct leaderless_replica *replica, node_id to, bool asks);
/* Send heartbeats, and each replica's V and the stable time. */
void leaderless_send_heartbeats(struct leaderless_shards *shards);
void leaderless_shards_report(struct leaderless_shards *shards);

/* ---- stream_batching.c ---- */

/* Peers and watchers may lack something: they are sent it within linger_ms. */
void leaderless_replica_touch(struct leaderless_replica *replica);
/* A durable write waits for that level: the stream leaves in this turn for the peers it needs. */
void leaderless_replica_send_now(struct leaderless_replica *replica, enum leaderless_level level);
/* A quorum write is acknowledged: the replicas that have not confirmed it are spare. */
void leaderless_note_quorum(struct leaderless_shards *shards,
                            const struct holders *holders,
                            const struct write_round *write);
bool node_peer_is_spare(const struct leaderless_shards *shards, node_id id);
/* The holders that are live and not spare, a bit each. */
uint32_t leaderless_fastest(const struct leaderless_shards *shards, const struct holders *holders);

/* ---- stream_push.c ---- */

/* Sends the streams that are due. */
void leaderless_shards_push(struct leaderless_shards *shards);
uint64_t leaderless_shards_push_deadline(const struct leaderless_shards *shards);

/* ---- replica_answers.c ---- */

/* Answers the coordinator that waits for an applied entry. */
void leaderless_answer_entry(struct leaderless_replica *replica,
                             const struct leaderless_entry *entry);
/* Entries [first, last] are in the state: sends `origin` the receipts that it has asked for. */
void leaderless_send_receipts(struct leaderless_replica *replica,
                              node_id origin,
                              raft_index first,
                              raft_index last);
/* "Is that write in your state?" */
void leaderless_asked_to_confirm(struct leaderless_replica *replica,
                                 node_id from,
                                 const struct leaderless_message *);
/* Answers those of these questions whose write has come. */
void leaderless_answer_held(struct leaderless_replica *replica);
void leaderless_drop_held(struct leaderless_replica *replica);
/* "What is that key?" */
void leaderless_replica_asked(struct leaderless_replica *replica,
                              node_id from,
                              const struct leaderless_message *question);
/* Answers it, to a round of this node as well. */
void leaderless_replica_answer(struct leaderless_replica *replica,
                               const struct leaderless_return *answer_to,
                               struct bytes key,
                               bool with_value);

/* ---- log_repair.c ---- */

/* Logs a version that came with a question, and answers when it is in the state. False when it is
 * from the future or the log's backlog is at its limit: it has to come again. */
bool leaderless_replica_repair(struct leaderless_replica *replica,
                               struct bytes record,
                               const struct leaderless_return *answer_to);

#endif
