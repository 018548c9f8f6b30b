#include "node/context/old_data/old_map.h"

#include "core/cluster/change/change.h"
#include "core/cluster/version.h"
#include "node/context/context.h"

bool old_map_admits(const struct request *request)
{
    if (request->op != OP_MAP_CHANGE) {
        return request->op == OP_MAP_FOUND;
    }
    struct cluster_command command;
    return request->arg_count == 1 && cluster_command_read(request->args[0], &command) == Q_OK &&
           command.kind == CLUSTER_COMMAND_FINALIZE &&
           command.cluster_version == CLUSTER_VERSION_MIN;
}

bool old_map_has_no_age(const struct node_context *ctx)
{
    const struct cluster_genesis *genesis = &ctx->identity.map;
    return ctx->view.map->cluster_version < CLUSTER_VERSION_3 ||
           (genesis->version > 0 && cluster_genesis_version(genesis) < CLUSTER_VERSION_3);
}
