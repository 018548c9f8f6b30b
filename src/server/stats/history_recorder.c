#include "server/stats/history_recorder.h"

#include "base/os/clock.h"
#include "front/stats/history.h"
#include "node/control/health/reachability.h"
#include "node/raft/inspect/replica_view.h"
#include "node/router/cross_shard/stats.h"
#include "server/server_private.h"

/* --- Load --- */

static void record_sample(const struct server *server)
{
    const struct metrics *metrics = &server->metrics;
    const struct cross_shard_stats crossing = node_cross_shard_stats(server->node->router);
    struct node_status status;
    node_status(server->node, &status);
    struct history_totals totals = {
        .syncs = metrics->log_writes,
        .busy_us = metrics->turns.sum_us,
        .cross_shard = crossing.committed + crossing.read + crossing.failed,
        .disk_bytes = server->storage.rocks.size + status.wal.disk_bytes,
    };
    for (size_t op = 0; op < METRICS_OPS; op++) {
        /* OP_NOTHING is a readiness probe. */
        for (size_t level = 0; op != OP_NOTHING && level < METRICS_LEVELS; level++) {
            for (size_t step = 0; step <= HISTOGRAM_STEPS; step++) {
                totals.requests.counts[step] += metrics->requests[op][level].counts[step];
            }
        }
    }
    for (size_t i = 0; i < METRICS_ERRORS; i++) {
        totals.errors += metrics->errors[i];
    }
    front_history_add_sample(metrics->history, &totals);
}

/* --- Members --- */

static const struct watched_member *find_member(const struct history_recorder *recorder, node_id id)
{
    for (size_t i = 0; i < recorder->member_count; i++) {
        if (recorder->members[i].id == id) {
            return &recorder->members[i];
        }
    }
    return NULL;
}

/* A member is lost when it is missing at two ticks in a row: after a stall of this node, all others
 * look silent until their messages have been read. */
static void record_members(struct server *server)
{
    struct history_recorder *recorder = &server->history_recorder;
    const struct history_recorder before = *recorder;
    const struct cluster_map *map = node_map(server->node->ctx);
    recorder->member_count = 0;
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        const bool is_up = node_is_up(server->node->control, id);
        const struct watched_member *old = find_member(&before, id);
        if (old == NULL && !is_up) {
            continue;
        }
        const bool is_lost = !is_up && old->was_missing;
        if (old != NULL && is_lost != old->is_lost) {
            front_history_add_change(server->metrics.history,
                                     (struct history_change){.node = id, .is_up = is_up});
        }
        recorder->members[recorder->member_count++] =
            (struct watched_member){.id = id, .is_lost = is_lost, .was_missing = !is_up};
    }
}

/* --- Elections --- */

/* The first leader that a follower hears of may have been elected long ago, and is left out. */
static void record_replica(struct server *server, group_id group, const struct replica_view *view)
{
    const struct role_change *led = NULL; /* The last change that had a leader. */
    for (size_t i = 0; i < role_history_count(view->history); i++) {
        const struct role_change *change = role_history_at(view->history, i);
        if (change->leader == NODE_NONE) {
            continue;
        }
        const bool is_new =
            change->at_ms >= server->history_recorder.roles_seen_ms && change->at_ms < view->now_ms;
        if (is_new && (led != NULL ? led->term != change->term : change->role == RAFT_LEADER)) {
            const struct history_election election = {
                .shard = group,
                .term = change->term,
                .leader = change->leader,
                .previous = led != NULL ? led->leader : NODE_NONE,
            };
            front_history_add_election(server->metrics.history, election);
        }
        led = change;
    }
}

static void record_elections(struct server *server)
{
    struct replica_view view = {.now_ms = server->history_recorder.roles_seen_ms};
    for (size_t place = 0; place < node_group_count(server->node->groups); place++) {
        const group_id group = node_group_at(server->node->groups, place);
        if (node_replica_view(server->node->groups, group, &view)) {
            record_replica(server, group, &view);
        }
    }
    server->history_recorder.roles_seen_ms = view.now_ms;
}

void history_recorder_tick(struct server *server)
{
    if (server->node == NULL) {
        return;
    }
    front_history_tick(server->metrics.history, clock_monotonic_ms());
    record_members(server);
    record_elections(server);
    if (front_history_wants_sample(server->metrics.history)) {
        record_sample(server);
    }
}
