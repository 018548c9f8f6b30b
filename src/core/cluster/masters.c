#include "core/cluster/masters.h"

#include "base/check.h"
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

/* Returns the index of the node that would be the shard's master with that record, or NOBODY. */
static uint8_t master_with(const struct plan *plan,
                           const struct cluster_shard *shard,
                           node_id record)
{
    struct cluster_shard recorded = *shard;
    recorded.master = record;
    const struct cluster_members order = cluster_master_order(plan->map, &recorded);
    for (size_t i = 0; i < order.count; i++) {
        if (presence_of(plan, order.nodes[i]) >= MASTER_RETURNING) {
            return index_of(plan->map, order.nodes[i]);
        }
    }
    return NOBODY;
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

/* ---- the plan ---- */

size_t masters_plan(const struct cluster_map *map,
                    const struct masters_view *view,
                    struct masters_scratch *scratch,
                    struct writer *w)
{
    const struct plan plan = {map, view, scratch};
    const bool has_listener = presence_of(&plan, view->self) >= MASTER_RETURNING;
    bool may_give_back[CLUSTER_KEYSPACES_MAX] = {0};
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const size_t at = (size_t)(cluster_map_keyspace(map, shard->keyspace) - map->keyspaces);
        const bool is_shown =
            has_listener && (view->only_shown[at] == 0 || view->only_shown[at] == shard->group);
        scratch->wanted[i] = shard->master;
        if (shard->master == view->self && !is_shown) {
            scratch->wanted[i] = NODE_NONE;
        } else if (shard->master == view->self) {
            may_give_back[at] = view->only_shown[at] == 0;
        } else if (is_shown && view->is_used[at] && has_taken_over(&plan, shard)) {
            /* The first replica needs no record. */
            scratch->wanted[i] = shard->replicas.nodes[0] == view->self ? NODE_NONE : view->self;
        }
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (may_give_back[i]) {
            give_back(&plan, map->keyspaces[i].id);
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
