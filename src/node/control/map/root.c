#include "node/control/map/root.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/map/events.h"
#include "node/control/map/map_exchange.h"
#include "node/control/map/private.h"
#include "node/links/upgrade.h"
#include "node/raft/groups.h"
#include "node/raft/replica.h"
#include "node/router/requests.h"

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
    if (node->metadata->root == NULL) {
        node->metadata->root = heap_alloc(sizeof *node->metadata->root);
    }
    struct root *root = node->metadata->root;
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
    const int err = view_store(&node->view, node->files);
    if (err != Q_OK) {
        node_fail(node, err, "storing the cluster map in the file " VIEW_PATH " failed");
        return;
    }
    node->hooks->map_changed(node);
}

void root_turn(struct node *node)
{
    const struct replica *replica = node_replica(node, CLUSTER_GROUP_ROOT);
    if (replica == NULL || snapshot_is_installing(replica) || replica->fence.is_up) {
        return;
    }
    const struct raft *raft = &replica->raft;
    const struct cluster_map *map = replica->machine.map;
    /* All that earlier leaders committed is applied, and there was no map in it. */
    if (map->version == 0 && raft->role == RAFT_LEADER &&
        raft->applied_index >= raft->term_start_index) {
        propose_first_map(node);
    }
    if (map->version > node->view.map->version) {
        log_event(LOG_INFO, "map_changed", "version=%llu", (unsigned long long)map->version);
        view_take(&node->view, map);
        root_map_is_newer(node);
        if (raft->role == RAFT_LEADER && node->failure == Q_OK) {
            map_tell(node);
        }
    }
}

void metadata_init(struct node *node)
{
    node->metadata = heap_alloc(sizeof *node->metadata);
}

void metadata_deinit(struct node *node)
{
    if (node->metadata->root != NULL) {
        buf_deinit(&node->metadata->root->map);
        heap_free(node->metadata->root);
    }
    events_free(node->metadata->events);
    heap_free(node->metadata);
}
