/* Makes a disaster recovery plan: decides which groups can continue, and from which replica. The
 * only input is the surveys, the inventories of the surviving data directories. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "node/control/disaster/recover.h"
#include "node/offline/recover/leaderless.h"
#include "node/offline/recover/map.h"

#include <stdio.h>

const struct recover_survey *recover_plan_survey(const struct recover_plan *plan, node_id id)
{
    for (size_t i = 0; i < plan->survey_count; i++) {
        if (plan->surveys[i].self == id) {
            return &plan->surveys[i];
        }
    }
    return NULL;
}

const struct recover_row *recover_source_row(const struct recover_plan *plan,
                                             const struct recover_group *group)
{
    return recover_survey_row(recover_plan_survey(plan, group->source), group->group);
}

int recover_compare_logs(const struct recover_row *a, const struct recover_row *b)
{
    if (a->last_term != b->last_term) {
        return a->last_term < b->last_term ? -1 : 1;
    }
    return a->last_index == b->last_index ? 0 : a->last_index < b->last_index ? -1 : 1;
}

/* ---- groups ---- */

/* Whether the survivors could elect `candidate` under Raft's rules: each voter votes for a log that
 * is not behind its own, and the quorum is that of the candidate's configuration. */
static bool can_lead(const struct recover_plan *plan, const struct recover_row *candidate)
{
    struct raft_tally votes[REPLICAS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_row *row = recover_survey_row(&plan->surveys[i], candidate->group);
        const node_id id = plan->surveys[i].self;
        if (row != NULL && !row->is_behind &&
            raft_configuration_has_voter(&candidate->members, id) &&
            recover_compare_logs(row, candidate) <= 0) {
            Q_CHECK(count < REPLICAS_MAX);
            votes[count++] = (struct raft_tally){.id = id, .value = 1};
        }
    }
    return !candidate->is_fenced && !candidate->is_behind &&
           raft_configuration_agreed(&candidate->members, votes, count) > 0;
}

/* Whether the log of `row` is certain to have every entry that `other` knows to be committed. */
static bool has_committed_of(const struct recover_row *row, const struct recover_row *other)
{
    return recover_compare_logs(row, other) >= 0 ||
           row->committed_index >= other->committed_index ||
           (row->last_term == other->last_term && row->last_index >= other->committed_index);
}

/* Whether a replica is the source only if there is no other: if it is quarantined, or if it is
 * miscounted and a sound replica has all its committed entries. */
static bool is_last_resort(const struct recover_plan *plan, const struct recover_row *row)
{
    if (!row->is_miscounted) {
        return row->is_fenced;
    }
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_row *other = recover_survey_row(&plan->surveys[i], row->group);
        if (other != NULL && !other->is_fenced && has_committed_of(other, row)) {
            return true;
        }
    }
    return false;
}

/* Whether `row` is a better source than `than`. */
static bool is_better(const struct recover_plan *plan,
                      const struct recover_row *row,
                      const struct recover_row *than)
{
    if (is_last_resort(plan, row) != is_last_resort(plan, than)) {
        return is_last_resort(plan, than);
    }
    const int order = recover_compare_logs(row, than);
    return order > 0;
}

/* Finds the last committed entry that the source has. A quarantined replica may know of later ones,
 * which are discarded with it. */
static void find_certain(const struct recover_plan *plan,
                         const struct recover_row *source,
                         struct recover_group *group)
{
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_row *row = recover_survey_row(&plan->surveys[i], group->group);
        if (row != NULL && row->committed_index > group->certain_index &&
            has_committed_of(source, row)) {
            group->certain_index = row->committed_index;
            group->certain_ms = row->committed_ms;
        }
    }
}

static void plan_group(const struct recover_plan *plan, struct recover_group *group)
{
    const struct recover_row *best = NULL;
    bool best_leads = false;
    group->fate = RECOVER_EMPTY;
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_row *row = recover_survey_row(&plan->surveys[i], group->group);
        if (row == NULL) {
            continue;
        }
        group->term = row->term > group->term ? row->term : group->term;
        const bool leads = can_lead(plan, row);
        if (best == NULL || (leads && !best_leads) ||
            (leads == best_leads && is_better(plan, row, best))) {
            best = row;
            best_leads = leads;
            group->source = plan->surveys[i].self;
        }
    }
    group->term++;
    if (best != NULL) {
        group->fate = best_leads ? RECOVER_WHOLE : RECOVER_FORCED;
    } else {
        Q_CHECK(plan->survey_count > 0);
        /* Spread the empty groups over the survivors, to avoid moving many of them later. */
        group->source = plan->surveys[group->group % plan->survey_count].self;
        if (group->group == CLUSTER_GROUP_ROOT) {
            group->fate = RECOVER_FORCED; /* Every node has a copy of the map. */
        }
    }
    if (best_leads) {
        group->certain_index = best->last_index;
        group->certain_ms = best->last_ms;
    } else if (best != NULL) {
        find_certain(plan, best, group);
    }
    Q_MARK_IF(RECOVER_WHOLE, group->fate == RECOVER_WHOLE);
    Q_MARK_IF(RECOVER_FORCED, group->fate == RECOVER_FORCED);
    Q_MARK_IF(RECOVER_EMPTY, group->fate == RECOVER_EMPTY);
}

static void plan_groups(struct recover_plan *plan)
{
    const struct cluster_map *map = plan->old_map;
    plan->groups = heap_alloc((map->shard_count + 1) * sizeof *plan->groups);
    plan->groups[plan->group_count++].group = CLUSTER_GROUP_ROOT;
    for (size_t i = 0; i < map->shard_count; i++) {
        plan->groups[plan->group_count++].group = map->shards[i].group;
    }
    for (size_t i = 0; i < plan->group_count; i++) {
        struct recover_group *group = &plan->groups[i];
        const struct cluster_shard *shard = cluster_map_shard(map, group->group);
        group->is_leaderless = shard != NULL && cluster_shard_is_leaderless(map, shard);
        if (group->is_leaderless) {
            recover_plan_leaderless(plan, shard, group);
        } else {
            plan_group(plan, group);
        }
    }
}

/* ---- surveys ---- */

static void sort_surveys(struct recover_survey *surveys, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        const struct recover_survey survey = surveys[i];
        size_t place = i;
        while (place > 0 && surveys[place - 1].self > survey.self) {
            surveys[place] = surveys[place - 1];
            place--;
        }
        surveys[place] = survey;
    }
}

static int expect_one_cluster(const struct recover_plan *plan, char *error, size_t error_size)
{
    for (size_t i = 0; i < plan->survey_count; i++) {
        const struct recover_survey *survey = &plan->surveys[i];
        const struct cluster_node *node = cluster_map_node(plan->old_map, survey->self);
        if (survey->cluster_id != plan->former_id) {
            (void)snprintf(error, error_size,
                           "the directories are of two clusters, %016llx and %016llx: recover one "
                           "at a time",
                           (unsigned long long)plan->former_id,
                           (unsigned long long)survey->cluster_id);
            return Q_EINVAL;
        }
        if (i > 0 && plan->surveys[i - 1].self == survey->self) {
            (void)snprintf(error, error_size,
                           "two directories are node %u: give only the one that it ran on last",
                           survey->self);
            return Q_EINVAL;
        }
        if (node == NULL || node->nonce != survey->nonce ||
            (survey->is_removed && plan->survey_count > 1)) {
            (void)snprintf(error, error_size,
                           "the directory of node %u is that of a node that has left the cluster: "
                           "leave it out",
                           survey->self);
            return Q_EINVAL;
        }
    }
    return Q_OK;
}

/* Derives the new cluster's id from the surveys, so that equal surveys give the same cluster and
 * different ones do not. */
static uint64_t new_cluster_id(const struct recover_plan *plan)
{
    struct buf bytes = {0};
    for (size_t i = 0; i < plan->survey_count; i++) {
        recover_survey_write(&plan->surveys[i], &bytes);
    }
    uint64_t id = hash_bytes_seeded(buf_bytes(&bytes), plan->former_id);
    while (id == 0 || id == plan->former_id) {
        id++;
    }
    buf_deinit(&bytes);
    return id;
}

static uint64_t hash_of(const struct recover_plan *plan)
{
    struct buf bytes = {0};
    map_append(&bytes, plan->map, 0);
    for (size_t i = 0; i < plan->group_count; i++) {
        const struct recover_group *group = &plan->groups[i];
        buf_append_uint(&bytes, group->group, 4);
        buf_append_uint(&bytes, (uint64_t)group->fate, 1);
        buf_append_uint(&bytes, group->source, 4);
        buf_append_uint(&bytes, group->term, 8);
    }
    const uint64_t hash = hash_bytes(buf_bytes(&bytes));
    buf_deinit(&bytes);
    return hash;
}

int recover_plan_make(struct recover_survey *surveys,
                      size_t count,
                      struct recover_plan *out_plan,
                      char *error,
                      size_t error_size)
{
    Q_CHECK(count > 0 && count <= CLUSTER_NODES_MAX);
    sort_surveys(surveys, count);
    struct recover_plan plan = {.surveys = surveys,
                                .survey_count = count,
                                .former_id = surveys[0].cluster_id,
                                .old_map = recover_last_map(surveys, count)};
    int err = expect_one_cluster(&plan, error, error_size);
    if (err == Q_OK) {
        recover_finish_reshards(&plan);
        plan_groups(&plan);
        plan.map = recover_new_map(&plan, new_cluster_id(&plan));
        if (plan.map == NULL) {
            (void)snprintf(error, error_size,
                           "no valid cluster map can be built from the surviving directories");
            err = Q_EINVAL;
        }
    }
    if (err != Q_OK) {
        recover_plan_deinit(&plan);
        return err;
    }
    plan.hash = hash_of(&plan);
    *out_plan = plan;
    return Q_OK;
}

void recover_plan_deinit(struct recover_plan *plan)
{
    heap_free(plan->old_map);
    heap_free(plan->map);
    heap_free(plan->groups);
    *plan = (struct recover_plan){0};
}
