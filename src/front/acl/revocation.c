#include "front/acl/revocation.h"

static void on_read(struct node_request *request, struct bytes reply)
{
    (void)reply;
    struct revocation_read *read = request->owner;
    read->is_running = false;
    if (request->error == ERROR_NONE) {
        read->group = 0;
    }
}

/* Returns the next Raft shard that has got no read, or 0. Shards are sorted by group. */
static group_id take_group(struct revocation *revocation, const struct cluster_map *map)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->group > revocation->last_group && !cluster_shard_is_leaderless(map, shard)) {
            revocation->last_group = shard->group;
            return shard->group;
        }
    }
    return 0;
}

static void start_read(struct revocation_read *read, struct node *node)
{
    read->request =
        (struct node_request){.request = {.op = OP_NOTHING,
                                          .level = LEVEL_LINEARIZABLE,
                                          .b = (int64_t)node_map(node->ctx)->users_changed},
                              .only_group = read->group,
                              .done = on_read,
                              .owner = read};
    read->is_running = true;
    router_submit(node->router, &read->request);
}

group_id revocation_advance(struct revocation *revocation, struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    group_id waiting = 0;
    for (size_t i = 0; i < REVOCATION_READS_MAX; i++) {
        struct revocation_read *read = &revocation->reads[i];
        if (!read->is_running &&
            (read->group == 0 || cluster_map_shard(map, read->group) == NULL)) {
            read->group = take_group(revocation, map);
        }
        waiting = waiting != 0 ? waiting : read->group;
        if (!read->is_running && read->group != 0) {
            start_read(read, node);
        }
    }
    return waiting;
}

void revocation_cancel(struct revocation *revocation, struct node *node)
{
    for (size_t i = 0; i < REVOCATION_READS_MAX; i++) {
        if (revocation->reads[i].is_running) {
            router_cancel(node->router, &revocation->reads[i].request);
        }
    }
}
