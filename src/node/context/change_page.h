/* Encodes the request and the reply of OP_CHANGES, which fetches a page of a shard's recent
 * changes.
 *
 * The request has a key prefix and, optionally, a source (node u32, epoch u64). Its field `a` is
 * the first sequence number wanted; 0 = from now.
 *
 * The reply is an array: next, first, the source's node and epoch, and then for each change its
 * key, name, hlc and origin.
 */
#ifndef Q_NODE_CONTEXT_CHANGE_PAGE_H
#define Q_NODE_CONTEXT_CHANGE_PAGE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "core/leaderless/vector.h"

/* Identifies what assigned the sequence numbers of a shard's changes. Zeroed: the shard's Raft log,
 * so the numbers are valid at every replica. Otherwise one replica of a leaderless shard, whose
 * numbers are valid while that replica runs. */
struct change_source {
    node_id node;
    uint64_t epoch; /* Drawn at random, 1 to CHANGE_EPOCH_MAX. */
};

/* Request flags of OP_CHANGES. CHANGES_AS_EVENTS asks for keyspace
 * notifications instead of changes. CHANGES_OF_ANY_KIND asks for every key that has a change or a
 * notification, for callers that only need a wake-up. */
#define CHANGES_AS_EVENTS   1U
#define CHANGES_OF_ANY_KIND 2U
/* Asks for published messages instead of changes, as a page of
 * db/pubsub/logged_messages.h. The request's field `a` is then the first timestamp wanted. */
#define CHANGES_AS_MESSAGES 4U

#define CHANGE_EPOCH_MAX   (UINT64_C(1) << 52)
#define CHANGE_SOURCE_SIZE 12

bool change_source_is_same(struct change_source a, struct change_source b);
/* The result borrows from `memory`. */
struct bytes change_source_encode(struct change_source source, uint8_t memory[CHANGE_SOURCE_SIZE]);
/* Returns a zeroed source if `in` is malformed. */
struct change_source change_source_decode(struct bytes in);

struct change_event {
    struct bytes key;
    struct bytes name; /* The operation: "set", "del" ... */
    struct dot version;
};

void change_event_print(const struct change_event *event, struct buf *out);
/* False at the end. The event borrows from the reader's bytes. */
bool change_event_read(struct reader *r, struct change_event *out_event);

struct change_page {
    uint64_t next;  /* Number to ask for next; 0 = the wait ended without a result. */
    uint64_t first; /* Oldest number that is still remembered. */
    struct change_source source;
    size_t count;
    struct bytes events; /* Borrowed. */
};

void change_page_print(const struct change_page *page, struct buf *reply);
/* Returns false if `reply` is not a page; *out_error is then the error text. */
bool change_page_read(struct bytes reply, struct change_page *out_page, struct bytes *out_error);

#endif
