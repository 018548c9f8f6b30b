/* Encodes PEER_FORWARD_CHECK, by which a node asks a peer about the requests that it has forwarded
 * there, or about a group's leader (docs/formats/peer-messages.md).
 *
 *   kind u8, and then by kind:
 *     ASK_PENDING            time u64, last id u64
 *     PENDING, RECONNECTED   time u64, last id u64, the pending ids u64 in ascending order
 *     ASK_LEADER             group u32
 *     LEADER                 group u32, node u32
 *     STOPPING               nothing
 *     ASK_CONTROL, CONTROL   as ASK_PENDING and PENDING
 */
#ifndef Q_NODE_ROUTER_FORWARD_CHECK_MESSAGE_H
#define Q_NODE_ROUTER_FORWARD_CHECK_MESSAGE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"

enum check_kind {
    CHECK_ASK_PENDING = 1, /* Which forwards up to `last_id` is the receiver still working on? */
    CHECK_PENDING = 2,     /* The answer to CHECK_ASK_PENDING. */
    CHECK_RECONNECTED = 3, /* CHECK_PENDING, unasked, as the first message on a new connection. */
    CHECK_ASK_LEADER = 4,
    CHECK_LEADER = 5,
    CHECK_STOPPING = 6, /* The sender will end soon: forward to other replicas. */
    /* The question and its answer on the control channel, about the forwards that use it. */
    CHECK_ASK_CONTROL = 7,
    CHECK_CONTROL = 8
};

struct check_message {
    enum check_kind kind;
    uint64_t asked_ms; /* The asker's monotonic time; an answer repeats it. */
    uint64_t last_id;
    struct bytes pending; /* Borrowed: encoded ids. */
    group_id group;
    node_id leader;
};

void check_message_write(struct buf *out, const struct check_message *message);
/* Consumes the rest of `r`. Returns false if the message is malformed. */
bool check_message_read(struct reader *r, struct check_message *out_message);
/* Whether `id` is among the pending ones. O(log n). */
bool check_message_lists(const struct check_message *message, uint64_t id);

#endif
