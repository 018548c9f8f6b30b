/* Plans which nodes go in which shard after a change in the dialect `sharded`, given which nodes
 * are alive. These are the `plan` callbacks of compat/common/node/manual_placement.h.
 *
 * A shard cannot lose a member or be resharded while a replica is silent, nor gain one while most
 * are silent. So the two requests that restore fault tolerance, reshard and add-member, first evict
 * the silent replicas that block them. That is a step of its own, after which the request is
 * planned again. The writes that only that node has are missing until it returns. So a replica that
 * blocks nothing stays, and so does a shard's last complete replica
 * (core/cluster/planner/last_replica.h).
 */
#include "base/err.h"
#include "compat/common/front/view.h"
#include "compat/common/node/eviction_check.h"
#include "compat/common/node/reservation.h"
#include "compat/sharded/front/sharded.h"
#include "node/control/health/local_status.h"

#include <stdio.h>

/* A shard without a second node has no fault tolerance. */
#define SHARD_NODES_MIN 2
/* Time allowed for connecting to a newly added address, where a node may be starting. */
#define DIAL_MS 500

#define IS_BUSY "A reshard is under way; try again later"

static int set_message(struct manual_placement *seating, int result, const char *text)
{
    (void)snprintf(seating->text, sizeof seating->text, "%s", text);
    return result;
}

static bool is_silent(const struct links *links, const struct manual_placement *seating, node_id id)
{
    return links_silent_ms(links, id) >= seating->silence_ms;
}

static size_t count_live(const struct links *links,
                         const struct manual_placement *seating,
                         const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += !is_silent(links, seating, members->nodes[i]);
    }
    return count;
}

static void leave_out(struct cluster_members *members, node_id id)
{
    struct cluster_members others = {0};
    for (size_t i = 0; i < members->count; i++) {
        if (members->nodes[i] != id) {
            others.nodes[others.count++] = members->nodes[i];
        }
    }
    *members = others;
}

/* The shard that the node is in; NULL when it has none. */
static struct cluster_members *shard_of(struct manual_placement *seating, node_id id)
{
    for (size_t i = 0; i < seating->shard_count; i++) {
        if (cluster_members_have(&seating->shards[i], id)) {
            return &seating->shards[i];
        }
    }
    return NULL;
}

static const struct cluster_keyspace *keyspace_of(const struct node_context *ctx)
{
    return node_keyspace_by_name(ctx, bytes_of_text(SHARDED_KEYSPACE));
}

/* Returns whether a live node that lost its disk is about to replace its predecessor in a shard. */
static bool is_any_seat_changing_hands(const struct node *node, struct manual_placement *seating)
{
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (member->replaces != NODE_NONE && view_has(member) &&
            !is_silent(node->links, seating, member->id) &&
            shard_of(seating, member->replaces) != NULL) {
            return true;
        }
    }
    return false;
}

/* Fills in each shard's current target members. */
static int read_seats(const struct node *node, struct manual_placement *seating)
{
    const struct cluster_keyspace *keyspace = keyspace_of(node->ctx);
    const struct cluster_map *map = node_map(node->ctx);
    seating->evicted_count = 0;
    if (keyspace == NULL) {
        return set_message(seating, Q_EAGAIN, SHARDED_NOT_READY);
    }
    seating->shard_count = keyspace->shard_count;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace->id && shard->index < MANUAL_PLACEMENT_SHARDS_MAX) {
            seating->shards[shard->index] = shard->target;
        }
    }
    return is_any_seat_changing_hands(node, seating)
               ? set_message(seating, Q_EAGAIN, "A node is being replaced; try again later")
               : Q_OK;
}

/* --- Eviction --------------------------------------------------------------------------------- */

static const struct cluster_shard *shard_at(const struct node_context *ctx, uint16_t index)
{
    const struct cluster_map *map = node_map(ctx);
    const keyspace_id keyspace = keyspace_of(ctx)->id;
    size_t at = 0;
    while (map->shards[at].keyspace != keyspace || map->shards[at].index != index) {
        at++;
    }
    return &map->shards[at];
}

/* Returns Q_OK if no replica of the shard is silent, or a complete replica answers. */
static int check_survivor(const struct node *node, struct manual_placement *seating, uint16_t index)
{
    const struct cluster_members *seats = &seating->shards[index];
    if (count_live(node->links, seating, seats) == seats->count) {
        return Q_OK;
    }
    const int result =
        eviction_check(node->control, shard_at(node->ctx, index), seating->silence_ms);
    if (result != Q_OK) {
        (void)snprintf(seating->text, sizeof seating->text,
                       "No replica of shard %d answers, so its keys cannot be moved", index + 1);
    }
    return result;
}

/* Returns a silent member without a shard whose last writes this shard still waits for, as after a
 * cancelled move to it; or NODE_NONE. No other node can finish leaving the shard meanwhile. */
static node_id find_silent_abandoned(const struct node *node,
                                     struct manual_placement *seating,
                                     uint16_t index)
{
    const struct cluster_members *abandoned = &shard_at(node->ctx, index)->abandoned;
    for (size_t i = 0; i < abandoned->count; i++) {
        const node_id id = abandoned->nodes[i];
        bool is_evicted = false;
        for (size_t k = 0; k < seating->evicted_count; k++) {
            is_evicted = is_evicted || seating->evicted[k] == id;
        }
        if (!is_evicted && is_silent(node->links, seating, id) && shard_of(seating, id) == NULL &&
            view_has(cluster_map_node(node_map(node->ctx), id))) {
            return id;
        }
    }
    return NODE_NONE;
}

static void evict_silent(const struct node *node, struct manual_placement *seating, uint16_t index)
{
    const struct cluster_members before = seating->shards[index];
    for (size_t i = 0; i < before.count; i++) {
        if (is_silent(node->links, seating, before.nodes[i])) {
            leave_out(&seating->shards[index], before.nodes[i]);
            seating->evicted[seating->evicted_count++] = before.nodes[i];
        }
    }
    node_id id = find_silent_abandoned(node, seating, index);
    while (id != NODE_NONE) {
        seating->evicted[seating->evicted_count++] = id;
        id = find_silent_abandoned(node, seating, index);
    }
}

/* Whether the shard can fill new members while it keeps its silent ones. A move that only adds
 * members needs half of the replicas; one that also drops some waits for all. */
static bool can_grow(const struct node *node,
                     const struct manual_placement *seating,
                     uint16_t index)
{
    const struct cluster_shard *shard = shard_at(node->ctx, index);
    bool only_adds = shard->abandoned.count == 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        only_adds = only_adds && cluster_members_have(&shard->target, shard->replicas.nodes[i]);
    }
    const size_t live = count_live(node->links, seating, &shard->replicas);
    const size_t silent = shard->target.count - count_live(node->links, seating, &shard->target);
    return silent == 0 || (only_adds && live + silent == shard->replicas.count && live >= silent);
}

/* A reshard that is under way may wait for a silent node that has no shard yet. Evicting any node
 * calls that reshard off. */
static int wait_for_reshard(const struct node *node, struct manual_placement *seating)
{
    const struct cluster_map *map = node_map(node->ctx);
    if (keyspace_of(node->ctx)->next_count == 0 || seating->evicted_count > 0) {
        return Q_OK;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        if (view_has(&map->nodes[i]) && is_silent(node->links, seating, id) &&
            shard_of(seating, id) == NULL) {
            seating->evicted[seating->evicted_count++] = id;
        }
    }
    return seating->evicted_count > 0 ? Q_OK : set_message(seating, Q_EAGAIN, IS_BUSY);
}

/* --- The view --------------------------------------------------------------------------------- */

int sharded_plan_addition(const struct node *node, node_id id, struct manual_placement *seating)
{
    const struct cluster_node *member = cluster_map_node(node_map(node->ctx), id);
    seating->shard_count = 0;
    if (member != NULL && member->state == CLUSTER_NODE_JOINING &&
        (node_may_answer(node->control, id) || node_member_age_ms(node->control, id) < DIAL_MS)) {
        return set_message(seating, Q_EAGAIN,
                           "The process at that address has not joined the cluster yet");
    }
    return Q_OK;
}

/* Takes the leaving node out of its shard, and returns that shard; NULL if it has none. After a
 * restart on an empty disk, an earlier member at its address may still hold its place. */
static struct cluster_members *unseat_leaver(const struct cluster_map *map,
                                             struct manual_placement *seating)
{
    const struct cluster_node *leaver = cluster_map_node(map, seating->leaving);
    struct cluster_members *left = NULL;
    for (size_t i = 0; leaver != NULL && i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        struct cluster_members *members = shard_of(seating, member->id);
        if (members != NULL && member->id <= leaver->id &&
            cluster_address_compare(&member->peer, &leaver->peer) == 0) {
            leave_out(members, member->id);
            left = members;
        }
    }
    return left;
}

int sharded_plan_removal(const struct node *node, struct manual_placement *seating)
{
    const int result = read_seats(node, seating);
    if (result != Q_OK) {
        return result;
    }
    const bool is_live = !is_silent(node->links, seating, seating->leaving);
    const struct cluster_members *members = unseat_leaver(node_map(node->ctx), seating);
    if (members != NULL) {
        if (members->count == 0) {
            return set_message(seating, Q_EINVAL, "This replica is the only one of its shard");
        }
        const uint16_t index = (uint16_t)(members - seating->shards);
        if (is_live && (count_live(node->links, seating, members) < members->count ||
                        find_silent_abandoned(node, seating, index) != NODE_NONE)) {
            return set_message(
                seating, Q_EUNAVAILABLE,
                "This replica cannot hand over its keys while another one of its shard is "
                "silent; delete that one first");
        }
    }
    return is_live && keyspace_of(node->ctx)->next_count > 0
               ? set_message(seating, Q_EAGAIN, IS_BUSY)
               : Q_OK;
}

/* --- One more member -------------------------------------------------------------------------- */

int sharded_plan_member(const struct node *node,
                        uint16_t index,
                        node_id id,
                        struct manual_placement *seating)
{
    int result = read_seats(node, seating);
    if (result != Q_OK) {
        return result;
    }
    if (index >= seating->shard_count) {
        return set_message(seating, Q_EINVAL, "There is no such shard");
    }
    struct cluster_members *members = &seating->shards[index];
    const struct cluster_members *own = shard_of(seating, id);
    if (own != NULL) {
        return own != members ? set_message(seating, Q_EINVAL, "This node has another shard")
                              : Q_OK;
    }
    if (members->count == CLUSTER_REPLICAS_MAX) {
        return set_message(seating, Q_EINVAL, "This shard is full");
    }
    if (is_silent(node->links, seating, id)) {
        return set_message(seating, Q_EAGAIN, "That node does not answer");
    }
    result = check_survivor(node, seating, index);
    if (result != Q_OK) {
        return result;
    }
    const bool is_resharding = keyspace_of(node->ctx)->next_count > 0;
    if (is_resharding || !can_grow(node, seating, index)) {
        evict_silent(node, seating, index);
    }
    if (seating->evicted_count > 0) {
        return Q_OK;
    }
    members->nodes[members->count++] = id;
    return is_resharding ? set_message(seating, Q_EAGAIN, IS_BUSY) : Q_OK;
}

/* --- Resharding ------------------------------------------------------------------------------- */

static bool may_serve(const struct node *node,
                      const struct manual_placement *seating,
                      const struct cluster_node *member)
{
    return view_has(member) && !is_silent(node->links, seating, member->id) &&
           (member->state == CLUSTER_NODE_NORMAL || node_may_answer(node->control, member->id));
}

static struct cluster_members *extreme_of(struct manual_placement *seating, bool is_largest)
{
    struct cluster_members *found = &seating->shards[0];
    for (size_t i = 1; i < seating->shard_count; i++) {
        struct cluster_members *members = &seating->shards[i];
        const bool is_more = members->count > found->count;
        found = (is_largest ? is_more : members->count < found->count) ? members : found;
    }
    return found;
}

/* Live nodes without a shard go to the smallest one, oldest first. Then the sizes are evened out.
 */
static void deal_out(const struct node *node, struct manual_placement *seating)
{
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        struct cluster_members *smallest = extreme_of(seating, false);
        if (may_serve(node, seating, member) && shard_of(seating, member->id) == NULL &&
            smallest->count < CLUSTER_REPLICAS_MAX) {
            smallest->nodes[smallest->count++] = member->id;
        }
    }
    while (extreme_of(seating, true)->count > extreme_of(seating, false)->count + 1) {
        struct cluster_members *from = extreme_of(seating, true);
        struct cluster_members *to = extreme_of(seating, false);
        to->nodes[to->count++] = from->nodes[from->count - 1];
        leave_out(from, from->nodes[from->count - 1]);
    }
}

/* Adds a shard's silent members to the live ones that it is to have. False: they are in the way. */
static bool keep_silent(const struct node *node, struct manual_placement *seating, uint16_t index)
{
    const struct cluster_shard *shard = shard_at(node->ctx, index);
    struct cluster_members *wanted = &seating->shards[index];
    if (count_live(node->links, seating, &shard->target) == shard->target.count) {
        return true;
    }
    struct cluster_members all = shard->target;
    for (size_t i = 0; i < wanted->count && all.count < CLUSTER_REPLICAS_MAX; i++) {
        if (!cluster_members_have(&all, wanted->nodes[i])) {
            all.nodes[all.count++] = wanted->nodes[i];
        }
    }
    const bool only_gains = count_live(node->links, seating, &all) == wanted->count;
    /* A cancelled move that only waits for silent nodes to leave is no reason to evict. */
    const bool is_at_rest = all.count == shard->target.count &&
                            cluster_members_same(&shard->replicas, &shard->target) &&
                            count_live(node->links, seating, &shard->abandoned) == 0;
    *wanted = all;
    return only_gains && (is_at_rest || can_grow(node, seating, index));
}

/* Whether a live node is to leave the shard, or has yet to finish leaving it. */
static bool loses_live_node(const struct node *node,
                            const struct manual_placement *seating,
                            uint16_t index)
{
    const struct cluster_shard *shard = shard_at(node->ctx, index);
    const struct cluster_members *had[] = {&shard->replicas, &shard->target, &shard->abandoned};
    for (size_t k = 0; k < 3; k++) {
        for (size_t i = 0; i < had[k]->count; i++) {
            const node_id id = had[k]->nodes[i];
            if (!is_silent(node->links, seating, id) &&
                !cluster_members_have(&seating->shards[index], id)) {
                return true;
            }
        }
    }
    return false;
}

/* Evens out the live nodes over the present shards, or else evicts the silent replicas that
 * prevent it. `seating` has the shards without their silent replicas. */
static void plan_same_count(const struct node *node, struct manual_placement *seating)
{
    bool is_blocked[MANUAL_PLACEMENT_SHARDS_MAX] = {false};
    bool is_any_blocked = false;
    seating->evicted_count = 0;
    deal_out(node, seating);
    for (uint16_t i = 0; i < seating->shard_count; i++) {
        is_blocked[i] = !keep_silent(node, seating, i);
    }
    for (uint16_t i = 0; i < seating->shard_count; i++) {
        is_blocked[i] = is_blocked[i] || (loses_live_node(node, seating, i) &&
                                          find_silent_abandoned(node, seating, i) != NODE_NONE);
        is_any_blocked = is_any_blocked || is_blocked[i];
    }
    for (uint16_t i = 0; i < seating->shard_count && is_any_blocked; i++) {
        seating->shards[i] = shard_at(node->ctx, i)->target;
    }
    for (uint16_t i = 0; i < seating->shard_count; i++) {
        if (is_blocked[i]) {
            evict_silent(node, seating, i);
        }
    }
}

int sharded_plan_reshard(const struct node *node,
                         int64_t shard_count,
                         struct manual_placement *seating)
{
    const struct cluster_map *map = node_map(node->ctx);
    int64_t live = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        live += may_serve(node, seating, &map->nodes[i]);
    }
    if (shard_count > live / SHARD_NODES_MIN) {
        return set_message(seating, Q_EINVAL, SHARDED_TOO_FEW);
    }
    int result = read_seats(node, seating);
    for (uint16_t i = 0; result == Q_OK && i < seating->shard_count; i++) {
        result = check_survivor(node, seating, i);
        evict_silent(node, seating, i);
    }
    if (result == Q_OK && shard_count == seating->shard_count &&
        keyspace_of(node->ctx)->next_count == 0) {
        plan_same_count(node, seating);
        return Q_OK;
    }
    result = result == Q_OK ? wait_for_reshard(node, seating) : result;
    if (result != Q_OK || seating->evicted_count > 0) {
        return result;
    }
    memset(seating->shards, 0, sizeof seating->shards);
    seating->shard_count = (uint16_t)shard_count;
    deal_out(node, seating);
    return Q_OK;
}
