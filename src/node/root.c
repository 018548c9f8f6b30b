#include "node/root.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "base/plant.h"
#include "db/map_buf.h"
#include "node/events.h"
#include "node/map_rebuild.h"
#include "node/node_private.h"
#include "node/upgrade.h"

struct root {
    struct node_request found; /* Carries the first map. */
    struct buf map;            /* Owned: encoded, its argument. */
    bool is_under_way;
};

static void founded(struct node_request *request, struct bytes reply)
{
    struct root *root = request->owner;
    (void)reply; /* Whatever it says: the map is there, or it is tried again. */
    root->is_under_way = false;
}

static void propose_first_map(struct node *node)
{
    if (node->root == NULL) {
        node->root = heap_alloc(sizeof *node->root);
    }
    struct root *root = node->root;
    if (root->is_under_way) {
        return;
    }
    buf_clear(&root->map);
    map_append(&root->map, node->view.map, 0);
    const struct bytes argument = buf_bytes(&root->map);
    root->found = (struct node_request){
        .request = {.op = OP_MAP_FOUND,
                    .level = LEVEL_LINEARIZABLE,
                    .args = &argument,
                    .arg_count = 1},
        .done = founded,
        .owner = root,
    };
    root->is_under_way = true;
    request_submit(node, &root->found, CLUSTER_GROUP_ROOT);
    Q_MARK(ROOT_FOUNDED);
}

void root_map_is_newer(struct node *node)
{
    const int version_err = upgrade_follow_map(node);
    if (version_err != Q_OK) {
        node_fail(node, version_err, UPGRADE_WRITE_FAILED);
        return;
    }
    const int err = Q_PLANT(MAPLOST) ? Q_OK : view_store(&node->view, node->files);
    if (err != Q_OK) {
        node_fail(node, err, "storing the cluster map in the file " VIEW_PATH " failed");
        return;
    }
    char error[512];
    const int look_err = joining_look(node, error, sizeof error);
    if (look_err != Q_OK) {
        node_fail(node, look_err, "%s", error);
        return;
    }
    groups_follow_map(node);
    placing_follow_map(node);
    resharding_follow_map(node);
    events_follow_map(node);
}

void root_turn(struct node *node)
{
    const struct replica *replica = node_replica(node, CLUSTER_GROUP_ROOT);
    if (replica == NULL || snapshot_is_installing(replica) || replica->fence.is_up ||
        map_rebuild_holds_raft(node)) {
        return;
    }
    const struct raft *raft = &replica->raft;
    const struct cluster_map *map = replica->machine.map;
    /* All that earlier leaders committed is applied, and there was no map in it. */
    if (map->version == 0 && raft->role == RAFT_LEADER &&
        raft->applied_index >= raft->term_start_index) {
        propose_first_map(node);
    }
    const bool goes_back = Q_PLANT(MAPBACK) && map->version > 0;
    if (map->version > node->view.map->version ||
        (goes_back && map->version < node->view.map->version)) {
        log_event(LOG_INFO, "map_changed", "version=%llu", (unsigned long long)map->version);
        view_take(&node->view, map);
        root_map_is_newer(node);
        if (raft->role == RAFT_LEADER && node->failure == Q_OK) {
            map_tell(node);
        }
    }
}

void root_stop(struct node *node)
{
    if (node->root != NULL) {
        buf_deinit(&node->root->map);
        heap_free(node->root);
    }
}
