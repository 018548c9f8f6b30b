/* Derives the Pub/Sub messages that a log entry publishes
 * (docs/decisions/0131).
 *
 * Every replica derives the same *record* from an entry and its reply. A record also names the
 * entries of other shards that precede it: those of a transaction's shards, or of a shard that
 * migrates keys here. In the formats below, a stamp is an entry's timestamp, and a sized item is
 * its size u32 and its bytes.
 *   position  group u32, stamp u64
 *   record    stamp u64, sized positions, sized messages (each a sized publication)
 *   page      complete_after u64, reached u64, quiet_ms u64, records
 */
#ifndef Q_DB_PUBSUB_LOGGED_MESSAGES_H
#define Q_DB_PUBSUB_LOGGED_MESSAGES_H

#include "base/os/buf.h"
#include "core/raft/log.h"
#include "db/pubsub/publication.h"
#include "db/request.h"

/* A shard's committed entries up to the one with that stamp. */
struct log_position {
    group_id group;
    hlc_time stamp;
};

void log_position_write(struct buf *out, struct log_position position);
struct log_position log_position_read(struct reader *r);

struct message_record {
    hlc_time stamp;
    struct bytes predecessors; /* Borrowed. */
    struct bytes messages;     /* Borrowed. */
};

#define MESSAGE_RECORD_EMPTY_SIZE 16
void message_record_write(struct buf *out, const struct message_record *record);
/* Returns false at the end, or with `r` failed if the record is malformed. */
bool message_record_read(struct reader *r, struct message_record *out_record);

struct message_page {
    hlc_time complete_after; /* Records up to this stamp may be forgotten. */
    hlc_time reached;        /* The page covers the entries up to this stamp. */
    uint64_t quiet_ms;       /* Time since the last record with a message or a predecessor. */
    struct bytes records;    /* Borrowed. */
};

#define MESSAGE_PAGE_HEAD_SIZE 24
/* A page ends with the record that passes this size. */
#define MESSAGE_PAGE_SIZE_FULL ((size_t)4 * 1024 * 1024)
void message_page_write(struct buf *out, const struct message_page *page);
/* Returns false if `in` is malformed. */
bool message_page_read(struct bytes in, struct message_page *out_page);

/* Whether a well formed request has a script that may write, or a queued PUBLISH. */
bool request_may_publish(const struct request *request);
/* Appends the messages that the reply to an encoded request publishes through the log. */
void messages_of_reply(struct bytes request, struct bytes reply, struct buf *out);
/* Whether the entry with that stamp and reply has a record. Does not read the arguments. */
bool request_has_message_record(const struct request *request, hlc_time stamp, struct bytes reply);
/* Appends the record of an entry that was applied with this reply, if it has one. `scratch` has
 * room for REQUEST_ARGS_MAX. */
void message_record_of_entry(const struct raft_entry *entry,
                             struct bytes reply,
                             struct bytes *scratch,
                             struct buf *out);

/* False if no entry of this operation has a record. */
static inline bool op_has_message_record(enum op op)
{
    return op == OP_EXEC || op == OP_EFFECTS || op == OP_DECIDE || op == OP_COMMIT ||
           op == OP_STAGE;
}

#endif
