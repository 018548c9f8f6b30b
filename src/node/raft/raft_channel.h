/* Chooses the channel (node/links/channels.h) of a Raft message. */
#ifndef Q_NODE_RAFT_RAFT_CHANNEL_H
#define Q_NODE_RAFT_RAFT_CHANNEL_H

#include "node/links/channels.h"
#include "node/raft/replica.h"

/* Call it after Raft has emitted the message, so that the follower's window includes it. */
enum channel raft_channel_of(const struct replica *replica, const struct raft_message *message);

#endif
