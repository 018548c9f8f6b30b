#include "compat/common/node/guests.h"

#include "compat/common/node/manual_placement.h"
#include "compat/common/node/private.h"
#include "node/context/context.h"
#include "node/control/health/local_status.h"
#include "node/control/state.h"

#define AGAIN_MS 200

/* How much a node is preferred as a guest. */
enum fitness { UNFIT, CONNECTED, ALIVE, HAS_COPY };

static size_t copies_wanted(const struct node_context *ctx)
{
    return node_has_version(ctx, CLUSTER_VERSION_8) ? ctx->options.partition_size : 0;
}

static enum fitness fitness_of(const struct control *control,
                               const struct cluster_shard *shard,
                               node_id id)
{
    const struct cluster_node *node = cluster_map_node(control->ctx->view.map, id);
    if (node == NULL || node->state != CLUSTER_NODE_NORMAL || cluster_node_is_lost(node)) {
        return UNFIT;
    }
    if (shard != NULL && cluster_members_have(&shard->target, id)) {
        return HAS_COPY;
    }
    return node_is_alive(control, id) ? ALIVE : node_may_answer(control, id) ? CONNECTED : UNFIT;
}

/* Adds those of `other` that have this fitness, until the shard has its copies. */
static void invite(const struct control *control,
                   const struct cluster_members *other,
                   const struct cluster_shard *shard,
                   enum fitness fitness,
                   struct cluster_command *command)
{
    struct cluster_members *target = &command->members;
    for (size_t k = 0; k < other->count && target->count < copies_wanted(control->ctx); k++) {
        const node_id id = other->nodes[k];
        if (!cluster_members_have(target, id) && fitness_of(control, shard, id) == fitness) {
            target->nodes[target->count++] = id;
            command->marked.nodes[command->marked.count++] = id;
        }
    }
}

void guests_choose(const struct control *control,
                   const struct cluster_members *partitions,
                   size_t count,
                   size_t index,
                   const struct cluster_shard *shard,
                   struct cluster_command *command)
{
    command->members = partitions[index];
    command->has_marked = copies_wanted(control->ctx) > 0;
    for (enum fitness fitness = HAS_COPY; fitness > UNFIT; fitness--) {
        for (size_t i = 1; i < count; i++) {
            invite(control, &partitions[(index + i) % count], shard, fitness, command);
        }
    }
}

/* Returns a shard at rest that lacks copies, and that this node is a member of; or NULL. */
static const struct cluster_shard *find_short_shard(const struct node_context *ctx)
{
    const struct cluster_map *map = ctx->view.map;
    const size_t wanted = copies_wanted(ctx);
    for (size_t i = 0; i < map->shard_count && wanted > 0; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->target.count >= wanted || !cluster_members_have(&shard->target, ctx->self) ||
            cluster_shard_is_moving(shard)) {
            continue;
        }
        const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
        if (keyspace->replication == CLUSTER_RF_GIVEN && keyspace->shard_count > 1 &&
            keyspace->next_count == 0 && keyspace->succeeds == KEYSPACE_NONE) {
            return shard;
        }
    }
    return NULL;
}

static void on_answered(struct map_change *change)
{
    struct control *control = change->owner;
    control->policy->guests_at_ms = control->ctx->now_ms + AGAIN_MS;
}

void guests_turn(struct control *control)
{
    const struct node_context *ctx = control->ctx;
    struct policy_state *policy = control->policy;
    const struct cluster_shard *shard =
        ctx->now_ms >= policy->guests_at_ms ? find_short_shard(ctx) : NULL;
    if (shard == NULL) {
        return;
    }
    policy->guests_at_ms = ctx->now_ms + AGAIN_MS;
    const struct cluster_name *name = &cluster_map_keyspace(ctx->view.map, shard->keyspace)->name;
    struct cluster_members partitions[MANUAL_PLACEMENT_SHARDS_MAX];
    const uint16_t count = node_placements_of(ctx, cluster_name_bytes(name), partitions);
    if (shard->index >= count) {
        return;
    }
    struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                      .made_for = shard->changed,
                                      .group = shard->group,
                                      .epoch = shard->epoch};
    guests_choose(control, partitions, count, shard->index, shard, &command);
    if (command.members.count > shard->target.count) {
        policy->guests_at_ms = UINT64_MAX;
        policy->guests_change = (struct map_change){.done = on_answered, .owner = control};
        router_change_map(control->router, &policy->guests_change, &command, 0);
    }
}

uint64_t guests_deadline(const struct control *control)
{
    return find_short_shard(control->ctx) != NULL ? control->policy->guests_at_ms : UINT64_MAX;
}
