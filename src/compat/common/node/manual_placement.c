#include "compat/common/node/manual_placement.h"

#include "base/check.h"
#include "base/err.h"
#include "compat/common/node/eviction_check.h"
#include "compat/common/node/guests.h"
#include "compat/common/node/private.h"
#include "compat/common/node/reservation.h"
#include "core/cluster/planner/last_replica.h"
#include "node/context/context.h"
#include "node/control/health/local_status.h"
#include "node/control/state.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"

#include <stdio.h>

/* Delay after a failed attempt. */
#define AGAIN_MS 100
/* Delay before the first step and after a successful one. It forces a turn even on an idle node. */
#define SOON_MS 1

/* Interval between probes of nodes that lack the final map, and the silence after which such a node
 * is no longer waited for. */
#define SPREAD_ASK_MS     10
#define SPREAD_SILENCE_MS 1000

/* Interval between checks of which members have answered, and between calls of `plan`. */
#define PLAN_AGAIN_MS 25
/* Longest wait for drained nodes to lose their votes and leave the map, so that their addresses can
 * be reused. The wait is bounded because leaving needs a majority, which may be missing. */
#define GONE_MS 3000

/* Values of `telling`, the subject of the pending map change, that are not a shard index. */
#define TELLS_RESHARD (MANUAL_PLACEMENT_SHARDS_MAX + 0)
#define TELLS_LEAVE   (MANUAL_PLACEMENT_SHARDS_MAX + 1)
#define TELLS_CANCEL  (MANUAL_PLACEMENT_SHARDS_MAX + 2)

static void finish_placement(struct manual_placement *seating, int result, const char *text)
{
    struct router *router = seating->control->router;
    router_change_map_cancel(router, &seating->change);
    list_remove(&seating->link);
    seating->control = NULL;
    seating->result = result;
    if (text != seating->text) {
        (void)snprintf(seating->text, sizeof seating->text, "%s", text);
    }
    seating->done(seating);
}

/* Returns node number `at` (from 0) of those that are to leave the cluster; NODE_NONE past the
 * last. */
static node_id leaver_at(const struct manual_placement *seating, size_t at)
{
    return at < seating->evicted_count    ? seating->evicted[at]
           : at == seating->evicted_count ? seating->leaving
                                          : NODE_NONE;
}

static enum eviction_state state_of_leaving(const struct manual_placement *seating)
{
    return eviction_state_of(seating->control, seating->leaving, seating->named_at_ms);
}

static void probe_leaving(struct manual_placement *seating)
{
    const uint64_t now_ms = seating->control->ctx->now_ms;
    if (seating->leaving == NODE_NONE || state_of_leaving(seating) != EVICTION_UNKNOWN) {
        seating->probe_at_ms = 0;
    } else if (now_ms >= seating->probe_at_ms) {
        seating->probe_at_ms = now_ms + AGAIN_MS;
        eviction_probe(seating->control, seating->leaving);
    }
}

/* ---- detecting conflicting changes ---- */

static uint16_t read_targets(const struct manual_placement *seating,
                             struct cluster_members out_targets[MANUAL_PLACEMENT_SHARDS_MAX])
{
    return node_placements_of(seating->control->ctx, cluster_name_bytes(&seating->keyspace),
                              out_targets);
}

/* Ends the placement, and returns true, if a shard's target is neither the one last seen nor the
 * wanted one. */
static bool ends_as_overtaken(struct manual_placement *seating)
{
    struct cluster_members targets[MANUAL_PLACEMENT_SHARDS_MAX];
    const uint16_t count = read_targets(seating, targets);
    bool is_known = count == seating->known_count;
    for (size_t i = 0; i < count && is_known; i++) {
        is_known = cluster_members_same(&targets[i], &seating->known[i]) ||
                   (count == seating->shard_count &&
                    cluster_members_same(&targets[i], &seating->shards[i]));
    }
    if (is_known || seating->known_count == 0) {
        return false;
    }
    finish_placement(seating, Q_ESTALE, "somebody else has changed the shards meanwhile");
    return true;
}

/* ---- the plan ---- */

/* Probes the members whose liveness is still unknown. Returns true if there are none. */
static bool is_everyone_known(const struct manual_placement *seating)
{
    struct control *control = seating->control;
    bool is_known = true;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        if (peer->heard_at_ms < seating->began_ms &&
            links_silent_ms(control->links, peer->id) < seating->silence_ms) {
            liveness_probe(control->groups, peer->id);
            is_known = false;
        }
    }
    return is_known;
}

static void make_plan(struct manual_placement *seating)
{
    const int result = is_everyone_known(seating) ? seating->plan(seating) : Q_EAGAIN;
    seating->is_planned = result == Q_OK;
    seating->known_count = read_targets(seating, seating->known);
    seating->again_ms = seating->control->ctx->now_ms + (result == Q_OK ? SOON_MS : PLAN_AGAIN_MS);
    if (result != Q_OK && result != Q_EAGAIN) {
        finish_placement(seating, result, seating->text);
    }
}

/* ---- one step ---- */

/* The result is handled in the next turn: `done` must not be called from within another call. */
static void on_change_done(struct map_change *change)
{
    struct manual_placement *seating = change->owner;
    seating->is_asking = false;
    if (change->result != Q_OK) {
        seating->again_ms = seating->control->ctx->now_ms + AGAIN_MS;
        return;
    }
    seating->again_ms = seating->control->ctx->now_ms + SOON_MS;
    seating->map_version = change->version;
    if (seating->telling == TELLS_RESHARD) {
        seating->has_resharded = true;
        seating->known_count = seating->shard_count;
        memcpy(seating->known, seating->shards, sizeof seating->known);
    } else if (seating->telling < MANUAL_PLACEMENT_SHARDS_MAX) {
        seating->has_told[seating->telling] = true;
        seating->known[seating->telling] = seating->shards[seating->telling];
    }
}

static void propose_change(struct manual_placement *seating,
                           size_t about,
                           const struct cluster_command *command)
{
    seating->telling = about;
    seating->is_asking = true;
    seating->change = (struct map_change){.done = on_change_done, .owner = seating};
    router_change_map(seating->control->router, &seating->change, command, 0);
}

static void ask_for_reshard(struct manual_placement *seating,
                            const struct cluster_keyspace *keyspace)
{
    uint8_t seats[2 * CLUSTER_COMMAND_SEATS_SIZE * MANUAL_PLACEMENT_SHARDS_MAX];
    struct writer w = writer_of(seats, sizeof seats);
    uint8_t labels[2 * MANUAL_PLACEMENT_SHARDS_MAX];
    struct writer label_writer = writer_of(labels, sizeof labels);
    for (size_t i = 0; i < seating->shard_count; i++) {
        struct cluster_command chosen = {0};
        guests_choose(seating->control, seating->shards, seating->shard_count, i, NULL, &chosen);
        cluster_command_add_seats(&w, &chosen.members);
        cluster_command_add_guests(&w, &chosen.marked);
        if (keyspace->placement == CLUSTER_PLACEMENT_RENDEZVOUS) {
            (void)cluster_command_add_split(&label_writer, bytes_of(&seating->labels[i], 1));
        }
    }
    Q_CHECK(!w.failed && !label_writer.failed);
    const struct node_context *ctx = seating->control->ctx;
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD,
        .made_for =
            node_has_version(ctx, CLUSTER_VERSION_8) ? ctx->view.map->version : keyspace->changed,
        .keyspace = *keyspace,
        .splits = bytes_of(labels, writer_size(&label_writer)),
        .seats = bytes_of(seats, writer_size(&w)),
    };
    command.keyspace.shard_count = seating->shard_count;
    propose_change(seating, TELLS_RESHARD, &command);
}

/* Cancels a pending reshard if the first leaving node is dead. A reshard waits for every replica,
 * so it would never finish; the caller can request it again after the node has left. A node that
 * was alive when its removal was requested is waited for, because the reshard may carry its
 * keys. */
static void advance_without_reshard(struct manual_placement *seating,
                                    const struct cluster_keyspace *keyspace)
{
    const struct control *control = seating->control;
    const node_id leaver = leaver_at(seating, 0);
    if (leaver == NODE_NONE ||
        (leaver == seating->leaving ? state_of_leaving(seating) != EVICTION_DEAD
                                    : node_is_alive(control, leaver))) {
        return;
    }
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD,
        .made_for = keyspace->changed,
        .keyspace = *keyspace, /* The current shard count cancels the reshard. */
    };
    propose_change(seating, TELLS_CANCEL, &command);
}

/* A joining node may not be given replicas until it has reported that it is ready. */
static bool are_ready(const struct cluster_map *map, const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const struct cluster_node *node = cluster_map_node(map, members->nodes[i]);
        if (node != NULL && node->state == CLUSTER_NODE_JOINING) {
            return false;
        }
    }
    return true;
}

static bool is_dead(const struct control *control, node_id id)
{
    return !node_may_answer(control, id) && peer_is_dead(control->links, id);
}

/* Returns whether the shard's move only drops dead nodes and is blocked by a dead node that stays
 * in the cluster. No keys are being copied then, so the placement need not wait for the move. It
 * does wait for a replica that it has dropped itself, which may have writes that the others lack.
 */
static bool is_held_by_dead(const struct manual_placement *seating,
                            const struct cluster_shard *shard)
{
    const struct control *control = seating->control;
    const struct cluster_members *had[] = {&shard->replicas, &shard->abandoned};
    for (size_t k = 0; k < 2; k++) {
        for (size_t i = 0; i < had[k]->count; i++) {
            const node_id id = had[k]->nodes[i];
            if (!cluster_members_have(&shard->target, id) && !is_dead(control, id)) {
                return false;
            }
        }
    }
    bool has_dead = false;
    for (size_t i = 0; i < shard->abandoned.count; i++) {
        const struct cluster_node *node =
            cluster_map_node(control->ctx->view.map, shard->abandoned.nodes[i]);
        has_dead = has_dead || (node->state != CLUSTER_NODE_REMOVING &&
                                !node_set_has(&seating->holders, node->id));
    }
    for (size_t i = 0; i < shard->target.count; i++) {
        if (!cluster_members_have(&shard->replicas, shard->target.nodes[i])) {
            return false;
        }
        has_dead = has_dead || is_dead(control, shard->target.nodes[i]);
    }
    return has_dead;
}

/* Ends the placement, and returns true, if a node that is to join the shard does not answer. The
 * planner cancels a move to a dead node, so asking for that move again would only repeat this. */
static bool ends_for_silent_node(struct manual_placement *seating,
                                 const struct cluster_shard *shard)
{
    const struct cluster_members *wanted = &seating->shards[shard->index];
    for (size_t i = 0; i < wanted->count; i++) {
        const node_id id = wanted->nodes[i];
        /* The node that runs the planner may find the joining node dead a moment before this node
         * does. */
        const bool is_silent = seating->has_told[shard->index]
                                   ? !node_is_alive(seating->control, id)
                                   : is_dead(seating->control, id);
        if (is_silent && !cluster_members_have(&shard->replicas, id) &&
            !cluster_members_have(&shard->target, id) &&
            cluster_map_node(seating->control->ctx->view.map, id) != NULL) {
            seating->silent = id;
            finish_placement(seating, Q_ESTALE, "a node that is to get keys does not answer");
            return true;
        }
    }
    return false;
}

/* Proposes the next missing TARGET command. Returns true if all shards already have the wanted
 * targets; `out_is_moving` then says whether replicas are still moving. */
static bool is_told(struct manual_placement *seating,
                    const struct cluster_keyspace *keyspace,
                    bool *out_is_moving)
{
    const struct cluster_map *map = seating->control->ctx->view.map;
    *out_is_moving = false;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace != keyspace->id) {
            continue;
        }
        if (keyspace->placement == CLUSTER_PLACEMENT_RENDEZVOUS &&
            manual_placement_label(shard) != seating->labels[shard->index]) {
            finish_placement(seating, Q_ESTALE, "somebody else has asked for other shards");
            return false;
        }
        for (size_t k = 0; k < shard->replicas.count && seating->holders.count < CLUSTER_NODES_MAX;
             k++) {
            if (!cluster_shard_has_guest(shard, shard->replicas.nodes[k])) {
                /* The set may have this node already. */
                (void)node_set_add(&seating->holders, shard->replicas.nodes[k]);
            }
        }
        const struct cluster_members *wanted = &seating->shards[shard->index];
        *out_is_moving =
            *out_is_moving || (cluster_shard_is_moving(shard) && !is_held_by_dead(seating, shard));
        const struct cluster_members members = cluster_shard_members(shard);
        if (cluster_members_same(&members, wanted) &&
            !cluster_members_have(&shard->target, seating->leaving)) {
            continue;
        }
        if (ends_for_silent_node(seating, shard)) {
            return false;
        }
        if (seating->has_told[shard->index]) {
            finish_placement(seating, Q_ESTALE,
                             "somebody else has changed the members of the same shard");
            return false;
        }
        if (ends_as_overtaken(seating)) {
            return false;
        }
        struct cluster_command command = {
            .kind = CLUSTER_COMMAND_TARGET,
            .made_for = shard->changed,
            .group = shard->group,
            .epoch = shard->epoch,
        };
        guests_choose(seating->control, seating->shards, seating->shard_count, shard->index, shard,
                      &command);
        propose_change(seating, shard->index, &command);
        return false;
    }
    return true;
}

/* Marks the next leaving node as removing. Returns true if all are marked. Call this only when no
 * shard targets them, or the planner would look for replacements. */
static bool has_let_go(struct manual_placement *seating)
{
    for (size_t i = 0; leaver_at(seating, i) != NODE_NONE; i++) {
        const struct cluster_node *node =
            cluster_map_node(seating->control->ctx->view.map, leaver_at(seating, i));
        if (node == NULL || node->state == CLUSTER_NODE_REMOVING) {
            continue;
        }
        const bool is_empty = node->state == CLUSTER_NODE_JOINING;
        const struct cluster_command command = {
            .kind = CLUSTER_COMMAND_STATE,
            .made_for = node->changed,
            .node = {.id = node->id,
                     .state = is_empty ? CLUSTER_NODE_LEFT : CLUSTER_NODE_REMOVING,
                     .is_removed_by_client = true},
        };
        propose_change(seating, TELLS_LEAVE, &command);
        return false;
    }
    return true;
}

/* Records in the map that `leaving` was dead when its removal was requested. Returns true if
 * nothing is left to record. */
static bool has_judged_leaving(struct manual_placement *seating)
{
    const struct node_context *ctx = seating->control->ctx;
    const struct cluster_node *node = cluster_map_node(ctx->view.map, seating->leaving);
    if (node == NULL || node->is_given_up ||
        !cluster_node_has_leaderless_replica(ctx->view.map, node->id)) {
        return true;
    }
    const enum eviction_state state = state_of_leaving(seating);
    if (state == EVICTION_DEAD) {
        const struct cluster_command command = {
            .kind = CLUSTER_COMMAND_STATE,
            .made_for = node->changed,
            .node = {.id = node->id, .state = CLUSTER_NODE_REMOVING, .is_given_up = true},
        };
        propose_change(seating, TELLS_LEAVE, &command);
    }
    return state == EVICTION_ALIVE;
}

/* Returns whether a leaving node is still in the map. This node is not counted: it cannot wait for
 * its own removal. */
static bool is_any_leaver_left(const struct manual_placement *seating)
{
    const struct node_context *ctx = seating->control->ctx;
    for (size_t i = 0; leaver_at(seating, i) != NODE_NONE; i++) {
        const node_id id = leaver_at(seating, i);
        if (id != ctx->self && cluster_map_node(ctx->view.map, id) != NULL) {
            return true;
        }
    }
    return false;
}

/* Probes the nodes that have not reported the final map version; the probe makes them fetch it. */
static void wait_for_peers(struct manual_placement *seating)
{
    struct control *control = seating->control;
    if (!seating->are_gone) {
        seating->are_gone = !is_any_leaver_left(seating) ||
                            control->ctx->now_ms >= seating->deadline_ms ||
                            control->ctx->now_ms >= seating->done_at_ms + GONE_MS;
        seating->done_version = control->ctx->view.map->version;
        seating->done_at_ms = seating->are_gone ? control->ctx->now_ms : seating->done_at_ms;
    }
    bool waits = !seating->are_gone;
    for (size_t i = 0;
         i < links_peer_count(control->links) && control->ctx->now_ms < seating->deadline_ms; i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        const uint64_t since_ms =
            peer->heard_at_ms > seating->done_at_ms ? peer->heard_at_ms : seating->done_at_ms;
        if (peer->connected && peer->map_version < seating->done_version &&
            control->ctx->now_ms < since_ms + SPREAD_SILENCE_MS) {
            liveness_probe(control->groups, peer->id);
            waits = true;
        }
    }
    if (waits) {
        seating->again_ms = control->ctx->now_ms + SPREAD_ASK_MS;
    } else {
        finish_placement(seating, Q_OK, "");
    }
}

static void reach_end(struct manual_placement *seating)
{
    seating->done_version = seating->control->ctx->view.map->version;
    seating->done_at_ms = seating->control->ctx->now_ms;
    wait_for_peers(seating);
}

static bool is_wanted(const struct manual_placement *seating, node_id id)
{
    bool is_found = false;
    for (size_t i = 0; i < seating->shard_count && !is_found; i++) {
        is_found = cluster_members_have(&seating->shards[i], id);
    }
    return is_found;
}

static void replace_wanted(struct manual_placement *seating, node_id old_id, node_id new_id)
{
    for (size_t i = 0; i < seating->shard_count; i++) {
        for (size_t k = 0; k < seating->shards[i].count; k++) {
            if (seating->shards[i].nodes[k] == old_id) {
                seating->shards[i].nodes[k] = new_id;
                seating->has_told[i] = false;
            }
        }
    }
}

/* A node that has restarted empty since the placement began replaces its predecessor in the wanted
 * shards. */
static void follow_replacements(struct manual_placement *seating)
{
    const struct cluster_map *map = seating->control->ctx->view.map;
    for (size_t n = 0; n < map->node_count; n++) {
        const struct cluster_node *node = &map->nodes[n];
        if (node->replaces != NODE_NONE && !is_wanted(seating, node->id)) {
            replace_wanted(seating, node->replaces, node->id);
        }
    }
}

/* Proposes the next map change towards the wanted layout. */
static void propose_next_change(struct manual_placement *seating)
{
    const struct cluster_map *map = seating->control->ctx->view.map;
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_name(map, cluster_name_bytes(&seating->keyspace));
    if (seating->shard_count == 0) {
        reach_end(seating);
        return;
    }
    if (seating->plan == NULL) {
        follow_replacements(seating); /* A caller with `plan` gets Q_ESTALE instead. */
    }
    for (size_t i = 0; i < seating->shard_count; i++) {
        if (!are_ready(map, &seating->shards[i])) {
            return;
        }
    }
    if (keyspace == NULL) {
        return; /* The cluster has just been formed. */
    }
    if (keyspace->next_count > 0) {
        advance_without_reshard(seating, keyspace);
        return;
    }
    if (keyspace->shard_count != seating->shard_count) {
        if (seating->has_resharded) {
            finish_placement(seating, Q_ESTALE,
                             "somebody else has asked for another number of shards");
        } else if (!ends_as_overtaken(seating)) {
            ask_for_reshard(seating, keyspace);
        }
        return;
    }
    bool is_moving = false;
    if (is_told(seating, keyspace, &is_moving) && has_let_go(seating) &&
        has_judged_leaving(seating) && !is_moving) {
        reach_end(seating);
    }
}

/* ---- the node's turn ---- */

/* Some node of the plan has left, or is leaving, since the plan was made. */
static bool is_outdated(const struct manual_placement *seating)
{
    for (size_t i = 0; i < seating->shard_count; i++) {
        for (size_t k = 0; k < seating->shards[i].count; k++) {
            const struct cluster_node *member =
                cluster_map_node(seating->control->ctx->view.map, seating->shards[i].nodes[k]);
            if (member == NULL || member->state == CLUSTER_NODE_REMOVING) {
                return true;
            }
        }
    }
    return false;
}

/* Returns the result for a refused map change: Q_EINVAL only if no earlier step succeeded and the
 * plan's nodes are all still members, else Q_ESTALE. */
static int handle_refusal(const struct manual_placement *seating)
{
    return seating->map_version != 0 || (seating->plan != NULL && is_outdated(seating)) ? Q_ESTALE
                                                                                        : Q_EINVAL;
}

static void advance_placement(struct manual_placement *seating)
{
    const struct node_context *ctx = seating->control->ctx;
    probe_leaving(seating);
    if (seating->is_asking || ctx->now_ms < seating->again_ms) {
        return;
    }
    if (seating->done_version != 0) {
        wait_for_peers(seating);
        return;
    }
    const int last = seating->change.result;
    if (last == Q_EINVAL || last == Q_EUNAVAILABLE || last == Q_EUNKNOWN) {
        char text[sizeof seating->text];
        (void)snprintf(text, sizeof text, "%s", seating->change.text);
        finish_placement(seating, last == Q_EINVAL ? handle_refusal(seating) : Q_EUNAVAILABLE,
                         text);
        return;
    }
    if (ctx->now_ms >= seating->deadline_ms) {
        finish_placement(
            seating, Q_EUNAVAILABLE,
            seating->is_planned
                ? "the replicas are still on their way to where they are to be; it goes on"
                : seating->text);
        return;
    }
    if (ctx->booted && !seating->is_planned) {
        make_plan(seating);
    } else if (ctx->booted && ctx->view.map->version >= seating->map_version) {
        propose_next_change(seating);
    }
}

void manual_placement_turn(struct control *control)
{
    /* A `done` callback may start another placement, which must wait for a later turn. */
    struct list due;
    list_take_all(&due, &control->policy->seatings);
    struct list *link = list_first(&due);
    while (link != NULL) {
        list_remove(link);
        list_append(&control->policy->seatings, link);
        advance_placement(LIST_ITEM(link, struct manual_placement, link));
        link = list_first(&due);
    }
}

uint64_t manual_placement_deadline(const struct control *control)
{
    uint64_t at = UINT64_MAX;
    for (struct list *link = control->policy->seatings.next; link != &control->policy->seatings;
         link = link->next) {
        const struct manual_placement *seating = LIST_ITEM(link, struct manual_placement, link);
        const uint64_t next =
            seating->again_ms > control->ctx->now_ms ? seating->again_ms : seating->deadline_ms;
        at = !seating->is_asking && next < at ? next : at;
        at = seating->probe_at_ms != 0 && seating->probe_at_ms < at ? seating->probe_at_ms : at;
    }
    return at;
}

static bool is_any_shard_moving(const struct manual_placement *seating)
{
    const struct cluster_map *map = seating->control->ctx->view.map;
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_name(map, cluster_name_bytes(&seating->keyspace));
    for (size_t i = 0; keyspace != NULL && i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id && cluster_shard_is_moving(&map->shards[i])) {
            return true;
        }
    }
    return false;
}

void manual_placement_end_own_removal(struct control *control)
{
    if (control->ctx->failure != Q_EGONE ||
        cluster_map_node(control->ctx->view.map, control->ctx->self) != NULL) {
        return;
    }
    const struct list *all = &control->policy->seatings;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct manual_placement *seating = LIST_ITEM(link, struct manual_placement, link);
        if (seating->leaving != control->ctx->self) {
            continue;
        }
        if (seating->done_version == 0 && is_any_shard_moving(seating)) {
            finish_placement(seating, Q_EUNAVAILABLE,
                             "this node has left; other replicas are still moving");
        } else {
            finish_placement(seating, Q_OK, "");
        }
        return;
    }
}

void manual_placement_stop(struct control *control)
{
    struct list *link = list_first(&control->policy->seatings);
    while (link != NULL) {
        finish_placement(LIST_ITEM(link, struct manual_placement, link), Q_EUNAVAILABLE,
                         "this node stops");
        link = list_first(&control->policy->seatings);
    }
}

/* ---- public interface ---- */

void node_place_replicas(struct control *control, struct manual_placement *seating)
{
    Q_CHECK(seating->done != NULL && seating->control == NULL &&
            seating->shard_count <= MANUAL_PLACEMENT_SHARDS_MAX);
    control->ctx->now_ms = control->ctx->env->monotonic_ms(control->ctx->env->context);
    seating->control = control;
    seating->began_ms = control->ctx->now_ms;
    seating->named_at_ms = seating->named_at_ms != 0 ? seating->named_at_ms : seating->began_ms;
    seating->is_planned = seating->plan == NULL;
    seating->known_count = read_targets(seating, seating->known);
    seating->are_gone = false;
    seating->silent = NODE_NONE;
    seating->holders.count = 0;
    (void)snprintf(seating->text, sizeof seating->text,
                   "it is not known yet which nodes are alive");
    seating->deadline_ms = control->ctx->now_ms + seating->timeout_ms;
    seating->again_ms = control->ctx->now_ms + SOON_MS;
    seating->map_version = 0;
    seating->done_version = 0;
    seating->is_asking = false;
    seating->has_resharded = false;
    seating->change = (struct map_change){.result = Q_OK};
    memset(seating->has_told, 0, sizeof seating->has_told);
    list_append(&control->policy->seatings, &seating->link);
}

void node_place_cancel(struct manual_placement *seating)
{
    if (seating->control != NULL) {
        router_change_map_cancel(seating->control->router, &seating->change);
        list_remove(&seating->link);
        seating->control = NULL;
    }
}

bool node_placement_of(const struct node_context *ctx,
                       struct bytes keyspace,
                       uint16_t shard,
                       struct cluster_members *out_members)
{
    const struct cluster_map *map = node_map(ctx);
    const struct cluster_keyspace *found =
        map != NULL ? cluster_map_keyspace_by_name(map, keyspace) : NULL;
    for (size_t i = 0; found != NULL && i < map->shard_count; i++) {
        if (map->shards[i].keyspace == found->id && map->shards[i].index == shard) {
            *out_members = cluster_shard_members(&map->shards[i]);
            return true;
        }
    }
    return false;
}

uint16_t node_placements_of(const struct node_context *ctx,
                            struct bytes keyspace,
                            struct cluster_members out_members[MANUAL_PLACEMENT_SHARDS_MAX])
{
    uint16_t count = 0;
    while (count < MANUAL_PLACEMENT_SHARDS_MAX &&
           node_placement_of(ctx, keyspace, count, &out_members[count])) {
        count++;
    }
    return count;
}
