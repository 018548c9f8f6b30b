/* Encodes the messages between a node with blocked commands (*waiters*) and a shard's leader
 * (docs/formats/peer-messages.md).
 *
 *   group u32, epoch u64, number u64, kind u8, waiter u64, and then by kind:
 *     REGISTER   waited ms u64, is new u8, the encoded condition
 *     GRANT      key u32, term u64, shard time u64
 *     MISSED     the reply
 *
 * A waiter registers with the leader, which grants it an *attempt* (the command's non-blocking
 * form) when its key has elements. Each side numbers the messages of an epoch from 0. A gap ends
 * the epoch: the client's node then begins a higher one and registers all its waiters again. So
 * nothing is ever retransmitted.
 */
#ifndef Q_NODE_ROUTER_BLOCKING_WAIT_MESSAGE_H
#define Q_NODE_ROUTER_BLOCKING_WAIT_MESSAGE_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "core/raft/log.h"

enum wait_message_kind {
    /* PEER_WAIT, to the leader. */
    /* Also sent after an attempt that found nothing; the waiter keeps its place. */
    WAIT_REGISTER = 1,
    WAIT_TRYING = 2, /* The attempt was sent ahead of this message. */
    WAIT_LEAVE = 3,
    WAIT_PING = 4,
    /* PEER_WAIT_REPLY, from the leader. */
    WAIT_QUEUED = 5,
    WAIT_GRANT = 6,
    WAIT_MOVED = 7, /* A key of the waiter is not in this shard; it is not registered. */
    WAIT_PONG = 8,
    WAIT_RESET = 9, /* The epoch is over. The message's `number` is ignored. */
    /* To a stream reader: the stream entries that woke it, in case they are gone before its
     * attempt. It is sent when the stream may have lost entries, after an attempt that found
     * nothing (in place of QUEUED), before MOVED, and when the leader ends the epoch. */
    WAIT_MISSED = 10
};

struct wait_message {
    uint64_t epoch;
    uint64_t number;
    uint64_t waiter; /* The waiter's id; 0 = none. */
    group_id group;
    enum wait_message_kind kind;
    /* REGISTER. */
    uint64_t waited_ms;
    struct bytes condition; /* Borrowed. */
    bool is_new;            /* No leader has queued the waiter or granted it an attempt yet. */
    /* GRANT. */
    uint32_t key; /* The key's index in the condition, or WAIT_ALL_KEYS. */
    raft_term term;
    hlc_time shard_time;
    /* MISSED. */
    struct bytes reply; /* Borrowed. */
};

void wait_message_write(struct buf *out, const struct wait_message *message);
/* Consumes all of `r`. Returns false if the message is malformed. */
bool wait_message_read(struct reader *r, struct wait_message *out_message);
bool wait_message_is_for_leader(const struct wait_message *message);

#endif
