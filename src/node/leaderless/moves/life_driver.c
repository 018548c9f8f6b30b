#include "node/leaderless/moves/life_driver.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "core/cluster/planner/last_replica.h"
#include "node/context/context.h"
#include "node/leaderless/moves/lost_replicas.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/router/map/map_change.h"

/* Pause after a CLUSTER_COMMAND_PLACED was answered. Either the new map is on its way, or an
 * immediate retry would fail too. */
#define PROPOSE_AGAIN_MS 500

struct moving {
    struct move_step step;
    struct map_change change;
    uint64_t propose_at_ms; /* UINT64_MAX while `change` is in flight. */
    bool has_warned;
};

/* ---- the view ---- */

static void add_losses(const struct leaderless_replica *replica, struct life_view *view)
{
    for (size_t i = 0; i < view->holders.count; i++) {
        const struct holder *holder = &view->holders.members[i];
        const struct cluster_node *member = cluster_map_node(replica->ctx->view.map, holder->node);
        const bool is_lost = lost_replicas_have(replica->shards, holder->node);
        view->lost |= (uint32_t)is_lost << i;
        if (!cluster_node_is_lost(member)) {
            view->lost_may_return |= is_lost && member != NULL &&
                                     !cluster_node_has_successor(replica->ctx->view.map, member);
            continue;
        }
        view->wiped |= 1U << i;
        if ((holder->is_now || !holder->is_next) && member->changed > view->wiped_version) {
            view->wiped_version = member->changed;
        }
    }
}

/* Whether a shard whose replicas are all lost may start empty. Clusters that replace a wiped node
 * automatically follow the rule of last_replica.h. Others wait for the last replica, unless
 * --give-up-lost is set. */
static bool may_start_empty(const struct node_context *ctx, const struct life_view *view)
{
    const struct node_options *options = &ctx->options;
    if (options->gives_up_lost) {
        return true;
    }
    return (options->rebuilds_map || view->wiped != 0) &&
           last_replica_allows_empty_start(ctx->view.map, view->shard, ctx->self);
}

/* False if the shard has left the map. */
static bool fill_view(const struct leaderless_replica *replica, struct life_view *out_view)
{
    const struct node_context *ctx = replica->ctx;
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, replica->group);
    if (shard == NULL) {
        return false;
    }
    *out_view = (struct life_view){
        .core = &replica->core,
        .shard = shard,
        .holders = leaderless_holders(replica->shards, replica->group),
        .first_stamp = replica->shards->clock.first_stamp,
        .awaits_lost = ctx->options.removed_wait_ms > 0 && node_has_version(ctx, CLUSTER_VERSION_8),
        .is_successor = successor_is(replica),
        .is_vector_pending = replica->machine.meta.applied_index < replica->jump_index,
        .has_stranded = stranded_hold_up_move(replica),
    };
    if (cluster_shard_is_moving(shard) || !leaderless_has_state(replica)) {
        add_losses(replica, out_view);
        out_view->gives_up_lost = out_view->lost != 0 && may_start_empty(ctx, out_view);
    }
    return true;
}

/* Provides the state machine with a struct move_step for the current step of a move. */
static void follow_move(struct leaderless_replica *replica, struct life_view *view)
{
    const uint64_t version = move_step_version(view);
    if (replica->moving != NULL && replica->moving->step.version != version) {
        life_driver_stop(replica);
    }
    if (replica->moving == NULL && version != 0) {
        replica->moving = heap_alloc(sizeof *replica->moving);
        replica->moving->step.version = version;
        replica->life.move = &replica->moving->step;
    }
    view->is_proposing =
        replica->moving != NULL && replica->ctx->now_ms < replica->moving->propose_at_ms;
}

/* ---- effects ---- */

static void placed_answered(struct map_change *change)
{
    struct leaderless_replica *replica = change->owner;
    replica->moving->propose_at_ms = replica->ctx->now_ms + PROPOSE_AGAIN_MS;
}

/* Returns the leaving replicas that have not passed their writes on. */
static struct cluster_members find_lost_origins(const struct replica_life *life,
                                                const struct life_view *view)
{
    const struct cluster_shard *shard = view->shard;
    struct cluster_members lost = {0};
    for (size_t i = 0; i < view->holders.count && lost.count < CLUSTER_REPLICAS_MAX; i++) {
        const node_id id = view->holders.members[i].node;
        const struct move_report *report = move_step_report_of(life->move, id);
        const bool drains = move_step_is_drain(shard) && !view->holders.members[i].is_now;
        if (drains ? report == NULL || !report->is_done
                   : cluster_members_have(&life->start.passed_over, id) &&
                         !cluster_members_have(&shard->target, id)) {
            log_event(LOG_WARN, "lost_origin",
                      "shard=%u node=%u reason=\"writes that only it had are missing until it "
                      "returns\"",
                      shard->group, id);
            lost.nodes[lost.count++] = id;
        }
    }
    return lost;
}

static void propose_placed(struct leaderless_replica *replica, const struct life_view *view)
{
    struct moving *moving = replica->moving;
    Q_CHECK(moving != NULL && view != NULL);
    const struct cluster_shard *shard = view->shard;
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_PLACED,
        .made_for = shard->changed,
        .group = shard->group,
        .epoch = shard->epoch,
        .members = shard->target,
        .marked = find_lost_origins(&replica->life, view),
    };
    command.has_marked = command.marked.count > 0 && view->awaits_lost;
    if (move_step_is_drain(shard)) {
        Q_MARK(LEADERLESS_DRAINED);
    } else {
        Q_MARK(LEADERLESS_MOVED);
    }
    moving->propose_at_ms = UINT64_MAX;
    moving->change.done = placed_answered;
    moving->change.owner = replica;
    router_change_map(replica->shards->router, &moving->change, &command, 0);
}

static void save_state(struct leaderless_replica *replica)
{
    leaderless_save_state(replica);
    if (replica_life_is_retired(&replica->life) && replica->drained_ticket == 0) {
        replica->drained_ticket = wal_appended(replica->ctx->wal);
        replica->shards->drained_ticket = replica->drained_ticket;
    }
}

/* Runs the state machine on one event and carries out the effects. Returns false if that has
 * stopped the node. */
static bool step(struct leaderless_replica *replica,
                 const struct life_view *view,
                 struct life_event event)
{
    const struct life_effects effects = replica_life_step(&replica->life, view, &event);
    if (effects.is_rolled_back) {
        node_fail(
            replica->ctx, Q_ESTALE,
            "node %u has writes of this node that are not here: the data directory is an old "
            "copy of itself, or its disk has lost what was written. Put the newer one back; or "
            "leave this node stopped and start it on an empty directory, as a new member",
            event.peer);
        return false;
    }
    if (effects.stops_transfer) {
        transfer_stop(replica);
    }
    if (effects.saves) {
        save_state(replica);
    }
    if (effects.is_data_lost) {
        log_event(LOG_WARN, "lost_shard", "shard=%u", replica->group);
    }
    if (effects.is_move_blocked && !replica->moving->has_warned) {
        replica->moving->has_warned = true;
        log_event(LOG_WARN, "removal_blocked",
                  "shard=%u reason=\"start its silent replica, with or without its data, or give "
                  "its writes up with --removed-wait-ms 0 on the others\"",
                  replica->group);
    }
    if (effects.proposes) {
        propose_placed(replica, view);
    }
    if (effects.logs_floor) {
        leaderless_log_jump(replica, &(struct vector){.floor = effects.floor});
    }
    if (effects.fetch_from != NODE_NONE && (effects.is_resync || transfer_may_start(replica))) {
        transfer_start(replica, effects.fetch_from);
    }
    return true;
}

/* ---- entries of the version vector ---- */

/* Frees the entries that the vector's floor (a time that covers all origins) has reached, except
 * those of `holders` and the replica's own. */
static void free_origins(struct leaderless *core, const struct holders *holders)
{
    for (size_t i = core->applied.count; i > 0; i--) {
        if (leaderless_is_spent(core, i - 1, holders)) {
            Q_MARK(LEADERLESS_ORIGIN_FORGOTTEN);
            heap_free(leaderless_drop_origin(core, i - 1));
        }
    }
}

static bool vector_fits(const struct vector *applied, const struct vector *coming)
{
    size_t count = applied->count;
    for (size_t i = 0; i < coming->count; i++) {
        count += vector_place(applied, coming->entries[i].origin) == applied->count;
    }
    return count <= VECTOR_MAX;
}

/* ---- the interface ---- */

void life_driver_notify(struct leaderless_replica *replica, struct life_event event)
{
    step(replica, NULL, event);
}

bool life_driver_reported(struct leaderless_replica *replica,
                          node_id from,
                          const struct leaderless_message *report)
{
    struct life_view view;
    if (!fill_view(replica, &view)) {
        return false;
    }
    follow_move(replica, &view);
    const struct life_event event = {.kind = LIFE_REPORTED, .peer = from, .report = report};
    return step(replica, &view, event) && report->applied.count > 0 && !view.is_successor;
}

void life_driver_tick(struct leaderless_replica *replica)
{
    struct life_view view;
    if (!fill_view(replica, &view)) {
        return;
    }
    transfer_free_space(replica);
    if (replica->transfer != NULL) {
        transfer_turn(replica);
    } else if (replica_life_must_fetch(&replica->life, &view, NULL) != 0) {
        const node_id source = transfer_choose_source(replica, NODE_NONE);
        step(replica, &view, (struct life_event){.kind = LIFE_CAN_FETCH, .peer = source});
    }
    follow_move(replica, &view);
    step(replica, &view, (struct life_event){.kind = LIFE_TICK});
    free_origins(&replica->core, &view.holders);
}

void life_driver_stop(struct leaderless_replica *replica)
{
    if (replica->moving != NULL) {
        router_change_map_cancel(replica->shards->router, &replica->moving->change);
        heap_free(replica->moving);
        replica->moving = NULL;
        replica->life.move = NULL;
    }
}

void life_driver_on_recover(struct leaderless_replica *replica, const struct cluster_map *map)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(map, cluster_map_shard(map, replica->group)->keyspace);
    const bool is_filled = replica->life.filled != 0 && replica->life.filled == keyspace->filled;
    if (keyspace->succeeds == KEYSPACE_NONE && !is_filled) {
        life_driver_notify(replica, (struct life_event){.kind = LIFE_VECTOR_ADOPTED});
    }
    life_driver_notify(replica, (struct life_event){.kind = LIFE_PEER_LOST});
}

void life_driver_make_room(struct leaderless_replica *replica, const struct vector *coming)
{
    if (!vector_fits(&replica->core.applied, coming)) {
        const struct holders holders = leaderless_holders(replica->shards, replica->group);
        leaderless_jump(&replica->core, &(struct vector){.floor = coming->floor});
        free_origins(&replica->core, &holders);
    }
    if (!vector_fits(&replica->core.applied, coming)) {
        /* The shard's current replicas may have joined after this part of the log was written. */
        free_origins(&replica->core, &(struct holders){0});
    }
}

bool life_driver_may_purge(const struct leaderless_replica *replica)
{
    struct life_view view;
    return fill_view(replica, &view) && replica_life_may_purge(&replica->life, &view);
}

bool life_driver_has_departed(const struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    return leaderless_has_state(replica) && departed_newest(&replica->core, &holders) != 0;
}

void life_driver_check(const struct leaderless_replica *replica)
{
    leaderless_check(&replica->core);
    Q_CHECK(replica_life_is_retired(&replica->life) == (replica->drained_ticket != 0));
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    Q_CHECK(shard != NULL);
    replica_life_check(&replica->life, &replica->core, shard);
}
