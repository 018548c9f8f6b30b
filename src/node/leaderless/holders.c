/* Finds in the cluster map which nodes hold a leaderless shard, and whether the local replica may
 * serve requests. */
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"

static void add_holder(const struct cluster_shard *shard, node_id id, struct holders *holders)
{
    if (holders_place(holders, id) < holders->count || holders->count == REPLICAS_MAX) {
        return;
    }
    const bool is_changing = !cluster_members_same(&shard->replicas, &shard->target);
    holders->members[holders->count++] = (struct holder){
        .node = id,
        .origin = id, /* A node id identifies one data directory and is never reused. */
        .is_now = cluster_members_have(&shard->replicas, id),
        .is_next = is_changing && cluster_members_have(&shard->target, id),
        .is_guest = cluster_shard_has_guest(shard, id),
    };
}

/* The holders as the map names them, this node first. */
static struct holders holders_in_map(const struct node_context *ctx, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    struct holders holders = {.map_version = ctx->view.map->version};
    if (shard == NULL) {
        return holders;
    }
    const struct cluster_members *sets[] = {&shard->replicas, &shard->target, &shard->abandoned};
    for (size_t i = 0; i < 3; i++) {
        if (cluster_members_have(sets[i], ctx->self)) {
            add_holder(shard, ctx->self, &holders);
        }
    }
    for (size_t i = 0; i < 3; i++) {
        for (size_t k = 0; k < sets[i]->count; k++) {
            add_holder(shard, sets[i]->nodes[k], &holders);
        }
    }
    return holders;
}

struct holders leaderless_holders(const struct leaderless_shards *shards, group_id group)
{
    struct leaderless_replica *replica = groups_leaderless(shards->groups, group);
    if (replica != NULL && replica->holders.map_version != shards->ctx->view.map->version) {
        replica->holders = holders_in_map(shards->ctx, group);
    }
    struct holders uncached;
    if (replica == NULL) {
        uncached = holders_in_map(shards->ctx, group);
    }
    /* Each step of a round calls this, so only the members in use are copied. */
    const struct holders *in_map = replica != NULL ? &replica->holders : &uncached;
    struct holders holders;
    holders.map_version = in_map->map_version;
    holders.stable = shards->stable.time;
    holders.count = in_map->count;
    for (size_t i = 0; i < in_map->count; i++) {
        holders.members[i] = in_map->members[i];
        holders.members[i].is_live = peer_is_live(shards->links, in_map->members[i].node);
    }
    return holders;
}

bool leaderless_shards_may_run(const struct leaderless_shards *shards)
{
    return shards->ctx->booted && !shards->ctx->is_leaving && groups_are_active(shards->groups);
}

bool leaderless_replica_is_member(const struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, replica->group);
    return shard != NULL && cluster_members_have(&shard->replicas, ctx->self);
}

bool leaderless_replica_may_serve(const struct leaderless_replica *replica)
{
    return leaderless_shards_may_run(replica->shards) && leaderless_has_state(replica) &&
           leaderless_replica_is_member(replica);
}

bool leaderless_replica_coordinates(const struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    return leaderless_replica_may_serve(replica) &&
           !cluster_shard_has_guest(cluster_map_shard(ctx->view.map, replica->group), ctx->self);
}
