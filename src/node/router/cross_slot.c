/* Records in the cluster map that a keyspace has served a cross-slot atomic operation, so that
 * `quorate reshard` can warn. No request waits for it: after a failure the next such operation
 * causes another try. */
#include "node/context/context.h"
#include "node/router/keyspaces.h"
#include "node/router/private.h"

static void ignore_result(struct map_change *change)
{
    (void)change;
}

void cross_slot_turn(struct node *node)
{
    struct map_change *change = &node->requests->cross_slot_change;
    const keyspace_id id = change->node == NULL ? keyspace_take_cross_slot(node) : KEYSPACE_NONE;
    const struct cluster_keyspace *keyspace = id != KEYSPACE_NONE ? node_keyspace(node, id) : NULL;
    if (keyspace == NULL || keyspace->has_cross_slot ||
        !node_has_version(node, CLUSTER_VERSION_2)) {
        return;
    }
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_USE,
                                            .keyspace = {.id = id, .has_cross_slot = true}};
    *change = (struct map_change){.done = ignore_result};
    node_change_map(node, change, &command, 0);
}
