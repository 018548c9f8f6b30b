#include "front/acl/revocation.h"

static void on_read(struct node_request *request, struct bytes reply)
{
    (void)reply;
    struct revocation_read *read = request->owner;
    read->is_running = false;
    read->is_used = request->error != ERROR_NONE;
}

/* Gives the read the next Raft group that has got none, if any. Shards are sorted by group. */
static void take_group(struct revocation *revocation,
                       const struct cluster_map *map,
                       struct revocation_read *read)
{
    read->group = CLUSTER_GROUP_ROOT;
    read->is_used = revocation->next_group == CLUSTER_GROUP_ROOT;
    for (size_t i = 0; i < map->shard_count && !read->is_used; i++) {
        read->group = map->shards[i].group;
        read->is_used = read->group >= revocation->next_group &&
                        !cluster_shard_is_leaderless(map, &map->shards[i]);
    }
    if (read->is_used) {
        revocation->next_group = read->group + 1;
    }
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

bool revocation_advance(struct revocation *revocation, struct node *node, group_id *out_waiting)
{
    const struct cluster_map *map = node_map(node->ctx);
    bool is_confirmed = true;
    for (size_t i = 0; i < REVOCATION_READS_MAX; i++) {
        struct revocation_read *read = &revocation->reads[i];
        const bool is_gone =
            read->group != CLUSTER_GROUP_ROOT && cluster_map_shard(map, read->group) == NULL;
        if (!read->is_running && (!read->is_used || is_gone)) {
            take_group(revocation, map, read);
        }
        if (read->is_used && is_confirmed) {
            *out_waiting = read->group;
            is_confirmed = false;
        }
        if (!read->is_running && read->is_used) {
            start_read(read, node);
        }
    }
    return is_confirmed;
}

void revocation_cancel(struct revocation *revocation, struct node *node)
{
    for (size_t i = 0; i < REVOCATION_READS_MAX; i++) {
        if (revocation->reads[i].is_running) {
            router_cancel(node->router, &revocation->reads[i].request);
        }
    }
}
