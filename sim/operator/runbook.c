/* The checker `repair`: every membership change can be completed (docs/internals/cluster.md,
 * invariant 3).
 *
 * Once the failures have ended, the operator does what docs/guide/members.md says: replaces or
 * removes the members whose disks are lost, and adds nodes if there are too few. The operator runs
 * `recover` only if a group has really lost the majority of its disks. The cluster must become
 * whole: all members live, and all groups fully replicated.
 */
#include "base/err.h"
#include "compat/common/node/map_rebuild.h"
#include "core/cluster/planner/last_replica.h"
#include "core/cluster/zones.h"
#include "node/control/membership/epoch_fence.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "sim/operator/session.h"

#define CHECKER "repair"
/* Limit for the whole repair: several waits until a node counts as dead. */
#define PATIENCE_MS 150000
#define LOOK_MS     250
/* The operator acts when the map has not changed for this long. */
#define IDLE_MS 1500
/* Time allowed for an empty machine to rejoin by itself, and for a profile to rebuild its map. */
#define SELF_REPAIR_MS 8000

/* ---- the goal ---- */

static bool is_at_rest(const struct cluster_map *map,
                       const struct cluster_shard *shard,
                       size_t size)
{
    for (size_t i = 0; i < shard->replicas.count; i++) {
        if (cluster_map_node(map, shard->replicas.nodes[i])->state != CLUSTER_NODE_NORMAL) {
            return false;
        }
    }
    return !cluster_shard_is_moving(shard) && shard->replicas.count == size;
}

static size_t replicas_wanted(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    return keyspace->replication == CLUSTER_RF_GIVEN ? shard->replicas.count
                                                     : cluster_map_replication(map, keyspace);
}

static bool is_in_service(const struct fleet *fleet, const struct cluster_node *member)
{
    const struct node *node = testnet_node(&fleet->testnet, fleet_place_of(fleet, member->id));
    return (member->state == CLUSTER_NODE_NORMAL || member->state == CLUSTER_NODE_DRAINING) &&
           fleet_is_reachable(fleet, member->id) && node_is_active(node->groups) &&
           node_map(node->ctx)->version == fleet->map->version &&
           member->zone.text[0] == fleet->machines[fleet_place_of(fleet, member->id)].zone;
}

bool runbook_is_whole(const struct session *session)
{
    const struct cluster_map *map = session->fleet.map;
    bool is_whole =
        map->version > 0 &&
        is_at_rest(map, &map->root, zones_voters_wanted(map, cluster_map_normal_count(map)));
    for (size_t i = 0; i < map->node_count; i++) {
        is_whole = is_whole && is_in_service(&session->fleet, &map->nodes[i]);
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        is_whole = is_whole && keyspace->next_count == 0 &&
                   (!keyspace->must_span_zones || zones_rule_is_in_force(map, keyspace));
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        is_whole = is_whole && is_at_rest(map, shard, replicas_wanted(map, shard));
    }
    return is_whole;
}

/* ---- lost majorities ---- */

static bool is_further(const struct raft *a, const struct raft *b)
{
    const raft_term a_term = raft_log_last_term(&a->log);
    const raft_term b_term = raft_log_last_term(&b->log);
    return a_term != b_term ? a_term > b_term : a->log.last_index > b->log.last_index;
}

/* Whether the group has no leader, and its survivors are no quorum by the map or by the most
 * advanced surviving log. */
static bool has_lost_raft_quorum(const struct fleet *fleet, const struct cluster_shard *shard)
{
    const struct raft *best = NULL;
    struct raft_tally survivors[SIM_NODES_MAX];
    size_t count = 0;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        const struct node *node = testnet_node(&fleet->testnet, place);
        if (node == NULL || !fleet_is_member(fleet, place)) {
            continue;
        }
        survivors[count++] = (struct raft_tally){fleet->machines[place].number, 1};
        const struct raft *raft = node_raft(node->groups, shard->group);
        if (raft->role == RAFT_LEADER) {
            return false;
        }
        if (!raft_configuration_is_none(&raft->configuration) &&
            (best == NULL || is_further(raft, best))) {
            best = raft;
        }
    }
    return best == NULL || 2 * fleet_count_lost(fleet, &shard->replicas) >= shard->replicas.count ||
           raft_configuration_agreed(&best->configuration, survivors, count) == 0;
}

static bool has_lost_group(const struct fleet *fleet)
{
    const struct cluster_map *map = fleet->map;
    bool has_lost = has_lost_raft_quorum(fleet, &map->root);
    for (size_t i = 0; i < map->shard_count && !has_lost; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (!cluster_shard_is_leaderless(map, shard)) {
            has_lost = has_lost_raft_quorum(fleet, shard);
        } else if (cluster_map_keyspace(map, shard->keyspace)->succeeds == KEYSPACE_NONE) {
            has_lost = fleet_count_lost(fleet, &shard->replicas) == shard->replicas.count;
        }
    }
    return has_lost;
}

/* ---- the steps ---- */

/* Wipes machines that have left, were abandoned or have failed to join. Returns false if one may
 * still join. */
static bool clear_strays(struct fleet *fleet)
{
    bool is_clear = true;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        const struct fleet_machine *machine = &fleet->machines[place];
        if (machine->storage.disk == NULL || fleet_is_member(fleet, place)) {
            continue;
        }
        if (testnet_node(&fleet->testnet, place) != NULL &&
            fleet->testnet.now_ms < machine->started_at_ms + SELF_REPAIR_MS) {
            is_clear = false;
        } else {
            fleet_trace(fleet, "operator: machine %u is cleared", place);
            fleet_wipe(fleet, place);
        }
    }
    return is_clear;
}

/* A member whose disk is lost and that is not being removed yet; NULL when there is none. */
static const struct cluster_node *find_lost(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->map->node_count; i++) {
        const struct cluster_node *node = &fleet->map->nodes[i];
        if (node->state != CLUSTER_NODE_REMOVING && fleet_place_of(fleet, node->id) == NODE_NONE) {
            return node;
        }
    }
    return NULL;
}

static void replace_or_remove(struct session *session, const struct cluster_node *lost)
{
    struct fleet *fleet = &session->fleet;
    const node_id own_place = fleet_address_of(fleet, lost);
    const node_id free_place = fleet_free_place(fleet);
    /* A node that is still joining may not be replaceable; the error then says to remove it. */
    const bool was_refused = lost->state == CLUSTER_NODE_JOINING &&
                             session->invitation.replaces == lost->id &&
                             session->invitation.result == Q_EINVAL;
    if (prng_chance(&fleet->prng, 1, 3) || was_refused) {
        (void)command_set_state(session, lost->id, CLUSTER_NODE_REMOVING);
    } else if (fleet->machines[own_place].storage.disk == NULL &&
               (free_place == NODE_NONE || prng_chance(&fleet->prng, 1, 3))) {
        (void)command_invite(session, own_place, lost->id);
    } else {
        (void)command_invite(session, free_place, lost->id);
    }
}

static bool lacks_nodes(const struct cluster_map *map)
{
    size_t needed = 1;
    for (size_t i = 0; i < map->shard_count; i++) {
        const size_t wanted = replicas_wanted(map, &map->shards[i]);
        needed = wanted > needed ? wanted : needed;
    }
    return cluster_map_normal_count(map) < needed || zone_find_cramped_keyspace(map) != NULL;
}

/* Adds a node, preferring to undo a drain over using another machine. */
static void add_node(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    for (size_t i = 0; i < fleet->map->node_count; i++) {
        if (fleet->map->nodes[i].state == CLUSTER_NODE_DRAINING) {
            (void)command_set_state(session, fleet->map->nodes[i].id, CLUSTER_NODE_NORMAL);
            return;
        }
    }
    node_id place = fleet_free_place(fleet);
    node_id old = NODE_NONE;
    for (size_t i = 0; i < fleet->map->node_count && place == NODE_NONE; i++) {
        const struct cluster_node *node = &fleet->map->nodes[fleet->map->node_count - 1 - i];
        if (fleet->machines[fleet_address_of(fleet, node)].storage.disk == NULL) {
            place = fleet_address_of(fleet, node);
            old = node->id;
        }
    }
    (void)command_invite(session, place, old);
}

static bool is_rebuilding(const struct fleet *fleet)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        const struct node *node = testnet_node(&fleet->testnet, place);
        if (node != NULL && fleet_is_member(fleet, place) &&
            epoch_fence_holds_raft(node->control)) {
            return true;
        }
    }
    return false;
}

/* Starts the absent members, with or without data, as the log message of a waiting map rebuild
 * asks. */
static bool start_absent(struct fleet *fleet)
{
    bool has_started = false;
    for (size_t i = 0; i < fleet->map->node_count; i++) {
        const struct cluster_node *member = &fleet->map->nodes[i];
        const node_id place = fleet_address_of(fleet, member);
        if (member->state != CLUSTER_NODE_REMOVING &&
            testnet_node(&fleet->testnet, place) == NULL) {
            fleet_trace(fleet, "operator: machine %u is started for the rebuild", place);
            fleet_start(fleet, place);
            has_started = true;
        }
    }
    return has_started;
}

/* Whether the machine has a replica of the shard that has no room for another departed origin. */
static bool is_out_of_room(const struct fleet *fleet,
                           node_id place,
                           const struct cluster_shard *shard)
{
    const struct node *node = testnet_node(&fleet->testnet, place);
    const struct leaderless_replica *replica =
        node != NULL ? groups_leaderless(node->groups, shard->group) : NULL;
    return replica != NULL && departed_count(shard, &replica->core.applied) > DEPARTED_MAX;
}

/* Whether the shard has a leaving replica whose machine is gone, while the map cannot know that its
 * disk is gone too. Only such a replica may block a move. */
static bool awaits_leaver(const struct fleet *fleet, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->abandoned.count; i++) {
        const struct cluster_node *leaver = cluster_map_node(fleet->map, shard->abandoned.nodes[i]);
        if (leaver != NULL && fleet_place_of(fleet, leaver->id) == NODE_NONE &&
            !cluster_node_is_lost(leaver) && !cluster_node_has_successor(fleet->map, leaver)) {
            return true;
        }
    }
    return false;
}

/* Restarts the members with --removed-wait-ms 0, as the warning `removal_blocked` asks. */
static bool unblock_removal(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->map->shard_count && fleet->options.removed_wait_ms > 0; i++) {
        const struct cluster_shard shard = fleet->map->shards[i];
        bool is_blocked = false;
        for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
            is_blocked = is_blocked || is_out_of_room(fleet, place, &shard);
        }
        if (!is_blocked || !awaits_leaver(fleet, &shard)) {
            continue;
        }
        fleet_trace(fleet, "operator: the writes of removed nodes are given up");
        fleet->options.removed_wait_ms = 0;
        for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
            if (fleet_is_member(fleet, place)) {
                fleet_stop(fleet, place);
                fleet_start(fleet, place);
            }
        }
        return true;
    }
    return false;
}

static void repair_cluster(struct session *session, uint64_t idle_ms)
{
    struct fleet *fleet = &session->fleet;
    if (!clear_strays(fleet)) {
        return;
    }
    const struct cluster_node *lost = find_lost(fleet);
    if (idle_ms >= SELF_REPAIR_MS && has_lost_group(fleet)) {
        command_recover(session, NODE_NONE);
    } else if (idle_ms >= SELF_REPAIR_MS &&
               ((is_rebuilding(fleet) && start_absent(fleet)) || unblock_removal(fleet))) {
        return;
    } else if (lost != NULL) {
        replace_or_remove(session, lost);
    } else if (lacks_nodes(fleet->map)) {
        add_node(session);
    }
}

static bool has_member(const struct fleet *fleet)
{
    bool has = false;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        has = has || fleet_is_member(fleet, place);
    }
    return has;
}

static void report_stuck(const struct fleet *fleet)
{
    struct buf text = {0};
    fleet_describe(fleet, &text);
    violation_report(fleet->violation, CHECKER,
                     "the documented commands have not made the cluster whole in %u s: %.*s",
                     PATIENCE_MS / 1000, (int)buf_size(&text), (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
}

bool runbook_repair(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const uint64_t until_ms = fleet->testnet.now_ms + PATIENCE_MS;
    uint64_t changed_at_ms = fleet->testnet.now_ms;
    uint64_t changes = fleet->map_changes;
    fleet_trace(fleet, "the failures end");
    failures_end(session);
    session->is_repairing = true;
    while (!session_is_over(session) && has_member(fleet)) {
        session_wait(session, LOOK_MS);
        const bool has_changed = changes != fleet->map_changes;
        changes = fleet->map_changes;
        changed_at_ms = has_changed ? fleet->testnet.now_ms : changed_at_ms;
        if (!has_changed && runbook_is_whole(session) && clear_strays(fleet)) {
            fleet_trace(fleet, "the cluster is whole");
            return true;
        }
        if (fleet->testnet.now_ms >= until_ms) {
            report_stuck(fleet);
        } else if (fleet->testnet.now_ms >= changed_at_ms + IDLE_MS) {
            repair_cluster(session, fleet->testnet.now_ms - changed_at_ms);
        }
    }
    return false;
}
