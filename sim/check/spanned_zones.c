#include "sim/check/spanned_zones.h"

#include "base/check.h"
#include "base/min_max.h"
#include "core/cluster/zones.h"

#define CHECKER "spanned_zones"

static bool has_reached(struct log_position stored, struct log_position entry)
{
    return stored.term != entry.term ? stored.term > entry.term : stored.index >= entry.index;
}

/* Notes what the group's running replicas have stored. Returns the newest leader, or NULL if it
 * does not run. */
static const struct raft *observe_group(struct spanned_group *group,
                                        const struct testnet *testnet,
                                        const struct cluster_map *map,
                                        group_id id)
{
    const struct raft *leader = NULL;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        const struct node *node = testnet_node(testnet, place);
        if (node == NULL || node_cluster_id(node->ctx) != map->cluster_id) {
            continue;
        }
        const struct raft *raft = node_raft(node->groups, id);
        const node_id self = node_self(node->ctx);
        struct log_position stored = {.index = raft->stable_index};
        Q_CHECK(self < SPANNED_NODES_MAX);
        if (stored.index > 0 && raft_log_term(&raft->log, stored.index, &stored.term) &&
            has_reached(stored, group->stored[self])) {
            group->stored[self] = stored;
        }
        if (raft->role == RAFT_LEADER && raft->hard.term >= group->leader_term) {
            group->leader_term = raft->hard.term;
            leader = raft;
        }
    }
    return leader;
}

static void check_zone(const struct spanned_group *group,
                       const struct raft *leader,
                       const struct cluster_map *map,
                       const char *zone,
                       const struct cluster_shard *shard,
                       struct violation *violation)
{
    const struct log_position committed = {leader->hard.term, leader->commit_index};
    struct raft_tally inside[CLUSTER_NODES_MAX];
    size_t inside_count = 0;
    /* A new leader has yet to learn what is committed. */
    bool is_outside = leader->commit_index < leader->term_start_index;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        if (strcmp(map->nodes[i].zone.text, zone) == 0) {
            inside[inside_count++] = (struct raft_tally){id, 1};
        } else if (raft_configuration_has_voter(&leader->configuration, id)) {
            is_outside = is_outside || has_reached(group->stored[id], committed);
        }
    }
    if (raft_configuration_agreed(&leader->configuration, inside, inside_count) > 0) {
        violation_report(violation, CHECKER, "zone %s can commit alone in group %u", zone,
                         shard->group);
    } else if (!is_outside) {
        violation_report(violation, CHECKER,
                         "only zone %s has the committed entry %llu of group %u", zone,
                         (unsigned long long)committed.index, shard->group);
    }
}

/* A keyspace's claim covers group 0, which holds its users and settings. */
static bool is_claimed(const struct cluster_map *map, const struct cluster_shard *shard)
{
    bool is = shard->spans_zones;
    for (size_t i = 0; i < map->keyspace_count && !is; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        is = keyspace->must_span_zones &&
             (shard == &map->root || shard->keyspace == keyspace->id) &&
             zones_rule_is_in_force(map, keyspace);
    }
    return is;
}

void spanned_zones_check(struct spanned_zones *checker,
                         const struct testnet *testnet,
                         const struct cluster_map *map,
                         struct violation *violation)
{
    uint64_t changed = 0;
    for (size_t i = 0; i < map->gone_count; i++) {
        changed = map->gone[i].kind == CLUSTER_GONE_KEYSPACE ? map->gone[i].changed : changed;
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        changed = max_u64(changed, map->keyspaces[i].changed);
    }
    for (size_t i = 0; i <= map->shard_count && map->version > 0; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        Q_CHECK(shard->group < SPANNED_GROUPS_MAX);
        struct spanned_group *group = &checker->groups[shard->group];
        const struct raft *leader = observe_group(group, testnet, map, shard->group);
        group->is_claimed =
            is_claimed(map, shard) || (group->is_claimed && changed == checker->keyspaces_changed);
        for (size_t k = 0; k < map->node_count && group->is_claimed && leader != NULL; k++) {
            check_zone(group, leader, map, map->nodes[k].zone.text, shard, violation);
        }
    }
    checker->keyspaces_changed = changed;
}
