#include "sim/check/tolerance.h"

#include "base/check.h"
#include "base/min_max.h"
#include "core/cluster/epoch.h"
#include "core/cluster/processes.h"
#include "core/cluster/zones.h"
#include "node/router/map/map_change.h"

#define CHECKER "tolerance"
/* The longest time, without faults, from the planner's last query of a node until its proposal is
 * committed. */
#define DECISION_MS 800

void tolerance_init(struct tolerance *tolerance, struct violation *violation)
{
    *tolerance = (struct tolerance){.violation = violation};
}

void tolerance_note_node(
    struct tolerance *tolerance, node_id id, bool is_reachable, bool answers, uint64_t now_ms)
{
    Q_CHECK(id < TOLERANCE_IDS_MAX);
    if (is_reachable) {
        tolerance->up_at_ms[id] = now_ms;
    }
    if (!answers || tolerance->down_at_ms[id] == 0) {
        tolerance->down_at_ms[id] = now_ms;
    }
}

void tolerance_note_leader(struct tolerance *tolerance, raft_term term, uint64_t now_ms)
{
    if (term != tolerance->term) {
        tolerance->term = term;
        tolerance->term_at_ms = now_ms;
    }
    /* Proposals of an earlier leader may still be retried for MAP_CHANGE_MS_MAX after the term
     * changes. */
    if (term != 0 && now_ms > tolerance->term_at_ms + MAP_CHANGE_MS_MAX) {
        tolerance->steady_at_ms = now_ms;
    }
}

/* ---- what the operator has asked for ---- */

/* Counts the nodes that stay members. A joining node counts only if it replaces another, so that a
 * replacement does not change the size. */
static size_t cluster_size(const struct cluster_map *map)
{
    size_t size = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        size += node->state == CLUSTER_NODE_NORMAL ||
                (node->state == CLUSTER_NODE_JOINING && node->replaces != NODE_NONE);
    }
    return size;
}

/* The earliest time at which the planner can have decided on a target that is committed now. */
static uint64_t decided_since_ms(const struct tolerance *tolerance)
{
    return tolerance->steady_at_ms > DECISION_MS ? tolerance->steady_at_ms - DECISION_MS : 0;
}

static bool is_surely_live(const struct tolerance *tolerance, node_id id)
{
    return tolerance->down_at_ms[id] < decided_since_ms(tolerance);
}

/* Whether group 0 has yet to span zones, or to let a leaving voter go. */
static bool must_change_voters(const struct cluster_map *map)
{
    bool must = !zones_are_spanned(map, &map->root.replicas);
    for (size_t i = 0; i < map->root.replicas.count; i++) {
        must = must || !cluster_node_stays(cluster_map_node(map, map->root.replicas.nodes[i]));
    }
    return must;
}

/* The fewest voters that tolerate as many failures as any that span these zones, or as `usual`. */
static size_t count_spanning_voters(const struct zone_sizes *sizes, size_t usual)
{
    size_t odd = usual;
    while (odd > 1 && !zone_sizes_fit(sizes, odd) && !zone_sizes_fit(sizes, odd + 1)) {
        odd -= 2;
    }
    return max_u64(odd, 2);
}

/* A keyspace with --span-zones asks for as many voters of group 0 as its zones have room for. If
 * the voters must change, only live nodes count, down to the keyspace's own replicas. */
static void note_spanning_voters(struct tolerance *tolerance,
                                 const struct cluster_map *map,
                                 size_t replication,
                                 uint64_t now_ms)
{
    const size_t usual = cluster_voters_wanted(cluster_size(map));
    struct zone_sizes sizes;
    zone_sizes_count_staying(map, &sizes);
    if (zone_sizes_fit(&sizes, replication)) {
        tolerance->asked_at_ms[KEYSPACE_NONE][count_spanning_voters(&sizes, usual)] = now_ms;
    }
    if (must_change_voters(map)) {
        bool is_live[CLUSTER_NODES_MAX] = {false};
        for (size_t i = 0; i < map->node_count; i++) {
            is_live[i] = map->nodes[i].state == CLUSTER_NODE_NORMAL &&
                         is_surely_live(tolerance, map->nodes[i].id);
        }
        zone_sizes_count(map, is_live, &sizes);
        const size_t fewest = max_u64(count_spanning_voters(&sizes, usual), replication);
        tolerance->asked_at_ms[KEYSPACE_NONE][fewest] = now_ms;
    }
}

static void note_asked(struct tolerance *tolerance, const struct cluster_map *map, uint64_t now_ms)
{
    const size_t size = cluster_size(map);
    tolerance->asked_at_ms[KEYSPACE_NONE][cluster_voters_wanted(size)] = now_ms;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        const size_t asked = keyspace->replication == CLUSTER_RF_ALL ? size : keyspace->replication;
        Q_CHECK(keyspace->id < TOLERANCE_IDS_MAX);
        if (asked <= CLUSTER_REPLICAS_MAX) {
            tolerance->asked_at_ms[keyspace->id][asked] = now_ms;
        }
        if (keyspace->must_span_zones) {
            note_spanning_voters(tolerance, map, asked, now_ms);
        }
    }
}

/* ---- one target ---- */

struct step {
    const struct cluster_map *map;
    const struct cluster_shard *shard;
    const struct cluster_members *from;
    const struct cluster_members *old_target;
    uint64_t since_ms; /* The target was decided after this time. */
    bool is_on_all;
    bool must_span_zones;
};

static void check_size(const struct tolerance *tolerance, const struct step *step)
{
    const struct cluster_shard *shard = step->shard;
    bool is_asked = shard->target.count >= step->from->count;
    for (size_t count = 0; count <= shard->target.count; count++) {
        is_asked = is_asked || tolerance->asked_at_ms[shard->keyspace][count] > step->since_ms;
    }
    if (!is_asked) {
        violation_report(tolerance->violation, CHECKER,
                         "group %u is to go from %u voters to %u, and nobody has asked for fewer",
                         shard->group, step->from->count, shard->target.count);
    }
}

/* Counts the live voters that a smaller target which spans zones cannot keep, because their zone
 * would have more than half of its voters. The majority must shrink by as many. */
static size_t count_crowded_out(const struct tolerance *tolerance, const struct step *step)
{
    const struct cluster_members *target = &step->shard->target;
    if (!step->must_span_zones || target->count >= step->from->count) {
        return 0;
    }
    struct zone_sizes live = {0};
    for (size_t i = 0; i < step->from->count; i++) {
        const struct cluster_node *node = cluster_map_node(step->map, step->from->nodes[i]);
        if (node != NULL && is_surely_live(tolerance, node->id)) {
            zone_sizes_add(&live, &node->zone);
        }
    }
    const size_t room = target->count / 2u;
    size_t count = 0;
    for (size_t i = 0; i < live.count; i++) {
        count += max_u64(live.processes[i], room) - room;
    }
    return min_u64(count, step->from->count / 2u - room);
}

static void check_live(const struct tolerance *tolerance, const struct step *step)
{
    const struct cluster_members *target = &step->shard->target;
    size_t live_before = 0;
    size_t live_after = 0;
    for (size_t i = 0; i < step->from->count; i++) {
        live_before += is_surely_live(tolerance, step->from->nodes[i]);
    }
    for (size_t i = 0; i < target->count; i++) {
        const node_id id = target->nodes[i];
        if (tolerance->up_at_ms[id] >= step->since_ms) {
            live_after++;
        } else if (!cluster_members_have(step->from, id) &&
                   !cluster_members_have(step->old_target, id)) {
            violation_report(tolerance->violation, CHECKER,
                             "group %u is to move to node %u, which has been down since %llu ms",
                             step->shard->group, id, (unsigned long long)tolerance->up_at_ms[id]);
        }
    }
    const bool is_excused =
        step->is_on_all && target->count < step->from->count && 2 * live_after > target->count;
    if (live_after + count_crowded_out(tolerance, step) < live_before &&
        live_after < target->count && !is_excused) {
        violation_report(tolerance->violation, CHECKER,
                         "group %u is to go from %zu live voters of %u to %zu of %u",
                         step->shard->group, live_before, step->from->count, live_after,
                         target->count);
    }
}

static void check_shard(const struct tolerance *tolerance,
                        const struct cluster_map *before,
                        const struct cluster_map *after,
                        const struct cluster_shard *shard)
{
    const struct cluster_shard *old = cluster_map_shard(before, shard->group);
    if (old == NULL || cluster_members_same(&old->target, &shard->target)) {
        return;
    }
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(after, shard->keyspace);
    /* A successor keyspace (the one being filled in a leaderless reshard) adopts a target at once,
     * so compare with the replicas of the earlier map. */
    const bool is_successor = keyspace != NULL && keyspace->succeeds != KEYSPACE_NONE;
    const struct step step = {.map = after,
                              .shard = shard,
                              .from = is_successor ? &old->replicas : &shard->replicas,
                              .old_target = &old->target,
                              .since_ms = decided_since_ms(tolerance),
                              .must_span_zones = zones_rule_is_required(before, old),
                              .is_on_all =
                                  keyspace != NULL && keyspace->replication == CLUSTER_RF_ALL};
    check_size(tolerance, &step);
    check_live(tolerance, &step);
}

void tolerance_check(struct tolerance *tolerance,
                     const struct cluster_map *before,
                     const struct cluster_map *after,
                     uint64_t now_ms)
{
    note_asked(tolerance, before, now_ms);
    note_asked(tolerance, after, now_ms);
    if (cluster_epoch_of(before->version) != cluster_epoch_of(after->version)) {
        /* A map rebuilt by disaster recovery has only the survivors, so it may shrink groups. */
        return;
    }
    check_shard(tolerance, before, after, &after->root);
    for (size_t i = 0; i < after->shard_count; i++) {
        check_shard(tolerance, before, after, &after->shards[i]);
    }
}
