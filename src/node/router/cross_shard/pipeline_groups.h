/* Decides which requests of a pipeline commit together, as one transaction across shards
 * (grouping.h).
 *
 * In a lane that spans shards, each change of the shard costs a commit, and so does each change
 * between reads and writes. A group takes three commits, however long it is.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_PIPELINE_GROUPS_H
#define Q_NODE_ROUTER_CROSS_SHARD_PIPELINE_GROUPS_H

#include "node/router/request/requests.h"

/* Whether the request's client may see the version of its write. */
bool request_shows_version(const struct node_request *request);
/* Whether the request's own properties allow it into a group of that kind. */
bool request_may_be_member(const struct node_context *ctx,
                           const struct node_request *request,
                           enum pipeline_group kind);
/* Returns the kind of group that the head of a lane should lead. It may mark the request before
 * which that group ends. */
enum pipeline_group pipeline_group_plan(const struct node_context *ctx,
                                        const struct node_request *head);
/* Whether the group of `member` should also take `next`, its successor. */
bool pipeline_group_takes(const struct node_context *ctx,
                          const struct node_request *member,
                          const struct node_request *next);

#endif
