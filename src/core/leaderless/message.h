/* The messages between replicas of a leaderless shard, and their encoding.
 *
 * The enclosing frame names the sender and the shard. Each message carries the version of the
 * sender's cluster map. The operations of a STRETCH are not part of the struct: they are encoded
 * one by one behind it, and decoded into a caller's array whose payloads borrow from the frame.
 */
#ifndef Q_CORE_LEADERLESS_MESSAGE_H
#define Q_CORE_LEADERLESS_MESSAGE_H

#include "core/leaderless/origin_stream.h"
#include "core/leaderless/record.h"

enum leaderless_message_kind {
    /* Operations of an origin, or a beat. `asks`: the sender is the origin, and wants APPLIED. */
    LEADERLESS_MSG_RANGE = 1,
    LEADERLESS_MSG_REPORT = 2, /* The sender's V; `asks`: relay the writes that it lacks. */
    LEADERLESS_MSG_STABLE = 3, /* A node's `low` over all its shards, and its stable time. */
    /* Is the write `dot` to `key` in your state? With a record: if not, take that first, durably.
     */
    LEADERLESS_MSG_CONFIRM = 4,
    LEADERLESS_MSG_CONFIRMED = 5, /* It is; `newest` is write_round_newest. */
    LEADERLESS_MSG_ASK = 6,       /* What is `key`? With a record: take that first, durably. */
    LEADERLESS_MSG_ANSWER = 7,    /* Its record, whole or the head; none = there is nothing. */
    /* State transfer, for a replica too far behind for streams. GONE: what you lack of my stream is
     * not here any more. FETCH: what do you have from `place` on that is not in `applied`? STATE:
     * this, up to `next` (0 = the end); `applied` is V as of before it was read. With `other`, the
     * successor of the shard (docs/internals/leaderless.md) asks, and gets what goes there.
     *
     * From cluster version 4, both have `since`: what the receiver has of the keys before `place`.
     * STATE then includes newer writes to those keys, and `applied` is what the receiver has of the
     * keys before `next`. Without `other`, pages are sent ahead: a FETCH acknowledges those before
     * `sequence`, or with `asks` starts again from there, and `is_done` says that `applied` is the
     * sender's V. `request` is the receiver's incarnation. */
    LEADERLESS_MSG_GONE = 8,
    LEADERLESS_MSG_FETCH = 9,
    LEADERLESS_MSG_STATE = 10,
    /* Is `hash` that of your versions from `place` to `next` (0 = the end), by the time `low`? With
     * `asks`: yours are not what a majority has. COMPARED: `is_done`, they are the same; else these
     * are mine, up to `next`. */
    LEADERLESS_MSG_COMPARE = 11,
    LEADERLESS_MSG_COMPARED = 12,
    /* From cluster version 2 on. These writes of the receiver are durable in the sender's state. */
    LEADERLESS_MSG_APPLIED = 13
};

/* What an APPLIED says of one write: the same as a CONFIRMED. Only coordinators of releases before
 * 0.3.0 use `newest` and `has_parts`, but they lose writes without them. */
struct leaderless_receipt {
    hlc_time time;     /* Of the write. */
    struct dot newest; /* Of its key there, if that is later than the write; otherwise zero. */
    bool has_parts;
};
#define LEADERLESS_RECEIPT_SIZE_MAX 21

struct leaderless_message {
    enum leaderless_message_kind kind;
    uint64_t map_version;
    uint64_t request; /* CONFIRM, ASK: the coordinator's name for its round, used once in the life
                       * of its process; answers repeat it. */
    uint32_t number;  /* ASK, ANSWER: of the question in its round. FETCH, COMPARE: any, and the
                       * answer repeats it. */
    bool asks;        /* STRETCH; REPORT; ASK: the value is wanted; COMPARE. */
    /* REPORT: the sender accepts no more writes, and V covers all of its own. STATE: no replica
     * accepts any, and `applied` covers all of them. */
    bool is_done;
    bool has_parts;    /* CONFIRMED: of the key (crdt_has_parts). From cluster version 2 on. */
    bool are_all_live; /* STATE: the sender hears all replicas of its shard. */
    group_id other; /* FETCH: of the shard that asks; STATE: of the one that answers; 0 = same. */
    uint32_t sequence; /* FETCH, STATE with `since`: the number of the page, from 0. */
    struct origin_range range;
    struct vector applied; /* REPORT, ANSWER, FETCH, STATE. */
    uint64_t place;        /* FETCH, STATE: in the order of keys; the answer repeats it. */
    uint64_t next;
    uint64_t hash;
    size_t record_count; /* STATE, COMPARED: they follow as operations of a STRETCH do. */
    hlc_time low;
    hlc_time stable;
    hlc_time due; /* STABLE: the sender waits for that time to become stable; 0 = none. */
    struct dot dot;
    struct dot newest;
    hlc_time written; /* REPORT: the newest operation of the receiver that the sender has seen. */
    struct bytes key;
    struct bytes record;   /* Empty = none. Decoded messages have valid ones only. */
    struct bytes receipts; /* APPLIED: one or more. */
    struct bytes since;    /* FETCH, STATE: empty, or from leaderless_since_encode. */
};

/* The vector `since` is kept encoded, so that other messages need not clear room for it. */
#define LEADERLESS_SINCE_SIZE_MAX (9 + 12 * VECTOR_MAX)
struct bytes leaderless_since_encode(const struct vector *since,
                                     uint8_t room[LEADERLESS_SINCE_SIZE_MAX]);
/* Cannot fail for the field of a decoded message. An empty one gives an empty vector. */
struct vector leaderless_since_decode(struct bytes since);

/* Without key, record, receipts, since and operations. */
#define LEADERLESS_MESSAGE_HEAD_MAX (80 + 12 * VECTOR_MAX)
void leaderless_message_encode(const struct leaderless_message *message, struct writer *w);
/* The operations of a STRETCH, or records of a STATE or COMPARED, follow in order: size 4 | record.
 */
void leaderless_operation_encode(const struct origin_operation *operation, struct writer *w);
void leaderless_receipt_encode(const struct leaderless_receipt *receipt, struct writer *w);
/* Reads the next receipt. False at the end; also when it is malformed, and then `r` has failed. */
bool leaderless_receipt_next(struct reader *r, struct leaderless_receipt *out_receipt);

/* Q_OK; Q_EPROTO when malformed (unknown kind, bytes missing or left over, a stretch that is not
 * valid or has operations of another origin); Q_ETOOBIG when there are more operations. */
int leaderless_message_decode(struct bytes in,
                              struct leaderless_message *out_message,
                              struct origin_operation *out_operations,
                              size_t operations_max);
/* Decodes the fields of a STATE of which only the start is there, without its records. False when
 * it is another message, or too short. */
bool leaderless_message_peek_state(struct bytes start, struct leaderless_message *out_message);

#endif
