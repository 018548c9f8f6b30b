/* The fake node's map, groups and runs of slots: part of fake_node.h, which includes it. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_GROUPS_H
#define Q_TESTS_UNIT_FRONT_FAKE_GROUPS_H

#include "harness/fake_claims.h"
#include "harness/fake_constants.h"
#include "harness/fake_peers.h"
#include "harness/fake_probe.h"
#include "node/control/health/readiness.h"
#include "node/control/map/events.h"
#include "node/control/membership/join/joining.h"
#include "node/control/rebalance/resharding.h"
#include "unit/front/fake_health.h"
#include "unit/front/fake_masters.h"
#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */
#include "unit/front/fake_replica_view.h"
#include "unit/front/fake_upgrade.h"

size_t node_shard_view_count(const struct node_context *ctx, keyspace_id keyspace)
{
    const struct fake_node *node = fake_of(ctx);
    const struct cluster_keyspace *found = node_keyspace(node->parts.ctx, keyspace);
    const bool has_views =
        node->view_keyspace == KEYSPACE_NONE || (found != NULL && found->id == node->view_keyspace);
    return has_views ? node->view_count : 0;
}

void node_shard_view_at(const struct control *control,
                        keyspace_id keyspace,
                        size_t place,
                        struct node_shard_view *out_view)
{
    const struct fake_node *node = fake_of(control);
    REQUIRE(place < node_shard_view_count(node->parts.ctx, keyspace));
    *out_view = node->views[place];
}

bool node_shard_view_of(const struct control *control,
                        keyspace_id keyspace,
                        uint16_t slot,
                        struct node_shard_view *out_view)
{
    const struct fake_node *node = fake_of(control);
    for (size_t i = 0; i < node_shard_view_count(node->parts.ctx, keyspace); i++) {
        if (slot >= node->views[i].first_slot && slot <= node->views[i].last_slot) {
            *out_view = node->views[i];
            return true;
        }
    }
    return false;
}

bool node_shard_view_has(const struct node_shard_view *view, node_id id)
{
    for (size_t i = 0; i < view->replica_count; i++) {
        if (view->replicas[i] == id) {
            return true;
        }
    }
    return false;
}

const struct cluster_map *node_map(const struct node_context *ctx)
{
    const struct fake_node *node = fake_of(ctx);
    return node->map;
}

const char *node_address(const struct links *links, node_id id)
{
    const struct fake_node *node = fake_of(links);
    const struct cluster_node *found = cluster_map_node(node->map, id);
    return found != NULL ? found->peer.text : NULL;
}

node_id node_group_leader(const struct control *control, group_id group)
{
    const struct fake_node *node = fake_of(control);
    return group < 16 ? node->leaders[group] : NODE_NONE;
}

bool node_is_alive(const struct control *control, node_id id)
{
    const struct fake_node *node = fake_of(control);
    return id > 0 && id <= node->status.peer_count && node->status.peers[id - 1].heard;
}

uint64_t links_silent_ms(const struct links *links, node_id id)
{
    const struct fake_node *node = fake_of(links);
    return id == node_self(node->parts.ctx) || node_is_alive(node->parts.control, id) ? 0
                                                                                      : UINT64_MAX;
}

bool node_is_up(const struct control *control, node_id id)
{
    const struct fake_node *node = fake_of(control);
    return node_is_alive(node->parts.control, id);
}

bool node_may_answer(const struct control *control, node_id id)
{
    const struct fake_node *node = fake_of(control);
    return node_is_alive(node->parts.control, id) ||
           (id <= node->status.peer_count && id > 0 && node->status.peers[id - 1].connected);
}

/* The fake's peers always have its map. */
node_id node_ask_outdated(struct control *control, uint64_t version, uint64_t *asked_at_ms)
{
    (void)control;
    *asked_at_ms = version;
    return NODE_NONE;
}

bool node_sees_majority(const struct control *control)
{
    const struct fake_node *node = fake_of(control);
    const struct cluster_members *voters = &node_map(node->parts.ctx)->root.replicas;
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++) {
        count += node_may_answer(node->parts.control, voters->nodes[i]);
    }
    return 2 * count > voters->count;
}

bool node_is_ready(struct control *control, bool is_local, char out_reason[READINESS_TEXT_SIZE])
{
    struct fake_node *node = fake_of(control);
    (void)is_local;
    const char *reason = node->not_ready != NULL ? node->not_ready : "";
    memcpy(out_reason, reason, strlen(reason) + 1);
    return node->not_ready == NULL;
}

void node_ask_silent(struct control *control)
{
    struct fake_node *node = fake_of(control);
    node->asked_silent++;
}

size_t node_group_count(const struct groups *groups)
{
    const struct fake_node *node = fake_of(groups);
    return node->group_count;
}

void node_group_status(const struct groups *groups,
                       size_t place,
                       struct node_group_status *out_status)
{
    const struct fake_node *node = fake_of(groups);
    REQUIRE(place < node->group_count);
    *out_status = node->groups[place];
}

bool node_group_lag(const struct control *control, size_t place, node_id member, uint64_t *out_lag)
{
    const struct fake_node *node = fake_of(control);
    REQUIRE(place < node->group_count && member <= NODES_MAX);
    *out_lag = node->lags[place][member];
    return node->groups[place].role == RAFT_LEADER;
}

/* A second for each entry. */
uint64_t node_group_lag_ms(const struct control *control, size_t place, node_id member)
{
    const struct fake_node *node = fake_of(control);
    REQUIRE(place < node->group_count && member <= NODES_MAX);
    return 1000 * node->lags[place][member];
}

bool node_shard_requests(const struct control *control,
                         size_t place,
                         group_id *out_shard,
                         uint64_t *out_count)
{
    const struct fake_node *node = fake_of(control);
    if (place >= node->group_count) {
        return false;
    }
    *out_shard = node->groups[place].group;
    *out_count = 10 * (uint64_t)place;
    return true;
}

const struct resharding_stats *node_resharding_stats(const struct control *control)
{
    static const struct resharding_stats none = {0};
    (void)control;
    return &none;
}

size_t node_event_count(const struct control *control)
{
    (void)control;
    return 1;
}

const struct node_event *node_event_at(const struct control *control, size_t place)
{
    static const struct node_event event = {
        .wall_ms = 1700000000000, .version = 7, .text = "node 4 (n4:1) is joining"};
    (void)control;
    REQUIRE(place == 0);
    return &event;
}

uint64_t node_reshard_ms(const struct control *control, keyspace_id id)
{
    const struct fake_node *node = fake_of(control);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(node->map, id);
    return keyspace != NULL && keyspace->next_count > 0 ? 10000 : 0;
}

void node_move_status(const struct control *control, struct node_move_status *out_status)
{
    (void)control;
    *out_status = (struct node_move_status){0};
}

struct node_moves node_moves(const struct control *control)
{
    (void)control;
    return (struct node_moves){0};
}

uint32_t resharding_pause_ms(size_t place)
{
    return (uint32_t)place + 1;
}

#endif
