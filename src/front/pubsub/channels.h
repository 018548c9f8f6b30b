/* The subscriptions of one node's clients, and the delivery of messages to them.
 *
 * Delivery does not depend on knowing other nodes' subscriptions. A publication (inbox.h) or a
 * PUBSUB query is broadcast to all nodes (node/links/broadcast.h), and each answers for its own
 * clients:
 *
 *   message                                   answer
 *   'N', kind u8, names (u32 size, bytes)     0 u8, then the subscribers of each, u32
 *   'L', kind u8, glob pattern                0 u8, then the matching names (u32 size, bytes)
 *
 * An empty answer means no subscribers, and a first byte of 1 that the answer is too large.
 */
#ifndef Q_FRONT_PUBSUB_CHANNELS_H
#define Q_FRONT_PUBSUB_CHANNELS_H

#include "base/list.h"
#include "base/os/buf.h"

struct front;
struct notifier;
struct publication;
struct resp_session;
struct subscription;

enum topic_kind { TOPIC_CHANNEL, TOPIC_PATTERN, TOPIC_SHARD_CHANNEL, TOPIC_KIND_COUNT };

#define QUESTION_NUMSUB 'N'
#define QUESTION_LIST   'L'

/* One connection's subscriptions. */
struct subscriber {
    struct resp_session *resp;
    struct list subscriptions[TOPIC_KIND_COUNT]; /* Oldest first. */
    size_t counts[TOPIC_KIND_COUNT];
    size_t bytes; /* Approximate memory of the subscriptions. */
    /* When it first subscribed, by the monotonic and the wall clock. */
    uint64_t since_ms;
    uint64_t since_wall_ms;
    /* Count of announced master changes when it subscribed (front/session/failover.h). */
    uint64_t master_changes;
    struct list link;          /* In the node's list of subscribers. */
    struct notifier *notifier; /* Owned by notifier.c; NULL = none. */
};

/* The caller owns the result. */
struct subscriber *subscriber_new(struct resp_session *resp);
/* Frees the subscriber and its subscriptions. Its notifier must already be freed. */
void subscriber_free(struct subscriber *subscriber);
/* Returns the node's next subscriber, or the first for NULL; NULL at the end. */
struct subscriber *subscriber_next(const struct front *front, const struct subscriber *subscriber);

/* Returns NULL if there is no such subscription. */
struct subscription *subscription_find(const struct subscriber *subscriber,
                                       enum topic_kind kind,
                                       struct bytes name);
/* The subscriber must not have this subscription yet. */
struct subscription *subscription_add(struct subscriber *subscriber,
                                      enum topic_kind kind,
                                      struct bytes name);
void subscription_remove(struct subscription *subscription);
/* Returns the subscriber's oldest subscription of that kind, or NULL. */
struct subscription *subscription_first(const struct subscriber *subscriber, enum topic_kind kind);
/* Returns the next newer subscription of the same subscriber and kind, or NULL. */
struct subscription *subscription_next(const struct subscription *subscription);
/* The name is valid until the subscription is removed. */
struct bytes subscription_name(const struct subscription *subscription);
enum topic_kind subscription_kind(const struct subscription *subscription);

/* Writes a message to the subscriber's output. Returns false if its connection is closing, or has
 * just been closed for reading too slowly. */
bool subscription_push(const struct subscription *subscription,
                       struct bytes channel,
                       struct bytes message);

/* Pushes a message to the node's subscribers, and returns their number. */
uint64_t channels_deliver(const struct front *front, const struct publication *publication);
/* Counts the receivers without delivering. */
uint64_t channels_count_receivers(const struct front *front, const struct publication *publication);
/* Disconnects the receivers instead of delivering, because the message is out of order. */
void channels_disconnect_receivers(const struct front *front,
                                   const struct publication *publication);

/* Appends the answer to an 'N' or 'L' message, of about `room` bytes at most. */
void pubsub_receive(const struct front *front,
                    struct bytes message,
                    size_t room,
                    struct buf *answer);

/* Returns the number of topics of that kind with subscribers on this node. */
size_t channels_count(const struct front *front, enum topic_kind kind);
/* Calls audience_note for every topic on this node. */
void channels_note_all(struct front *front);
/* Whether the cluster map has changed since the last call. False without subscribers. */
bool channels_note_new_map(struct front *front);

#endif
