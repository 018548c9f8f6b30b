/* Decides when a step of a leaderless shard's move is complete (move_step.h). In a fill the new
 * replicas fetch the data; in a drain the leaving replicas hand over their last writes. A step ends
 * when the target's replicas have reached its goal, a version vector. */
#include "core/leaderless/lifecycle/move_step.h"

#include "base/check.h"
#include "core/leaderless/lifecycle/departed.h"

static size_t place_of(const struct move_step *step, node_id node)
{
    size_t place = 0;
    while (place < step->count && step->reports[place].node != node) {
        place++;
    }
    return place;
}

static bool is_in_target(const struct life_view *view)
{
    return cluster_members_have(&view->shard->target, view->core->self);
}

/* Half of the replicas intersect every majority. Fewer suffice if all others are lost. */
static bool have_enough_reported(const struct move_step *step, const struct life_view *view)
{
    const struct cluster_members *replicas = &view->shard->replicas;
    size_t heard = 0;
    size_t awaited = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        const bool has_reported = move_step_report_of(step, replicas->nodes[i]) != NULL;
        heard += has_reported;
        awaited += !has_reported && !life_view_is_lost(view, replicas->nodes[i]);
    }
    if (heard == 0) {
        return awaited == 0 && view->gives_up_lost;
    }
    return awaited == 0 || 2 * heard >= replicas->count;
}

static void add_to_goal(struct move_step *step, const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const struct move_report *report = move_step_report_of(step, members->nodes[i]);
        if (report != NULL) {
            (void)vector_merge(&step->goal, &report->applied); /* DEPARTED_MAX keeps room. */
        }
    }
}

uint64_t move_step_version(const struct life_view *view)
{
    const struct cluster_shard *shard = view->shard;
    if (!cluster_shard_is_moving(shard) || !(is_in_target(view) || move_step_is_drain(shard))) {
        return 0;
    }
    return view->wiped_version > shard->changed ? view->wiped_version : shard->changed;
}

bool move_step_is_drain(const struct cluster_shard *shard)
{
    return cluster_members_same(&shard->replicas, &shard->target);
}

bool move_step_starts_empty(const struct life_view *view)
{
    const struct cluster_members *replicas = &view->shard->replicas;
    size_t lost = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        lost += life_view_is_lost(view, replicas->nodes[i]);
    }
    /* A node that was absent at the founding is listed as a replica before it has a state. */
    const size_t own = cluster_members_have(replicas, view->core->self);
    return is_in_target(view) && view->gives_up_lost && lost > 0 && lost + own == replicas->count;
}

void move_step_reported(struct move_step *step,
                        const struct life_view *view,
                        const struct move_report *report)
{
    const size_t place = place_of(step, report->node);
    const bool is_stale = report->map_version < view->shard->changed;
    if (is_stale || place == REPLICAS_MAX) {
        return;
    }
    /* A node that a newer map has dropped as lost also reports that it is done, with no vector. */
    const bool is_holder = report->applied.count > 0 || report->map_version <= step->version;
    const bool had_drained = place < step->count && step->reports[place].has_drained;
    if (place == step->count) {
        step->count++;
    } else if (!vector_dominates(&report->applied, &step->reports[place].applied)) {
        /* A restart forgets heartbeats, and an origin that has gone cannot repeat them. */
        step->has_goal = false;
    }
    step->reports[place] = *report;
    step->reports[place].has_drained = report->is_done && (is_holder || had_drained);
}

void move_step_forget_lost(struct move_step *step, const struct life_view *view)
{
    for (size_t i = step->count; i > 0; i--) {
        if (life_view_is_lost(view, step->reports[i - 1].node)) {
            step->reports[i - 1] = step->reports[--step->count];
            step->has_goal = false;
        }
    }
}

void move_step_find_goal(struct move_step *step, const struct life_view *view)
{
    if (step->has_goal) {
        return;
    }
    if (!is_in_target(view)) {
        step->goal = view->core->applied;
        step->has_goal = leaderless_has_applied_own(view->core);
        return;
    }
    const bool is_drain = move_step_is_drain(view->shard);
    if (!have_enough_reported(step, view) || (is_drain && !move_step_have_drained(step, view))) {
        return;
    }
    step->goal = (struct vector){0};
    step->has_goal = true;
    add_to_goal(step, &view->shard->replicas);
    if (is_drain) {
        add_to_goal(step, &view->shard->abandoned);
    }
}

const struct move_report *move_step_report_of(const struct move_step *step, node_id node)
{
    const size_t place = place_of(step, node);
    return place < step->count ? &step->reports[place] : NULL;
}

/* A majority of the target must have the goal. So must all new replicas in a fill, and all that are
 * not lost in a drain. A lost one that returns fetches the leavers' writes by state transfer. */
bool move_step_is_reached(const struct move_step *step, const struct life_view *view)
{
    const struct cluster_shard *shard = view->shard;
    size_t voters = 0;
    size_t reached = 0;
    for (size_t i = 0; i < shard->target.count && step->has_goal; i++) {
        const node_id id = shard->target.nodes[i];
        const bool is_new = !cluster_members_have(&shard->replicas, id);
        if (!is_new && life_view_is_wiped(view, id)) {
            continue; /* This member is only a placeholder for its replacement. */
        }
        const struct move_report *report = move_step_report_of(step, id);
        const bool is_needed = move_step_is_drain(shard) ? !life_view_is_lost(view, id) : is_new;
        const bool has_goal = report != NULL && vector_dominates(&report->applied, &step->goal);
        if (is_needed && !has_goal) {
            return false;
        }
        voters++;
        reached += has_goal;
    }
    return reached > voters / 2;
}

bool move_step_have_drained(const struct move_step *step, const struct life_view *view)
{
    bool have = true;
    for (size_t i = 0; i < view->shard->abandoned.count && have; i++) {
        const node_id id = view->shard->abandoned.nodes[i];
        const struct move_report *report = move_step_report_of(step, id);
        have = (report != NULL && report->is_done) || life_view_is_lost(view, id);
    }
    return have;
}

bool move_step_needs_room(const struct move_step *step, const struct life_view *view)
{
    const struct cluster_shard *shard = view->shard;
    if (!move_step_is_drain(shard)) {
        return false;
    }
    const size_t limit =
        view->awaits_lost && !view->lost_may_return ? DEPARTED_MAX / 2 : DEPARTED_MAX;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const struct move_report *report = move_step_report_of(step, shard->replicas.nodes[i]);
        if (report != NULL && departed_count(shard, &report->applied) > limit) {
            return true;
        }
    }
    return false;
}

hlc_time move_step_shared_time(const struct move_step *step, const struct life_view *view)
{
    Q_CHECK(step->has_goal && move_step_is_drain(view->shard));
    const struct cluster_members *replicas = &view->shard->replicas;
    hlc_time shared = UINT64_MAX;
    for (size_t i = 0; i < replicas->count; i++) {
        const struct move_report *report = move_step_report_of(step, replicas->nodes[i]);
        if (report != NULL && report->map_version > view->holders.map_version) {
            return 0; /* The sender may have given an older vector to a replica unknown here. */
        }
        for (size_t k = 0; k < replicas->count && report != NULL; k++) {
            const hlc_time time = vector_time(&report->applied, replicas->nodes[k]);
            if (time < shared && !life_view_is_wiped(view, replicas->nodes[k])) {
                shared = time;
            }
        }
    }
    return shared;
}

void move_step_check(const struct move_step *step)
{
    Q_CHECK(step->version != 0 && step->count <= REPLICAS_MAX);
    for (size_t i = 0; i < step->count; i++) {
        Q_CHECK(step->reports[i].node != NODE_NONE && place_of(step, step->reports[i].node) == i);
    }
}
