/* Detects a pub/sub message that arrives after a later message from the same connection.
 *
 * A connection's messages reach a node on several paths: by broadcast, and through the log of each
 * shard. The table stores the last delivered sequence number of each recent connection. For
 * connections that were evicted from the table, it keeps only the highest such number of each
 * sending process. So a very late message may be wrongly reported as overtaken, but an overtaken
 * one is never missed.
 */
#ifndef Q_FRONT_PUBSUB_SEND_ORDER_H
#define Q_FRONT_PUBSUB_SEND_ORDER_H

#include "base/list.h"
#include "base/os/hash_table.h"
#include "db/request.h"

#define SEND_ORDER_CONNECTIONS_MAX 16384

/* Owns the entries of its lists. */
struct send_order {
    struct hash_table by_connection;
    struct hash_table by_process;
    struct list connections; /* The least recently used first. */
    struct list processes;
};

void send_order_init(struct send_order *order);
void send_order_deinit(struct send_order *order);
/* False for a message without a sender, whose sequence number is 0. */
bool send_order_is_overtaken(const struct send_order *order, const struct message_sender *sender);
/* Records the delivery of a message that was not overtaken. */
void send_order_note(struct send_order *order, const struct message_sender *sender);

#endif
