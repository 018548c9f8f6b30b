/* A fake node with nothing to look into, for fake_node.h and the session's fuzz target. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_REPLICA_VIEW_H
#define Q_TESTS_UNIT_FRONT_FAKE_REPLICA_VIEW_H

#include "node/control/health/placement_view.h"
#include "node/leaderless/copy_status.h"
#include "node/raft/replica_view.h"
#include "node/router/watching.h"

enum shard_contact node_shard_contact(const struct node *node, group_id group)
{
    (void)node;
    (void)group;
    return SHARD_IN_CONTACT;
}

bool node_replica_view(const struct node *node, group_id group, struct replica_view *out_view)
{
    (void)node;
    (void)group;
    (void)out_view;
    return false;
}

const struct placement *node_placement_view(const struct node *node, keyspace_id keyspace)
{
    (void)node;
    (void)keyspace;
    return NULL;
}

size_t node_copy_count(const struct node *node)
{
    (void)node;
    return 1;
}

uint64_t node_copy_applied(const struct node *node, size_t place, group_id *out_group)
{
    (void)node;
    *out_group = (group_id)(place + 2);
    return 9;
}

#endif
