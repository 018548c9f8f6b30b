/* The state of this node's leaderless shards, private to node/leaderless.
 *
 * An *origin* is a replica that accepts writes, which it streams to its peers. The *stable time* is
 * the time up to which all replicas have all writes; older tombstones can be purged. A *successor*
 * is a new shard that a reshard is filling.
 */
#ifndef Q_NODE_LEADERLESS_PRIVATE_H
#define Q_NODE_LEADERLESS_PRIVATE_H

#include "base/check.h"
#include "core/leaderless/clock/median_clock.h"
#include "node/context/context.h"
#include "node/leaderless/repair/stranded.h"
#include "node/leaderless/rounds/replica_choice.h"
#include "node/leaderless/rounds/write_copy.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/leaderless/time/time_lead.h"

/* The leaderless state for one peer. */
struct leaderless_shards_peer {
    struct peer *peer; /* Borrowed. */
    bool shares_shard;
    bool is_greeted; /* The peer has been sent this node's vectors since it connected. */
    bool is_spare;   /* The last quorum write to a shared shard was acknowledged without it. */
    bool is_waived;  /* Cut replicas do not wait for the peer (cut_replicas.h). */
    /* The peer's writes stay hidden until then (replication/delayed_writes.h). */
    uint64_t resumes_at_ms;
    struct buf said;       /* Messages that are batched for the peer. */
    struct buf digests;    /* Items of the next DIGESTS to the peer. */
    struct list said_link; /* In shards->talking. */
    /* How much of the peer's current silence passed while this node was not isolated. */
    uint64_t confirmed_silence_ms;
    struct median_sample clock;
    uint64_t clock_due_ms; /* When this node next sends its time on the control channel. */
    /* When the peer was sent a batch of stranded writes (repair/stranded.h) that it has not
     * confirmed; 0 = none. */
    uint64_t stranded_sent_ms;
};

/* All leaderless replicas of the node, and the state that they share. */
struct leaderless_shards {
    /* The node's other parts; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    struct router *router;

    replica_is_behind_fn is_behind; /* See leaderless_watch_replicas; may be NULL. */
    const void *is_behind_context;

    struct list all;
    size_t count;
    size_t transfer_count; /* Replicas that fetch a state. */
    size_t new_count;      /* Replicas without a state at the last heartbeat. */
    struct list logging;
    struct list news;
    struct median_clock clock;
    struct stable stable;
    wal_lsn clock_ticket; /* Log position of a bound on issued timestamps, until durable; else 0. */
    hlc_time low;         /* This node's last reported bound on the stable time. */
    hlc_time newest;      /* The latest write known, of any origin. */
    hlc_time cleaned;     /* The stable time at the last purge. */
    /* When the next key may be due for purging, in ms since 1970; 0 = none. */
    uint64_t clean_at_ms;
    uint64_t wanted_until_ms;  /* The clock counts as in use until then. */
    uint64_t busy_until_ms;    /* Recent writes, reads or moves keep the shards busy until then. */
    bool is_moving;            /* A replica here moves, joins, resyncs or is resharded. */
    bool has_departed;         /* Some replica remembers an origin that has left. */
    bool is_urgent;            /* A replica in `news` has an `urgency`. */
    uint64_t push_at_ms;       /* Until then, the replicas in `news` batch their writes. */
    uint64_t spares_at_ms;     /* Until then spare peers are not sent quorum writes. */
    uint64_t spares_served_ms; /* When spare peers were last sent them. */
    uint64_t beat_at_ms;
    uint64_t apply_at_ms; /* When to try a stalled engine again; UINT64_MAX = it is not stalled. */
    bool applies_pages;   /* The next turn applies more of a state transfer. */
    uint64_t part_ended_ms; /* When the last part of a state transfer was applied. */
    uint64_t fill_at_ms;    /* When a reshard's successor or a state transfer here can continue. */
    size_t own_pages;       /* Pages read in this turn for successors on this node. */
    size_t stretch_max;     /* See leaderless_set_range_max; 0 = not set. */
    size_t page_keys_max;   /* See page_set_keys_max; 0 = not set. */
    uint64_t report_at_ms;
    uint64_t flushed_at_ms;
    uint64_t flush_count; /* Flushes that log_trim.c has started. */
    uint64_t frame_count; /* Frames and large messages that have left the outbox. */
    uint64_t life_at_ms;
    /* The latest log position at which a replica's retirement was recorded, including replicas that
     * have been freed since. */
    wal_lsn drained_ticket;
    struct list retries;
    uint64_t retry_at_ms; /* No entry of `retries` has a step due before this time. */
    struct scrubs scrubs;
    struct stranded stranded;
    struct list talking;                 /* Peers with batched messages that are not sent yet. */
    struct rounds *rounds;               /* Owned. */
    struct crdt_store *merging;          /* Owned. */
    struct hints *hints;                 /* Owned. */
    struct origin_operation *operations; /* Owned: scratch for messages. */
    uint32_t fetches;                    /* The last number given to a FETCH. */
    group_id last_filled; /* The successor that last got a page from this node's own replicas. */
    struct conflicts *conflicts; /* Owned; NULL = no conflict so far. */
};

/* Returns where this process's request numbers begin, below 2^bits. A peer may still answer a
 * request from before a restart, and that must not pass for the answer to a new one. */
static inline uint64_t leaderless_request_base(const struct leaderless_shards *shards, int bits)
{
    return shards->ctx->identity.incarnation * UINT64_C(0x9e3779b97f4a7c15) >> (64 - bits);
}

/* A retried write may reach several replicas as copies with one timestamp (rounds/write_copy.h).
 * Returns how long after that timestamp a copy may still be logged; 0 = copies are not used. Only
 * clusters of the leaderless dialect profiles use them. Those are recognised by `rebuilds_map`,
 * which is equal on all their nodes. */
static inline uint64_t leaderless_copy_window_ms(const struct leaderless_shards *shards)
{
    return shards->ctx->options.rebuilds_map ? WRITE_COPY_WINDOW_MS : 0;
}

/* Returns the time up to which stamps are too old for a copy that is logged at `time`. */
static inline hlc_time leaderless_copy_limit(const struct leaderless_shards *shards, hlc_time time)
{
    const hlc_time window = leaderless_copy_window_ms(shards) << HLC_COUNTER_BITS;
    return time > window ? time - window : 0;
}

/* Whether a removed node may still hand over writes of any age (moves/adoption.h). */
static inline bool leaderless_awaits_writes(const struct leaderless_shards *shards)
{
    return shards->ctx->view.map->awaited_count > 0;
}

/* Returns the time up to which tombstones may be purged if the stable time is `stable`. No write
 * with an earlier timestamp can still arrive. */
static inline hlc_time leaderless_purge_time(const struct leaderless_shards *shards,
                                             hlc_time stable)
{
    return leaderless_awaits_writes(shards) ? 0 : leaderless_copy_limit(shards, stable);
}

/* The stable time in ms at which the replica can next purge a key; 0 = it has none to purge. */
static inline uint64_t leaderless_purge_due_ms(const struct leaderless_replica *replica)
{
    const uint64_t from_ms = replica->machine.meta.expiring_from_ms;
    const bool is_due = from_ms != 0 && !leaderless_awaits_writes(replica->shards);
    return is_due ? from_ms + leaderless_copy_window_ms(replica->shards) : 0;
}

/* Whether durable entries are waiting for the engine to finish a flush. */
static inline bool leaderless_shards_are_stalled(const struct leaderless_shards *shards)
{
    return shards->apply_at_ms != UINT64_MAX;
}

/* An entry that the replica's log holds. Borrowed until the next one is logged. */
static inline struct leaderless_entry *leaderless_entry_at(const struct leaderless_replica *replica,
                                                           raft_index index)
{
    Q_CHECK(index >= replica->first && index <= replica->last);
    return &replica->entries[index & (replica->capacity - 1)];
}

/* Logs a write that has this node's newest timestamp, and adds it to the node's stream. Takes
 * ownership of the payload. */
static inline void leaderless_log_own_write(struct leaderless_replica *replica,
                                            struct payload *payload,
                                            hlc_time time,
                                            const struct leaderless_return *answer_to)
{
    const struct origin_operation operation = {time, payload_bytes(payload)};
    leaderless_make_stream_room(replica, replica->ctx->self, 1);
    leaderless_write(&replica->core, &operation);
    leaderless_note_write(replica->shards, time);
    leaderless_log_append(replica, LEADERLESS_ENTRY_WRITE, payload, answer_to);
}

/* replica_log.c */
/* Encodes what is not stable of `token` as a version's dependencies. The result borrows `room`. */
struct bytes leaderless_deps_of(const struct leaderless_shards *shards,
                                const struct token *token,
                                uint8_t room[DEPS_SIZE_MAX]);
/* Drops what is stable from the dependencies of a stored version, which then borrow `room`. If they
 * are malformed, the node fails and this returns false. */
bool leaderless_trim_deps(const struct leaderless_shards *shards,
                          struct leaderless_record *record,
                          uint8_t room[DEPS_SIZE_MAX]);

/* holders.c */
/* Whether the replica may serve, and is no guest of its shard. */
bool leaderless_replica_coordinates(const struct leaderless_replica *replica);

/* stream_push.c */
/* Sends the streams that are due. */
void leaderless_shards_push(struct leaderless_shards *shards);
uint64_t leaderless_shards_push_deadline(const struct leaderless_shards *shards);

/* outbox.c */
extern const struct pieces_path LEADERLESS_PIECES_PATH;
/* Queues the digest of a read. All those of a turn go to the peer together. */
void leaderless_send_digest(struct leaderless_shards *shards,
                            node_id to,
                            const struct leaderless_digest *digest);
/* Whether `message` repeats a request whose large answer is still being sent in pieces. */
bool leaderless_is_being_answered(const struct leaderless_shards *shards,
                                  node_id from,
                                  const struct leaderless_message *message);

/* replica_answers.c */
/* Answers the coordinator that waits for an applied entry. */
void leaderless_answer_entry(struct leaderless_replica *replica,
                             const struct leaderless_entry *entry);
/* Sends `origin` the acknowledgements that it requested for the applied entries [first, last]. */
void leaderless_send_receipts(struct leaderless_replica *replica,
                              node_id origin,
                              raft_index first,
                              raft_index last);
/* Handles a peer's request to confirm that a write is applied here. */
void leaderless_asked_to_confirm(struct leaderless_replica *replica,
                                 node_id from,
                                 const struct leaderless_message *);
/* Answers the held confirmation requests whose write has arrived. */
void leaderless_answer_held(struct leaderless_replica *replica);
void leaderless_drop_held(struct leaderless_replica *replica);
/* Advances the replica's own entry in its version vector to the present, which a reader's causal
 * token may require. */
void leaderless_replica_beat(struct leaderless_replica *replica);
/* Answers the items of a peer's DIGESTS. */
void leaderless_answer_digests(struct leaderless_shards *shards,
                               node_id from,
                               struct bytes digests);
/* Handles a peer's request for the version of a key. */
void leaderless_replica_asked(struct leaderless_replica *replica,
                              node_id from,
                              const struct leaderless_message *question);
/* Sends the version of `key` to `answer_to`, which may be a round on this node. */
void leaderless_replica_answer(struct leaderless_replica *replica,
                               const struct leaderless_return *answer_to,
                               struct bytes key,
                               bool with_value);
/* Whether replica->newest answers the query of a quorum overwrite, whatever its key. */
bool leaderless_answers_for_all_keys(struct leaderless_replica *replica);

/* log_repair.c */
/* As leaderless_replica_repair, for a caller that has checked the disk's space itself. */
bool leaderless_log_repair(struct leaderless_replica *replica,
                           struct bytes record,
                           const struct leaderless_return *answer_to);

#endif
