#include "node/control/rebalance/planner_driver.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/planner/planner.h"
#include "node/context/context.h"
#include "node/control/health/replica_health.h"
#include "node/control/rebalance/private.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/rebalance/refill_grace.h"
#include "node/control/rebalance/resharding.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"
#include "node/router/map/map_change.h"

/* Interval between plans when nothing changes. */
#define PLAN_MS 1000
/* Delay after a map change, because several changes often come together. */
#define PLAN_SOON_MS 50
/* A node is pinged after 1/ASK_SHARE of the silence after which it counts as dead. */
#define ASK_SHARE 4

/* A command of the plan. */
struct step {
    struct planner_driver *planning; /* Borrowed. */
    struct map_change change;
};

struct planner_driver {
    struct control *control; /* Borrowed. */
    uint64_t since_ms;       /* When this node began to lead group 0; it pinged no node before. */
    uint64_t plan_at_ms;     /* Time of the next plan. */
    uint64_t map_version;    /* The map version of the last plan. */
    size_t stopped_count;    /* Nodes that the last plan took for stopped. */
    /* A plan has targets, and all members were asked for a sign of life at `probed_at_ms`. */
    bool is_probing;
    uint64_t probed_at_ms;
    struct planner_view view;
    struct planner_plan plan;
    size_t open_count; /* Steps that are not answered yet. */
    struct step steps[PLANNER_TARGETS_MAX];
};

static bool leads_root(const struct groups *groups)
{
    const struct replica *root = groups_replica(groups, CLUSTER_GROUP_ROOT);
    return root != NULL && root->raft.role == RAFT_LEADER &&
           root->raft.applied_index >= root->raft.term_start_index && replica_is_usable(root) &&
           root->machine.map->version > 0;
}

static bool is_replaced_at_once(const struct control *control, node_id id)
{
    const struct peer *peer =
        control->ctx->options.replaces_stopped ? links_peer(control->links, id) : NULL;
    return peer != NULL && peer_is_stopped(peer);
}

/* Only reports count here: the view has its own fields for nodes that are silent. */
static bool is_lagging(const void *context, const struct cluster_shard *shard, node_id id)
{
    const enum replica_state state = node_replica_health(context, shard, id).state;
    return state != REPLICA_CURRENT && state != REPLICA_UNREPORTED && state != REPLICA_DOWN;
}

static size_t count_stopped(const struct control *control)
{
    size_t count = 0;
    for (size_t i = 0;
         control->ctx->options.replaces_stopped && i < links_peer_count(control->links); i++) {
        count += peer_is_stopped(links_peer_at(control->links, i));
    }
    return count;
}

/* Builds the planner's view of the nodes' liveness. No node counts as silent from before
 * `since_ms`. */
static void build_planner_view(const struct control *control,
                               uint64_t since_ms,
                               struct planner_view *out)
{
    const struct cluster_map *map = control->ctx->view.map;
    const uint32_t dead_ms = node_dead_after_ms(control->ctx);
    const uint32_t replace_ms = control->ctx->options.replace_after_ms;
    const uint32_t moves_max = control->ctx->options.moves_max;
    *out = (struct planner_view){
        .dead_after_ms = dead_ms,
        .replace_after_ms = replace_ms == 0 || replace_ms > dead_ms ? replace_ms : dead_ms,
        .moves_max = moves_max > 0 ? moves_max : PLANNER_MOVES_DEFAULT,
        .ranks_ring_shards = control->ctx->options.replaces_stopped,
        .is_lagging = is_lagging,
        .context = control,
    };
    if (control->ctx->options.replaces_stopped && replace_ms == 0) {
        out->replace_after_ms = UINT64_MAX;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (is_replaced_at_once(control, map->nodes[i].id)) {
            out->silent_ms[i] = UINT64_MAX;
            continue;
        }
        const uint64_t silent_ms = links_silent_ms(control->links, map->nodes[i].id);
        const uint64_t most_ms = control->ctx->now_ms - since_ms;
        out->silent_ms[i] = silent_ms < most_ms ? silent_ms : most_ms;
        const struct peer *peer = links_peer(control->links, map->nodes[i].id);
        out->refill_grace_ms[i] = peer != NULL ? peer->control->refill_grace_ms : 0;
        out->is_disk_low[i] = node_disk_level(control->groups, map->nodes[i].id) != DISK_OK;
    }
}

static void ask_the_silent(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        if (links_silent_ms(control->links, id) >= node_dead_after_ms(control->ctx) / ASK_SHARE) {
            liveness_probe(control->groups, id);
        }
    }
}

static void on_change_done(struct map_change *change)
{
    struct step *step = change->owner;
    struct planner_driver *planning = step->planning;
    Q_CHECK(planning->open_count > 0);
    planning->open_count--;
    if (change->result == Q_EINVAL) {
        log_event(LOG_WARN, "plan_refused", "reason=\"%s\"", change->text);
    }
    /* The next plan sees all other results in the map. */
}

static void propose_change(struct planner_driver *planning,
                           size_t at,
                           const struct cluster_command *command)
{
    struct step *step = &planning->steps[at];
    *step = (struct step){.planning = planning, .change = {.done = on_change_done, .owner = step}};
    planning->open_count++;
    router_change_map(planning->control->router, &step->change, command, 0);
}

/* Until when an answer to the probe is still waited for; 0 when none is. A dead node gets a short
 * time only, because every plan would wait for it. */
static uint64_t probe_deadline(const struct planner_driver *planning)
{
    const struct control *control = planning->control;
    uint64_t until_ms = 0;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        const bool is_dead = peer_is_dead(control->links, peer->id);
        const uint64_t at_ms =
            planning->probed_at_ms +
            (is_dead ? control->ctx->options.heartbeat_ms : control->ctx->options.election_max_ms);
        if (peer->connected && peer->heard_at_ms < planning->probed_at_ms && at_ms > until_ms) {
            until_ms = at_ms;
        }
    }
    return until_ms;
}

static void probe_peers(struct planner_driver *planning)
{
    struct control *control = planning->control;
    planning->is_probing = true;
    planning->probed_at_ms = control->ctx->now_ms;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        liveness_probe(control->groups, links_peer_at(control->links, i)->id);
    }
    planning->plan_at_ms = probe_deadline(planning);
}

static void make_plan(struct planner_driver *planning)
{
    const struct control *control = planning->control;
    const struct cluster_map *map = control->ctx->view.map;
    build_planner_view(control, planning->since_ms, &planning->view);
    for (size_t i = 0; i < map->node_count && planning->is_probing; i++) {
        const struct peer *peer = links_peer(control->links, map->nodes[i].id);
        planning->view.is_unresponsive[i] =
            peer != NULL && (!peer->connected || peer->heard_at_ms < planning->probed_at_ms);
    }
    planner_plan(map, &planning->view, &planning->plan);
    planning->map_version = map->version;
    planning->stopped_count = count_stopped(control);
}

static void carry_out(struct planner_driver *planning)
{
    const struct cluster_map *map = planning->control->ctx->view.map;
    const struct planner_plan *found = &planning->plan;
    struct cluster_command command;
    size_t count = 0;
    for (size_t i = 0; i < found->leave_count && count < PLANNER_TARGETS_MAX; i++) {
        planner_leave_command(found, map, i, &command);
        log_event(LOG_INFO, "node_leaves", "node=%u", command.node.id);
        propose_change(planning, count++, &command);
    }
    for (size_t i = 0; i < found->target_count && count < PLANNER_TARGETS_MAX; i++) {
        planner_target_command(found, i, &command);
        propose_change(planning, count++, &command);
    }
}

/* Targets are proposed only after a probe has shown which nodes answer now. A cluster with nothing
 * to move is not probed. */
static void plan(struct planner_driver *planning)
{
    make_plan(planning);
    if (planning->plan.target_count > 0 && !planning->is_probing) {
        probe_peers(planning);
        return;
    }
    planning->is_probing = false;
    carry_out(planning);
}

void planner_driver_turn(struct control *control)
{
    refill_grace_update(control);
    if (!leads_root(control->groups)) {
        if (control->rebalance->planning != NULL && control->rebalance->planning->open_count == 0) {
            planner_driver_stop(control);
        }
        return;
    }
    if (control->rebalance->planning == NULL) {
        control->rebalance->planning = heap_alloc(sizeof *control->rebalance->planning);
        control->rebalance->planning->control = control;
        control->rebalance->planning->since_ms = control->ctx->now_ms;
        control->rebalance->planning->plan_at_ms = control->ctx->now_ms + PLAN_MS;
    }
    struct planner_driver *planning = control->rebalance->planning;
    const bool is_news = control->ctx->view.map->version != planning->map_version ||
                         count_stopped(control) != planning->stopped_count;
    if (planning->is_probing) {
        planning->plan_at_ms = probe_deadline(planning);
    } else if (is_news && planning->plan_at_ms > control->ctx->now_ms + PLAN_SOON_MS) {
        planning->plan_at_ms = control->ctx->now_ms + PLAN_SOON_MS;
    }
    if (control->ctx->now_ms < planning->plan_at_ms || planning->open_count > 0) {
        return;
    }
    planning->plan_at_ms = control->ctx->now_ms + PLAN_MS;
    ask_the_silent(control);
    plan(planning);
}

uint64_t planner_driver_deadline(const struct control *control)
{
    const struct planner_driver *planning = control->rebalance->planning;
    return planning == NULL || planning->open_count > 0 ? UINT64_MAX : planning->plan_at_ms;
}

void planner_driver_stop(struct control *control)
{
    heap_free(control->rebalance->planning);
    control->rebalance->planning = NULL;
}

void node_move_status(const struct control *control, struct node_move_status *out_status)
{
    *out_status = (struct node_move_status){0};
    if (!control->ctx->booted) {
        return;
    }
    const struct cluster_map *map = control->ctx->view.map;
    struct planner_view *view = heap_alloc(sizeof *view);
    struct planner_plan *plan_now = heap_alloc(sizeof *plan_now);
    build_planner_view(control, control->ctx->started_at_ms, view);
    planner_plan(map, view, plan_now);
    out_status->misplaced = plan_now->misplaced;
    out_status->planned = plan_now->target_count;
    heap_free(plan_now);
    heap_free(view);
    out_status->moving = cluster_shard_is_moving(&map->root);
    for (size_t i = 0; i < map->shard_count; i++) {
        out_status->moving += cluster_shard_is_moving(&map->shards[i]);
    }
}

void rebalance_init(struct control *control)
{
    control->rebalance = heap_alloc(sizeof *control->rebalance);
    reconfig_init(control);
    resharding_init(control);
}

void rebalance_deinit(struct control *control)
{
    heap_free(control->rebalance);
}
