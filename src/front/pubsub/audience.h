/* Keeps a copy of the whole cluster's subscription counts on every node, for PUBLISH and PUBSUB in
 * scripts, which cannot wait for other nodes. Each node broadcasts its changes, so the copies lag
 * by a round trip.
 *
 *   message                               answer
 *   'A', node u32, sequence u64, topics   u8 1 asks for all topics again
 *   a script's query (never broadcast)    the command's reply (db/reply.h)
 *
 * db/pubsub/publication.h defines the query. A topic is a channel or pattern: kind u8, subscribers
 * u32, name (u32 size, bytes). An announcement with sequence 0 replaces all topics of its node.
 */
#ifndef Q_FRONT_PUBSUB_AUDIENCE_H
#define Q_FRONT_PUBSUB_AUDIENCE_H

#include "front/pubsub/channels.h"

#define AUDIENCE_TAG 'A'
/* Largest announcement. A node's topics beyond this size are not counted. */
#define AUDIENCE_SIZE_MAX ((size_t)16 * 1024 * 1024)

/* Records that a topic now has `count` subscribers on this node. */
void audience_note(struct front *front, enum topic_kind kind, struct bytes name, size_t count);
/* Broadcasts the recorded changes. */
void audience_turn(struct front *front, uint64_t now_ms);
bool audience_has_work(const struct front *front);
void audience_receive(struct front *front, struct bytes message, struct buf *answer);
void audience_answer(const struct front *front, struct bytes question, struct buf *reply);
/* Call before the node is freed. */
void audience_stop(struct front *front);

#endif
