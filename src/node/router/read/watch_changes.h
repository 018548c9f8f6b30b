/* Serves a shard's changes to clients that watch keys, and tells whether this node would hear of
 * them. */
#ifndef Q_NODE_ROUTER_READ_WATCH_CHANGES_H
#define Q_NODE_ROUTER_READ_WATCH_CHANGES_H

#include "base/ids.h"
#include "node/parts.h"
#include "node/router/request/node_request.h"

enum shard_contact {
    SHARD_IN_CONTACT, /* The local state suffices to report that nothing has changed. */
    SHARD_UNCERTAIN,  /* No replica here follows a leader: only a linearizable read can tell. */
    SHARD_CUT_OFF     /* Leaderless: too few replicas are reachable for the default level. */
};

enum shard_contact node_shard_contact(const struct router *router, group_id group);

struct changes;
struct replica;

/* Answers OP_CHANGES at once. For a leaderless shard, adds the reported writes to the request's
 * causal token. */
void changes_answer(struct router *router,
                    const struct changes *changes,
                    struct node_request *request,
                    const struct request *asked);
/* Answers an unlisted OP_CHANGES as soon as there are changes. */
void changes_read(struct router *router,
                  struct replica *replica,
                  struct node_request *request,
                  const struct request *asked);
/* Whether the request polls for changes that this replica would not receive, so that the leader
 * must answer. */
bool changes_need_leader(const struct replica *replica, const struct node_request *request);
/* Ends a poll for changes that has timed out. The reply has entry index 0. */
void changes_answer_nothing(struct router *router, struct node_request *request);

#endif
