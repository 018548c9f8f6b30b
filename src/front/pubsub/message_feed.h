/* Reads the logged messages (db/pubsub/logged_messages.h) of all Raft shards for one node's
 * subscribers.
 *
 * It polls the nearest replica of each shard. It asks the leader for its first position, when that
 * replica fails or has a gap, and when a position is known to be committed but has not been read.
 * Records wait here until the inbox (inbox.h) takes them.
 */
#ifndef Q_FRONT_PUBSUB_MESSAGE_FEED_H
#define Q_FRONT_PUBSUB_MESSAGE_FEED_H

#include "db/pubsub/logged_messages.h"

struct front;
struct message_feed;

/* Neither may call the feed. */
struct message_feed_events {
    /* There are new messages up to that position. With `is_early`, they may be ahead of earlier
     * ones of their connections. */
    void (*found)(struct front *front, struct log_position position, bool is_early);
    uint64_t (*deliver)(struct front *front, const struct publication *publication);
};

/* It begins with what is committed from now on. The caller owns the result. */
struct message_feed *message_feed_new(struct front *front, struct message_feed_events events);
void message_feed_free(struct message_feed *feed);

/* Follows the cluster map, and sends the requests that are due. */
void message_feed_turn(struct message_feed *feed, uint64_t now_ms);
uint64_t message_feed_deadline(const struct message_feed *feed);

/* Whether it still waits for the first position of some shard. */
bool message_feed_is_starting(const struct message_feed *feed);
/* A subscription is being confirmed: no message that is committed from now on may be skipped. */
void message_feed_promise(struct message_feed *feed);
/* Why messages may have been skipped, which ends the feed's use; NULL = none was. */
const char *message_feed_gap(const struct message_feed *feed);
/* Of the records that wait. */
size_t message_feed_bytes(const struct message_feed *feed);

/* The position is committed, and is to be read soon. */
void message_feed_want(struct message_feed *feed, struct log_position position);
/* Delivers the messages up to a wanted or found position, each after its predecessors in other
 * shards. False: some are not read yet. */
bool message_feed_deliver(struct message_feed *feed, struct log_position position);
/* Drops the records that only named predecessors which have passed. */
void message_feed_trim(struct message_feed *feed);

#endif
