/* Redis's keyspace notifications for one connection:
 *
 *   __keyspace@<number>__:<key>    what was done to the key
 *   __keyevent@<number>__:<event>  to which keys it was done
 *
 * Each keyspace that its subscriptions can match is a feed (front/watch/feed.h), which is read as
 * fast as the client takes its messages. So a slow client costs a position, not a queue. One so
 * slow that events are forgotten before it has read them gets an error, and is disconnected.
 */
#ifndef Q_FRONT_PUBSUB_NOTIFIER_H
#define Q_FRONT_PUBSUB_NOTIFIER_H

#include "front/pubsub/channels.h"

/* After a subscription is added, and before one is removed. Then call notifier_update. */
void notifier_add(struct subscriber *subscriber, const struct subscription *subscription);
void notifier_remove(struct subscriber *subscriber, const struct subscription *subscription);
/* Starts and ends feeds to match the subscriptions. */
void notifier_update(struct subscriber *subscriber);
void notifier_free(struct subscriber *subscriber);

/* Goes on with the feeds that wait for the client to read. */
void notifier_resume(struct subscriber *subscriber);
bool notifier_is_paused(const struct subscriber *subscriber);

/* Updates all of the node, after notify-keyspace-events has changed. */
void notifiers_update(struct front *front);
/* Call it after each turn of the node: they follow the keyspaces that come and go. */
void notifiers_turn(struct front *front);

#endif
