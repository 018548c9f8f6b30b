/* Carries out changes of the view (the node list) and of the shards for the dialect `sharded`. The
 * client is answered when the replicas are in place and the other nodes have the new map
 * (compat/common/node/manual_placement.h). sharded_plan.c decides where the replicas go. */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "compat/common/front/view.h"
#include "compat/common/node/eviction_check.h"
#include "compat/common/node/force_single_node.h"
#include "compat/common/node/reservation.h"
#include "compat/sharded/front/sharded.h"
#include "front/force_single_node.h"
#include "node/control/health/local_status.h"
#include "node/control/membership/map_fork.h"

#include <stdio.h>

#define SEAT_MS    10000
#define RESHARD_MS 20000
/* Time for a node to answer an invitation. After that, its address is reserved as a member without
 * it. */
#define INVITE_MS 500
/* Equals the profile's dead-after-ms: a node being removed is not waited for after this much
 * silence. */
#define DEAD_MS 2000
enum change_kind { ADD_NODE, REMOVE_NODE, ADD_MEMBER, RESHARD };

struct view_change {
    struct http_task task;
    struct http_session *http; /* Borrowed: the session that waits for the answer. */
    enum change_kind kind;
    node_id node;       /* The node being added to the view or to a shard. */
    int64_t number;     /* ADD_MEMBER: the shard's index. RESHARD: the number of shards. */
    int status;         /* HTTP status of the answer on success. */
    const char *result; /* Text of the answer on success. */
    uint64_t until_ms;
    bool was_valid; /* An earlier plan was made, and may have been carried out in part. */
    char peer[NODE_ADDRESS_SIZE_MAX]; /* Peer address of the node being added to the view. */
    uint64_t reserve_at_ms;
    struct node_invitation invitation;
    struct reservation reservation;
    struct manual_placement seating;
    struct force_single_node going;
};

static struct front *front_of(const struct view_change *change)
{
    return change->http->session->front;
}

static uint64_t now_ms(const struct front *front)
{
    return front->env->monotonic_ms(front->env->context);
}

static void abandon(struct http_task *task)
{
    struct view_change *change = LIST_ITEM(task, struct view_change, task);
    struct front *front = front_of(change);
    node_invite_cancel(&change->invitation);
    node_reserve_cancel(front->node->control, &change->reservation);
    node_place_cancel(&change->seating);
    if (front->force_single_node == &change->going) {
        front->force_single_node = NULL;
    }
    heap_free(change);
}

/* Answers the client. A refused change (Q_EINVAL) is a 400; any other failure may succeed later. */
static void finish_change(struct view_change *change, int result, const char *text)
{
    struct http_session *http = change->http;
    const struct node *node = front_of(change)->node;
    http_task_ended(http);
    if (result == Q_OK) {
        sharded_answer_result(http, change->status, change->result);
    } else if (result == Q_EINVAL) {
        sharded_answer_error(http, 400, text);
    } else {
        char reason[VIEW_REASON_SIZE_MAX];
        view_name_silent(node, text, reason);
        sharded_answer_error(http, 503,
                             node_sees_majority(node->control) ? reason : VIEW_NO_QUORUM);
    }
    abandon(&change->task);
    session_wake(http->session);
}

/* --- Removing the only voter of a two-node cluster --- */

static void on_alone(struct force_single_node *going, bool is_alone)
{
    finish_change(LIST_ITEM(going, struct view_change, going), is_alone ? Q_OK : Q_EUNAVAILABLE,
                  VIEW_NO_QUORUM);
}

/* Starts shrinking the cluster to this node if the leaving node is unreachable and is the only
 * voter on the cluster map (force_single_node.h). Returns whether it started. */
static bool try_single_node(struct view_change *change)
{
    struct front *front = front_of(change);
    const node_id lost = change->seating.leaving;
    if (front->force_single_node != NULL || lost == NODE_NONE ||
        node_sees_majority(front->node->control) ||
        !node_can_force_single(front->node->ctx, lost) ||
        eviction_is_needed(front->node->control, lost, change->seating.named_at_ms)) {
        return false;
    }
    change->going = (struct force_single_node){
        .lost = lost, .until_ms = now_ms(front) + FORCE_SINGLE_NODE_MS, .done = on_alone};
    front->force_single_node = &change->going;
    return true;
}

/* --- Placement --- */

/* A node that waits at the address joins by invitation. Otherwise the address is reserved as a
 * member. */
static int plan_addition(struct view_change *change, struct manual_placement *seating)
{
    struct front *front = front_of(change);
    if (change->node == NODE_NONE && map_fork_has_member(front->node->control, change->peer)) {
        (void)snprintf(seating->text, sizeof seating->text, MAP_FORK_REFUSAL);
        return Q_EINVAL;
    }
    if (change->node == NODE_NONE && now_ms(front) >= change->reserve_at_ms) {
        change->node = node_reserve(front->node->control, &change->reservation, change->peer);
    }
    if (change->node != NODE_NONE) {
        return sharded_plan_addition(front->node, change->node, seating);
    }
    const struct cluster_node *former =
        cluster_map_node_by_peer(node_map(front->node->ctx), bytes_of_text(change->peer));
    const char *text = "No node has joined from there";
    if (former != NULL && former->state == CLUSTER_NODE_REMOVING) {
        text = "The replica that was deleted there has not left its shard yet; delete or restart "
               "the silent ones first";
    } else if (change->reservation.change.result != Q_OK) {
        text = change->reservation.change.text;
    }
    (void)snprintf(seating->text, sizeof seating->text, "%s", text);
    return Q_EAGAIN;
}

static int plan_seats(struct view_change *change, struct manual_placement *seating)
{
    const struct node *node = front_of(change)->node;
    switch (change->kind) {
    case ADD_NODE: return plan_addition(change, seating);
    case REMOVE_NODE: return sharded_plan_removal(node, seating);
    case ADD_MEMBER:
        return sharded_plan_member(node, (uint16_t)change->number, change->node, seating);
    case RESHARD: return sharded_plan_reshard(node, change->number, seating);
    }
    Q_CHECK(false);
    return Q_EINVAL;
}

static int plan(struct manual_placement *seating)
{
    struct view_change *change = seating->owner;
    int result = plan_seats(change, seating);
    if (result == Q_EINVAL && change->was_valid) {
        /* A 400 would claim that nothing has changed, so retry: a node that restarts empty may soon
         * be back. */
        (void)snprintf(seating->text, sizeof seating->text,
                       "The view has changed meanwhile, and a part of this may be done");
        result = Q_EAGAIN;
    }
    change->was_valid = change->was_valid || result == Q_OK;
    if (node_sees_majority(front_of(change)->node->control)) {
        return result;
    }
    /* Without a quorum, only "already a member" and a refused removal are valid answers. */
    if (change->kind == ADD_NODE && change->node != NODE_NONE) {
        return Q_OK;
    }
    return change->kind == REMOVE_NODE && result == Q_EINVAL ? result : Q_EUNAVAILABLE;
}

static void place_replicas(struct view_change *change)
{
    struct front *front = front_of(change);
    const uint64_t now = now_ms(front);
    change->seating.timeout_ms = now < change->until_ms ? (uint32_t)(change->until_ms - now) : 1;
    node_place_replicas(front->node->control, &change->seating);
}

static void on_seated(struct manual_placement *seating)
{
    struct view_change *change = seating->owner;
    const bool has_evicted = seating->result == Q_OK && seating->evicted_count > 0;
    if (has_evicted || seating->result == Q_ESTALE) {
        place_replicas(change); /* Plans again; fails at once if the time is up. */
    } else if (seating->result == Q_OK || seating->result == Q_EINVAL || !try_single_node(change)) {
        finish_change(change, seating->result, seating->text);
    }
}

/* Allocates a change, and makes the session wait for it. */
static struct view_change *begin_change(struct http_session *http,
                                        enum change_kind kind,
                                        int status,
                                        const char *result)
{
    struct view_change *change = heap_alloc(sizeof *change);
    change->task.abandon = abandon;
    change->http = http;
    change->kind = kind;
    change->status = status;
    change->result = result;
    change->until_ms = now_ms(front_of(change)) + (kind == RESHARD ? RESHARD_MS : SEAT_MS);
    struct manual_placement *seating = &change->seating;
    const int err = cluster_name_set(&seating->keyspace, bytes_of_text(SHARDED_KEYSPACE));
    Q_CHECK(err == Q_OK);
    seating->plan = plan;
    seating->silence_ms = kind == ADD_NODE ? 0 : kind == REMOVE_NODE ? DEAD_MS : SHARDED_SILENT_MS;
    seating->done = on_seated;
    seating->owner = change;
    http_await(http, &change->task);
    return change;
}

/* Returns whether the map has a quorum, or this node can go on alone without `leaving`. Otherwise
 * answers 503. */
static bool has_quorum(struct http_session *http, node_id leaving)
{
    const struct node *node = http->session->front->node;
    if (node_sees_majority(node->control) ||
        (leaving != NODE_NONE && node_can_force_single(node->ctx, leaving))) {
        return true;
    }
    sharded_answer_error(http, 503, VIEW_NO_QUORUM);
    return false;
}

/* --- Requests --------------------------------------------------------------------------------- */

/* A failed invitation needs no answer here: the plan keeps waiting for a member at the address. */
static void on_invited(struct node_invitation *invitation)
{
    struct view_change *change = invitation->owner;
    if (invitation->result == Q_OK) {
        change->reserve_at_ms = 0;
    }
}

void sharded_add_node(struct http_session *http, struct bytes address)
{
    struct node *node = http->session->front->node;
    const struct cluster_node *member = view_find(node->ctx, address);
    if (member != NULL) {
        /* It may have joined by itself a moment ago, and the others may not know yet. */
        struct view_change *change = begin_change(http, ADD_NODE, 200, "already present");
        change->node = member->id;
        place_replicas(change);
    } else if (has_quorum(http, NODE_NONE)) {
        struct view_change *change = begin_change(http, ADD_NODE, 201, "added");
        const bool is_address = view_peer_address(address, change->peer);
        Q_CHECK(is_address); /* The caller has validated it. */
        change->reserve_at_ms = now_ms(front_of(change)) + INVITE_MS;
        change->invitation = (struct node_invitation){.done = on_invited, .owner = change};
        node_invite(node->control, &change->invitation, change->peer);
        place_replicas(change);
    }
}

/* The node at that peer address if a shard has taken it back during its removal, because the move
 * that was to drop it was cancelled; else NODE_NONE. */
static node_id find_reseated(const struct cluster_map *map, const char *peer)
{
    const struct cluster_node *node = cluster_map_node_by_peer(map, bytes_of_text(peer));
    for (size_t i = 0; node != NULL && i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (cluster_members_have(&shard->target, node->id) &&
            cluster_map_keyspace(map, shard->keyspace) ==
                cluster_map_keyspace_by_name(map, bytes_of_text(SHARDED_KEYSPACE))) {
            return node->id;
        }
    }
    return NODE_NONE;
}

/* A node that has left the view can be named again while a shard has it, or waits for its keys. */
static node_id find_removable(const struct node_context *ctx, struct bytes address)
{
    const struct cluster_node *member = view_find(ctx, address);
    char peer[NODE_ADDRESS_SIZE_MAX];
    if (member != NULL) {
        return member->id;
    }
    if (!view_peer_address(address, peer)) {
        return NODE_NONE;
    }
    const node_id awaited = eviction_awaited_at(ctx, peer);
    return awaited != NODE_NONE ? awaited : find_reseated(node_map(ctx), peer);
}

void sharded_remove_node(struct http_session *http, struct bytes address)
{
    const node_id id = find_removable(http->session->front->node->ctx, address);
    if (id == NODE_NONE) {
        sharded_answer_error(http, 404, "View has no such replica");
    } else if (has_quorum(http, id)) {
        struct view_change *change = begin_change(http, REMOVE_NODE, 200, "deleted");
        change->seating.leaving = id;
        place_replicas(change);
    }
}

void sharded_add_member(struct http_session *http,
                        const struct cluster_shard *shard,
                        struct bytes address)
{
    const struct cluster_node *member = view_find(http->session->front->node->ctx, address);
    if (member == NULL) {
        sharded_answer_error(http, 404, "View has no such replica");
    } else if (cluster_members_have(&shard->target, member->id) &&
               cluster_members_have(&shard->replicas, member->id)) {
        sharded_answer_result(http, 200, "node added to shard");
    } else if (has_quorum(http, NODE_NONE)) {
        struct view_change *change = begin_change(http, ADD_MEMBER, 200, "node added to shard");
        change->node = member->id;
        change->number = shard->index;
        place_replicas(change);
    }
}

void sharded_reshard(struct http_session *http, int64_t shard_count)
{
    if (has_quorum(http, NODE_NONE)) {
        struct view_change *change = begin_change(http, RESHARD, 200, "resharded");
        change->number = shard_count;
        place_replicas(change);
    }
}
