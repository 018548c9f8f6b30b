/* The checker `publications`: verifies the delivery of numbered pub/sub messages to subscribers.
 *
 *   - A subscriber's connection gets a message at most once, and none that was refused or
 *     discarded.
 *   - A transaction or script that publishes also appends the message to one or both of two lists,
 * the "logs". A read that begins after a delivery finds the message: so it was committed by then.
 *   - A connection gets the messages of a log in that log's order. It skips none that was sent
 *     after it had subscribed.
 *   - The messages of one publisher's connection arrive in the order sent. As long as all nodes
 * acknowledge all messages, no subscriber is disconnected to keep that order.
 *   - A message that all nodes have acknowledged precedes all that are sent after its reply.
 *   - A connection gets each plain message that was sent after it had subscribed, or is closed.
 * This holds from cluster version 8 on, while any node that is known to have the message lives.
 */
#ifndef Q_SIM_CHECK_MODELS_PUBLICATIONS_H
#define Q_SIM_CHECK_MODELS_PUBLICATIONS_H

#include "base/bytes.h"
#include "sim/check/violation.h"

#define PUBLICATIONS_MAX 2048
#define PUBLICATION_LOGS 2
#define SUBSCRIBERS      2

/* The last delivery of a message to one subscriber. Zeroed = none. */
struct receipt {
    uint32_t connection;
    uint32_t number; /* Position among all deliveries. */
};

struct published {
    uint64_t connection;   /* The publisher's connection. */
    uint64_t delivered_us; /* Time of the first delivery; 0 = never. */
    uint64_t incarnation;  /* The process of `host` that got it. */
    uint32_t publisher;
    uint32_t host;
    uint32_t logs;                 /* One bit for each log that it is appended to. */
    uint32_t confirmed_at;         /* Messages sent when its reply came; 0 = not confirmed. */
    uint32_t owed_to[SUBSCRIBERS]; /* Each subscriber's connection when it was sent. */
    struct receipt receipts[SUBSCRIBERS];
    bool is_refused;
    bool is_acknowledged; /* Its PUBLISH has returned a count. */
    bool is_guaranteed;   /* It is a plain message, and all nodes were at cluster version 8. */
};

struct publications {
    struct violation *violation;
    struct published all[PUBLICATIONS_MAX];
    uint32_t count;
    uint32_t delivery_count;
    /* Messages sent when a subscriber was first disconnected for a message out of order. */
    uint32_t overtaken_at;
    uint32_t connections[SUBSCRIBERS]; /* Each subscriber's current connection, from 1. */
};

/* Records a message that is sent, and returns its number. There must be room. */
uint32_t publications_add(struct publications *publications, struct published published);
void publications_refused(struct publications *publications, uint32_t message);
/* Records that the message's reply has come, and that all nodes have acknowledged the message. */
void publications_confirmed(struct publications *publications, uint32_t message);
/* Records that a new connection of the subscriber has had its subscription confirmed. */
void publications_subscribed(struct publications *publications, uint32_t subscriber);
/* Records that a subscriber is disconnected because a message came after a later one from the same
 * publisher's connection. */
void publications_overtaken(struct publications *publications);
void publications_delivered(struct publications *publications,
                            uint32_t subscriber,
                            int64_t message,
                            uint64_t now_us);
/* Whether the subscriber has got a message of that publisher, numbered `first` or higher. */
bool publications_have_reached(const struct publications *publications,
                               uint32_t subscriber,
                               uint32_t publisher,
                               uint32_t first);
/* Whether the subscriber's current connection lacks a plain message that was sent after it had
 * subscribed. */
bool publications_lacks(const struct publications *publications,
                        uint32_t subscriber,
                        uint32_t message);
/* Whether the current connection of any subscriber has got the message. */
bool publications_is_held(const struct publications *publications, uint32_t message);
/* Checks a read of `log` that began at `began_us` and found these numbers, joined by ','. Returns
 * whether the subscribers' current connections have received all of those messages that they must
 * get. */
bool publications_log_read(struct publications *publications,
                           uint32_t log,
                           uint64_t began_us,
                           struct bytes found);

#endif
