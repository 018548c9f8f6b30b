/* The order in which a node's subscribers get messages
 * (docs/decisions/0131-messages-follow-the-log.md).
 *
 * One queue holds broadcast messages and committed log positions, as the node learns of them. A
 * position comes from the feed (message_feed.h), or from the writer's node, which announces it
 * before it answers its client. So whatever is published after that answer queues behind it.
 *
 *   broadcast                                           answer
 *   a publication (db/pubsub/publication.h)                    receivers u64
 *   'M', a position, a publication without its message  receivers u64
 *
 * A position from the feed is deferred if its writer's previous broadcast may not have arrived. A
 * message that is overtaken all the same (send_order.h) disconnects its receivers.
 *
 * If the feed has a gap, or the queue stalls or overflows, subscribers are disconnected.
 */
#ifndef Q_FRONT_PUBSUB_INBOX_H
#define Q_FRONT_PUBSUB_INBOX_H

#include "front/commands.h"

struct front;

#define ANNOUNCEMENT_TAG 'M'

/* Longer than an election takes. */
#define INBOX_STALL_MS_MAX 5000
#define INBOX_BYTES_MAX    ((size_t)64 * 1024 * 1024)
/* The first subscription of a node waits at most so long for the shards' leaders. */
#define INBOX_START_MS_MAX 1000

/* Appends the answer to one of the broadcasts above. */
void inbox_receive(struct front *front, struct bytes message, struct buf *answer);

/* For a command that subscribers may send. True: it waits for the messages that are queued, or for
 * the feed to start, and its session is woken. */
bool inbox_holds_command(const struct call *call);
/* The connection is about to get the confirmation of that subscription. */
void inbox_note_subscription(const struct resp_session *resp, struct bytes name);
/* The connection's command waits no more. Fine if it did not. */
void inbox_release(struct resp_session *resp);

void inbox_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t inbox_deadline(const struct front *front);
/* No session is left. */
void inbox_free(struct front *front);

#endif
