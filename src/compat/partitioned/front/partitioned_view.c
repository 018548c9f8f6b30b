/* Serves PUT /kvs/view_update, which adds or removes a node.
 *
 * DESIGN
 *
 *   add     invite the node -> place it, maybe in a new partition
 *   remove  take the node out of its partition -> dissolve a partition if there are too many
 *
 * Each change of the partitions is one placement (compat/common/node/manual_placement.h), which
 * ends when the replicas are in place and hold their data. So all keys have moved when the client
 * gets its answer. A node leaves its partition before others move, because it may be dead and a
 * reshard cannot finish while a replica is silent. If it was alone in its partition and dead when
 * its removal was requested (compat/common/node/eviction_check.h), this node stands in for it with
 * an empty replica.
 *
 * If the node to add dies before it has its keys, the planner cancels the move. The shard would
 * then wait for that node to confirm that it has no writes to hand over, and no other node could
 * leave meanwhile. So the change withdraws the invitation: it removes the node from the cluster
 * again.
 *
 * The change belongs to the front end, not to the connection: it continues after the client has
 * disconnected or has been answered with a timeout.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "compat/common/front/view.h"
#include "compat/common/node/eviction_check.h"
#include "compat/common/node/force_single_node.h"
#include "compat/partitioned/front/partitioned.h"
#include "front/force_single_node.h"
#include "front/http/answer.h"
#include "node/control/health/local_status.h"

#include <stdio.h>

/* Clients are answered after 15 s at the latest. */
#define ANSWER_MS 14000
/* Timeout of a change that continues after its client was answered. */
#define BACKGROUND_MS 300000
/* Limit on attempts that fail because of concurrent view changes. */
#define TRIES_MAX 8

struct view_change {
    struct http_task task;
    struct front *front;       /* Borrowed. */
    struct http_session *http; /* The session that waits for the answer, or NULL. */
    bool is_add;
    node_id node; /* NODE_NONE in a removal: the node has left, and only a merge remains. */
    char peer[NODE_ADDRESS_SIZE_MAX];
    uint64_t named_at_ms;
    uint64_t answer_at_ms;
    unsigned tries;
    uint16_t vacated; /* Id + 1 of the partition with a stand-in (partitioning.h); 0 = unknown. */
    bool has_seated;
    bool is_in_background;
    uint64_t added_at_epoch;           /* sum_epochs when the node was given its partition. */
    bool was_empty;                    /* No shard listed the node at that time. */
    char reason[VIEW_REASON_SIZE_MAX]; /* The text of the 503 after a failed placement. */
    struct node_invitation invitation;
    struct manual_placement seating;
    struct force_single_node going;
};

static uint64_t now_ms(const struct front *front)
{
    return front->env->monotonic_ms(front->env->context);
}

/* --- The answer ------------------------------------------------------------------------------- */

/* The connection has closed. */
static void abandon(struct http_task *task)
{
    LIST_ITEM(task, struct view_change, task)->http = NULL;
}

/* Takes the session from the change, if there is one that waits. */
static struct http_session *detach_session(struct view_change *change)
{
    struct http_session *http = change->http;
    if (http != NULL) {
        http_task_ended(http);
        change->http = NULL;
    }
    return http;
}

static void end_change(struct view_change *change)
{
    Q_CHECK(change->http == NULL && change->front->view_change == change);
    change->front->view_change = NULL;
    heap_free(change);
}

static void refuse_change(struct view_change *change, int status, const char *text)
{
    struct http_session *http = detach_session(change);
    if (http != NULL) {
        partitioned_refuse(http, status, text);
        session_wake(http->session);
    }
}

static void answer_change(struct http_session *http,
                          const struct partitioning *partitions,
                          bool is_add,
                          node_id node)
{
    if (node == NODE_NONE) {
        partitioned_refuse(http, 404, "node is not in the view");
        return;
    }
    uint16_t number = 0;
    json_t *json = json_pack("{s:s}", "msg", "success");
    if (is_add && partitioning_find(partitions, node, &number)) {
        (void)json_object_set_new(json, "partition_id", json_integer(partitions->ids[number]));
    }
    (void)json_object_set_new(json, "number_of_partitions", json_integer(partitions->count));
    http_answer_json(http, 200, json);
}

/* --- Placement --- */

static void on_seated(struct manual_placement *seating);

/* Whether the node is a replica of any partition, or has yet to hand one over. */
static bool may_have_keys(const struct node_context *ctx, node_id id)
{
    const struct cluster_map *map = node_map(ctx);
    const keyspace_id keyspace = partitioned_keyspace(ctx)->id;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace && (cluster_members_have(&shard->replicas, id) ||
                                            cluster_members_have(&shard->abandoned, id))) {
            return true;
        }
    }
    return false;
}

/* Returns a number that changes whenever the replicas of any partition do. */
static uint64_t sum_epochs(const struct node_context *ctx)
{
    const struct cluster_map *map = node_map(ctx);
    const keyspace_id keyspace = partitioned_keyspace(ctx)->id;
    uint64_t sum = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        /* A reshard replaces the shards by ones with higher ids. */
        sum += shard->keyspace == keyspace ? ((uint64_t)shard->group << 32) + shard->epoch : 0;
    }
    return sum;
}

static void place_replicas(struct view_change *change,
                           const struct partitioning *partitions,
                           node_id leaving)
{
    const uint64_t now = now_ms(change->front);
    struct manual_placement *seating = &change->seating;
    *seating = (struct manual_placement){
        .keyspace = partitioned_keyspace(change->front->node->ctx)->name,
        .shard_count = partitions->count,
        .leaving = leaving,
        .named_at_ms = change->named_at_ms,
        .timeout_ms = change->is_in_background     ? BACKGROUND_MS
                      : now < change->answer_at_ms ? (uint32_t)(change->answer_at_ms - now)
                                                   : 1,
        .done = on_seated,
        .owner = change,
    };
    memcpy(seating->shards, partitions->members, partitions->count * sizeof *seating->shards);
    memcpy(seating->labels, partitions->ids, partitions->count);
    change->vacated = partitions->vacated;
    change->has_seated = true;
    node_place_replicas(change->front->node->control, seating);
}

/* Takes the node that is to leave out of its partition. */
static bool let_go(const struct view_change *change, struct partitioning *partitions)
{
    const struct node *node = change->front->node;
    const node_id self = node_self(node->ctx);
    if (change->node == self) {
        /* This node could not run further steps after leaving, so it removes and merges in one. */
        return partitioning_remove(partitions, self);
    }
    return partitioning_take(partitions, change->node) ||
           (eviction_state_of(node->control, change->node, change->named_at_ms) == EVICTION_DEAD &&
            partitioning_stand_in(partitions, change->node, self)) ||
           partitioning_remove(partitions, change->node);
}

/* A removal names an address, so it also applies to a node that has restarted empty there. It stops
 * applying once the client has its answer and the old node has left, because a node at that address
 * may then have been added again. */
static void follow_empty_restart(struct view_change *change, const struct partitioning *partitions)
{
    const struct cluster_map *map = node_map(change->front->node->ctx);
    const struct cluster_node *last = cluster_map_node_by_peer(map, bytes_of_text(change->peer));
    uint16_t number = 0;
    if (!change->is_add && change->node != NODE_NONE && last != NULL &&
        !partitioning_find(partitions, change->node, &number) &&
        (change->http != NULL || cluster_map_node(map, change->node) != NULL)) {
        change->node = last->id;
    }
}

/* Starts the next placement, based on the current map. Returns false if none is needed. */
static bool seat_next(struct view_change *change, struct partitioning *out_partitions)
{
    uint16_t number = 0;
    if (!partitioned_read(change->front, out_partitions)) {
        return false;
    }
    out_partitions->vacated = change->vacated;
    follow_empty_restart(change, out_partitions);
    const bool is_in = partitioning_find(out_partitions, change->node, &number);
    if (change->is_add && !is_in && partitioning_add(out_partitions, change->node)) {
        const struct node_context *ctx = change->front->node->ctx;
        change->was_empty = !may_have_keys(ctx, change->node);
        change->added_at_epoch = sum_epochs(ctx);
        place_replicas(change, out_partitions, NODE_NONE);
        return true;
    }
    /* An interrupted removal leaves a member without a partition. */
    const struct cluster_node *member =
        cluster_map_node(node_map(change->front->node->ctx), change->node);
    const bool is_unfinished = member != NULL && (view_has(member) || !change->has_seated);
    if (!change->is_add && (is_in ? let_go(change, out_partitions) : is_unfinished)) {
        place_replicas(change, out_partitions, change->node);
        return true;
    }
    /* Even with nothing to change, a repeated request waits for the moves that the first began. */
    if (partitioning_merge(out_partitions) || !change->has_seated) {
        place_replicas(change, out_partitions, NODE_NONE);
        return true;
    }
    return false;
}

static void advance_change(struct view_change *change)
{
    struct partitioning partitions;
    if (seat_next(change, &partitions)) {
        return;
    }
    struct http_session *http = detach_session(change);
    if (http != NULL) {
        answer_change(http, &partitions, change->is_add, change->node);
        session_wake(http->session);
    }
    end_change(change);
}

/* --- Removing the only voter of a two-node cluster --- */

static void on_alone(struct force_single_node *going, bool is_alone)
{
    struct view_change *change = LIST_ITEM(going, struct view_change, going);
    if (is_alone) {
        change->has_seated = true;
        advance_change(change);
        return;
    }
    refuse_change(change, 503, VIEW_NO_QUORUM);
    end_change(change);
}

/* Starts shrinking the cluster to this node if the node to remove is unreachable and is the only
 * voter on the cluster map (force_single_node.h). Returns whether it started. */
static bool try_single_node(struct view_change *change)
{
    struct front *front = change->front;
    if (change->is_add || change->node == NODE_NONE || change->http == NULL ||
        node_sees_majority(front->node->control) ||
        !node_can_force_single(front->node->ctx, change->node) ||
        eviction_is_needed(front->node->control, change->node, change->named_at_ms)) {
        return false;
    }
    change->going = (struct force_single_node){
        .lost = change->node, .until_ms = now_ms(front) + FORCE_SINGLE_NODE_MS, .done = on_alone};
    front->force_single_node = &change->going;
    return true;
}

/* --- Withdrawing the invitation of a node that has died --- */

static void on_withdrawn(struct manual_placement *seating)
{
    struct view_change *change = seating->owner;
    refuse_change(change, 503, change->reason);
    end_change(change);
}

/* Starts removing the node whose addition the planner has cancelled, and returns whether it has.
 * Only a replica accepts writes, so a node that never became one has none to lose. */
static bool try_withdrawal(struct view_change *change)
{
    const struct node_context *ctx = change->front->node->ctx;
    const struct cluster_node *last =
        cluster_map_node_by_peer(node_map(ctx), bytes_of_text(change->peer));
    struct partitioning partitions;
    uint16_t number = 0;
    if (!change->was_empty || change->added_at_epoch != sum_epochs(ctx) || last == NULL ||
        last->id != change->node || change->seating.silent != change->node ||
        !may_have_keys(ctx, change->node) || !partitioned_read(change->front, &partitions) ||
        partitioning_find(&partitions, change->node, &number)) {
        return false;
    }
    change->named_at_ms = now_ms(change->front);
    place_replicas(change, &partitions, change->node);
    change->seating.done = on_withdrawn;
    return true;
}

static void on_seated(struct manual_placement *seating)
{
    struct view_change *change = seating->owner;
    const int result = seating->result;
    if (result != Q_OK && try_single_node(change)) {
        return;
    }
    /* Each placement is derived from a map, so a refusal also means that the map has changed. */
    const bool is_outdated =
        (result == Q_ESTALE && seating->silent == NODE_NONE) || result == Q_EINVAL;
    if (result == Q_ESTALE) {
        change->has_seated = false; /* Even if nothing is left to change, keys may be moving. */
    }
    if (result == Q_OK || (is_outdated && ++change->tries < TRIES_MAX)) {
        advance_change(change);
        return;
    }
    view_name_silent(change->front->node, seating->text, change->reason);
    if (try_withdrawal(change)) {
        return;
    }
    const bool has_quorum = node_sees_majority(change->front->node->control);
    refuse_change(change, 503, has_quorum ? change->reason : VIEW_NO_QUORUM);
    if (result == Q_EUNAVAILABLE && !change->is_in_background) {
        change->is_in_background = true;
        advance_change(change);
        return;
    }
    end_change(change);
}

/* --- Starting a change --- */

static void on_invited(struct node_invitation *invitation)
{
    struct view_change *change = invitation->owner;
    if (invitation->result != Q_OK) {
        refuse_change(change, 503, invitation->text);
        end_change(change);
        return;
    }
    change->node = invitation->id;
    advance_change(change);
}

/* Parses the request. Returns false after answering with an error. */
static bool read_request(struct http_session *http,
                         bool *out_is_add,
                         char out_peer[NODE_ADDRESS_SIZE_MAX])
{
    const struct form form = partitioned_form(http);
    const char *problem = form_problem(&form);
    if (problem != NULL) {
        partitioned_refuse(http, 400, problem);
        return false;
    }
    struct buf type = {0};
    struct buf address = {0};
    (void)partitioned_field(http, "type", &type);
    const bool is_remove = bytes_equal(buf_bytes(&type), bytes_of_text("remove"));
    *out_is_add = bytes_equal(buf_bytes(&type), bytes_of_text("add"));
    const bool has_address = partitioned_field(http, "ip_port", &address) == FORM_FOUND &&
                             view_peer_address(buf_bytes(&address), out_peer);
    buf_deinit(&type);
    buf_deinit(&address);
    if (!*out_is_add && !is_remove) {
        partitioned_refuse(http, 400, "type is neither add nor remove");
    } else if (!has_address) {
        partitioned_refuse(http, 400, "ip_port is no address IP:PORT");
    }
    return has_address && (*out_is_add || is_remove);
}

/* The node in the view that has the address; NODE_NONE when there is none. */
static node_id find_node(const struct node_context *ctx,
                         const struct partitioning *partitions,
                         const char *peer)
{
    const struct cluster_map *map = node_map(ctx);
    for (size_t i = 0; i < map->node_count; i++) {
        uint16_t number = 0;
        if (strcmp(map->nodes[i].peer.text, peer) == 0 &&
            partitioning_find(partitions, map->nodes[i].id, &number)) {
            return map->nodes[i].id;
        }
    }
    return NODE_NONE;
}

/* The member at the address whose removal was interrupted, or waits for its keys. */
static node_id find_half_removed(const struct node_context *ctx, const char *peer)
{
    const struct cluster_node *member =
        cluster_map_node_by_peer(node_map(ctx), bytes_of_text(peer));
    return member != NULL && view_has(member) ? member->id : eviction_awaited_at(ctx, peer);
}

/* Returns false while the node is a target of its partition but not yet a replica. */
static bool is_replica(const struct node_context *ctx, node_id id)
{
    const struct cluster_map *map = node_map(ctx);
    const keyspace_id keyspace = partitioned_keyspace(ctx)->id;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace && cluster_members_have(&shard->target, id) &&
            !cluster_shard_has_guest(shard, id)) {
            return cluster_members_have(&shard->replicas, id);
        }
    }
    return true;
}

/* Starts the change. The client is answered asynchronously. */
static void start_change(struct http_session *http, bool is_add, node_id node, const char *peer)
{
    struct front *front = http->session->front;
    struct view_change *change = heap_alloc(sizeof *change);
    *change = (struct view_change){.task.abandon = abandon,
                                   .front = front,
                                   .http = http,
                                   .is_add = is_add,
                                   .node = node,
                                   .named_at_ms = now_ms(front),
                                   .answer_at_ms = now_ms(front) + ANSWER_MS};
    (void)snprintf(change->peer, sizeof change->peer, "%s", peer);
    front->view_change = change;
    http_await(http, &change->task);
    if (is_add && node == NODE_NONE) {
        change->invitation = (struct node_invitation){.done = on_invited, .owner = change};
        node_invite(front->node->control, &change->invitation, peer);
    } else if (!try_single_node(change)) {
        advance_change(change);
    }
}

/* An interrupted change can leave one partition too many. The client's repeated request finds
 * nothing to add or remove, and must not get a final answer before that step is done. */
static bool needs_merge(const struct partitioning *partitions)
{
    struct partitioning merged = *partitions;
    return partitioning_merge(&merged);
}

void partitioned_update_view(struct http_session *http, const struct partitioning *partitions)
{
    struct front *front = http->session->front;
    char peer[NODE_ADDRESS_SIZE_MAX];
    bool is_add = false;
    if (!read_request(http, &is_add, peer)) {
        return;
    }
    const node_id seated = find_node(front->node->ctx, partitions, peer);
    const node_id node =
        is_add || seated != NODE_NONE ? seated : find_half_removed(front->node->ctx, peer);
    struct partitioning without = *partitions;
    const bool is_done =
        is_add ? node != NODE_NONE && is_replica(front->node->ctx, node) : node == NODE_NONE;
    if (is_done && !needs_merge(partitions)) {
        answer_change(http, partitions, is_add, node);
    } else if (!is_add && seated != NODE_NONE && !partitioning_remove(&without, node)) {
        partitioned_refuse(http, 409, "the last node cannot be removed");
    } else if (front->view_change != NULL && !front->view_change->is_in_background) {
        partitioned_refuse(http, 503, "another view change is under way");
    } else if (!node_sees_majority(front->node->control) &&
               (is_add || is_done || !node_can_force_single(front->node->ctx, node))) {
        node_ask_silent(front->node->control);
        partitioned_refuse(http, 503, VIEW_NO_QUORUM);
    } else {
        if (front->view_change != NULL) {
            /* Cancel the background change: it may be waiting for the node that is to leave now.
             * Its client has already been answered with an error. */
            node_place_cancel(&front->view_change->seating);
            end_change(front->view_change);
        }
        start_change(http, is_add, node, peer);
    }
}
