/* The messages between replicas of a leaderless shard, and their encoding.
 *
 * The enclosing frame names the sender and the shard. Each message carries the version of the
 * sender's cluster map. V is a replica's version vector (vector.h). The operations of a RANGE are
 * not part of the struct: they are encoded one by one behind it, and decoded into a caller's array
 * whose payloads borrow from the frame.
 */
#ifndef Q_CORE_LEADERLESS_MESSAGE_H
#define Q_CORE_LEADERLESS_MESSAGE_H

#include "core/leaderless/origin_stream.h"
#include "core/leaderless/record.h"

enum leaderless_message_kind {
    /* A time range of an origin's operations, or a heartbeat. `asks`: the sender is the origin, and
     * wants APPLIED. */
    LEADERLESS_MSG_RANGE = 1,
    LEADERLESS_MSG_REPORT = 2, /* The sender's V; `asks`: relay the writes that it lacks. */
    /* The minimum of V over all of a node's shards (`low`), and its stable time. */
    LEADERLESS_MSG_STABLE = 3,
    /* Asks whether the write `dot` to `key` is in the receiver's state. If it is not, and a record
     * is attached, the receiver first logs and applies the record. */
    LEADERLESS_MSG_CONFIRM = 4,
    LEADERLESS_MSG_CONFIRMED = 5, /* Confirms the write. */
    LEADERLESS_MSG_ASK = 6, /* Asks for `key`. An attached record is first logged and applied. */
    /* The key's record, whole or only its head; no record = no such key. */
    LEADERLESS_MSG_ANSWER = 7,
    /* State transfer, for a replica that is too far behind for streams.
     * - GONE: the operations that the receiver lacks have been trimmed from the sender's stream.
     * - FETCH: asks for the versions from `place` on that `applied` does not cover.
     * - STATE: those versions up to `next` (0 = the end).
     *
     * With `other`, a shard of the successor keyspace in a reshard asks
     * (docs/internals/leaderless.md), and gets only its own keys.
     *
     * FETCH and STATE have `since`: the fetching replica's vector for the keys before `place`.
     * STATE includes newer writes to those keys, and `applied` is that replica's new vector for the
     * keys before `next`. Without `other`, pages are pipelined: a FETCH acknowledges the pages
     * before `sequence`, or with `asks` restarts from there, and `is_done` says that `applied` is
     * the sender's V. `request` is the fetching node's incarnation.
     */
    LEADERLESS_MSG_GONE = 8,
    LEADERLESS_MSG_FETCH = 9,
    LEADERLESS_MSG_STATE = 10,
    /* Anti-entropy. COMPARE carries the `hash` of the sender's versions from `place` to `next` (0 =
     * the end), as of time `low`. With `asks`, it tells the receiver that its versions differ from
     * the majority's. COMPARED has `is_done` if the hashes match, and otherwise carries its
     * sender's versions up to `next`. */
    LEADERLESS_MSG_COMPARE = 11,
    LEADERLESS_MSG_COMPARED = 12,
    /* These writes of the receiver are durable in the sender's state. */
    LEADERLESS_MSG_APPLIED = 13,
    /* DIGESTS asks, for reads of any shards, whether the receiver has the same versions as the
     * sender. VERDICTS answers each. They are about group 0, and need cluster version 8. */
    LEADERLESS_MSG_DIGESTS = 20,
    LEADERLESS_MSG_VERDICTS = 21
};

/* An item of DIGESTS: the version of a key that a read has found. */
struct leaderless_digest {
    uint64_t request; /* The id of the read's round. */
    group_id group;
    struct dot dot; /* Zeroed = the sender has nothing for the key. */
    struct bytes key;
    struct bytes head; /* From leaderless_record_head; empty unless the value is a CRDT. */
};

/* An item of VERDICTS. */
struct leaderless_verdict {
    uint64_t request;
    bool is_same;
};

/* Encoded sizes; that of a digest is without its key and head. */
#define LEADERLESS_DIGEST_SIZE  32
#define LEADERLESS_VERDICT_SIZE 9

/* A receipt is the entry for one write in an APPLIED, and means the same as a CONFIRMED. */
#define LEADERLESS_RECEIPT_SIZE 9

struct leaderless_message {
    enum leaderless_message_kind kind;
    uint64_t map_version;
    /* CONFIRM, ASK: the id of the coordinator's round, unique within its process. Answers repeat
     * it. */
    uint64_t request;
    /* ASK, ANSWER: the number of the question within its round. FETCH, COMPARE: any number. Answers
     * repeat it. */
    uint32_t number;
    bool asks; /* RANGE, REPORT, COMPARE: see above. ASK: the value is wanted. */
    /* REPORT: the sender accepts no more writes, and V covers all of its own. STATE: no replica of
     * the shard accepts writes any more, and `applied` covers all their writes. */
    bool is_done;
    bool is_cut; /* ANSWER: see struct holder. Needs cluster version 8. */
    /* ASK: several overwrites share the question. ANSWER: it holds for every key of the shard: the
     * record is a head whose time no version exceeds, and no value is a CRDT. Needs version 8. */
    bool is_shared;
    bool are_all_live; /* STATE: the sender hears all replicas of its shard. */
    group_id other;    /* The asking shard in FETCH, the answering one in STATE; 0 = this shard. */
    uint32_t sequence; /* FETCH, STATE: the number of the page, from 0. */
    struct origin_range range;
    struct vector applied; /* REPORT, ANSWER, FETCH, STATE. */
    uint64_t place;        /* FETCH, STATE: a position in the key order; the answer repeats it. */
    uint64_t next;
    uint64_t hash;
    size_t record_count; /* STATE, COMPARED: the records follow, like the operations of a RANGE. */
    hlc_time low;
    hlc_time stable;
    hlc_time due; /* STABLE: the sender waits for that time to become stable; 0 = none. */
    struct dot dot;
    hlc_time written; /* REPORT: the newest operation of the receiver that the sender has seen. */
    struct bytes key;
    struct bytes record;   /* Empty = none. Decoded messages have valid ones only. */
    struct bytes receipts; /* APPLIED: one or more. */
    struct bytes items;    /* DIGESTS, VERDICTS: one or more. */
    struct bytes since;    /* FETCH, STATE: from leaderless_since_encode. */
};

/* The vector `since` is kept encoded, so that other messages need not clear room for it. */
#define LEADERLESS_SINCE_SIZE_MAX (9 + 12 * VECTOR_MAX)
struct bytes leaderless_since_encode(const struct vector *since,
                                     uint8_t room[LEADERLESS_SINCE_SIZE_MAX]);
/* Cannot fail for the field of a decoded FETCH or STATE. */
struct vector leaderless_since_decode(struct bytes since);

/* Encoded size without key, record, receipts, items, since and operations. */
#define LEADERLESS_MESSAGE_HEAD_MAX (80 + 12 * VECTOR_MAX)
void leaderless_message_encode(const struct leaderless_message *message, struct writer *w);
/* Appends one operation of a RANGE, or one record of a STATE or COMPARED, as size 4 | record. Call
 * it in order after leaderless_message_encode. */
void leaderless_operation_encode(const struct origin_operation *operation, struct writer *w);
/* `time` is the timestamp of the write. */
void leaderless_receipt_encode(hlc_time time, struct writer *w);
/* Reads the next receipt. Returns false at the end, or on malformed input (r->failed). */
bool leaderless_receipt_next(struct reader *r, hlc_time *out_time);
void leaderless_digest_encode(const struct leaderless_digest *digest, struct writer *w);
void leaderless_verdict_encode(struct leaderless_verdict verdict, struct writer *w);
/* These two read the next item, and fail like leaderless_receipt_next. */
bool leaderless_digest_next(struct reader *r, struct leaderless_digest *out_digest);
bool leaderless_verdict_next(struct reader *r, struct leaderless_verdict *out_verdict);
/* Whether the digest names this version: the same write, and for a CRDT the same set of writes. */
bool leaderless_digest_matches(const struct leaderless_digest *digest,
                               const struct leaderless_record *record);

/* Returns Q_EPROTO if the message is malformed (unknown kind, missing or extra bytes, a range that
 * is invalid or has operations of another origin), and Q_ETOOBIG if it has more than
 * `operations_max` operations. */
int leaderless_message_decode(struct bytes in,
                              struct leaderless_message *out_message,
                              struct origin_operation *out_operations,
                              size_t operations_max);
/* Decodes the fields of a STATE, without its records, from the first bytes of the message. Returns
 * false if it is another kind of message, or too short. */
bool leaderless_message_peek_state(struct bytes start, struct leaderless_message *out_message);

#endif
