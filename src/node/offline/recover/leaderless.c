/* Plans the disaster recovery of leaderless shards. No replica has a single best log, so every
 * surviving replica continues, and gives the others the writes they lack. Writes that only the lost
 * disks had are gone. */
#include "node/offline/recover/leaderless.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "core/cluster/change/map_edit.h"
#include "node/control/disaster/recover.h"
#include "node/offline/recover/map.h"

const struct recover_leaderless *recover_survey_leaderless(const struct recover_survey *survey,
                                                           group_id group)
{
    for (size_t i = 0; i < survey->leaderless_count; i++) {
        if (survey->leaderless[i].group == group) {
            return &survey->leaderless[i];
        }
    }
    return NULL;
}

static const struct recover_leaderless *copy_at(const struct recover_plan *plan,
                                                node_id id,
                                                group_id group)
{
    const struct recover_survey *survey = recover_plan_survey(plan, id);
    return survey != NULL ? recover_survey_leaderless(survey, group) : NULL;
}

/* Whether the replica has a complete state, or was completely filled by a reshard that has just
 * finished. */
static bool is_whole(const struct recover_plan *plan, const struct recover_leaderless *copy)
{
    const struct cluster_shard *shard = cluster_map_shard(plan->old_map, copy->group);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(plan->old_map, shard->keyspace);
    return copy->is_whole || (copy->filled != 0 && copy->filled == keyspace->filled);
}

/* Counts the keyspace's shards of which a survivor has all writes. For a successor, those are the
 * writes before its seal. */
static size_t count_complete(const struct recover_plan *plan,
                             const struct cluster_keyspace *keyspace)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->old_map->shard_count; i++) {
        const struct cluster_shard *shard = &plan->old_map->shards[i];
        bool is_complete = false;
        for (size_t k = 0; k < plan->survey_count && shard->keyspace == keyspace->id; k++) {
            const struct recover_leaderless *copy =
                recover_survey_leaderless(&plan->surveys[k], shard->group);
            is_complete |= copy != NULL && (keyspace->sealed != 0 ? copy->filled == keyspace->sealed
                                                                  : is_whole(plan, copy));
        }
        count += is_complete;
    }
    return count;
}

static bool has_lost_replica(const struct recover_plan *plan, keyspace_id id)
{
    for (size_t i = 0; i < plan->old_map->shard_count; i++) {
        const struct cluster_shard *shard = &plan->old_map->shards[i];
        for (size_t k = 0; k < shard->replicas.count && shard->keyspace == id; k++) {
            const struct recover_leaderless *copy =
                copy_at(plan, shard->replicas.nodes[k], shard->group);
            if (copy == NULL || !is_whole(plan, copy)) {
                return true;
            }
        }
    }
    return false;
}

void recover_choose_shards(struct recover_survey *surveys,
                           size_t count,
                           keyspace_id torn,
                           bool finishes)
{
    struct cluster_map *map = recover_last_map(surveys, count);
    const keyspace_id dropped = finishes ? torn : cluster_map_successor(map, torn)->id;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < surveys[i].leaderless_count; k++) {
            struct recover_leaderless *copy = &surveys[i].leaderless[k];
            const struct cluster_shard *shard = cluster_map_shard(map, copy->group);
            if (shard != NULL && shard->keyspace == dropped) {
                copy->is_whole = false;
                copy->filled = 0;
            }
        }
    }
    heap_free(map);
}

void recover_finish_reshards(struct recover_plan *plan)
{
    struct cluster_map *map = plan->old_map;
    for (size_t i = map->keyspace_count; i > 0; i--) {
        const struct cluster_keyspace *successor = &map->keyspaces[i - 1];
        const size_t new_count = successor->sealed != 0 ? count_complete(plan, successor) : 0;
        if (new_count == 0) {
            continue;
        }
        const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, successor->succeeds);
        const size_t old_count = count_complete(plan, keyspace);
        if (old_count > 0 && has_lost_replica(plan, keyspace->id)) {
            plan->torn_keyspace = keyspace->id;
        }
        if (old_count == 0 ||
            (old_count < keyspace->shard_count && new_count == successor->shard_count)) {
            map_edit_take_over(map, successor);
        }
    }
}

/* Adds to group->leaderless the members of `set` that survive with a complete state, in order.
 * Returns their number. */
static size_t add_whole(const struct recover_plan *plan,
                        const struct cluster_members *set,
                        struct recover_group *group)
{
    size_t count = 0;
    for (size_t i = 0; i < set->count; i++) {
        const struct recover_leaderless *copy = copy_at(plan, set->nodes[i], group->group);
        if (copy == NULL || !is_whole(plan, copy)) {
            continue;
        }
        count++;
        if (!cluster_members_have(&group->leaderless, set->nodes[i]) &&
            group->leaderless.count < CLUSTER_REPLICAS_MAX) {
            group->leaderless.nodes[group->leaderless.count++] = set->nodes[i];
        }
    }
    return count;
}

/* Chooses the incomplete replica with the longest log, which is better than none. */
static void add_best_part(const struct recover_plan *plan, struct recover_group *group)
{
    const struct recover_leaderless *best = NULL;
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_leaderless *copy =
            recover_survey_leaderless(&plan->surveys[i], group->group);
        if (copy != NULL && (best == NULL || copy->last_index > best->last_index)) {
            best = copy;
            group->leaderless =
                (struct cluster_members){.count = 1, .nodes = {plan->surveys[i].self}};
        }
    }
}

void recover_plan_leaderless(const struct recover_plan *plan,
                             const struct cluster_shard *shard,
                             struct recover_group *group)
{
    const size_t now = add_whole(plan, &shard->replicas, group);
    const size_t next = add_whole(plan, &shard->target, group);
    (void)add_whole(plan, &shard->abandoned, group);
    if (group->leaderless.count == 0) {
        add_best_part(plan, group);
    }
    const bool have_quorum = now > shard->replicas.count / 2 && next > shard->target.count / 2;
    group->fate = group->leaderless.count == 0 ? RECOVER_EMPTY
                  : have_quorum                ? RECOVER_WHOLE
                                               : RECOVER_FORCED;
    group->source = group->leaderless.count > 0
                        ? group->leaderless.nodes[0]
                        : plan->surveys[group->group % plan->survey_count].self;
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_leaderless *copy =
            recover_survey_leaderless(&plan->surveys[i], group->group);
        if (copy != NULL && copy->last_ms > group->certain_ms) {
            group->certain_ms = copy->last_ms;
        }
    }
    Q_MARK_IF(RESCUE_COPIES, group->fate != RECOVER_EMPTY);
}
