#include "node/router/request/restore_guard.h"

#include "node/router/request/keyspaces.h"

/* A map without a mark is remembered, and not searched again. */
static bool map_has_mark(struct router *router)
{
    const struct cluster_map *map = router->ctx->view.map;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct bytes name = cluster_name_bytes(&map->keyspaces[i].name);
        if (restore_mark_parse(name, NULL) != RESTORE_MARK_NONE) {
            return true;
        }
    }
    router->unmarked_version = map->version;
    return false;
}

bool restore_guard_closes(struct router *router,
                          keyspace_id id,
                          char out_text[RESTORE_MARK_TEXT_SIZE])
{
    return map_has_mark(router) &&
           restore_mark_explain(router->ctx->view.map, node_keyspace(router->ctx, id), out_text);
}

bool restore_guard_refuses(struct router *router, struct node_request *request)
{
    char text[RESTORE_MARK_TEXT_SIZE];
    /* Change feeds decide for themselves, because Pub/Sub and client tracking must go on. */
    if (!request->is_guarded || request->request.op == OP_CHANGES ||
        !restore_guard_closes(router, request->request.keyspace, text)) {
        return false;
    }
    if (request->state == REQUEST_SUBMITTED) {
        request_refuse(router, request, ERROR_LOADING, text);
    } else {
        request_refuse_unsubmitted(request, ERROR_LOADING, text);
    }
    return true;
}

/* Only keyspace 0 exists before its mark: a map that has any other keyspace of a restore has the
 * mark too. */
bool restore_guard_outdates(const struct router *router, group_id group, uint64_t map_version)
{
    const struct cluster_map *map = router->ctx->view.map;
    const struct cluster_keyspace *first = cluster_map_keyspace_by_number(map, 0);
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    return first != NULL && map_version < first->changed && shard != NULL &&
           shard->keyspace == first->id && restore_mark_find(map, first) != NULL;
}
