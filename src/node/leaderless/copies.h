/* Copies: this node's replicas of leaderless shards (docs/internals/leaderless.md).
 *
 * DESIGN
 *
 * core/leaderless says which operations a replica takes, has and passes on; a copy is that with a
 * log, a state and peers. There is no leader: whoever has a copy takes writes and answers reads
 * (rounds.h).
 *
 *   own write ─┐
 *   stretch  ──┼─> copy_log ─> the node's log ─> copy_applied ─> db/, V ─> rounds, reports, peers
 *   repair   ──┘
 *
 * The log of a copy is its own: entries count up from 1 and nobody else has the same ones, for each
 * replica hears of operations in another order. They go through the same device, and the same
 * fdatasync, as those of Raft. What is kept of them in memory are the streams for peers that lack
 * something; when that becomes too much, or too old for the log on disk, the oldest goes, and who
 * still wanted it is sent the state instead (transfer.c).
 *
 * One clock stamps the writes of a node (core/leaderless/origin_clock). Its ceiling, and the stable
 * time, are in a stream of the log of their own.
 *
 * While nothing is written all of it is quiet: beats and reports go on until everything that was
 * written is stable, and no longer.
 */
#ifndef Q_NODE_LEADERLESS_COPIES_H
#define Q_NODE_LEADERLESS_COPIES_H

#include "base/list.h"
#include "core/leaderless/leaderless.h"
#include "core/leaderless/message.h"
#include "core/leaderless/stable.h"
#include "db/machine/machine.h"
#include "node/context/payload.h"
#include "node/leaderless/copy_entry.h"
#include "node/leaderless/copy_feed.h"
#include "node/leaderless/moves/parting.h"
#include "node/leaderless/repair/scan_position.h"
#include "node/leaderless/repair/scrub.h"
#include "node/parts.h"
#include "store/wal.h"

struct copy_state;

struct transfer;
struct moving;
struct filling;
struct merging;
struct pieces;
struct hints;
struct write_round;

/* The stream of the log that holds the node's clock. */
#define GROUP_CLOCK ((group_id)UINT32_MAX)

/* Its part of the stable time (copy_talk.c). */
struct copy_low {
    hlc_time reported;
    hlc_time next;       /* Is reported when ... */
    hlc_time next_after; /* ... all peers have the own writes up to here. */
};

struct copy {
    struct copies *copies; /* Borrowed, like the next. */
    struct node_context *ctx;
    struct holders holders; /* The cache of copy_holders, for one version of the map. */
    group_id group;
    struct leaderless core;
    struct machine machine;
    struct copy_entry *entries; /* Owned ring: [first, last]. */
    size_t capacity;
    raft_index first;
    raft_index last;
    uint64_t bytes;         /* Of their payloads. */
    struct vector gone;     /* Last operation of each origin before `first`. */
    raft_index released;    /* The log on disk may forget up to here. */
    uint64_t release_at_ms; /* Not before. */
    struct list link;       /* In copies->all. */
    struct list log_link;   /* In copies->logging: entries wait for the log. */
    struct list held;       /* Questions about writes that have not come yet. */
    size_t held_count;
    struct transfer *transfer; /* Owned; NULL = none is under way. */
    struct moving *moving;     /* Owned; NULL = it stays where it is. */
    uint64_t ask_at_ms;        /* Peers are not asked before for what they have of others. */
    bool is_new;               /* It has never had a whole state. */
    /* It is leaving, and the others have all that it had (moving.c). Its STATE says "retired" once
     * this ticket is durable; 0 = it has not drained. */
    wal_ticket drained_ticket;
    /* A replica was lost with what it had not passed on. Some of that may have come to others by
     * other ways than its stream, and no vector tells: each is asked for its state once. */
    bool is_apart;
    size_t asked_count;
    node_id asked[REPLICAS_MAX]; /* Those who have given it. */
    struct list news_link;       /* In copies->news: peers may lack something. */
    hlc_time awaited;            /* The newest own write that waits for receipts. */
    /* The highest level of the durable writes that wait for the stream to leave; else ONE. */
    enum leaderless_level urgency;
    /* Of a keyspace that is resharded, its successor, the seal (0 = none), and how far the others
     * had got when they found it sealed (predecessor.h). */
    keyspace_id successor;
    uint64_t sealed;
    struct vector seals;
    /* Of a successor (successor.h): what it is doing, owned, for which seal it has everything, as
     * the log knows, and that its end is on its way through the log. */
    struct filling *filling;
    uint64_t filled;
    bool takes_over;
    hlc_time since;          /* What is written is stamped above: cluster_keyspace.since. */
    raft_index merged_until; /* The last entry whose value merges with others. */
    /* What its log knew of this node's own stream at start: the time up to which it was complete,
     * and its last write. UINT64_MAX: the copy had no whole state then. */
    hlc_time found_accepted;
    hlc_time found_logged;
    struct copy_low low;
    struct transfer_progress progress;
    struct transfer_resume resume;
    uint64_t transfer_at_ms; /* Peers cannot start another transfer before. */
    struct list senders;     /* Owned: transfers from this copy (transfer_send.c). */
    struct parting parting;
    struct copy_checks checks;
    struct copy_feed feed;
};

/* ---- copies.c: life ---- */

struct copies *copies_new(struct node_context *ctx,
                          struct links *links,
                          struct groups *groups,
                          struct router *router);
/* Frees the copies; copies_free then frees the rest. */
void copies_stop(struct copies *copies);
void copies_free(struct copies *copies);
/* Allocate and free this part's state of a peer. */
void copies_peer_added(struct peer *peer);
void copies_peer_freed(struct peer *peer);
/* The peer's writes are not taken before then (node_options.resume_delay_ms). */
void copies_ignore_peer_until(struct peer *peer, uint64_t at_ms);
size_t copies_count(const struct copies *copies);
/* Starts one, with what the log has of it. Takes the payloads. */
int copy_start(struct copies *copies,
               group_id group,
               const struct copy_log_found *found,
               char *error,
               size_t error_size);
/* For recovery: one that only takes copy_replay and never runs. NULL when db/ cannot be read. */
struct copy *copy_new_shadow(struct copies *copies, group_id group, const struct copy_state *state);
void copy_free(struct copy *copy);
/* Peers, and whom stable time is about, as the map has them now. */
void copies_follow_map(struct copies *copies);
/* A connection came up. */
void copies_met(struct copies *copies, node_id peer);
void copies_turn(struct copies *copies);
uint64_t copies_deadline(const struct copies *copies);
/* The replicas of the shard as this node sees them, itself first. */
struct holders copy_holders(const struct copies *copies, group_id group);
/* Its disk is no old copy of itself, as far as the Raft groups here know, so it may speak. */
bool copies_may_run(const struct copies *copies);
/* Until it has, and is one of the shard's replicas, others are asked. */
bool copy_may_serve(const struct copy *copy);
/* One of the shard's replicas by this node's map; else it is to come, or to go. */
bool copy_is_member(const struct copy *copy);

/* ---- copy_log.c ---- */

/* What the log's STATE record of a copy says. */
struct copy_state {
    raft_index released;         /* Entries up to here are gone, ... */
    struct vector gone;          /* ... and these are the last operations among them. */
    bool is_new;                 /* As copy->is_new, unless a JUMP comes behind it. */
    bool is_retired;             /* The copy has gone; its rows may be there still. */
    bool is_apart;               /* As copy->is_apart. */
    uint64_t filled;             /* As copy->filled. */
    struct scan_position resume; /* Of an unfinished transfer, from cluster version 4. */
};
#define COPY_STATE_SIZE_MAX (44 + 24 * VECTOR_MAX)
void copy_state_write(struct writer *w, const struct copy_state *state);
/* False when the bytes are none, as those of Raft groups are. */
bool copy_state_read(struct bytes in, struct copy_state *out_state);
struct copy_state copy_state_of(const struct copy *copy);
/* Writes it to the log. */
void copy_save_state(struct copy *copy);
/* Writes it, and lets the log forget the entries that the copy has dropped. */
void copy_release(struct copy *copy);
/* Sets copy->drained_ticket. No start will use this copy again. */
void copy_save_drained(struct copy *copy);
/* See copy->is_apart. */
void copy_fall_apart(struct copy *copy);
void copy_came_together(struct copy *copy);
/* Takes the payload. The stream of a COPY_WRITE's origin has been told (leaderless_write, _take).
 */
void copy_log(struct copy *copy,
              enum copy_entry_kind kind,
              struct payload *payload,
              const struct copy_return *answer_to);
/* A COPY_JUMP: the copy has all that a replica with that vector had. */
void copy_log_jump(struct copy *copy, const struct vector *to);
/* As copy_log, for what the log has already: at start. */
void copy_log_again(struct copy *copy, enum copy_entry_kind kind, struct payload *payload);
/* Applies what is durable by now. */
void copies_log_done(struct copies *copies);
/* The same at start. Q_OK, or why the state cannot be used. */
int copy_apply_recovered(struct copy *copy);
/* Takes the next entry of the log, applies it unless the state has it, and drops it. */
int copy_replay(struct copy *shadow, enum copy_entry_kind kind, struct bytes bytes);
void copy_free_entries(struct copy *copy);
/* The key's next record behind entry *at, which is not applied yet; false if there is none. */
bool copy_next_record(const struct copy *copy,
                      struct bytes key,
                      raft_index *at,
                      struct leaderless_record *out_record);
/* Something in the log that is not applied yet may change the key. */
bool copy_is_writing(const struct copy *copy, struct bytes key);
/* The disk has to catch up before the copy asks for more pages of a state. */
bool copy_is_backlogged(const struct copy *copy);
/* V, as far as others may go by it, and versions are held against it: a new copy has had nothing,
 * not even what its node wrote as an earlier replica. */
const struct vector *copy_had(const struct copy *copy);
/* Lets go of what nobody needs, and of more above its part of the node's `keep_bytes`. */
void copy_trim(struct copy *copy, uint64_t keep_bytes);
/* The same for all copies. */
void copies_trim(struct copies *copies, uint64_t keep_bytes);
/* The log wants the segment back in which entries up to `index` are. */
void copy_let_go(struct copy *copy, raft_index index);
/* Room for that many more operations of an origin. */
void copy_make_stream_room(struct copy *copy, origin_id origin, size_t count);

/* ---- copy_talk.c ---- */

void copies_receive(struct copies *copies, node_id from, struct reader *r);
/* A message about a shard, which leaves with copies_flush together with others to that peer. The
 * caller appends what stands behind it, of `tail_size` bytes, to the result (copy_append_record);
 * NULL when it cannot be sent. */
struct buf *copy_send(struct copies *copies,
                      node_id to,
                      group_id group,
                      const struct leaderless_message *message,
                      size_t tail_size);
/* Likewise; the caller appends all `size` bytes of the message. */
struct buf *copy_send_bytes(struct copies *copies, node_id to, group_id group, size_t size);
void copy_append_record(struct buf *out, struct bytes record);
void copies_flush(struct copies *copies);
/* Streams to core.peers[place] what it lacks. */
void copy_push(struct copy *copy, size_t place);
void copy_report(struct copy *copy, node_id to, bool asks);
/* Tells the time, V and what is stable to whom it concerns. */
void copies_beat(struct copies *copies);
void copies_report(struct copies *copies);
/* Has all nodes beat and report until that time is stable; nothing if it is in the future. */
void copies_await_stable(struct copies *copies, hlc_time time);

/* ---- copy_pacing.c ---- */

/* Peers and watchers may lack something: they are sent it within linger_ms. */
void copy_touch(struct copy *copy);
/* A durable write waits for that level: the stream leaves in this turn for the peers it needs. */
void copy_hurry(struct copy *copy, enum leaderless_level level);
/* A quorum write is acknowledged: the replicas that have not confirmed it are spare. */
void copies_note_quorum(struct copies *copies,
                        const struct holders *holders,
                        const struct write_round *write);
bool node_peer_is_spare(const struct copies *copies, node_id id);
/* The holders that are live and not spare, a bit each. */
uint32_t copies_fastest(const struct copies *copies, const struct holders *holders);
/* Sends the streams that are due. */
void copies_push(struct copies *copies);
uint64_t copies_push_deadline(const struct copies *copies);

/* ---- copy_answers.c ---- */

/* An entry that somebody waits for is in the state. */
void copy_answer_entry(struct copy *copy, const struct copy_entry *entry);
/* Entries [first, last] are in the state: sends `origin` the receipts that it has asked for. */
void copy_send_receipts(struct copy *copy, node_id origin, raft_index first, raft_index last);
/* "Is that write in your state?" */
void copy_asked_to_confirm(struct copy *copy, node_id from, const struct leaderless_message *);
/* Answers those of these questions whose write has come. */
void copy_answer_held(struct copy *copy);
void copy_drop_held(struct copy *copy);
/* "What is that key?" */
void copy_asked(struct copy *copy, node_id from, const struct leaderless_message *question);
/* Answers it, to a round of this node as well. */
void copy_answer(struct copy *copy,
                 const struct copy_return *answer_to,
                 struct bytes key,
                 bool with_value);
/* Logs a version that came with a question, and answers when it is in the state. False when it is
 * from the future or the log's backlog is at its limit: it has to come again. */
bool copy_repair(struct copy *copy, struct bytes record, const struct copy_return *answer_to);

#endif
