#include "core/cluster/masters.h"

#include "base/check.h"
#include "base/mark.h"
#include "core/cluster/change/change.h"
#include "core/cluster/leadership.h"
#include "core/cluster/processes.h"

/* In place of a node's index in the map. */
#define NOBODY UINT8_MAX
_Static_assert(CLUSTER_NODES_MAX <= NOBODY, "the index of a node has 8 bits");

/* How many shards of one keyspace each node and process is the master of. */
struct load {
    uint8_t process_of[CLUSTER_NODES_MAX]; /* The index of the first node in the same process. */
    int32_t of_node[CLUSTER_NODES_MAX];
    int32_t of_process[CLUSTER_NODES_MAX];
};

/* In `scratch`, by shard index: `wanted` is the record that the shard should have, `holder` its
 * master, and `heir` the node that would get it back if the record were cleared. */
struct plan {
    const struct cluster_map *map;
    const struct masters_view *view;
    struct masters_scratch *scratch;
    const struct cluster_shard *sentinel; /* May be NULL. */
};

/* ---- the order of masters ---- */

uint64_t cluster_shard_last_change(const struct cluster_shard *shard)
{
    return shard->changed > shard->master_changed ? shard->changed : shard->master_changed;
}

struct cluster_members cluster_master_order(const struct cluster_map *map,
                                            const struct cluster_shard *shard)
{
    struct cluster_members masters = {0};
    const node_id pinned = cluster_pinned_leader(map, shard);
    if (pinned != NODE_NONE) {
        masters.nodes[masters.count++] = pinned;
    }
    struct cluster_members order;
    (void)cluster_leader_order(map, shard, &order); /* Only the order matters. */
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < order.count; i++) {
            const node_id id = order.nodes[i];
            if (id != pinned && cluster_node_evicts_leaders(map, id) == (pass == 1)) {
                masters.nodes[masters.count++] = id;
            }
        }
    }
    return masters;
}

node_id cluster_first_master(const struct cluster_map *map,
                             const struct cluster_shard *shard,
                             node_id record,
                             const struct cluster_members *able)
{
    struct cluster_shard recorded = *shard;
    recorded.master = record;
    const struct cluster_members order = cluster_master_order(map, &recorded);
    for (size_t i = 0; i < order.count; i++) {
        if (cluster_members_have(able, order.nodes[i])) {
            return order.nodes[i];
        }
    }
    return NODE_NONE;
}

node_id cluster_sentinel_master(const struct cluster_map *map, const struct cluster_shard *shard)
{
    return cluster_members_have(&shard->replicas, shard->master)
               ? shard->master
               : cluster_master_order(map, shard).nodes[0];
}

node_id cluster_sentinel_successor(const struct cluster_map *map,
                                   const struct cluster_shard *shard,
                                   node_id leader,
                                   const struct cluster_members *fit)
{
    const node_id first = cluster_first_master(map, shard, leader, fit);
    return first != NODE_NONE ? first : leader;
}

static uint8_t index_of(const struct cluster_map *map, node_id id)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    Q_CHECK(node != NULL);
    return (uint8_t)(node - map->nodes);
}

static enum master_presence presence_of(const struct plan *plan, node_id id)
{
    return plan->view->nodes[index_of(plan->map, id)];
}

/* Returns the index of the node that would be the shard's master with that record, or NOBODY.
 * Without the port, takeovers are not recorded. Nodes that are down then keep their shards in this
 * count, or the shards of others would move at each failure and return. */
static uint8_t master_with(const struct plan *plan,
                           const struct cluster_shard *shard,
                           node_id record)
{
    struct cluster_members up = {0};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        if (plan->view->lacks_port ||
            presence_of(plan, shard->replicas.nodes[i]) >= MASTER_RETURNING) {
            up.nodes[up.count++] = shard->replicas.nodes[i];
        }
    }
    const node_id master = cluster_first_master(plan->map, shard, record, &up);
    return master != NODE_NONE ? index_of(plan->map, master) : NOBODY;
}

/* ---- taking over ---- */

/* Whether this node is the shard's master, and a record would put it ahead of a node that is down.
 * The record of a node that is up is never taken, so that two nodes with different listeners cannot
 * take it from each other for ever. */
static bool has_taken_over(const struct plan *plan, const struct cluster_shard *shard)
{
    const node_id self = plan->view->self;
    if (shard->master == self || !cluster_members_have(&shard->replicas, self)) {
        return false;
    }
    struct cluster_shard recorded = *shard;
    recorded.master = self;
    struct cluster_members still_ahead = cluster_master_order(plan->map, &recorded);
    still_ahead.count = 0;
    while (still_ahead.nodes[still_ahead.count] != self) {
        still_ahead.count++;
    }
    const struct cluster_members order = cluster_master_order(plan->map, shard);
    bool overtakes = false;
    for (size_t i = 0; order.nodes[i] != self; i++) {
        const node_id id = order.nodes[i];
        const enum master_presence presence = presence_of(plan, id);
        if (presence != MASTER_DOWN && (presence != MASTER_NO_LISTENER || id == shard->master)) {
            return false;
        }
        overtakes |= presence == MASTER_DOWN && !cluster_members_have(&still_ahead, id);
    }
    return overtakes;
}

/* ---- giving back ---- */

static void begin_load(const struct cluster_map *map, struct load *out_load)
{
    memset(out_load, 0, sizeof *out_load);
    for (size_t i = 0; i < map->node_count; i++) {
        uint8_t first = 0;
        while (cluster_node_process(&map->nodes[first]) != cluster_node_process(&map->nodes[i])) {
            first++;
        }
        out_load->process_of[i] = first;
    }
}

static void add_load(struct load *load, uint8_t node, int32_t count)
{
    load->of_node[node] += count;
    load->of_process[load->process_of[node]] += count;
}

/* Moves one shard, and returns by how much the balance improves: half the fall in the sum of the
 * squared counts. */
static int32_t move_load(struct load *load, uint8_t from, uint8_t to)
{
    add_load(load, from, -1);
    const int32_t gain = load->of_node[from] - load->of_node[to] +
                         load->of_process[load->process_of[from]] -
                         load->of_process[load->process_of[to]];
    add_load(load, to, 1);
    return gain;
}

/* Counts the keyspace's masters, and finds the heir of each of its shards that can go back. */
static void find_heirs(const struct plan *plan, keyspace_id keyspace, struct load *out_load)
{
    struct masters_scratch *scratch = plan->scratch;
    begin_load(plan->map, out_load);
    memset(scratch->heir, NOBODY, plan->map->shard_count);
    for (size_t i = 0; i < plan->map->shard_count; i++) {
        const struct cluster_shard *shard = &plan->map->shards[i];
        const uint8_t holder =
            shard->keyspace == keyspace ? master_with(plan, shard, shard->master) : NOBODY;
        if (holder == NOBODY) {
            continue;
        }
        scratch->holder[i] = holder;
        add_load(out_load, holder, 1);
        const uint8_t heir = master_with(plan, shard, NODE_NONE);
        if (heir != holder && plan->view->nodes[heir] == MASTER_STEADY) {
            scratch->heir[i] = heir;
        }
    }
}

/* Gives back each shard whose move alone improves the balance. Then it gives back all others, if
 * together they improve it: a node may have to give a shard before it can take one. */
static void give_back(const struct plan *plan, keyspace_id keyspace)
{
    struct masters_scratch *scratch = plan->scratch;
    const size_t count = plan->map->shard_count;
    struct load load;
    find_heirs(plan, keyspace, &load);
    for (size_t i = 0; i < count; i++) {
        if (scratch->heir[i] == NOBODY) {
            continue;
        }
        if (move_load(&load, scratch->holder[i], scratch->heir[i]) > 0) {
            scratch->wanted[i] = NODE_NONE;
            scratch->heir[i] = NOBODY;
        } else {
            (void)move_load(&load, scratch->heir[i], scratch->holder[i]); /* Undoes the move. */
        }
    }
    int64_t gain = 0;
    for (size_t i = 0; i < count; i++) {
        if (scratch->heir[i] != NOBODY) {
            gain += move_load(&load, scratch->holder[i], scratch->heir[i]);
        }
    }
    for (size_t i = 0; i < count && gain > 0; i++) {
        if (scratch->heir[i] != NOBODY) {
            scratch->wanted[i] = NODE_NONE;
        }
    }
}

/* ---- the Sentinel shard ---- */

static struct cluster_members fit_replicas(const struct plan *plan,
                                           const struct cluster_shard *shard)
{
    struct cluster_members fit = {0};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (presence_of(plan, id) > MASTER_DOWN &&
            !cluster_members_have(&plan->view->sentinel.unfit, id)) {
            fit.nodes[fit.count++] = id;
        }
    }
    return fit;
}

/* Returns the record that the shard should have. `is_used`: at this node's Redis Cluster port. */
static node_id plan_sentinel(const struct plan *plan,
                             const struct cluster_shard *shard,
                             bool is_used)
{
    const struct sentinel_shard *sentinel = &plan->view->sentinel;
    const node_id master = cluster_sentinel_master(plan->map, shard);
    const node_id leader = sentinel->leader;
    const bool is_down = presence_of(plan, master) == MASTER_DOWN;
    if (shard->master == NODE_NONE && !sentinel->is_asked && !(is_used && is_down)) {
        return NODE_NONE;
    }
    if (shard->master == NODE_NONE && sentinel->prefers_leader) {
        return cluster_members_have(&shard->replicas, leader) ? leader : NODE_NONE;
    }
    if (leader != master && cluster_members_have(&shard->replicas, leader)) {
        const struct cluster_members fit = fit_replicas(plan, shard);
        const struct cluster_members rivals = {2, {master, leader}};
        const bool is_worse = cluster_members_have(&sentinel->unfit, master) ||
                              cluster_first_master(plan->map, shard, master, &rivals) == leader;
        if (is_down || (is_worse && cluster_members_have(&fit, leader))) {
            return cluster_sentinel_successor(plan->map, shard, leader, &fit);
        }
    }
    return presence_of(plan, master) > MASTER_DOWN ? master : shard->master;
}

/* Call it when give_back has cleared the Sentinel shard's record. Gives the heir another shard of
 * the same master instead, which balances as well. */
static void spare_sentinel(const struct plan *plan, const struct cluster_shard *sentinel)
{
    const struct cluster_map *map = plan->map;
    node_id *wanted = plan->scratch->wanted;
    const size_t at = (size_t)(sentinel - map->shards);
    const uint8_t heir = master_with(plan, sentinel, NODE_NONE);
    const node_id heir_id = map->nodes[heir].id;
    wanted[at] = heir_id;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (i != at && shard->keyspace == sentinel->keyspace &&
            master_with(plan, shard, wanted[i]) == plan->scratch->holder[at] &&
            master_with(plan, shard, heir_id) == heir) {
            wanted[i] = master_with(plan, shard, NODE_NONE) == heir ? NODE_NONE : heir_id;
            wanted[at] = sentinel->master;
            Q_MARK(MASTER_SPARED);
            return;
        }
    }
}

/* ---- the plan ---- */

/* Plans each shard's recorded master, without regard to balance. `out_may_give_back` is indexed
 * like the map's keyspaces, and gets those whose masters this node should balance. */
static void plan_shards(const struct plan *plan, bool *out_may_give_back)
{
    const struct cluster_map *map = plan->map;
    const struct masters_view *view = plan->view;
    const struct cluster_shard *sentinel = plan->sentinel;
    const bool has_port = !view->lacks_port && presence_of(plan, view->self) >= MASTER_RETURNING;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const size_t at = (size_t)(cluster_map_keyspace(map, shard->keyspace) - map->keyspaces);
        const bool is_beside_sentinel = sentinel != NULL && sentinel->master != NODE_NONE &&
                                        sentinel->keyspace == shard->keyspace;
        const bool is_shown = view->only_shown[at] == 0 || view->only_shown[at] == shard->group;
        const bool is_used = has_port && is_shown && view->is_used[at];
        node_id wanted = shard->master;
        if (shard == sentinel) {
            wanted = plan_sentinel(plan, shard, is_used);
        } else if (shard->master == view->self) {
            wanted = is_shown && (has_port || is_beside_sentinel) ? view->self : NODE_NONE;
        } else if (is_used && has_taken_over(plan, shard)) {
            /* The first replica needs no record. */
            wanted = shard->replicas.nodes[0] == view->self ? NODE_NONE : view->self;
        }
        plan->scratch->wanted[i] = wanted;
        out_may_give_back[at] |=
            shard->master == view->self && wanted == view->self && view->only_shown[at] == 0;
    }
}

static void balance(const struct plan *plan, keyspace_id keyspace)
{
    const struct cluster_shard *sentinel = plan->sentinel;
    if (sentinel == NULL || sentinel->keyspace != keyspace) {
        give_back(plan, keyspace);
        return;
    }
    const node_id *wanted = &plan->scratch->wanted[sentinel - plan->map->shards];
    if (*wanted != sentinel->master) {
        return; /* The next plan balances around the new master. */
    }
    give_back(plan, keyspace);
    if (*wanted != sentinel->master) {
        spare_sentinel(plan, sentinel);
    }
}

size_t masters_plan(const struct cluster_map *map,
                    const struct masters_view *view,
                    struct masters_scratch *scratch,
                    struct writer *w)
{
    const group_id group = view->sentinel.group;
    const struct plan plan = {map, view, scratch,
                              group != 0 ? cluster_map_shard(map, group) : NULL};
    bool may_give_back[CLUSTER_KEYSPACES_MAX] = {0};
    plan_shards(&plan, may_give_back);
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (may_give_back[i]) {
            balance(&plan, map->keyspaces[i].id);
        }
    }
    size_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (scratch->wanted[i] != map->shards[i].master) {
            cluster_command_add_master(w, map->shards[i].group, scratch->wanted[i]);
            count++;
        }
    }
    return count;
}
