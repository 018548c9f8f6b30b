/* Records in the cluster map that a keyspace has served a cross-slot atomic operation, so that
 * `quorate reshard` can warn. No request waits for it: after a failure the next such operation
 * causes another try. */
#include "node/context/context.h"
#include "node/router/map/private.h"
#include "node/router/request/keyspaces.h"
#include "node/router/request/router_state.h"

static void ignore_result(struct map_change *change)
{
    (void)change;
}

void cross_slot_turn(struct router *router)
{
    struct map_change *change = &router->map_changes->cross_slot;
    const keyspace_id id =
        change->router == NULL ? keyspace_take_cross_slot(router) : KEYSPACE_NONE;
    const struct cluster_keyspace *keyspace =
        id != KEYSPACE_NONE ? node_keyspace(router->ctx, id) : NULL;
    if (keyspace == NULL || keyspace->has_cross_slot || !router->ctx->has_real_map) {
        return;
    }
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_USE,
                                            .keyspace = {.id = id, .has_cross_slot = true}};
    *change = (struct map_change){.done = ignore_result};
    router_change_map(router, change, &command, 0);
}
