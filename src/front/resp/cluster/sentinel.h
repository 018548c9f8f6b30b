/* The part of Redis Sentinel's protocol that client libraries use to find a server.
 *
 * Client libraries that accept only one server address still accept a list of sentinels, which lets
 * them fail over. So every listener answers as a sentinel, and names the master of the first shard
 * of keyspace 0 (core/cluster/masters.h). A listener of the mode `sentinel` does nothing else, for
 * libraries that check what they are talking to.
 */
#ifndef Q_FRONT_RESP_CLUSTER_SENTINEL_H
#define Q_FRONT_RESP_CLUSTER_SENTINEL_H

#include "front/commands.h"

struct front;
struct sentinel_view;
struct session;

/* The name that SENTINEL MASTERS lists. Commands that take a name accept any. */
#define SENTINEL_MASTER_NAME "mymaster"

/* Returns the node to announce as the master, or NODE_NONE unless a live one and its address are
 * known. */
node_id sentinel_master(const struct front *front, const struct sentinel_view *view);
/* Publishes the change of master recorded in front->failover to this node's subscribers. */
void sentinel_announce(struct front *front);
/* Returns whether clients are forbidden to publish to the channel. That is so for Sentinel's
 * channel for changes of master, because libraries connect to the address in its messages. */
bool sentinel_reserves(struct bytes channel);
/* Whether a listener of the mode `sentinel` has the command. */
bool sentinel_has_command(const struct command *command);
/* Prints the Sentinel section of INFO. */
void sentinel_print_info(const struct session *session, struct buf *out);

#endif
