#include "node/control/health/local_status.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/epoch.h"
#include "node/context/context.h"
#include "node/control/health/private.h"
#include "node/control/state.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/cluster_clock.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"

/* Most entries without a timestamp that are skipped to find one that has it. */
#define LAG_ENTRIES_MAX 64

bool node_is_alive(const struct control *control, node_id id)
{
    return peer_is_heard(control->links, id) && !reachability_cannot_connect(control, id);
}

node_id node_absent_member(struct control *control, uint64_t since_ms, bool pings)
{
    node_id absent = NODE_NONE;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        if ((!peer->connected || peer->heard_at_ms <= since_ms) &&
            cluster_node_has_directory(cluster_map_node(control->ctx->view.map, peer->id))) {
            absent = peer->id;
            if (pings) {
                liveness_probe(control->groups, peer->id);
            }
        }
    }
    return absent;
}

bool node_may_answer(const struct control *control, node_id id)
{
    const struct peer *peer = links_peer(control->links, id);
    return node_is_alive(control, id) || (peer != NULL && peer->connected);
}

bool node_sees_majority(const struct control *control)
{
    const struct cluster_members *voters = &control->ctx->view.map->root.replicas;
    size_t count = 0;
    for (size_t i = 0; i < voters->count; i++) {
        count += node_may_answer(control, voters->nodes[i]) ? 1 : 0;
    }
    return 2 * count > voters->count;
}

bool node_takes_writes(struct control *control)
{
    hlc_time time = 0;
    return control->ctx->booted && leaderless_clock_stamp(control->leaderless, 0, &time);
}

static void ask_silent_for(struct control *control, uint64_t ms)
{
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const node_id id = links_peer_at(control->links, i)->id;
        if (links_silent_ms(control->links, id) >= ms) {
            liveness_probe(control->groups, id);
        }
    }
}

void node_ask_silent(struct control *control)
{
    ask_silent_for(control, PEER_PING_AFTER_MS);
}

void peer_ping_tick(struct control *control)
{
    const uint32_t watch_ms = control->ctx->options.watch_ms;
    if (watch_ms == 0 || control->ctx->now_ms < control->health->watch_at_ms) {
        return;
    }
    control->health->watch_at_ms = control->ctx->now_ms + watch_ms;
    ask_silent_for(control, watch_ms);
}

uint64_t peer_ping_deadline(const struct control *control)
{
    return control->ctx->options.watch_ms > 0 ? control->health->watch_at_ms : UINT64_MAX;
}

node_id node_group_leader(const struct control *control, group_id group)
{
    const struct route *route = groups_route(control->groups, group);
    if (route == NULL) {
        return NODE_NONE;
    }
    const node_id leader = route->replica != NULL ? route->replica->raft.leader : NODE_NONE;
    if (leader != NODE_NONE) {
        return leader;
    }
    const struct peer *announced = links_peer(control->links, route->announced);
    if (announced == NULL || !node_may_answer(control, route->announced)) {
        return route->hint;
    }
    /* A hint may name a follower that has answered, but is better than a leader that hangs. */
    const bool trusts_notice = route->hint == NODE_NONE || peer_answers(control->ctx, announced);
    return trusts_notice ? route->announced : route->hint;
}

node_id node_ask_outdated(struct control *control, uint64_t version, uint64_t *asked_at_ms)
{
    node_id outdated = NODE_NONE;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        outdated = peer->map_version < version ? peer->id : outdated;
        if (outdated == peer->id && peer->heard_at_ms >= *asked_at_ms) {
            liveness_probe(control->groups, peer->id);
        }
    }
    *asked_at_ms = control->ctx->now_ms;
    return outdated;
}

bool node_group_lag(const struct control *control, size_t place, node_id member, uint64_t *out_lag)
{
    Q_CHECK(place < groups_replica_count(control->groups));
    const struct replica *replica = groups_replica_at(control->groups, place);
    const struct raft *raft = &replica->raft;
    const struct raft_progress *progress = raft_progress_of(raft, member);
    if (raft->role != RAFT_LEADER || progress == NULL) {
        return false;
    }
    const raft_index last = raft->log.last_index;
    raft_index at = member == control->ctx->self ? last : follower_position(replica, member);
    /* A new leader knows nothing of a member that has not answered it, except that the member lacks
     * the entries of this term. */
    if (at == 0 && progress->session == 0 && progress->heard_at_ms <= raft->elected_at_ms) {
        at = minus_u64(raft->term_start_index, 1);
    }
    *out_lag = at < last ? last - at : 0;
    return true;
}

/* Returns the first command at or shortly after `index`, or NULL. Only commands are stamped with
 * the clock. Raft's own entries repeat the stamp before them, which can be of any age, or 0. */
static const struct raft_entry *first_command(const struct raft_log *log, raft_index index)
{
    const raft_index first = index > log->start_index ? index : log->start_index + 1;
    for (raft_index at = first; at <= log->last_index && at < first + LAG_ENTRIES_MAX; at++) {
        if (raft_log_at(log, at)->kind == RAFT_ENTRY_COMMAND) {
            return raft_log_at(log, at);
        }
    }
    return NULL;
}

uint64_t node_group_lag_ms(const struct control *control, size_t place, node_id member)
{
    Q_CHECK(place < groups_replica_count(control->groups));
    const struct replica *replica = groups_replica_at(control->groups, place);
    const struct raft *raft = &replica->raft;
    const struct raft_progress *progress = raft_progress_of(raft, member);
    raft_index lacked = follower_position(replica, member) + 1;
    Q_CHECK(progress != NULL && lacked <= raft->log.last_index);
    if (progress->match_index == 0) {
        lacked = progress->session != 0 ? progress->session : raft->term_start_index;
    }
    const uint64_t led_ms = minus_u64(control->ctx->now_ms, raft->elected_at_ms);
    const uint64_t least_ms = lacked <= raft->term_start_index ? led_ms : 0;
    const struct raft_entry *command = first_command(&raft->log, lacked);
    uint64_t age_ms = 0;
    if (command != NULL) {
        age_ms = minus_u64(cluster_clock_peek(control->links),
                           shard_time_at(&replica->machine.time, command->hlc));
    } else if (progress->heard_at_ms > raft->elected_at_ms) {
        age_ms = minus_u64(control->ctx->now_ms, progress->heard_at_ms);
    }
    return age_ms > least_ms ? age_ms : least_ms;
}

bool node_shard_requests(const struct control *control,
                         size_t place,
                         group_id *out_shard,
                         uint64_t *out_count)
{
    if (place >= groups_route_count(control->groups)) {
        return false;
    }
    *out_shard = groups_route_at(control->groups, place)->group;
    *out_count = groups_route_at(control->groups, place)->requests;
    return true;
}

bool peer_was_away(const struct control *control, const struct peer *peer)
{
    return peer->heard_at_ms != 0 &&
           control->ctx->now_ms - peer->heard_at_ms >= RESUME_SILENCE_MS &&
           control->ctx->now_ms < control->health->watch_at_ms + RESUME_SILENCE_MS / 2;
}

void health_init(struct control *control)
{
    control->health = heap_alloc(sizeof *control->health);
}

void health_deinit(struct control *control)
{
    reachability_stop(control);
    survey_deinit(&control->health->survey);
    buf_deinit(&control->health->moves.copies);
    heap_free(control->health->report.rows);
    heap_free(control->health);
}
