/* Redis's keyspace notifications for one connection:
 *
 *   __keyspace@<number>__:<key>     the message is what was done to the key
 *   __keyevent@<number>__:<event>   the message is the key that it was done to
 *
 * Each keyspace that the subscriptions can match is read through a change feed
 * (front/watch/feed.h), only as fast as the client takes its messages. So a slow client costs a
 * position, not a queue. If a client is so slow that events are forgotten before it reads them, it
 * is disconnected. A subscription is confirmed only when its feeds have their positions.
 */
#ifndef Q_FRONT_PUBSUB_NOTIFIER_H
#define Q_FRONT_PUBSUB_NOTIFIER_H

#include "front/pubsub/channels.h"

/* Prepares for a subscription that is about to be added. May be repeated. Then call
 * notifier_update, and wait until notifier_is_starting is false; the session is woken. */
void notifier_expect(struct subscriber *subscriber, enum topic_kind kind, struct bytes name);
bool notifier_is_starting(const struct subscriber *subscriber);
/* Call these after a subscription is added, and before one is removed. Then call
 * notifier_update. */
void notifier_add(struct subscriber *subscriber, const struct subscription *subscription);
void notifier_remove(struct subscriber *subscriber, const struct subscription *subscription);
/* Starts and ends feeds to match the subscriptions. */
void notifier_update(struct subscriber *subscriber);
void notifier_free(struct subscriber *subscriber);

/* Resumes the feeds that were paused until the client had read its output. */
void notifier_resume(struct subscriber *subscriber);
bool notifier_is_paused(const struct subscriber *subscriber);

/* Updates all of the node's notifiers, after notify-keyspace-events has changed. */
void notifiers_update(struct front *front);
/* Whether the feeds that it has begun for confirmed subscriptions have their positions. */
bool notifiers_have_started(struct front *front);
/* Call when the writes to the keyspaces that a SWAPDB holds have ended on all nodes, and repeat
 * until it returns true. Their events are then sent, and later ones wait for the hold to end. */
bool notifiers_settle(struct front *front);
/* Call after each turn of the node, so that notifiers follow new and dropped keyspaces. */
void notifiers_turn(struct front *front);

#endif
