/* Which nodes the cluster of the profile `replicas` has, and how an empty one becomes a member.
 *
 * A cluster is founded from a list of addresses only when no node has data. Otherwise a node
 * without data is started with --join, so that empty nodes cannot found a second cluster. If a
 * member has its address, that member has lost its directory, and the manager replaces it.
 */
#include "base/os/log.h"
#include "compat/replicas/front/manager/manager.h"

#include <stdio.h>

/* Exists while a node that started empty lacks its keys. */
#define REFILLING_FILE "node-%zu/refilling"

static bool has_file(const struct replicas *replicas, size_t place, const char *file)
{
    return replicas->env.node_has_file(replicas->env.context, place, file);
}

bool replicas_has_data(const struct replicas *replicas, size_t place)
{
    return has_file(replicas, place, "map");
}

uint32_t replicas_places_with_data(const struct replicas *replicas)
{
    uint32_t places = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        places |= replicas_has_data(replicas, i) ? 1U << i : 0;
    }
    return places;
}

bool replicas_is_erased(const struct replicas *replicas, size_t place)
{
    const bool has_never_joined = replicas->nodes[place].member == 0;
    return !has_file(replicas, place, has_never_joined ? "map" : ".");
}

bool replicas_note_starting(struct replicas *replicas, size_t place)
{
    const struct replicas_env *env = &replicas->env;
    char name[48];
    (void)snprintf(name, sizeof name, REFILLING_FILE, place);
    const bool is_empty = !replicas_has_data(replicas, place);
    if (is_empty) {
        /* If this fails, the node's start fails too. */
        (void)env->write_file(env->context, name, "");
    }
    replicas->nodes[place].is_refilling = is_empty || env->read_file(env->context, name, NULL);
    return !is_empty || up_to_date_remove(replicas, place);
}

void replicas_note_refilled(struct replicas *replicas, size_t place)
{
    char name[48];
    (void)snprintf(name, sizeof name, REFILLING_FILE, place);
    /* If the file stays, the next start checks the node's shards again. */
    replicas->env.remove_file(replicas->env.context, name);
    replicas->nodes[place].is_refilling = false;
}

/* Loads REPLICAS_NODES_FILE. Returns its node count, which is one digit, or 0 if there is no valid
 * file. */
static size_t load_nodes_file(struct replicas *replicas)
{
    struct buf file = {0};
    (void)replicas->env.read_file(replicas->env.context, REPLICAS_NODES_FILE, &file);
    const struct bytes text = buf_bytes(&file);
    const int count = text.size > 0 ? text.data[0] - '0' : 0;
    const bool is_valid = count >= 1 && count <= NODES_MAX;
    if (is_valid) {
        up_to_date_load(replicas, bytes_of(text.data + 1, text.size - 1));
    }
    buf_deinit(&file);
    return is_valid ? (size_t)count : 0;
}

void replicas_note_founded(struct replicas *replicas)
{
    replicas->is_founded = true;
    up_to_date_save(
        replicas); /* Without the file, the next start goes by the nodes' directories. */
}

void replicas_find_members(struct replicas *replicas, size_t requested)
{
    size_t started = 0;
    size_t with_data = 0;
    size_t count = 0;
    for (size_t i = 0; i < NODES_MAX; i++) {
        started += has_file(replicas, i, "identity") ? 1 : 0;
        if (replicas_has_data(replicas, i)) {
            with_data++;
            count = i + 1;
        }
    }
    const size_t recorded = with_data > 0 ? load_nodes_file(replicas) : 0;
    count = recorded > count ? recorded : count;
    if (requested < count) {
        log_event(LOG_WARN, "node_count_kept", "requested=%zu nodes=%zu", requested, count);
    }
    replicas->count = requested > count ? requested : count;
    /* The file is missing if the first start was interrupted, and in the oldest directories. */
    if (recorded > 0 || 2 * with_data > started) {
        replicas_note_founded(replicas);
    }
}

bool replicas_is_joining(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    node->is_empty = node->is_empty && !replicas_has_data(replicas, place);
    const bool is_joining = node->is_empty && node->is_running;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return is_joining;
}

bool replicas_has_joiners(struct replicas *replicas)
{
    bool has = false;
    for (size_t i = 0; i < replicas->count && !has; i++) {
        has = replicas_is_joining(replicas, i);
    }
    return has;
}

void replicas_replace_lost(struct replicas *replicas)
{
    if (!replicas_has_joiners(replicas)) {
        return;
    }
    struct replicas_view view;
    replicas_view_init(&view, replicas);
    for (size_t i = 0; i < replicas->count && replicas_view_has_quorum(&view); i++) {
        const char *peer = replicas->nodes[i].peer;
        const uint32_t old = replicas_view_member_at(&view, peer);
        /* The order matters: a new node has data before it becomes a normal member, so if the node
         * is still joining, `old` is its predecessor. */
        if (old != 0 && replicas_is_joining(replicas, i) && !replicas->is_stopping) {
            char body[48];
            char path[64];
            (void)snprintf(body, sizeof body, "{\"address\":\"%.31s\"}", peer);
            (void)snprintf(path, sizeof path, "/v1/cluster/nodes/%u/replace", old);
            (void)replicas_change_map(replicas, "POST", path, body); /* Retried later. */
        }
    }
    replicas_view_deinit(&view);
}
