/* A fake node that prefers no leader, and takes all nodes for up. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_MASTERS_H
#define Q_TESTS_UNIT_FRONT_FAKE_MASTERS_H

#include "node/control/health/routing_hints.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/sentinel_master.h"

static struct sentinel_view fake_sentinel_view; /* No master, unless a test sets one. */

struct cluster_members node_preferred_leaders(const struct node_context *ctx, group_id group)
{
    (void)ctx;
    (void)group;
    return (struct cluster_members){0};
}

void node_shows_masters(struct control *control, const char *listener, keyspace_id keyspace)
{
    (void)control;
    (void)listener;
    (void)keyspace;
}

void node_shows_sentinel_master(struct control *control)
{
    (void)control;
}

struct sentinel_view node_sentinel_view(const struct control *control)
{
    (void)control;
    return fake_sentinel_view;
}

bool node_takes_clients(const struct control *control, node_id id)
{
    (void)control;
    return id != NODE_NONE;
}

#endif
