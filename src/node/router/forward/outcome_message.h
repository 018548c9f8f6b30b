/* Encodes PEER_OUTCOMES, by which a node asks its peers for the outcome of writes whose answers
 * were lost (outcome_lookup.h, docs/formats/peer-messages.md).
 *
 *   is answer u8, group u32, and a row (struct reply_lookup) for each write:
 *     question   sequence u64, resolved u64, after u64; in ascending order of sequence
 *     answer     sequence u64, resolved u64, version u64 (0 = absent), size u32 and the reply
 */
#ifndef Q_NODE_ROUTER_FORWARD_OUTCOME_MESSAGE_H
#define Q_NODE_ROUTER_FORWARD_OUTCOME_MESSAGE_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "node/raft/apply/reply_cache.h"

/* Limit on the rows in one message, and on the writes in one OP_RESOLVE. */
#define OUTCOME_ROWS_MAX 4096

struct outcome_message {
    bool is_answer;
    group_id group;
    struct reply_lookup *rows; /* An answer omits the rows of kind OUTCOME_FORGOTTEN. */
    size_t row_count;
};

void outcome_message_write(struct buf *out, const struct outcome_message *message);
/* Consumes the rest of `r`. `rows` has room for OUTCOME_ROWS_MAX; replies borrow from the input.
 * Returns false if the message is malformed. */
bool outcome_message_read(struct reader *r,
                          struct reply_lookup *rows,
                          struct outcome_message *out_message);

#endif
