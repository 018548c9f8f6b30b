/* This node's replicas of leaderless shards (docs/internals/leaderless.md).
 *
 * core/leaderless decides which writes a replica accepts and sends, and when it joins or leaves.
 * This part gives it a log, a state and peers. Any node with a replica coordinates reads and writes
 * (rounds.h). The replica that accepts a write is its *origin*, and streams it to its peers. Every
 * write, whether local, streamed or from a read repair, goes through leaderless_log_append into the
 * node's log. It is then applied to db/ and the version vector, and acknowledged.
 *
 * Replicas receive writes in different orders, so they cannot share a log as in Raft. Each numbers
 * its own entries from 1. They share the node's log files and syncs with the Raft groups. Entries
 * stay in memory for peers that lack them, up to a limit; a peer that needs older ones gets a state
 * transfer (transfer.h).
 *
 * One clock stamps all writes of the node (clock_driver.h). Heartbeats and reports continue until
 * every write is stable (on all replicas), so an idle shard sends nothing.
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
#include "node/leaderless/replication/delayed_writes.h"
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
struct unflushed;

/* The stream of the log that holds the node's clock. */
#define GROUP_CLOCK ((group_id)UINT32_MAX)

/* A replica's bound on the stable time (replication.c). */
struct leaderless_replica_low {
    hlc_time reported;
    hlc_time next;       /* The next bound to report. */
    hlc_time next_after; /* `next` is reported once all peers have the own writes up to here. */
};

/* The latest question that a replica's overwrites share (round_query.c). */
struct shared_question {
    uint64_t last_round;  /* Number of the last round that shares it. */
    uint64_t frame_count; /* It is unsent while shards->frame_count has this value. */
    uint32_t places;      /* A bit for each holder that is asked. */
};

struct leaderless_replica {
    struct leaderless_shards *shards; /* Borrowed, like `ctx`. */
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
    uint64_t bytes;         /* Total size of the entries' payloads. */
    struct vector gone;     /* Last operation of each origin before `first`. */
    raft_index released;    /* The log on disk may forget up to here. */
    uint64_t release_at_ms; /* Earliest next release. */
    struct list link;       /* In shards->all. */
    /* Owned. The entries before `first` that a restart still needs; NULL = none. */
    struct unflushed *unflushed;
    /* Links the replica into shards->logging while it has entries that are not durable yet. */
    struct list log_link;
    struct list held; /* Peers' requests to confirm writes that have not arrived yet. */
    size_t held_count;
    struct transfer *transfer; /* Owned. The incoming state transfer; NULL = none. */
    struct moving *moving;     /* Owned. State of a replica move (life_driver.c); NULL = none. */
    uint64_t ask_at_ms;        /* Earliest time to ask peers to relay other origins' writes. */
    /* Log position of the STATE record that retires the replica; 0 = none. */
    wal_lsn drained_ticket;
    raft_index jump_index;     /* Index of the last LEADERLESS_ENTRY_JUMP logged by this process. */
    raft_index transfer_index; /* Value of `last` when a state transfer last ended. */
    raft_index departure_index; /* Value of `last` when a peer last left the shard. */
    struct list news_link; /* Links the replica into shards->news while peers may lack writes. */
    hlc_time awaited;      /* Timestamp of the newest local write that awaits acknowledgements. */
    /* Highest consistency level among the durable writes that have not been streamed yet; ONE if
     * none. */
    enum leaderless_level urgency;
    keyspace_id successor;   /* The keyspace that replaces this one in a reshard (predecessor.h). */
    struct filling *filling; /* Owned; NULL unless a reshard fills this replica (successor.h). */
    hlc_time since;          /* New writes are stamped above this time (cluster_keyspace.since). */
    raft_index merged_until; /* Index of the last log entry that holds a CRDT value. */
    /* No version that is logged or stored here is later. Unless `knows_newest`, that holds only for
     * those logged since the start: before cluster version 8, the time was not saved. */
    hlc_time newest;
    hlc_time newest_merged; /* Likewise, for the writes that are CRDT deltas. */
    bool knows_newest;
    struct shared_question question;
    struct leaderless_replica_low low;
    struct transfer_progress progress;
    struct transfer_patience patience;
    struct transfer_resume resume;
    uint64_t transfer_at_ms; /* Earliest time at which a peer may trigger another state transfer. */
    struct list senders;     /* Owned: scans of this replica (page_reader.h). */
    struct list stranded;    /* Owned: struct stranded_list, by origin. */
    struct buf expired_position; /* Owned. Scan position of expired_values.c. */
    struct leaderless_checks checks;
    struct leaderless_feed feed;
    struct delayed_writes delayed;
};

static inline bool leaderless_has_state(const struct leaderless_replica *replica)
{
    return replica_life_has_state(&replica->life);
}

/* ---- shards.c: lifecycle ---- */

struct leaderless_shards *leaderless_shards_new(struct node_context *ctx,
                                                struct links *links,
                                                struct groups *groups,
                                                struct router *router);
/* Frees the replicas; leaderless_shards_free then frees the rest. */
void leaderless_shards_stop(struct leaderless_shards *shards);
void leaderless_shards_free(struct leaderless_shards *shards);
/* These two allocate and free peer->leaderless. */
void leaderless_shards_peer_added(struct peer *peer);
void leaderless_shards_peer_freed(struct peer *peer);
/* For tests with tiny disks: lowers the size of a stream's messages. */
void leaderless_set_range_max(struct leaderless_shards *shards, size_t size);
size_t leaderless_shards_count(const struct leaderless_shards *shards);
/* Starts the replica of `group` from the log records in `found`. Takes ownership of their
 * payloads. */
int leaderless_replica_start(struct leaderless_shards *shards,
                             group_id group,
                             const struct leaderless_log_found *found,
                             char *error,
                             size_t error_size);
/* Creates a shadow replica for log replay at startup. A shadow only accepts leaderless_log_replay
 * and never serves. Returns NULL when db/ cannot be read. */
struct leaderless_replica *leaderless_replica_new_shadow(struct leaderless_shards *shards,
                                                         group_id group,
                                                         const struct leaderless_state *state);
void leaderless_replica_free(struct leaderless_replica *replica);
/* Updates each replica's peers, and the nodes that the stable time depends on, from the map. */
void leaderless_shards_follow_map(struct leaderless_shards *shards);
/* Called when a connection to `peer` has come up. */
void leaderless_shards_on_peer_connected(struct leaderless_shards *shards, node_id peer);
void leaderless_shards_turn(struct leaderless_shards *shards);
uint64_t leaderless_shards_deadline(const struct leaderless_shards *shards);
/* Asserts the invariants of the clock and all replicas, between two turns. */
void leaderless_shards_check(const struct leaderless_shards *shards);

/* ---- holders.c ---- */

/* Returns the shard's replicas as this node sees them; this node comes first if it is one. */
struct holders leaderless_holders(const struct leaderless_shards *shards, group_id group);
/* Whether the node has booted, and its Raft groups have passed the rollback check. */
bool leaderless_shards_may_run(const struct leaderless_shards *shards);
/* Whether the replica may run, has a complete state, and is a member of its shard. */
bool leaderless_replica_may_serve(const struct leaderless_replica *replica);
/* Whether this node's map lists the replica as a current member, not as joining or leaving. */
bool leaderless_replica_is_member(const struct leaderless_replica *replica);

/* ---- replica_log.c, log_apply.c, log_trim.c ---- */

/* Encodes the record in ctx->scratch, which the result borrows. */
struct bytes leaderless_scratch_record(struct node_context *ctx,
                                       const struct leaderless_record *record);
struct leaderless_state leaderless_state_of(const struct leaderless_replica *replica);
/* Logs the replica's state, releases dropped entries in the WAL, and postpones the next periodic
 * save. */
void leaderless_save_state(struct leaderless_replica *replica);
/* Appends an entry to the replica's log and takes ownership of the payload. For a
 * LEADERLESS_ENTRY_WRITE the caller must already have added the write to its origin's stream
 * (leaderless_write or leaderless_take). */
void leaderless_log_append(struct leaderless_replica *replica,
                           enum leaderless_entry_kind kind,
                           struct payload *payload,
                           const struct leaderless_return *answer_to);
/* Logs a LEADERLESS_ENTRY_JUMP, which records that the replica has every write that `to` covers. */
void leaderless_log_jump(struct leaderless_replica *replica, const struct vector *to);
/* At startup, adds an entry that is already in the WAL to the in-memory log. Takes the payload. */
void leaderless_log_restore(struct leaderless_replica *replica,
                            enum leaderless_entry_kind kind,
                            struct payload *payload);
/* Applies the entries that have become durable. */
void leaderless_shards_log_done(struct leaderless_shards *shards);
/* Applies the entries recovered at startup. Returns Q_OK, or the error that makes the state
 * unusable. */
int leaderless_log_apply_recovered(struct leaderless_replica *replica);
/* Replays the next log entry on a shadow replica: applies it unless the state has it, then drops
 * it. */
int leaderless_log_replay(struct leaderless_replica *shadow,
                          enum leaderless_entry_kind kind,
                          struct bytes bytes);
void leaderless_log_free_entries(struct leaderless_replica *replica);
/* Finds the next unapplied record of `key` after entry *at. Returns false if there is none. */
bool leaderless_log_next_record(const struct leaderless_replica *replica,
                                struct bytes key,
                                raft_index *at,
                                struct leaderless_record *out_record);
/* Whether an unapplied log entry may change the key. */
bool leaderless_replica_is_writing(const struct leaderless_replica *replica, struct bytes key);
/* Whether the disk must catch up before the replica requests more pages of a state transfer. */
bool leaderless_replica_is_backlogged(const struct leaderless_replica *replica);
/* The version vector to report to peers and to compare versions with. For a replica without a
 * complete state it is empty, even if the node wrote to the shard as an earlier replica. */
const struct vector *leaderless_replica_vector(const struct leaderless_replica *replica);
/* Drops the log entries that no peer needs, and further ones while the replica exceeds its share of
 * `keep_bytes`. */
void leaderless_log_trim(struct leaderless_replica *replica, uint64_t keep_bytes);
/* Calls leaderless_log_trim for all replicas. */
void leaderless_shards_trim(struct leaderless_shards *shards, uint64_t keep_bytes);
/* Releases the entries up to `index`, because the WAL needs to reclaim their segment. */
void leaderless_log_release(struct leaderless_replica *replica, raft_index index);
/* Makes room for `count` more operations in the stream of `origin`. */
void leaderless_make_stream_room(struct leaderless_replica *replica,
                                 origin_id origin,
                                 size_t count);

/* ---- outbox.c ---- */

/* Queues a message about a shard; leaderless_shards_flush sends all messages to one peer together.
 * The caller appends the `tail_size` bytes that follow the message to the returned buffer
 * (buf_append_sized). Returns NULL when the message cannot be sent. */
struct buf *leaderless_send(struct leaderless_shards *shards,
                            node_id to,
                            group_id group,
                            const struct leaderless_message *message,
                            size_t tail_size);
/* Like leaderless_send, but the caller appends all `size` bytes of the encoded message. */
struct buf *leaderless_send_bytes(struct leaderless_shards *shards,
                                  node_id to,
                                  group_id group,
                                  size_t size);
void leaderless_shards_flush(struct leaderless_shards *shards);

/* ---- replication.c ---- */

void leaderless_shards_receive(struct leaderless_shards *shards, node_id from, struct reader *r);
/* Streams to core.peers[place] the writes that this peer lacks. */
void leaderless_replica_push(struct leaderless_replica *replica, size_t place);
void leaderless_replica_report(struct leaderless_replica *replica, node_id to, bool asks);
/* The first sends heartbeats. The second reports each replica's version vector and the stable
 * time. */
void leaderless_send_heartbeats(struct leaderless_shards *shards);
void leaderless_shards_report(struct leaderless_shards *shards);

/* ---- stream_batching.c ---- */

/* Notes that peers and watchers may lack writes, which are then sent within linger_ms. */
void leaderless_replica_touch(struct leaderless_replica *replica);
/* Sends the stream in this turn to the peers needed by a durable write that waits for `level`. */
void leaderless_replica_send_now(struct leaderless_replica *replica, enum leaderless_level level);
/* Called when a quorum write is acknowledged. Marks the replicas that have not confirmed it as
 * spare, meaning that they were not needed for the quorum. */
void leaderless_note_quorum(struct leaderless_shards *shards,
                            const struct holders *holders,
                            const struct write_round *write);
bool node_peer_is_spare(const struct leaderless_shards *shards, node_id id);
/* Returns a bit for each of `holders` that is live and not spare. */
uint32_t leaderless_fastest(const struct leaderless_shards *shards, const struct holders *holders);

/* ---- log_repair.c ---- */

/* Logs a version received outside its origin's stream, and answers once it is applied. Returns
 * false if its timestamp is too far ahead or the log's backlog is at its limit; the sender must
 * then retry. */
bool leaderless_replica_repair(struct leaderless_replica *replica,
                               struct bytes record,
                               const struct leaderless_return *answer_to);

#endif
