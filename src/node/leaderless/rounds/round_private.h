/* Declarations shared by the files that implement rounds. A round is one leaderless read or write
 * at the replica that coordinates it (rounds.h). */
#ifndef Q_NODE_LEADERLESS_ROUNDS_ROUND_PRIVATE_H
#define Q_NODE_LEADERLESS_ROUNDS_ROUND_PRIVATE_H

#include "core/leaderless/crdt/cover.h"
#include "core/leaderless/rounds/query_phase.h"
#include "core/leaderless/rounds/read_round.h"
#include "core/leaderless/rounds/write_round.h"
#include "node/context/context.h"
#include "node/leaderless/rounds/replica_choice.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/rounds/write_copy.h"
#include "node/leaderless/rounds/write_ops.h"

/* Start of the error text for a write that was logged but not confirmed. Other nodes match this
 * text. */
#define ROUND_UNCONFIRMED_TEXT "- fewer replicas than asked for have confirmed the write in time"

/* Progress of the query phase, the read that may precede a write. */
enum query_stage { QUERY_NOT_STARTED, QUERY_ASKING, QUERY_DONE };

/* Progress of the digest read, with which a read begins (round_digest.c). */
enum digest_stage { DIGEST_NOT_STARTED, DIGEST_ASKING, DIGEST_CONFIRMED, DIGEST_GIVEN_UP };

struct digest_read {
    uint64_t map_version; /* Of the map by which the peers were chosen. */
    uint64_t until_ms;    /* The peers' verdicts are awaited until then. */
    size_t awaited_count;
    node_id awaited[REPLICAS_MAX];
    struct vector applied; /* The local replica's version vector when the key was read. */
};

struct round {
    struct list link;           /* In rounds->open. */
    struct hash_link id_link;   /* In rounds->by_number. */
    struct hash_link time_link; /* In rounds->by_time while the write awaits peers' receipts. */
    struct leaderless_shards *shards;
    struct node_request *request; /* Borrowed. */
    uint64_t number;              /* Identifies the round in messages. */
    enum leaderless_level level;
    const struct write_op *op;
    bool is_write;
    bool is_deletion;
    bool is_addition; /* The write adds to a CRDT value, so a newer write does not replace it. */
    uint64_t epoch;   /* The shard's epoch when the first request was sent. */
    /* Until this time the round waits for the local replica to receive the writes that the client
     * has seen, and is then refused. 0 = other replicas are asked at once. */
    uint64_t alone_until_ms;
    bool is_begun;     /* False while waiting for a newer map or for a timestamp. */
    bool is_going_on;  /* advance_round is running, and will handle immediate answers. */
    bool has_waited;   /* The client's token may have grown since `token` was copied from it. */
    bool awaits_turn;  /* It waits for an earlier request of its connection. */
    bool is_streamed;  /* Writes: durable here, and the stream was sent early. */
    bool has_replaced; /* Writes: the key had a value. */
    bool writes_back;  /* CRDT writes: the peers must confirm the whole value, not the delta. */
    int64_t answer;    /* The integer reply of an operation on a CRDT value. */
    uint64_t sealed;   /* The replica's reshard seal (write stop), saved when it is freed. */
    struct write_copy copy;
    uint64_t spread_until_ms; /* With copy.spreads: the end of that wait; 0 = it has not begun. */
    bool is_superseded;       /* Retried writes: the replica has this write or a newer one. */
    struct token token;
    struct bytes key;   /* Borrowed from the request's payload. */
    struct bytes value; /* Borrowed. The value of a SET, or the member asked for. */
    hlc_time expires;
    hlc_time after; /* Writes: the timestamp must exceed this, from the context or query phase. */
    struct payload *record;  /* Writes: the record as logged. */
    struct payload *whole;   /* CRDT writes: the stored value, once a peer needs it. */
    uint64_t record_sent_ms; /* Writes: when it last went to a joining replica; 0 = never. */
    struct write_round write;
    enum query_stage past_stage;
    bool may_share; /* The query needs only a time, so it can share another round's question. */
    uint64_t next_sharer;     /* Number of the next round that shares its question; 0 = none. */
    size_t past_size;         /* Size of the local value, as an estimate of the answers' size. */
    uint64_t values_asked_ms; /* When the query phase last asked for values; 0 = never. */
    struct round_scan *scan;  /* Owned. State of a SCAN, once its initial read is done. */
    struct replica_set cut;   /* The replicas that have answered with `is_cut`. */
    /* Newest record from each of read->places, or NULL. A digest read has the local one first. */
    struct payload *answers[REPLICAS_MAX];
    enum digest_stage digest_stage;
    bool has_tried_digest;   /* The digest read has begun, whatever became of it. */
    bool is_digest_late;     /* A peer has not answered the digest in time. */
    struct read_round *read; /* Owned. State of a full read; NULL until one begins. */
    /* `digest` is for reads, and `past` is a write's query phase. They come last because they are
     * large and not initialised until used. */
    union {
        struct digest_read digest;
        struct query_phase past;
    };
};

/* round_write.c, round_read.c: advance the round as far as possible. They return true if the round
 * has ended and was freed. */
bool round_advance_write(struct round *round);
bool round_advance_read(struct round *round);
void round_take_confirmation(struct round *round, struct write_confirm confirm);
/* Sends the reply to a successful write. */
void round_end_write(struct round *round);

/* Returns the encoded record, which the caller owns. */
struct payload *round_encode_record(const struct leaderless_record *record);
/* Returns the replicas in the order in which a read asks them. */
struct holders round_holders_to_ask(const struct round *round);
/* Ends a read that has chosen `record`, if its turn in the pipeline has come. `seen` is the version
 * vector of the replicas that were read. Returns true if the round has ended. */
bool round_end_read(struct round *round,
                    const struct leaderless_record *record,
                    const struct vector *seen);
/* Adds to the round's token a version that it has read, with that version's dependencies. */
void round_add_dependencies(struct round *round, const struct leaderless_record *record);

/* round_digest.c: like round_advance_read, until the stage is DIGEST_GIVEN_UP. */
bool round_advance_digest(struct round *round);
/* Records a peer's answer to the round's digest. `map_version` is the peer's. */
void round_take_verdict(struct round *round, node_id from, uint64_t map_version, bool is_same);

/* round_copy.c: returns the time that the timestamp of an attempt of a retried write must exceed:
 * the one that its attempts share, or for COPY_QUERY the key's. 0 = none, or too far ahead. */
hlc_time round_copy_time(const struct round *round, struct leaderless_replica *replica);
/* Whether a write that has reached its level still waits for other replicas (`spreads`). */
bool round_is_spreading(struct round *round, const struct holders *holders);
/* Whether to log an attempt of a retried write at `time`. If not, the round has been answered and
 * freed. */
bool round_admit_copy(struct round *round, struct leaderless_replica *replica, hlc_time time);

/* round_scan.c: like round_advance_read, for a SCAN whose initial read has found the replicas to
 * ask. */
bool round_advance_scan(struct round *round, struct leaderless_replica *replica);
void round_scan_free(struct round *round);
/* Answers the request from the local replica alone, without consulting the others. */
void rounds_read_here(struct leaderless_replica *replica, struct node_request *request);

/* round_query.c: runs the query phase. Fetches into the local replica the reachable versions that
 * the write must supersede, and raises round->after. Call it until it returns QUERY_PHASE_DONE. */
enum query_phase_outcome round_run_query(struct round *round, struct leaderless_replica *replica);
/* Handles an ANSWER to a request of the query phase. */
void round_take_query_answer(struct round *round,
                             node_id from,
                             const struct leaderless_message *answer);
/* Whether the replica and the answers so far have the token's writes that the write must know. */
bool round_is_covered(const struct round *round, const struct leaderless_replica *replica);
/* True if the client may have seen writes to CRDT values that the replica still lacks. */
bool round_find_gap(const struct round *round,
                    const struct leaderless_replica *replica,
                    struct cover_gap *out_gap);

/* Whether the round may take effect now, by its place in its pipeline; it then has the causal token
 * of the requests before it. If not, *out_is_over tells whether it has ended. */
bool round_has_turn(struct round *round, bool *out_is_over);
/* Call it when the round has logged its write. The next round of its pipeline then depends on it.
 */
void round_pass_turn(struct round *round);

/* Replaces answers[place], and takes ownership of `answer`, which may be NULL. */
void round_set_answer(struct round *round, size_t place, struct payload *answer);
/* Indexes the round by its write's timestamp, so that peers' receipts (confirmations) can find
 * it. */
void round_await_receipts(struct round *round);
/* The shard's holders as the round's questions count them: with `is_cut` from their answers. */
struct holders round_asked_holders(const struct round *round);
/* Returns NULL if no open round has that number. */
struct round *round_find(const struct leaderless_shards *shards, uint64_t number);
/* Returns the coordinating local replica, or NULL if it has been freed. */
struct leaderless_replica *round_replica(const struct round *round);
/* Called when this node is no longer a replica of the shard. Routes the request to another replica,
 * unless it has already written. */
void round_reroute(struct round *round);
/* Ends the round with `reply`, and updates the client's causal token. */
void round_finish(struct round *round, struct bytes reply);
/* Ends the round with an error that means nothing was done. */
void round_refuse(struct round *round, enum error_code error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Refuses the round because too few replicas can be reached for its level, and returns true.
 * Returns false instead while a missing replica may only be stalled; the round then tries again. */
bool round_refuse_short(struct round *round, const struct holders *holders);

/* round_reply.c: builds the reply to a read that found `found`. A record without a version means
 * that the key does not exist. */
void round_reply(const struct round *round,
                 const struct leaderless_record *found,
                 uint64_t now_ms,
                 struct buf *reply);

#endif
