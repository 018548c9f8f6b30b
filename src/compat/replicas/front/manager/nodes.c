/* Starts, kills and reaps the node processes of the profile `replicas`. A `place` is a node's index
 * in the manager. A placeholder is a process without data that runs at a failed node's address,
 * only to answer the other nodes' probes. */
#include "base/os/log.h"
#include "base/text/hex.h"
#include "compat/replicas/front/manager/manager.h"

/* Delay before a placeholder starts, so that a deletion of the node's directory can finish. */
#define PLACEHOLDER_DELAY_MS 500

static void start(struct replicas *replicas, size_t place)
{
    const struct replicas_env *env = &replicas->env;
    struct replicas_node *node = &replicas->nodes[place];
    struct replicas_launch launch = {.awaits_invite = node->is_failed};
    if (!replicas_has_data(replicas, place)) {
        node->member = 0;
        launch.contacts =
            replicas->is_founded && !node->is_failed ? replicas_places_with_data(replicas) : 0;
    }
    node->is_placeholder = launch.awaits_invite;
    node->is_empty = launch.contacts != 0;
    node->predates_founding = false;
    node->is_running =
        replicas_note_starting(replicas, place) && env->start(env->context, place, launch);
    node->started_at_ms = replicas_now_ms(replicas);
    if (!node->is_running) {
        node->restart_at_ms = env->plan_restart(env->context, place);
    }
}

/* True when the node has no process any more. */
static bool reap(struct replicas *replicas, size_t place, bool is_expected)
{
    struct replicas_node *node = &replicas->nodes[place];
    node->is_running =
        node->is_running && !replicas->env.reap(replicas->env.context, place, is_expected);
    return !node->is_running;
}

/* Ends a process that has no data, so that it can be started with other flags. */
static void end_empty(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    replicas->env.kill(replicas->env.context, place);
    while (!reap(replicas, place, true)) {
        replicas_sleep(replicas, 1);
    }
    node->is_empty = false;
    node->is_placeholder = false;
}

/* Arranges to found a new cluster if no member runs and no data directory is left: a node that
 * should run would have no cluster to join. */
static void found_anew_if_lost(struct replicas *replicas)
{
    bool are_all_failed = true;
    for (size_t i = 0; i < replicas->count; i++) {
        const struct replicas_node *node = &replicas->nodes[i];
        if (!replicas->is_founded ||
            (node->is_running && !node->is_empty && !node->is_placeholder) ||
            replicas_has_data(replicas, i)) {
            return;
        }
        are_all_failed = are_all_failed && node->is_failed;
    }
    if (are_all_failed) {
        return;
    }
    log_event(LOG_WARN, "cluster_forgotten", "reason=\"%s\"", "no node has a data directory");
    replicas->is_founded = false;
    replicas->map_version = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        end_empty(replicas, i);
        replicas->nodes[i].predates_founding = true;
    }
}

/* If an old directory is back before the new cluster has formed, the empty nodes join it. */
static void cancel_founding_if_restored(struct replicas *replicas)
{
    bool has_old_data = false;
    for (size_t i = 0; i < replicas->count && !replicas->is_founded; i++) {
        if (replicas_has_data(replicas, i)) {
            if (!replicas->nodes[i].predates_founding) {
                return;
            }
            has_old_data = true;
        }
    }
    if (!has_old_data) {
        return;
    }
    replicas->is_founded = true;
    for (size_t i = 0; i < replicas->count; i++) {
        end_empty(replicas, i);
    }
}

/* A joining node may need the cluster map rebuilt, and that needs an answer from every address. So
 * meanwhile failed nodes without data get a placeholder process. */
static bool needs_placeholders(const struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->count; i++) {
        const struct replicas_node *node = &replicas->nodes[i];
        if (node->is_empty && node->is_running && !replicas_has_data(replicas, i)) {
            return true;
        }
    }
    return false;
}

static void drop_connections(struct replicas *replicas, struct replicas_node *node)
{
    while (node->kept_count > 0) {
        replicas_disconnect(replicas, node->kept[--node->kept_count]);
    }
}

void replicas_look_after(struct replicas *replicas)
{
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    const uint64_t now_ms = replicas_now_ms(replicas);
    found_anew_if_lost(replicas);
    cancel_founding_if_restored(replicas);
    const bool has_placeholders = needs_placeholders(replicas);
    for (size_t i = 0; i < replicas->count && !replicas->is_stopping; i++) {
        struct replicas_node *node = &replicas->nodes[i];
        if (node->killers > 0) {
            continue; /* replicas_kill reaps it. */
        }
        if (node->is_placeholder && !(node->is_failed && has_placeholders)) {
            end_empty(replicas, i);
        }
        const bool is_to_run =
            !node->is_failed || (has_placeholders && replicas_is_erased(replicas, i));
        if (!is_to_run) {
            node->restart_at_ms = now_ms + PLACEHOLDER_DELAY_MS;
        }
        if (node->is_running && reap(replicas, i, false)) {
            drop_connections(replicas, node); /* A write on one would end in doubt. */
            node->restart_at_ms = replicas->env.plan_restart(replicas->env.context, i);
        } else if (!node->is_running && is_to_run && now_ms >= node->restart_at_ms) {
            start(replicas, i);
        }
    }
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
}

void replicas_kill(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    node->is_failed = true;
    drop_connections(replicas, node);
    replicas->env.kill(replicas->env.context, place);
    node->killers++;
    while (!reap(replicas, place, true)) {
        replicas_unlock(replicas, REPLICAS_LOCK_STATE);
        replicas_sleep(replicas, 1);
        replicas_lock(replicas, REPLICAS_LOCK_STATE);
    }
    node->killers--;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
}

void replicas_revive(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    node->is_failed = false;
    node->restart_at_ms = 0; /* replicas_look_after starts it. */
    if (replicas->wake != NULL) {
        replicas->wake(replicas->wake_context);
    }
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
}

bool replicas_is_alive(struct replicas *replicas, size_t place)
{
    const struct replicas_node *node = &replicas->nodes[place];
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    const bool is_alive = node->is_running && !node->is_failed && !node->is_placeholder;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return is_alive;
}

bool replicas_is_member(struct replicas *replicas, size_t place)
{
    return replicas_is_alive(replicas, place) && !replicas_is_joining(replicas, place);
}

bool replicas_is_failed(struct replicas *replicas, size_t place)
{
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    const bool is_failed = replicas->nodes[place].is_failed;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return is_failed;
}

bool replicas_is_full(struct replicas *replicas)
{
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    const bool is_full = replicas->is_full;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return is_full;
}

size_t replicas_order_live(struct replicas *replicas, uint32_t *places, size_t count)
{
    uint64_t ranks[NODES_MAX];
    size_t live = 0;
    for (size_t i = 0; i < count; i++) {
        const uint32_t place = places[i];
        if (!replicas_is_member(replicas, place)) {
            continue;
        }
        replicas_lock(replicas, REPLICAS_LOCK_STATE);
        const struct replicas_node *node = &replicas->nodes[place];
        const uint64_t rank = node->is_silent ? UINT64_MAX : node->started_at_ms;
        replicas_unlock(replicas, REPLICAS_LOCK_STATE);
        size_t at = live++;
        for (; at > 0 && ranks[at - 1] > rank; at--) {
            ranks[at] = ranks[at - 1];
            places[at] = places[at - 1];
        }
        ranks[at] = rank;
        places[at] = place;
    }
    return live;
}

size_t replicas_order_all(struct replicas *replicas, uint32_t out_places[NODES_MAX])
{
    for (uint32_t i = 0; i < replicas->count; i++) {
        out_places[i] = i;
    }
    return replicas_order_live(replicas, out_places, replicas->count);
}

json_t *replicas_get(struct replicas *replicas, size_t place, const char *path, uint32_t timeout_ms)
{
    const struct replicas_http_call call = {"GET", path, "", timeout_ms};
    struct buf body = {0};
    json_t *page = NULL;
    if (replicas_is_member(replicas, place) &&
        replicas->env.http(replicas->env.context, place, &call, &body) == 200) {
        page = json_loadb((const char *)buf_bytes(&body).data, buf_size(&body), 0, NULL);
    }
    buf_deinit(&body);
    return page;
}

json_t *replicas_status(struct replicas *replicas, size_t place)
{
    json_t *status = replicas_get(replicas, place, "/status", REPLICAS_ASK_MS);
    const char *waits_for = json_string_value(json_object_get(status, "waiting_for"));
    if (waits_for == NULL || waits_for[0] != '\0') {
        json_decref(status);
        return NULL;
    }
    replicas->nodes[place].is_silent = false;
    const json_t *first = json_array_get(json_object_get(status, "nodes"), 0);
    const char *id = json_string_value(json_object_get(first, "id")); /* CLUSTER_ID-NUMBER */
    uint64_t cluster_id = 0;
    if (id != NULL && hex_read_u64(bytes_of(id, strcspn(id, "-")), &cluster_id)) {
        replicas->cluster_id = cluster_id;
    }
    return status;
}

void replicas_stop(struct replicas *replicas)
{
    replicas->is_stopping = true;
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    for (size_t i = 0; i < replicas->count; i++) {
        replicas->nodes[i].is_running = false;
        drop_connections(replicas, &replicas->nodes[i]);
    }
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
}
