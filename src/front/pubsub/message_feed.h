/* Reads the pub/sub messages that scripts and transactions have written to the Raft logs
 * (db/pubsub/logged_messages.h), from all shards, for one node's subscribers.
 *
 * The feed polls the nearest replica of each shard. It asks the leader instead in three cases: at
 * the start (see below), when that replica fails or has a gap, and when a position is known to be
 * committed but has not been read. Records wait here until the inbox (inbox.h) takes them.
 *
 * The starting positions are taken at different moments. One may follow a transaction while another
 * precedes it, and its messages would then lack the record that orders them. So the feed *aligns*
 * the shards: it reads each from its leader once more, and drops all messages that it has read
 * before the first subscription is confirmed.
 */
#ifndef Q_FRONT_PUBSUB_MESSAGE_FEED_H
#define Q_FRONT_PUBSUB_MESSAGE_FEED_H

#include "db/pubsub/logged_messages.h"

struct front;
struct message_feed;

/* Callbacks. Neither may call back into the feed. */
struct message_feed_events {
    /* Reports new messages up to `position`. With `is_early`, they may have overtaken earlier
     * messages from the same connections. */
    void (*found)(struct front *front, struct log_position position, bool is_early);
    uint64_t (*deliver)(struct front *front, const struct publication *publication);
};

/* The feed starts with what is committed from now on. The caller owns the result. */
struct message_feed *message_feed_new(struct front *front, struct message_feed_events events);
void message_feed_free(struct message_feed *feed);

/* Follows the cluster map, and sends the requests that are due. */
void message_feed_turn(struct message_feed *feed, uint64_t now_ms);
uint64_t message_feed_deadline(const struct message_feed *feed);

/* Returns whether the feed still waits for some shard to be aligned. */
bool message_feed_is_starting(const struct message_feed *feed);
/* Call when a subscription is confirmed: from now on no committed message may be skipped. */
void message_feed_promise(struct message_feed *feed);
/* Returns why messages may have been skipped, or NULL. After a gap the feed is unusable. */
const char *message_feed_gap(const struct message_feed *feed);
/* Returns the size of the records that wait for delivery. */
size_t message_feed_bytes(const struct message_feed *feed);

/* Tells the feed that the position is committed and should be read soon. */
void message_feed_want(struct message_feed *feed, struct log_position position);
/* Delivers the messages up to a wanted or found position, each after its predecessors in other
 * shards. Returns false if some have not been read yet. */
bool message_feed_deliver(struct message_feed *feed, struct log_position position);
/* Drops the records that have no messages and whose predecessors have been delivered. */
void message_feed_trim(struct message_feed *feed);

#endif
