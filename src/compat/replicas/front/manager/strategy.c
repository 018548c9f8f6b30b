/* Handles the replication strategy of the profile `replicas`, and the requests that fail and
 * recover nodes.
 *
 * The cluster's planner moves the replicas: to the count that the strategy asks for, away from a
 * dead node, and back when the node returns. This file requests changes and waits for them.
 *
 * With a replication factor of one, there would be nothing left to copy after a kill. So `fail`
 * first raises the factor to two, and lowers it again as soon as the cluster map has a quorum.
 */
#include "base/os/log.h"
#include "compat/replicas/front/manager/manager.h"

#include <stdio.h>

#define PAUSE_MS  10
#define SETTLE_MS 30000 /* Longest wait for replicas to move or catch up. */
/* Nodes restart and replicas move without a request, so the repair looks for replicas that have
 * caught up: at this interval, and for this long. */
#define REVIEW_EVERY_MS 1000
#define REVIEW_MS       20
/* The factor for consistent hashing if the client gives none; the same as for other keyspaces. */
#define FACTOR_DEFAULT 3
/* Exists while the client's factor is one and the cluster map may say two. */
#define RAISED_FILE "factor-raised"

#define NOT_REFILLED                                                                               \
    "The node is started, and does not have its keys yet; if other nodes are failed, recover them"

#define ON_ALL_NODES "{\"rf\":\"all\"}"
/* planner_ranks.c spreads 28 shards evenly over up to 7 nodes. */
#define SHARDS_DEFAULT 28U
#define CREATE                                                                                     \
    "{\"name\":\"" REPLICAS_KEYSPACE "\",\"number\":1,\"engine\":\"leaderless\","                  \
    "\"placement\":\"ring\",\"shards\":%u,\"rf\":\"all\"}"

_Static_assert(REPLICAS_KEYSPACE_NUMBER == 1, "CREATE says so, too");

/* ---- changes of the map ---- */

/* Pauses while replicas move, and notes what the nodes have, in case an old replica stops. */
static bool may_wait(struct replicas *replicas, uint64_t until_ms)
{
    if (replicas->is_stopping || replicas_now_ms(replicas) >= until_ms) {
        return false;
    }
    (void)replicas_catch_up(replicas, 0, 0); /* The caller has its own condition. */
    replicas_sleep(replicas, PAUSE_MS);
    return true;
}

enum placement_result { PLACED, PLACEMENT_NO_QUORUM, PLACEMENT_TOO_SLOW };

/* Waits until the replicas are placed on the live nodes, which it returns as the bit set
 * `out_live`. */
static enum placement_result await_placement(struct replicas *replicas, uint32_t *out_live)
{
    const uint64_t until_ms = replicas_now_ms(replicas) + SETTLE_MS;
    do {
        struct replicas_view view;
        replicas_view_init(&view, replicas);
        const bool is_placed = replicas_view_is_placed(&view);
        const bool has_quorum = replicas_view_has_quorum(&view);
        *out_live = view.live_places;
        replicas_view_deinit(&view);
        if (is_placed || !has_quorum) {
            return is_placed ? PLACED : PLACEMENT_NO_QUORUM;
        }
    } while (may_wait(replicas, until_ms));
    return PLACEMENT_TOO_SLOW;
}

/* Waits for the placement, and then until all live nodes have the new map and each other's
 * writes. */
static enum placement_result await_caught_up(struct replicas *replicas)
{
    uint32_t live = 0;
    const enum placement_result result = await_placement(replicas, &live);
    if (result == PLACED &&
        !replicas_catch_up(replicas, live, replicas_now_ms(replicas) + SETTLE_MS)) {
        return PLACEMENT_TOO_SLOW;
    }
    return result;
}

/* Sets the replication factor; 0 = all nodes. Returns false if the map has no quorum, or on a
 * timeout. */
static bool set_factor(struct replicas *replicas, uint32_t factor)
{
    char body[32] = ON_ALL_NODES;
    if (factor != 0) {
        (void)snprintf(body, sizeof body, "{\"rf\":%u}", factor);
    }
    const uint64_t until_ms = replicas_now_ms(replicas) + SETTLE_MS;
    bool is_committed = false;
    do {
        struct replicas_view view;
        replicas_view_init(&view, replicas);
        const bool is_visible = view.has_keyspace && view.factor == factor;
        const bool has_quorum = replicas_view_has_quorum(&view);
        replicas_view_deinit(&view);
        if (is_committed && is_visible) {
            return true;
        }
        if (!has_quorum) {
            return false;
        }
        is_committed = replicas_change_map(replicas, "PATCH",
                                           "/v1/cluster/keyspaces/" REPLICAS_KEYSPACE, body) == 200;
    } while (may_wait(replicas, until_ms));
    return false;
}

/* ---- raising a factor of one; all of these need REPLICAS_LOCK_CHANGE ---- */

static void raise_factor(struct replicas *replicas)
{
    if (replicas->env.write_file(replicas->env.context, RAISED_FILE, "")) {
        (void)set_factor(replicas, 2); /* On failure, the node's keys wait for its recovery. */
    }
}

static bool is_factor_raised(const struct replicas *replicas)
{
    return replicas->env.read_file(replicas->env.context, RAISED_FILE, NULL);
}

static void forget_raised_factor(const struct replicas *replicas)
{
    replicas->env.remove_file(replicas->env.context, RAISED_FILE);
}

/* Returns true if the factor had been raised and is one again. */
static bool restore_factor(struct replicas *replicas)
{
    if (!is_factor_raised(replicas) || !set_factor(replicas, 1)) {
        return false;
    }
    forget_raised_factor(replicas);
    return true;
}

/* ---- the start ---- */

enum replicas_stage replicas_open(struct replicas *replicas)
{
    replicas_replace_lost(replicas);
    struct replicas_view view;
    replicas_view_init(&view, replicas);
    enum replicas_stage stage = view.has_keyspace ? REPLICAS_SERVING : REPLICAS_STARTING;
    if (view.map != NULL && !view.has_keyspace) {
        forget_raised_factor(replicas);
        char body[sizeof CREATE + 8];
        (void)snprintf(body, sizeof body, CREATE,
                       replicas->shard_count != 0 ? replicas->shard_count : SHARDS_DEFAULT);
        (void)replicas_change_map(replicas, "POST", "/v1/cluster/keyspaces", body);
    }
    if (view.has_all && !view.is_default_everywhere) {
        /* With only one or two replicas, the default keyspace could block the removal of a member
         * that has lost its disk. */
        (void)replicas_change_map(replicas, "PATCH", "/v1/cluster/keyspaces/default", ON_ALL_NODES);
    }
    if (view.has_keyspace && !replicas->is_founded) {
        replicas_note_founded(replicas);
    }
    if (view.has_all && !restore_factor(replicas) && replicas_view_is_placed(&view) &&
        replicas_catch_up(replicas, view.live_places, 0)) {
        stage = REPLICAS_COMPLETE;
        for (size_t i = 0; i < replicas->count; i++) {
            replicas_note_refilled(replicas, i);
        }
    }
    replicas_view_deinit(&view);
    return stage;
}

bool replicas_needs_repair(struct replicas *replicas)
{
    return !replicas->is_founded || replicas_has_joiners(replicas) ||
           replicas_now_ms(replicas) >= replicas->repair_at_ms;
}

void replicas_repair(struct replicas *replicas)
{
    if (!replicas->is_founded) {
        (void)replicas_open(replicas); /* Repeated until is_founded is set. */
        return;
    }
    replicas_replace_lost(replicas);
    if (replicas_now_ms(replicas) >= replicas->repair_at_ms) {
        (void)replicas_catch_up(replicas, 0, replicas_now_ms(replicas) + REVIEW_MS);
        replicas->repair_at_ms = replicas_now_ms(replicas) + REVIEW_EVERY_MS;
    }
}

/* ---- requests ---- */

/* NULL, or why the strategy cannot be changed now. */
static const char *find_obstacle(struct replicas *replicas)
{
    struct replicas_view view;
    replicas_view_init(&view, replicas);
    const char *reason = NULL;
    if (!replicas_view_has_quorum(&view)) {
        reason = "The strategy is as it was: most of the nodes must be alive to change it";
    } else if (!replicas_view_can_move(&view)) {
        reason = "The strategy is as it was: some keys have too few live replicas to be moved; "
                 "recover the failed nodes first";
    }
    replicas_view_deinit(&view);
    return reason;
}

/* Returns NULL on success, or the reason for the failure. */
static const char *change_strategy(struct replicas *replicas, uint32_t factor)
{
    const char *obstacle = find_obstacle(replicas);
    if (obstacle != NULL) {
        return obstacle;
    }
    if (!set_factor(replicas, factor)) {
        return "The nodes have not confirmed the strategy, which may still take effect; ask again";
    }
    forget_raised_factor(replicas);
    return await_caught_up(replicas) == PLACED
               ? NULL
               : "The strategy is set; replicas are still being moved";
}

static void set_strategy(struct replicas *replicas,
                         const struct replicas_request *request,
                         struct replicas_answer *answer)
{
    const uint32_t count = (uint32_t)replicas->count;
    const uint32_t most = count < FACTOR_DEFAULT ? count : FACTOR_DEFAULT;
    const uint32_t said = request->factor != 0 ? request->factor : most;
    answer->factor = count;
    if (!request->is_full && said > count) {
        answer->outcome = REPLICAS_BAD_FACTOR;
        return;
    }
    replicas_lock(replicas, REPLICAS_LOCK_CHANGE);
    answer->reason = change_strategy(replicas, request->is_full ? 0 : said);
    replicas_unlock(replicas, REPLICAS_LOCK_CHANGE);
    answer->outcome = answer->reason == NULL ? REPLICAS_DONE : REPLICAS_UNAVAILABLE;
    /* The answer repeats the client's factor, even with the strategy "full". */
    if (!request->is_full || (request->factor != 0 && said <= NODES_MAX)) {
        answer->factor = said;
    }
}

static bool has_single_copies(struct replicas *replicas)
{
    struct replicas_view view;
    replicas_view_init(&view, replicas);
    const bool has = view.factor == 1 && view.live_count > 1 && replicas_view_has_quorum(&view);
    replicas_view_deinit(&view);
    return has;
}

/* Lets the other nodes catch up before the kill, so that writes acknowledged by few replicas are
 * not lost. */
static void kill_when_replicated(struct replicas *replicas, size_t place)
{
    uint32_t others = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        others |= i != place && replicas_is_member(replicas, i) ? 1U << i : 0;
    }
    if (others != 0) {
        /* After a timeout the node is killed anyway. */
        (void)replicas_catch_up(replicas, others, replicas_now_ms(replicas) + REPLICAS_PATIENCE_MS);
    }
    replicas_kill(replicas, place);
}

static void fail_node(struct replicas *replicas, size_t place)
{
    if (!replicas_is_member(replicas, place)) {
        replicas_kill(replicas, place);
        return;
    }
    uint32_t live = 0;
    replicas_lock(replicas, REPLICAS_LOCK_CHANGE);
    const bool is_full = replicas_is_full(replicas);
    if (!is_full && has_single_copies(replicas)) {
        raise_factor(replicas);
    }
    (void)await_placement(replicas, &live); /* Copies for an earlier failure may still be due. */
    kill_when_replicated(replicas, place);
    (void)restore_factor(replicas);
    if (!is_full && await_caught_up(replicas) == PLACEMENT_TOO_SLOW) {
        log_event(LOG_WARN, "repair_unfinished", "node=%zu", place);
    }
    replicas_unlock(replicas, REPLICAS_LOCK_CHANGE);
}

static const char *explain_late_recovery(struct replicas *replicas, size_t place)
{
    if (!replicas_has_data(replicas, place)) {
        return NOT_REFILLED;
    }
    json_t *status = replicas_status(replicas, place);
    const bool is_serving = status != NULL;
    json_decref(status);
    return is_serving ? "The node serves; the replicas are still catching up with each other"
                      : "The node is started, and does not serve yet";
}

/* NULL when the node serves and has what it missed, or else the reason. With consistent hashing,
 * the keys that were copied to others return to it afterwards. */
static const char *recover_node(struct replicas *replicas, size_t place)
{
    bool needs_replicas = !replicas_has_data(replicas, place);
    replicas_revive(replicas, place);
    const uint64_t until_ms = replicas_now_ms(replicas) + SETTLE_MS;
    if (!replicas_catch_up(replicas, 1U << place, until_ms)) {
        return explain_late_recovery(replicas, place);
    }
    if (replicas_is_failed(replicas, place)) {
        return "Another request has failed the node during its recovery";
    }
    if (is_factor_raised(replicas)) {
        replicas_lock(replicas, REPLICAS_LOCK_CHANGE);
        needs_replicas = restore_factor(replicas) || needs_replicas;
        replicas_unlock(replicas, REPLICAS_LOCK_CHANGE);
    }
    if ((needs_replicas || replicas_is_full(replicas)) &&
        await_caught_up(replicas) == PLACEMENT_TOO_SLOW) {
        return "The node serves; replicas are still being moved";
    }
    while (!replicas_is_restored(replicas, place)) {
        if (!may_wait(replicas, until_ms)) {
            return NOT_REFILLED;
        }
    }
    return NULL;
}

void replicas_carry_out(struct replicas *replicas,
                        const struct replicas_request *request,
                        struct replicas_answer *answer)
{
    const bool is_about_node = request->verb == REPLICAS_FAIL || request->verb == REPLICAS_RECOVER;
    if (is_about_node && request->node >= replicas->count) {
        answer->outcome = REPLICAS_NO_NODE;
        return;
    }
    switch (request->verb) {
    case REPLICAS_WRITE:
    case REPLICAS_UPDATE: replicas_write(replicas, request, answer); break;
    case REPLICAS_READ: replicas_read(replicas, request, answer); break;
    case REPLICAS_DELETE: replicas_delete(replicas, request, answer); break;
    case REPLICAS_FAIL: fail_node(replicas, request->node); break;
    case REPLICAS_RECOVER:
        answer->reason = recover_node(replicas, request->node);
        answer->outcome = answer->reason == NULL ? REPLICAS_DONE : REPLICAS_UNAVAILABLE;
        break;
    case REPLICAS_NODES:
        answer->node_count = replicas->count;
        for (uint32_t i = 0; i < replicas->count; i++) {
            answer->nodes[i] = i;
            answer->is_alive[i] = replicas_is_restored(replicas, i);
        }
        break;
    case REPLICAS_STRATEGY: set_strategy(replicas, request, answer); break;
    case REPLICAS_NODES_FOR_KEY: replicas_nodes_for_key(replicas, request, answer); break;
    }
}
