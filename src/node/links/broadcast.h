/* Sends a message to every node of the cluster, this one included, and collects their answers.
 * Pub/sub is built on it (docs/decisions/0131). Nothing is stored.
 *
 * DESIGN
 *
 * The sender numbers its messages and keeps them in one queue. Each peer has one batch in flight,
 * which is repeated until it is acknowledged; the receiver skips numbers that it has seen. So each
 * node gets a sender's messages at most once and in order, and a short outage loses none.
 *
 * A broadcast ends when every peer has answered or is excused: it is disconnected, or has been
 * silent for BROADCAST_PATIENCE_MS. An excused peer still gets the messages if it comes back before
 * they are dropped, by age or to make room.
 *
 * A node that misses a publication learns so from a *notice*, which names the publication:
 *
 *   - The sender begins its next batch to that node with one, in place of the last dropped message.
 *   - In case their link stays down, the sender also broadcasts one, which the others repeat.
 *   - In case the sender has died, a node that loses it broadcasts one for the last that it got.
 */
#ifndef Q_NODE_LINKS_BROADCAST_H
#define Q_NODE_LINKS_BROADCAST_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "node/parts.h"

struct peer_header;

#define BROADCAST_PATIENCE_MS 2000
#define BROADCAST_KEEP_MS     10000
/* Size limit of one message: a value of the largest size with its channel name. */
#define BROADCAST_SIZE_MAX ((size_t)17 * 1024 * 1024)
/* Size limit of a node's queue. */
#define BROADCAST_QUEUE_MAX ((size_t)32 * 1024 * 1024)
/* Size limit of a node's answers to one batch. */
#define BROADCAST_ANSWERS_MAX ((size_t)16 * 1024 * 1024)

/* The first byte of a notice. The publication's age in ms follows, u64. A receiver gets only the
 * notices of publications that it lacks. */
#define BROADCAST_NOTICE_TAG 'G'

/* Owned by the caller until `done` or links_broadcast_cancel. Both functions may be called from
 * within links_broadcast. */
struct broadcast {
    /* Called once for each node that answers in time. `answer` is borrowed, and empty if that node
     * has no receiver. */
    void (*answered)(struct broadcast *broadcast, struct bytes answer);
    void (*done)(struct broadcast *broadcast);
    bool is_advisory; /* The sender recovers from a loss, so a loss is not counted as dropped. */
    /* Valid in `done`: peers that have not answered; NODE_NONE = none. */
    node_id silent;       /* One such peer that is connected. */
    node_id disconnected; /* One such peer that is disconnected. */
    uint64_t number;      /* Private. */
};

/* Returns a node that has not answered the finished broadcast, or NODE_NONE if all have. */
static inline node_id broadcast_missing_node(const struct broadcast *broadcast)
{
    return broadcast->silent != NODE_NONE ? broadcast->silent : broadcast->disconnected;
}

/* Appends the answer to a message, of about `room` bytes at most. It must not broadcast. */
typedef void (*broadcast_receiver_fn)(void *context,
                                      struct bytes message,
                                      size_t room,
                                      struct buf *answer);

/* NULL = messages are acknowledged and ignored. */
void links_set_receiver(struct links *links, broadcast_receiver_fn receive, void *context);
/* Hands a message to this node's receiver alone. Appends nothing if there is none. */
void links_ask_receiver(const struct links *links, struct bytes message, struct buf *answer);
/* Returns false if messages that peers have yet to answer fill the queue. */
bool links_broadcast_has_room(struct links *links, size_t size);
/* Copies the message. Check links_broadcast_has_room first, unless the message cannot be
 * refused. */
void links_broadcast(struct links *links, struct broadcast *broadcast, struct bytes message);
/* The message is still delivered; `broadcast` is not called any more. */
void links_broadcast_cancel(struct links *links, struct broadcast *broadcast);

/* ---- for the node ---- */

void broadcasts_init(struct links *links);
/* Ends the broadcasts that are under way. */
void broadcasts_deinit(struct links *links);
void broadcasts_turn(struct links *links);
uint64_t broadcasts_deadline(const struct links *links);
/* Call it when the peer has restarted or its connection has broken. */
void broadcasts_peer_lost(struct links *links, node_id peer);
/* Messages that were dropped before a peer had acknowledged them, once for each peer. */
uint64_t broadcasts_dropped(const struct links *links);
/* PEER_BROADCAST and PEER_BROADCAST_ACK (docs/formats/peer-messages.md). */
void broadcasts_receive(struct links *links,
                        node_id from,
                        const struct peer_header *header,
                        struct reader *r);
void broadcasts_acknowledged(struct links *links,
                             node_id from,
                             const struct peer_header *header,
                             struct reader *r);

#endif
