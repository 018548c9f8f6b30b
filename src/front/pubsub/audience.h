/* The subscriptions of the whole cluster, for PUBLISH and PUBSUB in scripts, which cannot wait for
 * other nodes. Each node announces its changes by broadcast, so the copies lag by a round trip.
 *
 *   message                                               answer
 *   'A', node u32, sequence u64, topics                   1 u8 if it asks for all topics again
 *   a question of db/pubsub/publication.h, never broadcast       the command's reply (db/reply.h)
 *
 * A topic is kind u8, subscribers u32, name (u32 size, bytes). Sequence 0 replaces all of the
 * node's.
 */
#ifndef Q_FRONT_PUBSUB_AUDIENCE_H
#define Q_FRONT_PUBSUB_AUDIENCE_H

#include "front/pubsub/channels.h"

#define AUDIENCE_TAG 'A'
/* Of one announcement. The topics of a node beyond it are not counted. */
#define AUDIENCE_SIZE_MAX ((size_t)16 * 1024 * 1024)

/* A topic of this node has that many subscribers now. */
void audience_note(struct front *front, enum topic_kind kind, struct bytes name, size_t count);
/* Announces what was noted. */
void audience_turn(struct front *front, uint64_t now_ms);
bool audience_has_work(const struct front *front);
void audience_receive(struct front *front, struct bytes message, struct buf *answer);
void audience_answer(const struct front *front, struct bytes question, struct buf *reply);
/* Before the node is freed. */
void audience_stop(struct front *front);

#endif
