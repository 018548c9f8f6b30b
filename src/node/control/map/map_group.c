#include "node/control/map/map_group.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/map/events.h"
#include "node/control/map/handover.h"
#include "node/control/map/map_exchange.h"
#include "node/control/map/private.h"
#include "node/control/map/removal.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/upgrade.h"
#include "node/raft/replica.h"
#include "node/router/dispatch/dispatch.h"

struct map_group {
    struct node_request found; /* The request that proposes the first map. */
    struct buf map;            /* Owned: the encoded map, the request's argument. */
    bool is_under_way;
};

static void on_founded(struct node_request *request, struct bytes reply)
{
    struct map_group *root = request->owner;
    (void)reply; /* If the map is still missing, the next turn proposes it again. */
    root->is_under_way = false;
}

static void propose_first_map(struct control *control)
{
    if (control->metadata->root == NULL) {
        control->metadata->root = heap_alloc(sizeof *control->metadata->root);
    }
    struct map_group *root = control->metadata->root;
    if (root->is_under_way) {
        return;
    }
    buf_clear(&root->map);
    map_append(&root->map, control->ctx->view.map, 0);
    const struct bytes argument = buf_bytes(&root->map);
    root->found = (struct node_request){
        .request = {.op = OP_MAP_FOUND,
                    .level = LEVEL_LINEARIZABLE,
                    .args = &argument,
                    .arg_count = 1},
        .done = on_founded,
        .owner = root,
    };
    root->is_under_way = true;
    request_submit(control->router, &root->found, CLUSTER_GROUP_ROOT);
    Q_MARK(ROOT_FOUNDED);
}

void map_group_has_newer_map(struct control *control)
{
    const int version_err = upgrade_follow_map(control->links);
    if (version_err != Q_OK) {
        node_fail(control->ctx, version_err, UPGRADE_WRITE_FAILED);
        return;
    }
    if (removal_follow_map(control)) {
        return;
    }
    const int err = view_store(&control->ctx->view, control->ctx->files);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "storing the cluster map in the file " VIEW_PATH " failed");
        return;
    }
    control->follow_map(control);
}

void map_group_turn(struct control *control)
{
    const struct replica *replica = groups_replica(control->groups, CLUSTER_GROUP_ROOT);
    if (replica == NULL || !replica_is_usable(replica)) {
        return;
    }
    const struct raft *raft = &replica->raft;
    const struct cluster_map *map = replica->machine.map;
    /* All entries of earlier leaders are applied, and none held a map. */
    if (map->version == 0 && raft->role == RAFT_LEADER &&
        raft->applied_index >= raft->term_start_index) {
        propose_first_map(control);
    }
    /* After a disaster recovery, the log begins with the maps of the old cluster. */
    if (map->version > control->ctx->view.map->version &&
        map->cluster_id == control->ctx->view.map->cluster_id) {
        log_event(LOG_INFO, "map_changed", "version=%llu", (unsigned long long)map->version);
        view_take(&control->ctx->view, map);
        map_group_has_newer_map(control);
        if (raft->role == RAFT_LEADER && control->ctx->failure == Q_OK &&
            !control->ctx->is_leaving) {
            map_announce(control);
        }
    }
}

void metadata_init(struct control *control)
{
    control->metadata = heap_alloc(sizeof *control->metadata);
}

void metadata_deinit(struct control *control)
{
    if (control->metadata->root != NULL) {
        buf_deinit(&control->metadata->root->map);
        heap_free(control->metadata->root);
    }
    handover_stop(control);
    router_change_map_cancel(control->router, &control->metadata->awaited.change);
    heap_free(control->metadata->last_map);
    events_free(control->metadata->events);
    heap_free(control->metadata);
}
