/* Finds the old cluster's last map in a disaster recovery, and derives the new cluster's map. A
 * survey is the inventory of one surviving data directory. A group's `source` is the survivor from
 * whose replica it continues. */
#include "node/offline/recover/map.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/processes.h"
#include "core/cluster/replication.h"
#include "db/map_buf.h"

/* ---- the old map ---- */

static const struct cluster_map *newest_seen(const struct recover_survey *surveys, size_t count)
{
    const struct cluster_map *newest = surveys[0].map;
    for (size_t i = 1; i < count; i++) {
        if (surveys[i].map->version > newest->version) {
            newest = surveys[i].map;
        }
    }
    return newest;
}

/* Returns the map that results from the best log of group 0; NULL if there is none. */
static const struct cluster_map *newest_logged(const struct recover_survey *surveys, size_t count)
{
    const struct recover_row *best = NULL;
    const struct cluster_map *map = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct recover_row *row = recover_survey_row(&surveys[i], CLUSTER_GROUP_ROOT);
        if (row != NULL && surveys[i].root_map != NULL &&
            (best == NULL || recover_compare_logs(row, best) > 0)) {
            best = row;
            map = surveys[i].root_map;
        }
    }
    return map;
}

/* Whether `later` descends from `map` and not from another history: applying its changes since
 * map->version to `map` must give `later`. */
static bool leads_to(const struct cluster_map *map, const struct cluster_map *later)
{
    struct cluster_map *merged = map_new();
    struct buf delta = {0};
    struct buf expected = {0};
    cluster_map_copy(merged, map);
    map_append(&delta, later, map->version);
    const int err = map_merge(merged, buf_bytes(&delta));
    buf_clear(&delta);
    map_append(&delta, merged, 0);
    map_append(&expected, later, 0);
    const bool is_same = err == Q_OK && bytes_equal(buf_bytes(&delta), buf_bytes(&expected));
    buf_deinit(&delta);
    buf_deinit(&expected);
    heap_free(merged);
    return is_same;
}

struct cluster_map *recover_last_map(const struct recover_survey *surveys, size_t count)
{
    const struct cluster_map *seen = newest_seen(surveys, count);
    const struct cluster_map *logged = newest_logged(surveys, count);
    const bool is_further = logged != NULL && logged->cluster_id == seen->cluster_id &&
                            logged->version > seen->version && leads_to(seen, logged);
    struct cluster_map *map = map_new();
    cluster_map_copy(map, is_further ? logged : seen);
    return map;
}

/* ---- the new map ---- */

static void add_member(const struct recover_plan *plan, struct cluster_members *members, node_id id)
{
    if (recover_plan_survey(plan, id) != NULL &&
        !cluster_members_have_process(plan->old_map, members, id) &&
        members->count < CLUSTER_REPLICAS_MAX) {
        members->nodes[members->count++] = id;
    }
}

/* Returns the surviving voters of the source's Raft configuration. The old order is kept, because
 * the first replica is the preferred leader. */
static struct cluster_members voters_left(const struct recover_plan *plan,
                                          const struct recover_group *group,
                                          const struct cluster_shard *shard)
{
    const struct recover_row *row = recover_source_row(plan, group);
    const struct raft_configuration *all = &row->members;
    struct cluster_members members = {0};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        if (raft_configuration_has_voter(all, shard->replicas.nodes[i])) {
            add_member(plan, &members, shard->replicas.nodes[i]);
        }
    }
    for (size_t i = 0; i < all->voter_count; i++) {
        add_member(plan, &members, all->voters[i]);
    }
    for (size_t i = 0; i < all->old_voter_count; i++) {
        add_member(plan, &members, all->old_voters[i]);
    }
    return members;
}

/* Returns the source, and all survivors whose log is not ahead of the source's. */
static struct cluster_members followers_of(const struct recover_plan *plan,
                                           const struct recover_group *group)
{
    const struct recover_row *best = recover_source_row(plan, group);
    struct cluster_members members = {0};
    add_member(plan, &members, group->source);
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_row *row = recover_survey_row(&plan->surveys[i], group->group);
        if (row != NULL && recover_compare_logs(row, best) <= 0) {
            add_member(plan, &members, plan->surveys[i].self);
        }
    }
    return members;
}

static bool all_are_left(const struct recover_plan *plan, const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        if (recover_plan_survey(plan, members->nodes[i]) == NULL) {
            return false;
        }
    }
    return true;
}

/* Makes the surviving leaderless replicas the shard's members. A move between two nodes of one
 * process (--cells) can leave two in that process. The second is marked abandoned: it passes on the
 * writes that only it has, and leaves. */
static void place_copies(const struct recover_plan *plan,
                         const struct cluster_members *copies,
                         struct cluster_shard *shard)
{
    shard->replicas = (struct cluster_members){0};
    for (size_t i = 0; i < copies->count; i++) {
        const bool is_second =
            cluster_members_have_process(plan->old_map, &shard->replicas, copies->nodes[i]);
        struct cluster_members *set = is_second ? &shard->abandoned : &shard->replicas;
        set->nodes[set->count++] = copies->nodes[i];
    }
    shard->target = shard->replicas;
}

static void place_shard(const struct recover_plan *plan,
                        const struct recover_group *group,
                        uint64_t version,
                        struct cluster_shard *shard)
{
    const struct cluster_members source = {.count = 1, .nodes = {group->source}};
    const bool is_root = group->group == CLUSTER_GROUP_ROOT;
    if (!is_root && group->fate == RECOVER_WHOLE && all_are_left(plan, &shard->replicas) &&
        all_are_left(plan, &shard->target) && all_are_left(plan, &shard->abandoned)) {
        return; /* The shard has lost no replica. */
    }
    shard->abandoned = (struct cluster_members){0};
    if (group->is_leaderless && group->fate != RECOVER_EMPTY) {
        place_copies(plan, &group->leaderless, shard);
    } else if (is_root || group->fate == RECOVER_EMPTY) {
        /* No earlier replica counts any more: the group starts anew at the source. */
        shard->replicas = source;
        shard->target = source;
        shard->first = source;
    } else if (group->fate == RECOVER_FORCED) {
        shard->replicas = source;
        shard->target = followers_of(plan, group);
    } else {
        shard->replicas = voters_left(plan, group, shard);
        shard->target = shard->replicas;
    }
    shard->spans_zones = false;
    shard->epoch++;
    shard->changed = version;
}

static void keep_survivors(const struct recover_plan *plan, struct cluster_map *map)
{
    for (size_t i = map->node_count; i > 0; i--) {
        struct cluster_node *node = &map->nodes[i - 1];
        if (recover_plan_survey(plan, node->id) == NULL) {
            if (!plan->surveys[0].is_removed &&
                cluster_node_may_have_writes(plan->old_map, node->id)) {
                cluster_map_await(map, node->id);
            }
            map_edit_let_go(map, CLUSTER_GONE_NODE, node->id);
            continue;
        }
        /* Cancel pending removals: every survivor is needed, and can be removed again later. */
        if (node->state != CLUSTER_NODE_JOINING) {
            node->state = CLUSTER_NODE_NORMAL;
        }
        node->is_given_up = false;
        node->is_removed_by_client = false;
        node->replaces = NODE_NONE;
        node->changed = map->version;
    }
}

/* Cancels the remaining leaderless reshards. Their new shards are only copies of the old ones,
 * and may hold writes from lost nodes that the surviving replicas of the old shards never had. */
static void cancel_reshards(struct cluster_map *map)
{
    for (size_t i = map->keyspace_count; i > 0; i--) {
        const struct cluster_keyspace successor = map->keyspaces[i - 1];
        if (successor.succeeds == KEYSPACE_NONE) {
            continue;
        }
        struct cluster_keyspace *keyspace = map_edit_keyspace(map, successor.succeeds);
        keyspace->next_count = 0;
        keyspace->reshard = 0;
        keyspace->changed = map->version;
        map_edit_let_go(map, CLUSTER_GONE_KEYSPACE, successor.id);
    }
}

struct cluster_map *recover_new_map(const struct recover_plan *plan, uint64_t cluster_id)
{
    struct cluster_map *map = map_new();
    cluster_map_copy(map, plan->old_map);
    map->cluster_id = cluster_id;
    map->version++;
    for (size_t i = 0; i < plan->group_count; i++) {
        const struct recover_group *group = &plan->groups[i];
        struct cluster_shard *shard =
            group->group == CLUSTER_GROUP_ROOT ? &map->root : map_edit_shard(map, group->group);
        Q_CHECK(shard != NULL);
        place_shard(plan, group, map->version, shard);
    }
    keep_survivors(plan, map);
    cancel_reshards(map);
    replication_follow_nodes(map);
    if (!cluster_map_is_valid(map)) {
        heap_free(map);
        return NULL;
    }
    return map;
}
