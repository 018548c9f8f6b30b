/* Orders the pub/sub messages that a node delivers to its subscribers
 * (docs/decisions/0131).
 *
 * A plain PUBLISH is broadcast to all nodes. A message published by a script or transaction is in a
 * shard's Raft log instead, and is identified by its log position. One queue holds both kinds, in
 * the order in which the node learns of them. A position comes from the feed that reads the logs
 * (message_feed.h), or from the writer's node, which announces it before answering its client. So
 * whatever is published after that answer queues behind it.
 *
 *   broadcast                                            answer
 *   a publication (db/pubsub/publication.h)              receivers u64
 *   'M', a position, a publication without its message   receivers u64
 *
 * A position from the feed is queued later if an earlier broadcast from the same publishing
 * connection may not have arrived yet. If a message is overtaken by a later one of its publisher
 * anyway (send_order.h), its receivers are disconnected. Subscribers are also disconnected if the
 * feed has a gap, or the queue stalls or overflows.
 */
#ifndef Q_FRONT_PUBSUB_INBOX_H
#define Q_FRONT_PUBSUB_INBOX_H

#include "front/commands.h"

struct front;

#define ANNOUNCEMENT_TAG 'M'

/* Longest time that the queue may be stuck; longer than an election takes. */
#define INBOX_STALL_MS_MAX 5000
#define INBOX_BYTES_MAX    ((size_t)64 * 1024 * 1024)
/* Longest wait of a node's first subscription for the shards' leaders. */
#define INBOX_START_MS_MAX 1000

/* Handles one of the two broadcasts, and appends its answer. */
void inbox_receive(struct front *front, struct bytes message, struct buf *answer);

/* Handles the notice of a publication that this node has missed (node/links/broadcast.h): drops
 * the connections that were subscribed when it was published. */
void inbox_note_loss(struct front *front, struct bytes notice);

/* Call for a command that a subscriber may send. Returns true if it must wait for the queued
 * messages or for the feed to start; its session is woken later. */
bool inbox_holds_command(const struct call *call);
/* Call just before the connection is sent the confirmation of that subscription. */
void inbox_note_subscription(const struct resp_session *resp, struct bytes name);
/* Ends the wait of the connection's command, if it has one. */
void inbox_release(struct resp_session *resp);

void inbox_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t inbox_deadline(const struct front *front);
/* Call when no session is left. */
void inbox_free(struct front *front);

#endif
