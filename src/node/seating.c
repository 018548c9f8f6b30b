#include "node/seating.h"

#include "base/check.h"
#include "base/err.h"
#include "node/node_private.h"
#include "node/sight.h"

#include <stdio.h>

/* After a try that came to nothing. */
#define AGAIN_MS 100
/* After one that did, and at the beginning: a turn of its own, whatever else happens. */
#define SOON_MS 1

/* Between two questions to nodes that lack the final map, and the silence that ends them. */
#define SPREAD_ASK_MS     10
#define SPREAD_SILENCE_MS 1000

/* `telling` of changes that are about no shard. */
#define TELLS_RESHARD (SEATING_SHARDS_MAX + 0)
#define TELLS_LEAVE   (SEATING_SHARDS_MAX + 1)
#define TELLS_CANCEL  (SEATING_SHARDS_MAX + 2)

static void finish(struct seating *seating, int result, const char *text)
{
    struct node *node = seating->node;
    node_change_map_cancel(node, &seating->change);
    list_remove(&seating->link);
    seating->node = NULL;
    seating->result = result;
    (void)snprintf(seating->text, sizeof seating->text, "%s", text);
    seating->done(seating);
}

/* ---- one step ---- */

/* What it says is judged in the next turn: `done` must not be called from within another call. */
static void answered(struct map_change *change)
{
    struct seating *seating = change->owner;
    seating->is_asking = false;
    if (change->result != Q_OK) {
        seating->again_ms = seating->node->now_ms + AGAIN_MS;
        return;
    }
    seating->again_ms = seating->node->now_ms + SOON_MS;
    seating->map_version = change->version;
    if (seating->telling == TELLS_RESHARD) {
        seating->has_resharded = true;
    } else if (seating->telling < SEATING_SHARDS_MAX) {
        seating->has_told[seating->telling] = true;
    }
}

static void ask(struct seating *seating, size_t about, const struct cluster_command *command)
{
    seating->telling = about;
    seating->is_asking = true;
    seating->change = (struct map_change){.done = answered, .owner = seating};
    node_change_map(seating->node, &seating->change, command, 0);
}

static void ask_for_reshard(struct seating *seating, const struct cluster_keyspace *keyspace)
{
    uint8_t seats[CLUSTER_COMMAND_SEATS_SIZE * SEATING_SHARDS_MAX];
    struct writer w = writer_of(seats, sizeof seats);
    for (size_t i = 0; i < seating->shard_count; i++) {
        cluster_command_add_seats(&w, &seating->shards[i]);
    }
    Q_CHECK(!w.failed);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD,
        .made_for = keyspace->changed,
        .keyspace = *keyspace,
        .seats = bytes_of(seats, writer_size(&w)),
    };
    command.keyspace.shard_count = seating->shard_count;
    ask(seating, TELLS_RESHARD, &command);
}

/* A reshard waits until every replica is there. Of one that is to go and does not answer that would
 * be for ever: then there is none, and who wants it asks again when the node has left. */
static void go_on_without_reshard(struct seating *seating, const struct cluster_keyspace *keyspace)
{
    const struct node *node = seating->node;
    if (seating->leaving == NODE_NONE || node_is_alive(node, seating->leaving)) {
        return;
    }
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD,
        .made_for = keyspace->changed,
        .keyspace = *keyspace, /* With the number of shards that it has. */
    };
    ask(seating, TELLS_CANCEL, &command);
}

/* A node that has just joined may not be given anything before it has said that it is ready. */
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

/* True: nothing is left to be said of the shards, and maybe something to be waited for. */
static bool is_told(struct seating *seating, keyspace_id keyspace, bool *out_is_moving)
{
    const struct cluster_map *map = seating->node->view.map;
    *out_is_moving = false;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace != keyspace) {
            continue;
        }
        const struct cluster_members *wanted = &seating->shards[shard->index];
        *out_is_moving = *out_is_moving || cluster_shard_is_moving(shard);
        if (cluster_members_same(&shard->target, wanted)) {
            continue;
        }
        if (seating->has_told[shard->index]) {
            finish(seating, Q_ESTALE, "somebody else has changed the members of the same shard");
            return false;
        }
        const struct cluster_command command = {
            .kind = CLUSTER_COMMAND_TARGET,
            .made_for = shard->changed,
            .group = shard->group,
            .epoch = shard->epoch,
            .members = *wanted,
        };
        ask(seating, shard->index, &command);
        return false;
    }
    return true;
}

/* Only when no shard is to have it: the planner would look for a node in its place. */
static bool has_let_go(struct seating *seating)
{
    const struct cluster_node *node = cluster_map_node(seating->node->view.map, seating->leaving);
    if (node == NULL || node->state == CLUSTER_NODE_REMOVING) {
        return true;
    }
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = node->changed,
        .node = {.id = node->id, .state = CLUSTER_NODE_REMOVING},
    };
    ask(seating, TELLS_LEAVE, &command);
    return false;
}

/* Asks the nodes that have not shown the final map; the question makes them fetch it. */
static void wait_for_peers(struct seating *seating)
{
    struct node *node = seating->node;
    bool waits = false;
    for (size_t i = 0; i < node->peer_count && node->now_ms < seating->deadline_ms; i++) {
        const struct peer *peer = node->peers[i];
        const uint64_t since_ms =
            peer->heard_at_ms > seating->done_at_ms ? peer->heard_at_ms : seating->done_at_ms;
        if (peer->connected && peer->map_version < seating->done_version &&
            node->now_ms < since_ms + SPREAD_SILENCE_MS) {
            liveness_ask(node, peer->id);
            waits = true;
        }
    }
    if (waits) {
        seating->again_ms = node->now_ms + SPREAD_ASK_MS;
    } else {
        finish(seating, Q_OK, "");
    }
}

/* Whatever is to be done next for the map to be as it is wanted. */
static void go_on(struct seating *seating)
{
    const struct cluster_map *map = seating->node->view.map;
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_name(map, cluster_name_bytes(&seating->keyspace));
    for (size_t i = 0; i < seating->shard_count; i++) {
        if (!are_ready(map, &seating->shards[i])) {
            return;
        }
    }
    if (keyspace == NULL) {
        return; /* The cluster has just been formed. */
    }
    if (keyspace->next_count > 0) {
        go_on_without_reshard(seating, keyspace);
        return;
    }
    if (keyspace->shard_count != seating->shard_count) {
        if (seating->has_resharded) {
            finish(seating, Q_ESTALE, "somebody else has asked for another number of shards");
        } else {
            ask_for_reshard(seating, keyspace);
        }
        return;
    }
    bool is_moving = false;
    if (is_told(seating, keyspace->id, &is_moving) && has_let_go(seating) && !is_moving) {
        seating->done_version = map->version;
        seating->done_at_ms = seating->node->now_ms;
        wait_for_peers(seating);
    }
}

/* ---- the node's turn ---- */

static void step(struct seating *seating)
{
    const struct node *node = seating->node;
    if (seating->is_asking || node->now_ms < seating->again_ms) {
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
        finish(seating, last == Q_EINVAL ? last : Q_EUNAVAILABLE, text);
        return;
    }
    if (node->now_ms >= seating->deadline_ms) {
        finish(seating, Q_EUNAVAILABLE,
               "the replicas are still on their way to where they are to be; it goes on");
        return;
    }
    if (node->booted && node->view.map->version >= seating->map_version) {
        go_on(seating);
    }
}

void seating_init(struct node *node)
{
    list_init(&node->seatings);
}

void seating_turn(struct node *node)
{
    /* Whoever is told may begin another one, which has its turn later. */
    struct list due;
    list_init(&due);
    struct list *link = list_first(&node->seatings);
    while (link != NULL) {
        list_remove(link);
        list_append(&due, link);
        link = list_first(&node->seatings);
    }
    link = list_first(&due);
    while (link != NULL) {
        list_remove(link);
        list_append(&node->seatings, link);
        step(LIST_ITEM(link, struct seating, link));
        link = list_first(&due);
    }
}

uint64_t seating_deadline(const struct node *node)
{
    uint64_t at = UINT64_MAX;
    for (struct list *link = node->seatings.next; link != &node->seatings; link = link->next) {
        const struct seating *seating = LIST_ITEM(link, struct seating, link);
        const uint64_t next =
            seating->again_ms > node->now_ms ? seating->again_ms : seating->deadline_ms;
        at = !seating->is_asking && next < at ? next : at;
    }
    return at;
}

void seating_stop(struct node *node)
{
    struct list *link = list_first(&node->seatings);
    while (link != NULL) {
        finish(LIST_ITEM(link, struct seating, link), Q_EUNAVAILABLE, "this node stops");
        link = list_first(&node->seatings);
    }
}

/* ---- for others ---- */

void node_seat(struct node *node, struct seating *seating)
{
    Q_CHECK(seating->done != NULL && seating->node == NULL && seating->shard_count > 0 &&
            seating->shard_count <= SEATING_SHARDS_MAX);
    node->now_ms = node->env->monotonic_ms(node->env->context);
    seating->node = node;
    seating->deadline_ms = node->now_ms + seating->timeout_ms;
    seating->again_ms = node->now_ms + SOON_MS;
    seating->map_version = 0;
    seating->done_version = 0;
    seating->is_asking = false;
    seating->has_resharded = false;
    seating->change = (struct map_change){.result = Q_OK};
    memset(seating->has_told, 0, sizeof seating->has_told);
    list_append(&node->seatings, &seating->link);
}

void node_seat_cancel(struct seating *seating)
{
    if (seating->node != NULL) {
        node_change_map_cancel(seating->node, &seating->change);
        list_remove(&seating->link);
        seating->node = NULL;
    }
}

bool node_seats_of(const struct node *node,
                   struct bytes keyspace,
                   uint16_t shard,
                   struct cluster_members *out_members)
{
    const struct cluster_map *map = node_map(node);
    const struct cluster_keyspace *found =
        map != NULL ? cluster_map_keyspace_by_name(map, keyspace) : NULL;
    for (size_t i = 0; found != NULL && i < map->shard_count; i++) {
        if (map->shards[i].keyspace == found->id && map->shards[i].index == shard) {
            *out_members = map->shards[i].target;
            return true;
        }
    }
    return false;
}
