/* Replicas of a leaderless shard come and go in two steps, each of which ends with a PLACED in the
 * cluster map.
 *
 * - replicas {1,2,3}, target {1,2,4}: 4 is given what there is (transfer.c). A quorum is a majority
 *   of both sets, so what is written meanwhile is in either.
 * - replicas {1,2,4}, abandoned {3}: 3 takes no more writes; what only it has goes to the others.
 * - replicas {1,2,4}: done.
 *
 * Both steps wait for the same: some have to be heard, together they have the vector `aim`, and the
 * replicas of the target have to reach it. In the first step half of the replicas are heard,
 * for whatever a majority has acknowledged, one of them has; or all but those that are lost. In the
 * second it is everybody who leaves. Reports count when they were made under the map that began the
 * step: who has it no longer coordinates by the one before.
 *
 * One that leaves says that it is done only when the target has all that it had, and its log
 * durably marks the copy as retired. Once it is dropped the others purge deletions without it. So
 * its copy must never be used again, even if it misses that map and later gets the shard back.
 *
 * A replica that leaves and cannot be reached is waited for, unless it is lost (lost_replicas.h).
 * When all are lost, the shard begins empty only with node_options.gives_up_lost, or when the map
 * knows that a replica's directory is lost (core/cluster/epoch.h).
 *
 * The second step turns the leavers into departed origins, so it also waits until every replica has
 * room for them in V (parting.h).
 *
 * The first replica of the target that is alive asks for the PLACED. Two that both think so do no
 * harm: the map takes the first one and knows the second.
 */
#include "node/leaderless/moves/moving.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "node/context/context.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/moves/lost_replicas.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/links/links.h"
#include "node/router/map_change.h"

/* After an answer: the new map is on its way, or something has to change first. */
#define PAUSE_MS 500

struct report {
    node_id node;
    bool is_done; /* It writes nothing here any more, and all it wrote is in V. */
    uint64_t map_version;
    struct vector applied;
};

struct moving {
    uint64_t about; /* step_version */
    size_t count;
    struct report reports[REPLICAS_MAX];
    struct vector aim;
    bool has_aim;
    bool is_making_room; /* It has begun to fetch the other replicas' state for make_room. */
    bool is_asking;
    uint64_t wait_until_ms;
    struct map_change change;
};

static const struct cluster_shard *shard_of(const struct copy *copy)
{
    return cluster_map_shard(copy->ctx->view.map, copy->group);
}

void moving_stop(struct copy *copy)
{
    if (copy->moving != NULL) {
        router_change_map_cancel(copy->copies->router, &copy->moving->change);
        heap_free(copy->moving);
        copy->moving = NULL;
    }
}

/* A step begins anew when a replica is lost: its aim may hold what only that one had. */
static uint64_t step_version(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const struct cluster_members *sets[] = {&shard->replicas, &shard->abandoned};
    uint64_t version = shard->changed;
    for (size_t i = 0; i < 2; i++) {
        for (size_t k = 0; k < sets[i]->count; k++) {
            const struct cluster_node *member = cluster_map_node(map, sets[i]->nodes[k]);
            if (cluster_node_is_lost(member) && member->changed > version) {
                version = member->changed;
            }
        }
    }
    return version;
}

/* What is known of this step; NULL when there is none, or others see to it. */
static struct moving *step_of(struct copy *copy, const struct cluster_shard *shard)
{
    const bool is_due = shard != NULL && cluster_shard_is_moving(shard) &&
                        (cluster_members_have(&shard->target, copy->ctx->self) ||
                         cluster_members_same(&shard->replicas, &shard->target));
    const uint64_t about = is_due ? step_version(copy->ctx->view.map, shard) : 0;
    if (copy->moving != NULL && (!is_due || copy->moving->about != about)) {
        moving_stop(copy);
    }
    if (copy->moving == NULL && is_due) {
        copy->moving = heap_alloc(sizeof *copy->moving);
        copy->moving->about = about;
    }
    return copy->moving;
}

static void note(struct moving *moving, const struct report *report)
{
    size_t at = 0;
    while (at < moving->count && moving->reports[at].node != report->node) {
        at++;
    }
    if (at == REPLICAS_MAX) {
        return;
    }
    moving->count += at == moving->count;
    moving->reports[at] = *report;
}

static const struct report *report_of(const struct moving *moving, node_id node)
{
    for (size_t i = 0; i < moving->count; i++) {
        if (moving->reports[i].node == node) {
            return &moving->reports[i];
        }
    }
    return NULL;
}

void moving_reported(struct copy *copy, node_id from, const struct leaderless_message *report)
{
    const struct cluster_shard *shard = shard_of(copy);
    struct moving *moving = step_of(copy, shard);
    if (moving != NULL && report->map_version >= shard->changed) {
        /* A restart forgets beats, and an origin that is lost or has dropped its copy cannot repeat
         * them. An aim that holds such a beat would never be reached, so it is found anew. */
        const struct report *before = report_of(moving, from);
        if (before != NULL && !vector_dominates(&report->applied, &before->applied)) {
            moving->has_aim = false;
        }
        note(moving, &(struct report){from, report->is_done, report->map_version, report->applied});
    }
}

/* ---- what has to be reached ---- */

/* Merges what they reported into `aim`. Returns how many did. */
static size_t merge(const struct moving *moving,
                    const struct cluster_members *members,
                    struct vector *aim)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct report *report = report_of(moving, members->nodes[i]);
        if (report != NULL) {
            (void)vector_merge(aim, &report->applied);
            count++;
        }
    }
    return count;
}

static bool may_give_up(const struct node_context *ctx, const struct cluster_members *replicas)
{
    bool may = ctx->options.gives_up_lost;
    for (size_t i = 0; i < replicas->count; i++) {
        may = may || cluster_node_is_lost(cluster_map_node(ctx->view.map, replicas->nodes[i]));
    }
    return may;
}

bool moving_is_from_nothing(const struct copy *copy)
{
    const struct cluster_shard *shard = shard_of(copy);
    if (shard == NULL || !may_give_up(copy->ctx, &shard->replicas) ||
        !cluster_members_have(&shard->target, copy->ctx->self)) {
        return false;
    }
    for (size_t i = 0; i < shard->replicas.count; i++) {
        if (!lost_replicas_have(copy->copies, shard->replicas.nodes[i])) {
            return false;
        }
    }
    return true;
}

/* All who leave have said their last, or will never do. */
static bool have_drained(const struct copy *copy, const struct cluster_shard *shard)
{
    bool have = true;
    for (size_t i = 0; i < shard->abandoned.count && have; i++) {
        const node_id id = shard->abandoned.nodes[i];
        const struct report *report = report_of(copy->moving, id);
        have = (report != NULL && report->is_done) || lost_replicas_have(copy->copies, id);
    }
    return have;
}

/* At least half, which meets every majority; or all who are not lost: of a shard with three
 * replicas, two of which will never come back, the last one has whatever there is. */
static bool is_enough(const struct copy *copy, const struct cluster_members *replicas, size_t heard)
{
    bool are_lost = heard > 0 || may_give_up(copy->ctx, replicas);
    for (size_t i = 0; i < replicas->count; i++) {
        const node_id id = replicas->nodes[i];
        are_lost = are_lost &&
                   (report_of(copy->moving, id) != NULL || lost_replicas_have(copy->copies, id));
    }
    return (heard > 0 && 2 * heard >= replicas->count) || are_lost;
}

static bool find_aim(const struct copy *copy, const struct cluster_shard *shard)
{
    struct moving *moving = copy->moving;
    const bool is_first_step = !cluster_members_same(&shard->replicas, &shard->target);
    moving->aim = (struct vector){0};
    const size_t heard = merge(moving, &shard->replicas, &moving->aim);
    if (!is_enough(copy, &shard->replicas, heard) ||
        (!is_first_step && !have_drained(copy, shard))) {
        return false;
    }
    if (!is_first_step) {
        (void)merge(moving, &shard->abandoned, &moving->aim);
    }
    return true;
}

/* A majority of the target has the aim, and so have all new replicas in the first step, and all
 * that are not lost in the second. A lost one that returns gets the leavers' writes by state
 * transfer, and their tombstones are kept until then (parting_is_unsettled). */
static bool is_reached(const struct copy *copy, const struct cluster_shard *shard)
{
    const struct moving *moving = copy->moving;
    const bool is_first_step = !cluster_members_same(&shard->replicas, &shard->target);
    size_t count = 0;
    size_t lost = 0; /* Replicas that only keep a seat for their successors. */
    for (size_t i = 0; i < shard->target.count; i++) {
        const node_id id = shard->target.nodes[i];
        if (cluster_node_is_lost(cluster_map_node(copy->ctx->view.map, id)) &&
            cluster_members_have(&shard->replicas, id)) {
            lost++;
            continue;
        }
        const struct report *report = report_of(moving, id);
        const bool must = is_first_step ? !cluster_members_have(&shard->replicas, id)
                                        : !lost_replicas_have(copy->copies, id);
        const bool has = report != NULL && vector_dominates(&report->applied, &moving->aim);
        if (must && !has) {
            return false;
        }
        count += has;
    }
    return count > (shard->target.count - lost) / 2;
}

/* The aim may hold what only a lost replica had, and could never be reached: it is found anew. */
static void forget_lost_reports(const struct copy *copy)
{
    struct moving *moving = copy->moving;
    for (size_t i = moving->count; i > 0; i--) {
        if (lost_replicas_have(copy->copies, moving->reports[i - 1].node)) {
            moving->reports[i - 1] = moving->reports[--moving->count];
            moving->has_aim = false;
        }
    }
}

/* ---- room in V ---- */

/* These run once the second step's aim is reached. Then only lost replicas have no report. */

static bool have_room(const struct copy *copy, const struct cluster_shard *shard)
{
    bool have = true;
    for (size_t i = 0; i < shard->replicas.count && have; i++) {
        const struct report *report = report_of(copy->moving, shard->replicas.nodes[i]);
        have = report == NULL || parting_has_room(shard, &report->applied);
    }
    return have;
}

/* The time up to which the replicas have each other's writes; 0 = not known. A report under a newer
 * map does not count: its sender may have given an older vector to a newcomer. */
static hlc_time shared_time(const struct copy *copy, const struct cluster_members *replicas)
{
    hlc_time shared = UINT64_MAX;
    for (size_t i = 0; i < replicas->count; i++) {
        const struct report *report = report_of(copy->moving, replicas->nodes[i]);
        if (report != NULL && report->map_version > copy->ctx->view.map->version) {
            return 0;
        }
        for (size_t k = 0; k < replicas->count && report != NULL; k++) {
            const hlc_time time = vector_time(&report->applied, replicas->nodes[k]);
            if (time < shared && !lost_replicas_have(copy->copies, replicas->nodes[k])) {
                shared = time;
            }
        }
    }
    return shared;
}

static bool has_fetched_all(const struct copy *copy, const struct cluster_members *replicas)
{
    bool has = true;
    for (size_t i = 0; i < replicas->count && has; i++) {
        const node_id id = replicas->nodes[i];
        has = id == copy->ctx->self || lost_replicas_have(copy->copies, id);
        for (size_t k = 0; k < copy->asked_count; k++) {
            has = has || copy->asked[k] == id;
        }
    }
    return has;
}

/* Raises the floor without the stable time. The floor also covers lost origins, whose writes may
 * have reached a replica outside their streams, so this copy first fetches every replica's state.
 * The other replicas see the floor in its reports, and get it with a state transfer. */
static void make_room(struct copy *copy, const struct cluster_shard *shard)
{
    if (!copy->moving->is_making_room) {
        copy->moving->is_making_room = true;
        transfer_stop(copy);
        copy_fall_apart(copy);
    } else if (has_fetched_all(copy, &shard->replicas) && have_drained(copy, shard)) {
        parting_raise_floor(copy, shared_time(copy, &shard->replicas));
    }
}

/* Before cluster version 3, a newcomer may stamp below a floor that exceeds the stable time. */
static bool needs_room(const struct copy *copy, const struct cluster_shard *shard)
{
    return cluster_members_same(&shard->replicas, &shard->target) &&
           node_has_version(copy->ctx, CLUSTER_VERSION_3) && !have_room(copy, shard);
}

/* ---- steps ---- */

static void answered(struct map_change *change)
{
    struct copy *copy = change->owner;
    copy->moving->is_asking = false;
    copy->moving->wait_until_ms = copy->ctx->now_ms + PAUSE_MS;
}

static void tell_of_lost(const struct copy *copy, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->abandoned.count; i++) {
        const node_id id = shard->abandoned.nodes[i];
        if (report_of(copy->moving, id) == NULL) {
            log_event(LOG_WARN, "lost_origin",
                      "shard=%u node=%u writes that only this node had are lost", copy->group, id);
        }
    }
}

static void ask_for_placed(struct copy *copy, const struct cluster_shard *shard)
{
    struct moving *moving = copy->moving;
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_PLACED,
        .made_for = shard->changed,
        .group = shard->group,
        .epoch = shard->epoch,
        .members = shard->target,
    };
    if (cluster_members_same(&shard->replicas, &shard->target)) {
        Q_MARK(LEADERLESS_DRAINED);
        tell_of_lost(copy, shard);
    } else {
        Q_MARK(LEADERLESS_MOVED);
    }
    moving->is_asking = true;
    moving->change.done = answered;
    moving->change.owner = copy;
    router_change_map(copy->copies->router, &moving->change, &command, 0);
}

static bool is_first_alive(const struct copies *copies, const struct cluster_members *target)
{
    size_t at = 0;
    while (at < target->count && !peer_is_live(copies->links, target->nodes[at])) {
        at++;
    }
    return at < target->count && target->nodes[at] == copies->ctx->self;
}

/* The second step, at a replica that leaves. */
static void drain(struct copy *copy, const struct cluster_shard *shard)
{
    struct moving *moving = copy->moving;
    const struct leaderless *core = &copy->core;
    const size_t self = vector_place(&core->applied, core->self);
    if (!moving->has_aim && core->origins[self].logged <= core->applied.entries[self].hlc) {
        moving->aim = core->applied;
        moving->has_aim = true;
    }
    if (copy->drained_ticket == 0 &&
        (copy->is_new || (moving->has_aim && is_reached(copy, shard)))) {
        copy_save_drained(copy);
    }
}

void moving_turn(struct copy *copy)
{
    const struct copies *copies = copy->copies;
    const struct cluster_shard *shard = shard_of(copy);
    struct moving *moving = step_of(copy, shard);
    if (moving == NULL) {
        return;
    }
    if (!cluster_members_have(&shard->target, copies->ctx->self)) {
        drain(copy, shard);
        return;
    }
    forget_lost_reports(copy);
    if (!copy->is_new) {
        note(moving, &(struct report){copies->ctx->self, false, copies->ctx->view.map->version,
                                      copy->core.applied});
    }
    if (moving->is_asking || copies->ctx->now_ms < moving->wait_until_ms ||
        !is_first_alive(copies, &shard->target)) {
        return;
    }
    moving->has_aim = moving->has_aim || find_aim(copy, shard);
    if (!moving->has_aim || !is_reached(copy, shard)) {
        return;
    }
    if (needs_room(copy, shard)) {
        make_room(copy, shard);
    } else {
        ask_for_placed(copy, shard);
    }
}
