/* What the files of rounds share. */
#ifndef Q_NODE_LEADERLESS_ROUNDS_ROUND_PRIVATE_H
#define Q_NODE_LEADERLESS_ROUNDS_ROUND_PRIVATE_H

#include "core/leaderless/crdt/cover.h"
#include "core/leaderless/rounds/query_phase.h"
#include "core/leaderless/rounds/read_round.h"
#include "core/leaderless/rounds/write_round.h"
#include "node/context/context.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/rounds/write_copy.h"
#include "node/leaderless/rounds/write_ops.h"

/* Begins the error for a write that has its timestamp. Other nodes recognise it by this text. */
#define ROUND_UNCONFIRMED_TEXT "- fewer replicas than asked for have confirmed the write in time"

/* Of the read that may precede a write. */
enum query_stage { QUERY_NOT_STARTED, QUERY_ASKING, QUERY_DONE };

struct round {
    struct list link;           /* In rounds->open. */
    struct hash_link id_link;   /* In rounds->by_number. */
    struct hash_link time_link; /* In rounds->by_time: the stream asks for receipts of its write. */
    struct leaderless_shards *shards;
    struct node_request *request; /* Borrowed. */
    uint64_t number;              /* Its name in messages. */
    enum leaderless_level level;
    const struct write_op *op;
    bool is_write;
    bool is_deletion;
    bool is_addition; /* Writes: to a value that merges, so nothing newer takes it away. */
    uint64_t epoch;   /* Of the shard's replicas, when the first question was asked. */
    /* Until then the replica here may get what the client has seen; then it is refused. 0 = others
     * are asked at once. */
    uint64_t alone_until_ms;
    bool is_begun;     /* Else it waits for a newer map, or for a time to stamp it with. */
    bool is_going_on;  /* On the stack: what is answered at once is looked at there. */
    bool is_streamed;  /* Writes: durable here, and the stream was hurried. */
    bool has_replaced; /* Writes: the key had a value. */
    int64_t answer;    /* Of what adds to a value that merges. */
    uint64_t sealed;   /* replica->life.sealed, when the replica has gone. */
    struct write_copy copy;
    bool is_superseded; /* Copies: the replica has this write or a newer one already. */
    struct token token;
    struct bytes key;   /* Borrowed from the request's payload, as ... */
    struct bytes value; /* ... of a SET, or the member asked for. */
    hlc_time expires;
    hlc_time after;          /* Writes: the newest time in the context or in the key's past. */
    struct payload *record;  /* Writes: as it was logged. */
    uint64_t record_sent_ms; /* Writes: when it last went to a joining replica; 0 = never. */
    struct write_round write;
    enum query_stage past_stage;
    size_t past_size;                      /* Of the local value, as an estimate of the answers. */
    uint64_t values_asked_ms;              /* When `past` last asked for values; 0 = never. */
    struct round_scan *scan;               /* Owned; of a SCAN, once its read is done. */
    struct payload *answers[REPLICAS_MAX]; /* By place in read.places: newest record, or NULL. */
    /* Last: they are large, and not initialised before they have begun. A write has no room for
     * `read`. */
    union {
        struct read_round read;
        struct query_phase past;
    };
};

/* round_write.c, round_read.c: goes as far as it can. True when the round is over, and gone. */
bool round_advance_write(struct round *round);
bool round_advance_read(struct round *round);
/* Answers a write that has been made. */
void round_end_write(struct round *round);

/* round_copy.c: the time of the copy's stamp, which its dot must exceed; 0 = none, or too far
 * ahead. */
hlc_time round_copy_time(const struct round *round);
/* Whether to log the copy with a dot at `time`. Otherwise the round is answered, and gone. */
bool round_admit_copy(struct round *round, struct leaderless_replica *replica, hlc_time time);

/* round_scan.c: the same of a SCAN, whose read has found the replicas to ask. */
bool round_advance_scan(struct round *round, struct leaderless_replica *replica);
void round_scan_free(struct round *round);
/* Answers from the keys that this replica has: what others may have besides is not looked for. */
void rounds_read_here(struct leaderless_replica *replica, struct node_request *request);

/* round_query.c: brings into the replica what the write has to cover, as far as it can be reached,
 * and raises round->after. Call it until it is done. */
enum query_phase_outcome round_run_query(struct round *round,
                                         struct leaderless_replica *replica,
                                         const struct holders *holders);
/* An ANSWER to its question. */
void round_take_query_answer(struct round *round,
                             node_id from,
                             const struct leaderless_message *answer);
/* True when the client may have seen writes to merged values that the replica still lacks. */
bool round_find_gap(const struct round *round,
                    const struct leaderless_replica *replica,
                    struct cover_gap *out_gap);

/* The write has its stamp: receipts find the round by that. */
void round_await_receipts(struct round *round);
/* The replica that coordinates, which may have gone meanwhile. */
struct leaderless_replica *round_replica(const struct round *round);
/* This node is none of the shard's replicas any more: another one is asked, unless something was
 * written. */
void round_reroute(struct round *round);
/* Ends it with that answer, and tells the client's token. */
void round_finish(struct round *round, struct bytes reply);
/* Ends it: nothing was done. */
void round_refuse(struct round *round, const char *prefix, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* ... because too few replicas can be reached for its level. Returns false instead while a
 * missing replica may only be stalled: the round then tries again. */
bool round_refuse_short(struct round *round, const struct holders *holders);

/* round_reply.c: the answer to a read that found this; a record without a version is nothing. */
void round_reply(const struct round *round,
                 const struct leaderless_record *found,
                 uint64_t now_ms,
                 struct buf *reply);

#endif
