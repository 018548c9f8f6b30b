/* OP_CHANGES as both sides see it: the source that is asked for, and the page that comes back.
 *
 *   question  prefix [, source: node u32 | epoch u64]; a = first number wanted, 0 = from now on
 *   answer    [next, first, source's node, its epoch, then of each change: key, name, hlc, origin]
 */
#ifndef Q_NODE_CONTEXT_CHANGE_PAGE_H
#define Q_NODE_CONTEXT_CHANGE_PAGE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "core/leaderless/vector.h"

/* Who has numbered the changes of a shard. Zeroed: its Raft log, so every replica knows the
 * numbers. Else one copy of a leaderless shard, for as long as it runs. */
struct change_source {
    node_id node;
    uint64_t epoch; /* Drawn at random, 1 to CHANGE_EPOCH_MAX. */
};

/* Request flags of the question, which release 0.1.0 ignores. Keyspace notifications instead of
 * changes; or every key that has either, for those who only want to know when to look. */
#define CHANGES_AS_EVENTS   1U
#define CHANGES_OF_ANY_KIND 2U
/* Cluster version 4: published messages instead, as a page of db/pubsub/logged_messages.h. `a` is
 * then the first stamp wanted. */
#define CHANGES_AS_MESSAGES 4U

#define CHANGE_EPOCH_MAX   (UINT64_C(1) << 52)
#define CHANGE_SOURCE_SIZE 12

bool change_source_is_same(struct change_source a, struct change_source b);
/* The result borrows from `memory`. */
struct bytes change_source_encode(struct change_source source, uint8_t memory[CHANGE_SOURCE_SIZE]);
/* Zeroed when malformed. */
struct change_source change_source_decode(struct bytes in);

struct change_event {
    struct bytes key;
    struct bytes name; /* Of what was done: "set", "del" ... */
    struct dot version;
};

void change_event_print(const struct change_event *event, struct buf *out);
/* False at the end. The event borrows from the reader's bytes. */
bool change_event_read(struct reader *r, struct change_event *out_event);

struct change_page {
    uint64_t next;  /* To go on from; 0 = it has waited in vain, and the page says nothing. */
    uint64_t first; /* What came before is forgotten. */
    struct change_source source;
    size_t count;
    struct bytes events; /* Borrowed. */
};

void change_page_print(const struct change_page *page, struct buf *reply);
/* False when the reply is none; *out_error then is what it says. */
bool change_page_read(struct bytes reply, struct change_page *out_page, struct bytes *out_error);

#endif
