/* Applies the map commands for nodes: joining, address changes, state changes and replacement. */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/epoch.h"
#include "core/cluster/processes.h"

static void print_node(struct change *change, node_id id)
{
    text_word(&change->text, "node ");
    text_number(&change->text, id);
}

/* --- Joining ---------------------------------------------------------------------------------- */

/* From cluster version 3 on, a replacement can be cancelled, or superseded by another, at any
 * stage. */
static bool has_version_3(const struct cluster_map *map)
{
    return map->cluster_version >= CLUSTER_VERSION_3;
}

/* Whether node `id` replaces `earlier`, directly or through a chain of replacements. */
static bool descends_from(const struct cluster_map *map, node_id id, node_id earlier)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    for (size_t links = 0; node != NULL && links < map->node_count; links++) {
        if (node->replaces == earlier) {
            return true;
        }
        node = cluster_map_node(map, node->replaces);
    }
    return false;
}

/* Returns the member at address `peer`, or NULL. Ignores `except`, and removing nodes that are lost
 * or that `except` replaces. */
static const struct cluster_node *holder_of(const struct cluster_map *map,
                                            const struct cluster_address *peer,
                                            node_id except)
{
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        const bool is_displaced = node->state == CLUSTER_NODE_REMOVING &&
                                  (cluster_node_is_lost(node) ||
                                   (has_version_3(map) && descends_from(map, except, node->id)));
        if (node->id != except && !is_displaced && memcmp(&node->peer, peer, sizeof *peer) == 0) {
            return node;
        }
    }
    return NULL;
}

/* Refuses an address that another member has: either that member's disk was lost, or the address is
 * a mistake. */
static int refuse_address(struct change *change, const struct cluster_node *holder)
{
    text_bytes(&change->text, cluster_address_bytes(&change->command->node.peer));
    text_word(&change->text, " is the address of ");
    print_node(change, holder->id);
    text_word(&change->text,
              ", whose data directory is another one: if that directory is lost, replace the node: "
              "quorate member replace ");
    text_number(&change->text, holder->id);
    text_word(&change->text, " ");
    text_bytes(&change->text, cluster_address_bytes(&change->command->node.peer));
    return change_refuse(change, "; otherwise give the new node an address of its own");
}

/* Checks that the command's node may become a member. `old` is the node that it replaces, or
 * NODE_NONE. */
static int check_newcomer(struct change *change, node_id old)
{
    const struct cluster_node *asked = &change->command->node;
    const node_id left = cluster_node_left_with(change->map, asked->nonce);
    if (left != NODE_NONE) {
        text_word(&change->text, "this data directory was ");
        print_node(change, left);
        return change_refuse(change,
                             " of this cluster, which has left for good: start with an empty data "
                             "directory to join as a new node");
    }
    const struct cluster_node *holder = holder_of(change->map, &asked->peer, old);
    if (holder != NULL) {
        return refuse_address(change, holder);
    }
    const struct cluster_node *first = cluster_map_node_by_nonce(change->map, asked->first_cell);
    if (asked->first_cell != 0 &&
        (first == NULL || first->first_cell != 0 || first->state == CLUSTER_NODE_REMOVING)) {
        return change_refuse(change, "the first cell of this process is not in the cluster as "
                                     "such, or is leaving it: start the process with --cells 1");
    }
    if (change->map->node_count == CLUSTER_NODES_MAX) {
        return change_refuse_about(change, "the cluster has ", CLUSTER_NODES_MAX,
                                   " nodes, which is the most it can have: remove one first");
    }
    return Q_OK;
}

/* Call after change_begin. */
static void add_newcomer(struct change *change, node_id replaces)
{
    struct cluster_node node = change->command->node;
    node.id = change->map->next_node++;
    node.state = CLUSTER_NODE_JOINING;
    node.changed = change->map->version;
    node.replaces = replaces;
    const bool put = map_edit_put_node(change->map, &node);
    Q_CHECK(put);
}

int change_join(struct change *change)
{
    const struct cluster_node *member =
        cluster_map_node_by_nonce(change->map, change->command->node.nonce);
    if (member != NULL) {
        return change_none(change, member->id);
    }
    const int result = check_newcomer(change, NODE_NONE);
    if (result != Q_OK) {
        return result;
    }
    (void)change_begin(change, change->map->next_node);
    add_newcomer(change, NODE_NONE);
    return Q_OK;
}

/* --- Addresses -------------------------------------------------------------------------------- */

static bool places_equal(const struct cluster_node *a, const struct cluster_node *b)
{
    if (memcmp(&a->zone, &b->zone, sizeof a->zone) != 0 ||
        memcmp(&a->peer, &b->peer, sizeof a->peer) != 0 || a->listener_count != b->listener_count) {
        return false;
    }
    for (size_t i = 0; i < a->listener_count; i++) {
        const struct cluster_listener *left = &a->listeners[i];
        const struct cluster_listener *right = &b->listeners[i];
        if (left->kind != right->kind ||
            memcmp(&left->name, &right->name, sizeof left->name) != 0 ||
            memcmp(&left->advertised, &right->advertised, sizeof left->advertised) != 0) {
            return false;
        }
    }
    return true;
}

/* Returns the node. If it does not exist, writes the refusal, sets *out_result and returns NULL. */
static struct cluster_node *find_node(struct change *change, node_id id, int *out_result)
{
    struct cluster_node *node = map_edit_node(change->map, id);
    if (node != NULL) {
        return node;
    }
    if (cluster_map_is_gone(change->map, CLUSTER_GONE_NODE, id)) {
        print_node(change, id);
        *out_result = change_refuse(change, " has left the cluster for good");
        return NULL;
    }
    *out_result = change_refuse_about(change, "there is no node ", id, ": see quorate member list");
    return NULL;
}

/* A node that was absent at the founding is in the map with a placeholder nonce. The first
 * directory to claim that vacant membership gets it. Later directories are refused, because the
 * nonce no longer is the placeholder. */
static int take_seat(struct change *change, struct cluster_node *node)
{
    const struct cluster_node *asked = &change->command->node;
    if (node->changed != change->command->made_for) {
        return change_stale(change, "node", node->id, node->changed);
    }
    if (node->state == CLUSTER_NODE_REMOVING || asked->first_cell != 0 ||
        cluster_address_compare(&node->peer, &asked->peer) != 0 ||
        cluster_map_node_by_nonce(change->map, asked->nonce) != NULL ||
        cluster_node_left_with(change->map, asked->nonce) != NODE_NONE) {
        print_node(change, node->id);
        return change_refuse(change, " has never started, but only a new directory at its address "
                                     "can take its seat, and only until it is removed");
    }
    node->changed = change_begin(change, node->id);
    node->nonce = asked->nonce;
    node->zone = asked->zone;
    return Q_OK;
}

int change_update(struct change *change)
{
    const struct cluster_command *command = change->command;
    int result = Q_OK;
    struct cluster_node *node = find_node(change, command->node.id, &result);
    if (node == NULL) {
        return result;
    }
    if (node->nonce != command->node.nonce && node->nonce == cluster_vacant_nonce(node->id)) {
        return take_seat(change, node);
    }
    if (node->nonce != command->node.nonce) {
        print_node(change, node->id);
        return change_refuse(change, " has another data directory than the one that asks");
    }
    if (places_equal(node, &command->node)) {
        return change_none(change, node->id);
    }
    if (node->changed != command->made_for) {
        return change_stale(change, "node", node->id, node->changed);
    }
    const struct cluster_node *holder = holder_of(change->map, &command->node.peer, node->id);
    if (holder != NULL && holder->id != node->replaces) {
        return refuse_address(change, holder);
    }
    const bool has_new_zone = memcmp(&node->zone, &command->node.zone, sizeof node->zone) != 0;
    if (has_new_zone && change_check_new_zone(change, node) != Q_OK) {
        return Q_EINVAL;
    }
    node->changed = change_begin(change, node->id);
    if (has_new_zone) {
        change_note_new_zone(change->map, node->id);
    }
    node->zone = command->node.zone;
    node->peer = command->node.peer;
    node->listener_count = command->node.listener_count;
    memcpy(node->listeners, command->node.listeners, sizeof node->listeners);
    return Q_OK;
}

/* --- States ----------------------------------------------------------------------------------- */

static struct cluster_node *replacer_of(struct cluster_map *map, node_id old)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].replaces == old) {
            return &map->nodes[i];
        }
    }
    return NULL;
}

/* Checks that every keyspace has enough processes for its replicas without `node`. */
static int check_enough(struct change *change, const struct cluster_node *node, const char *verb)
{
    if (change_check_zones_left(change, node, NULL, verb) != Q_OK) {
        return Q_EINVAL;
    }
    bool stays[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < change->map->node_count; i++) {
        const struct cluster_node *other = &change->map->nodes[i];
        stays[i] = other != node && other->state == CLUSTER_NODE_NORMAL;
    }
    const size_t left = cluster_count_processes(change->map, stays);
    const struct cluster_keyspace *lacks = change_find_short_keyspace(change->map, left);
    if (left == 0) {
        print_node(change, node->id);
        return change_refuse(change, " is the last node that may hold data: add another one first");
    }
    if (lacks == NULL) {
        return Q_OK;
    }
    print_node(change, node->id);
    text_word(&change->text, " cannot be ");
    text_word(&change->text, verb);
    text_word(&change->text, ": keyspace ");
    text_bytes(&change->text, cluster_name_bytes(&lacks->name));
    text_word(&change->text, " keeps ");
    text_number(&change->text, lacks->replication);
    text_word(&change->text, " replicas, and only ");
    text_number(&change->text, left);
    text_word(&change->text, left == 1 ? " node" : " nodes");
    text_word(&change->text,
              " would be left for them; add a node first, replace this one (quorate member replace "
              "N HOST:PORT), or lower the number of replicas (quorate keyspace alter ");
    text_bytes(&change->text, cluster_name_bytes(&lacks->name));
    text_word(&change->text, " --rf ");
    text_number(&change->text, left);
    return change_refuse(change, ")");
}

static int set_state(struct change *change,
                     struct cluster_node *node,
                     enum cluster_node_state state)
{
    node->changed = change_begin(change, node->id);
    node->state = state;
    node->is_given_up = change->command->node.is_given_up;
    /* A later command that gives the node up does not say who removed it. */
    node->is_removed_by_client =
        state == CLUSTER_NODE_REMOVING &&
        (node->is_removed_by_client || change->command->node.is_removed_by_client);
    return Q_OK;
}

/* A removing node cannot stay in the cluster if a newer node has its address. */
static int check_may_stay(struct change *change, const struct cluster_node *node)
{
    const struct cluster_node *last =
        cluster_map_node_by_peer(change->map, cluster_address_bytes(&node->peer));
    if (last == node || !has_version_3(change->map)) {
        return Q_OK;
    }
    print_node(change, node->id);
    text_word(&change->text, " cannot stay, because node ");
    text_number(&change->text, last->id);
    return change_refuse(change, " has its address now");
}

/* For a node that is being replaced, this cancels the replacement. The new node stays a member. */
static int make_normal(struct change *change, struct cluster_node *node)
{
    struct cluster_node *replacer = replacer_of(change->map, node->id);
    if (replacer != NULL && !has_version_3(change->map)) {
        return change_refuse_on_old_map(change);
    }
    const int result = check_may_stay(change, node);
    if (result != Q_OK) {
        return result;
    }
    (void)set_state(change, node, CLUSTER_NODE_NORMAL); /* Cannot fail. */
    if (replacer != NULL) {
        replacer->replaces = NODE_NONE;
        replacer->changed = node->changed;
    }
    return Q_OK;
}

/* Sets the state to draining or removing. */
static int make_drain(struct change *change, struct cluster_node *node)
{
    const enum cluster_node_state wanted = change->command->node.state;
    if (node->state == CLUSTER_NODE_JOINING &&
        (wanted == CLUSTER_NODE_DRAINING || !has_version_3(change->map))) {
        print_node(change, node->id);
        return change_refuse(change, " is still joining and holds nothing: remove it");
    }
    if (wanted == CLUSTER_NODE_DRAINING && replacer_of(change->map, node->id) != NULL) {
        print_node(change, node->id);
        return change_refuse(change, " is being replaced: what it holds is moved away already");
    }
    int result = wanted == CLUSTER_NODE_DRAINING ? check_may_stay(change, node) : Q_OK;
    if (result == Q_OK && node->state == CLUSTER_NODE_NORMAL) {
        result =
            check_enough(change, node, wanted == CLUSTER_NODE_DRAINING ? "drained" : "removed");
    }
    return result == Q_OK ? set_state(change, node, wanted) : result;
}

static int make_leave(struct change *change, struct cluster_node *node)
{
    const size_t load = cluster_map_node_load(change->map, node->id);
    if (load > 0) {
        print_node(change, node->id);
        text_word(&change->text, " still has ");
        text_number(&change->text, load);
        text_word(&change->text, load == 1 ? " replica or vote" : " replicas and votes");
        text_word(&change->text, ": drain it (quorate member drain ");
        text_number(&change->text, node->id);
        return change_refuse(change, ") and remove it when it is empty");
    }
    if (node->state == CLUSTER_NODE_NORMAL) {
        const int result = check_enough(change, node, "removed");
        if (result != Q_OK) {
            return result;
        }
    }
    const node_id id = node->id;
    const uint64_t version = change_begin(change, id);
    struct cluster_node *replacer = replacer_of(change->map, id);
    if (replacer != NULL) {
        replacer->replaces = NODE_NONE;
        replacer->changed = version;
    }
    map_edit_let_go(change->map, CLUSTER_GONE_NODE, id);
    return Q_OK;
}

/* A process exits when its first cell leaves, so its other cells must leave first. */
static int refuse_first_cell(struct change *change, node_id first, node_id other)
{
    print_node(change, first);
    text_word(
        &change->text,
        " is the first cell of its process, which leaves last: begin with quorate member remove ");
    text_number(&change->text, other);
    return Q_EINVAL;
}

int change_state(struct change *change)
{
    const struct cluster_command *command = change->command;
    const enum cluster_node_state wanted = command->node.state;
    const node_id id = command->node.id;
    if (wanted == CLUSTER_NODE_LEFT && cluster_map_is_gone(change->map, CLUSTER_GONE_NODE, id)) {
        return change_none(change, id);
    }
    int result = Q_OK;
    struct cluster_node *node = find_node(change, id, &result);
    if (node == NULL) {
        return result;
    }
    if (command->node.is_given_up && change->map->cluster_version < CLUSTER_VERSION_5) {
        return change_refuse_on_old_map(change);
    }
    if (command->node.is_removed_by_client && change->map->cluster_version < CLUSTER_VERSION_6) {
        return change_refuse_on_old_map(change);
    }
    if (node->state == wanted && (node->is_given_up || !command->node.is_given_up)) {
        return change_none(change, id);
    }
    if (node->changed != command->made_for) {
        return change_stale(change, "node", id, node->changed);
    }
    const struct cluster_node *cell = cluster_next_cell(change->map, node, NULL);
    if (cell != NULL && (wanted == CLUSTER_NODE_REMOVING || wanted == CLUSTER_NODE_LEFT)) {
        return refuse_first_cell(change, id, cell->id);
    }
    switch (wanted) {
    case CLUSTER_NODE_NORMAL: return make_normal(change, node);
    case CLUSTER_NODE_DRAINING:
    case CLUSTER_NODE_REMOVING: return make_drain(change, node);
    case CLUSTER_NODE_LEFT: return make_leave(change, node);
    case CLUSTER_NODE_JOINING: break;
    }
    print_node(change, id);
    return change_refuse(change, " has joined already");
}

/* --- Replacing -------------------------------------------------------------------------------- */

/* Checks that an existing member may replace another node. */
static int check_replacer(struct change *change, const struct cluster_node *node)
{
    const bool is_fit =
        node->id != change->command->old && node->replaces == NODE_NONE &&
        (node->state == CLUSTER_NODE_JOINING || node->state == CLUSTER_NODE_NORMAL) &&
        cluster_map_node_load(change->map, node->id) == 0;
    if (is_fit) {
        return Q_OK;
    }
    print_node(change, node->id);
    return change_refuse(change,
                         " is in use already: a node is replaced by one that is new or empty; to "
                         "spread data over the nodes that are there, drain the old one");
}

static int check_replaced(struct change *change, const struct cluster_node *old)
{
    if (old->state == CLUSTER_NODE_JOINING && !has_version_3(change->map)) {
        print_node(change, old->id);
        return change_refuse(change, " is still joining and holds nothing: remove it");
    }
    const struct cluster_node *replacer = replacer_of(change->map, old->id);
    if (replacer == NULL) {
        return Q_OK;
    }
    print_node(change, old->id);
    text_word(&change->text, " is being replaced by node ");
    text_number(&change->text, replacer->id);
    text_word(&change->text, " already: if another is to do it, run quorate member replace ");
    text_number(&change->text, replacer->id);
    return change_refuse(change, " HOST:PORT");
}

/* Whether the process of `cell` has a normal node other than `except`. */
static bool has_normal_cell(const struct cluster_map *map,
                            const struct cluster_node *cell,
                            const struct cluster_node *except)
{
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        if (node != except && node->state == CLUSTER_NODE_NORMAL &&
            cluster_node_process(node) == cluster_node_process(cell)) {
            return true;
        }
    }
    return false;
}

/* The cluster loses a process if the process's last normal cell is replaced by a cell of a process
 * that is already counted. A zone loses one if the replacement is in another zone. */
static int check_processes_left(struct change *change,
                                const struct cluster_node *old,
                                const struct cluster_node *replacer)
{
    const bool is_one_less = old->first_cell != 0 && old->state == CLUSTER_NODE_NORMAL &&
                             !has_normal_cell(change->map, old, old) &&
                             has_normal_cell(change->map, replacer, old);
    return is_one_less
               ? check_enough(change, old, "replaced by that cell")
               : change_check_zones_left(change, old, replacer, "replaced from outside its zone");
}

/* Replacing a first cell replaces its whole process, so the other cells become removing. */
static void remove_cells(struct cluster_map *map, const struct cluster_node *first)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].first_cell == first->nonce) {
            map->nodes[i].state = CLUSTER_NODE_REMOVING;
            map->nodes[i].changed = map->version;
        }
    }
}

int change_replace(struct change *change)
{
    const struct cluster_command *command = change->command;
    const struct cluster_node *there = cluster_map_node_by_nonce(change->map, command->node.nonce);
    if (there != NULL && (there->replaces == command->old ||
                          cluster_map_is_gone(change->map, CLUSTER_GONE_NODE, command->old))) {
        return change_none(change, there->id);
    }
    int result = Q_OK;
    struct cluster_node *old = find_node(change, command->old, &result);
    if (old == NULL) {
        return result;
    }
    if (old->changed != command->made_for) {
        return change_stale(change, "node", old->id, old->changed);
    }
    if (old->first_cell == 0 && (there != NULL ? there : &command->node)->first_cell != 0) {
        print_node(change, old->id);
        return change_refuse(change,
                             " stands for a whole process, and a further cell of one cannot take "
                             "its place: name the --peer address of a new process");
    }
    result = check_replaced(change, old);
    if (result != Q_OK) {
        return result;
    }
    result = there != NULL ? check_replacer(change, there) : check_newcomer(change, old->id);
    if (result == Q_OK) {
        result = check_processes_left(change, old, there != NULL ? there : &command->node);
    }
    if (result != Q_OK) {
        return result;
    }
    const uint64_t version =
        change_begin(change, there != NULL ? there->id : change->map->next_node);
    old->state = CLUSTER_NODE_REMOVING;
    old->changed = version;
    remove_cells(change->map, old);
    if (there == NULL) {
        add_newcomer(change, command->old);
        return Q_OK;
    }
    struct cluster_node *replacer = map_edit_node(change->map, there->id);
    replacer->replaces = command->old;
    replacer->changed = version;
    return Q_OK;
}

static bool has_cells(const struct cluster_map *map)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].first_cell != 0) {
            return true;
        }
    }
    return false;
}

int change_displace(struct change *change)
{
    struct cluster_map *map = change->map;
    const struct cluster_command *command = change->command;
    const struct cluster_node *there = cluster_map_node_by_nonce(map, command->node.nonce);
    if (there != NULL) {
        return change_none(change, there->id);
    }
    const struct cluster_node *old =
        cluster_map_node_by_peer(map, cluster_address_bytes(&command->node.peer));
    if (old == NULL || old->id != command->old || old->changed != command->made_for) {
        return change_stale(change, "node", command->old,
                            old != NULL ? old->changed : map->version);
    }
    if (has_cells(map) || command->node.first_cell != 0 || replacer_of(map, old->id) != NULL ||
        cluster_node_left_with(map, command->node.nonce) != NODE_NONE ||
        map->node_count == CLUSTER_NODES_MAX) {
        print_node(change, old->id);
        return change_refuse(change,
                             " cannot be replaced by itself: that needs an empty data directory, "
                             "one cell in each process, room for one more node, and no other "
                             "replacement of it; remove it, then add the new node");
    }
    const uint64_t version = change_begin(change, map->next_node);
    for (size_t i = 0; i < map->node_count; i++) {
        struct cluster_node *node = &map->nodes[i];
        if (cluster_address_compare(&node->peer, &command->node.peer) == 0) {
            node->nonce = cluster_lost_nonce(node->id);
            node->state = CLUSTER_NODE_REMOVING;
            node->changed = version;
        }
    }
    add_newcomer(change, command->old);
    return Q_OK;
}
