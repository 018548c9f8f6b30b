#include "node/offline/recover/proof.h"

#include "node/control/health/zone_loss.h"

struct evidence {
    const struct recover_plan *plan;
    const struct node_set *unchecked;
};

/* Returns NULL if the node was not surveyed, or its directory may be an old copy. */
static const struct recover_survey *trusted_survey(const struct evidence *evidence, node_id id)
{
    return node_set_has(evidence->unchecked, id) ? NULL : recover_plan_survey(evidence->plan, id);
}

/* ---- Raft groups ---- */

/* Whether the log has everything that its node has acknowledged, and the state is right. */
static bool is_intact(const struct recover_row *row)
{
    return row != NULL && !row->is_fenced && !row->is_behind;
}

/* Whether the surveys show all that this voter has acknowledged in the group. */
static bool is_surveyed(const struct evidence *evidence, node_id id, group_id group)
{
    const struct recover_survey *survey = trusted_survey(evidence, id);
    if (survey == NULL) {
        return false;
    }
    if (group >= survey->map->next_group) {
        return true; /* A node stores a shard's map before it starts a replica of it. */
    }
    const struct recover_row *row = recover_survey_row(survey, group);
    /* A replica that is no voter by its own log is still being filled. */
    return is_intact(row) && raft_configuration_has_voter(&row->members, id);
}

static bool is_majority_unsurveyed(const struct evidence *evidence,
                                   group_id group,
                                   const node_id *voters,
                                   size_t count)
{
    size_t unsurveyed = 0;
    for (size_t i = 0; i < count; i++) {
        unsurveyed += !is_surveyed(evidence, voters[i], group);
    }
    return unsurveyed > count / 2;
}

/* Returns the survey with the group's best intact log, or NULL. */
static const struct recover_survey *find_best_log(const struct evidence *evidence, group_id group)
{
    const struct recover_survey *best = NULL;
    for (size_t i = 0; i < evidence->plan->survey_count; i++) {
        const struct recover_survey *survey = &evidence->plan->surveys[i];
        const struct recover_row *row = recover_survey_row(survey, group);
        if (is_intact(row) && !raft_configuration_is_none(&row->members) &&
            trusted_survey(evidence, survey->self) != NULL &&
            (best == NULL || recover_compare_logs(row, recover_survey_row(best, group)) > 0)) {
            best = survey;
        }
    }
    return best;
}

/* Whether an entry may have been committed that the best log lacks. The first such entry needed a
 * majority of one of the sets of voters in that log's last configuration. */
static bool may_lack_entries(const struct evidence *evidence,
                             group_id group,
                             const struct recover_row *best)
{
    if (best == NULL) {
        const struct cluster_members *first =
            &cluster_map_shard(evidence->plan->old_map, group)->first;
        return is_majority_unsurveyed(evidence, group, first->nodes, first->count);
    }
    const struct raft_configuration *last = &best->members;
    return is_majority_unsurveyed(evidence, group, last->voters, last->voter_count) ||
           is_majority_unsurveyed(evidence, group, last->old_voters, last->old_voter_count);
}

bool recover_keeps_functions(const struct recover_plan *plan)
{
    return recover_plan_survey(plan, plan->groups[0].source)->root_map != NULL;
}

/* Whether the plan has the map of `holder`, which has the best log of group 0, and the functions.
 */
static bool keeps_root(const struct recover_plan *plan, const struct recover_survey *holder)
{
    return holder != NULL && holder->root_map != NULL &&
           holder->root_map->version <= plan->old_map->version && recover_keeps_functions(plan);
}

static enum recover_risk judge_raft_group(const struct evidence *evidence,
                                          const struct recover_group *group)
{
    const struct recover_plan *plan = evidence->plan;
    const struct recover_survey *holder = find_best_log(evidence, group->group);
    const struct recover_row *best =
        holder != NULL ? recover_survey_row(holder, group->group) : NULL;
    if (may_lack_entries(evidence, group->group, best)) {
        return RECOVER_RISK_UNSURVEYED;
    }
    if (group->group == CLUSTER_GROUP_ROOT && !keeps_root(plan, holder)) {
        return RECOVER_RISK_DAMAGED;
    }
    if (group->fate != RECOVER_FORCED) {
        return RECOVER_SAFE; /* An election finds the committed entries, or there are none. */
    }
    const struct recover_row *source = recover_source_row(plan, group);
    const bool is_in_plan =
        !source->is_fenced && (best == NULL || recover_compare_logs(source, best) >= 0);
    return is_in_plan ? RECOVER_SAFE : RECOVER_RISK_DAMAGED;
}

/* ---- leaderless shards ---- */

static size_t count_unsurveyed_copies(const struct evidence *evidence,
                                      group_id group,
                                      const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct recover_survey *survey = trusted_survey(evidence, members->nodes[i]);
        const struct recover_leaderless *copy =
            survey != NULL ? recover_survey_leaderless(survey, group) : NULL;
        count += copy == NULL || !copy->is_whole || copy->is_behind;
    }
    return count;
}

static enum recover_risk judge_leaderless_shard(const struct evidence *evidence, group_id group)
{
    const struct cluster_map *map = evidence->plan->old_map;
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    if (cluster_map_keyspace(map, shard->keyspace)->succeeds != KEYSPACE_NONE) {
        return RECOVER_SAFE; /* It holds only copies for a reshard, which the plan cancels. */
    }
    const bool is_safe = count_unsurveyed_copies(evidence, group, &shard->replicas) <
                             shard_acknowledging_min(map, shard, shard->replicas.count) &&
                         count_unsurveyed_copies(evidence, group, &shard->target) <
                             shard_acknowledging_min(map, shard, shard->target.count) &&
                         count_unsurveyed_copies(evidence, group, &shard->abandoned) == 0;
    return is_safe ? RECOVER_SAFE : RECOVER_RISK_UNSURVEYED;
}

void recover_proof_make(const struct recover_plan *plan,
                        const struct node_set *unchecked,
                        struct recover_proof *out_proof)
{
    const struct evidence evidence = {plan, unchecked};
    out_proof->is_lossless = true;
    for (size_t i = 0; i < plan->group_count; i++) {
        const struct recover_group *group = &plan->groups[i];
        out_proof->risks[i] = group->is_leaderless ? judge_leaderless_shard(&evidence, group->group)
                                                   : judge_raft_group(&evidence, group);
        out_proof->is_lossless = out_proof->is_lossless && out_proof->risks[i] == RECOVER_SAFE;
    }
}
