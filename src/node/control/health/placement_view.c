#include "node/control/health/placement_view.h"

#include "node/context/context.h"

const struct placement *node_placement_view(const struct node_context *ctx, keyspace_id keyspace)
{
    return view_placement(&ctx->view, keyspace);
}
