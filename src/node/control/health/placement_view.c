#include "node/control/health/placement_view.h"

#include "node/context/context.h"

const struct placement *node_placement_view(const struct node *node, keyspace_id keyspace)
{
    return view_placement(&node->view, keyspace);
}
