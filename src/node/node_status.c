#include "node/node_status.h"

#include "node/context/context.h"
#include "node/control/membership/membership.h"
#include "node/groups/groups.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/leaderless/time/time_lead.h"
#include "node/links/broadcast.h"
#include "node/links/cluster_clock.h"
#include "node/links/peers.h"
#include "node/node.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/rollback_driver.h"
#include "node/raft/snapshot/status.h"
#include "node/router/blocking/waits.h"
#include "node/router/read/time_tick.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/scripting.h"

#include <stdio.h>

void node_clock_status(const struct node *node, struct node_clock_status *out_status)
{
    const uint64_t now_ms = cluster_clock_peek(node->links);
    const bool has_leaderless = leaderless_clock_is_set(node->leaderless);
    const uint64_t leaderless_ms = leaderless_clock_peek_expiry_ms(node->leaderless) -
                                   leaderless_time_lead_ms(node->leaderless);
    *out_status = (struct node_clock_status){
        .now_ms = now_ms,
        .sample_count = cluster_clock_sample_count(node->links),
        .is_settled = cluster_clock_is_settled(node->links),
        .is_confirmed = cluster_clock_is_confirmed(node->links, 0),
        .has_leaderless = has_leaderless,
        .leaderless_ahead_ms = has_leaderless ? (int64_t)(leaderless_ms - now_ms) : 0,
        .leaderless_lead_ms = leaderless_time_lead_ms(node->leaderless),
    };
}

uint64_t node_clock_ms(const struct node *node, group_id group)
{
    const struct replica *replica = groups_replica(node->groups, group);
    return replica != NULL ? time_tick_clock_ms(node->router, replica) : 0;
}

void node_load(const struct node *node, struct node_load *out_load)
{
    *out_load = (struct node_load){.requests = requests_load(node->router).count,
                                   .request_bytes = requests_load(node->router).bytes,
                                   .is_installing = groups_any_is_installing(node->groups)};
    for (size_t i = 0; i < groups_replica_count(node->groups); i++) {
        const struct replica *replica = groups_replica_at(node->groups, i);
        out_load->gated_messages += replica->gated_count;
        out_load->gated_bytes += replica->gated_bytes;
        out_load->payloads += (size_t)(replica->payload_last + 1 - replica->payload_first);
        out_load->id_rows += replica->machine.meta.id_rows;
        out_load->id_bytes += replica->machine.meta.id_bytes;
        out_load->expiring_keys += machine_expiring_keys(&replica->machine);
    }
}

/* Returns the group of the first shard of keyspace 0. A rebuild of the cluster map may change
 * it. */
static group_id first_group(const struct node_context *ctx)
{
    const struct cluster_map *map = ctx->view.map;
    const keyspace_id first = cluster_map_keyspace_by_number(map, 0)->id;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == first) {
            return map->shards[i].group;
        }
    }
    return GROUP_FIRST;
}

/* A NULL `peer` means this node. */
static void peer_status(const struct node *node,
                        const struct peer *peer,
                        struct node_peer_status *out)
{
    out->id = peer != NULL ? peer->id : node->ctx->self;
    (void)snprintf(out->address, sizeof out->address, "%s", node_address(node->links, out->id));
    out->connected = peer == NULL || peer->connected;
    out->heard = peer == NULL || (peer->heard_at_ms != 0 && node->ctx->now_ms - peer->heard_at_ms <=
                                                                node->ctx->options.election_max_ms);
    const struct raft *raft = node_raft(node->groups, first_group(node->ctx));
    const struct raft_configuration *members = &raft->configuration;
    out->is_learner = raft_configuration_has_member(members, out->id) &&
                      !raft_configuration_has_voter(members, out->id);
    const struct raft_progress *progress = raft_progress_of(raft, out->id);
    if (raft->role == RAFT_LEADER && progress != NULL) {
        out->match_index = progress->match_index;
        out->next_index = progress->next_index;
    }
}

static void peer_statuses(const struct node *node, struct node_status *out)
{
    bool is_self_there = node->ctx->self == NODE_NONE;
    for (size_t i = 0; i <= links_peer_count(node->links); i++) {
        const struct peer *peer =
            i < links_peer_count(node->links) ? links_peer_at(node->links, i) : NULL;
        if (!is_self_there && (peer == NULL || peer->id > node->ctx->self)) {
            peer_status(node, NULL, &out->peers[out->peer_count++]);
            is_self_there = true;
        }
        if (peer != NULL) {
            peer_status(node, peer, &out->peers[out->peer_count++]);
        }
    }
}

void node_status(const struct node *node, struct node_status *out_status)
{
    *out_status = (struct node_status){0};
    out_status->self = node->ctx->self;
    out_status->booted = node->ctx->booted;
    out_status->cluster_id = node_cluster_id(node->ctx);
    out_status->waiting = requests_load(node->router).count;
    out_status->forwarded = node->ctx->counters.forwarded_total;
    out_status->elections = node->ctx->counters.elections_total;
    out_status->lease_reads = node->ctx->counters.lease_reads_total;
    out_status->read_index_reads = node->ctx->counters.read_index_reads_total;
    out_status->unlogged_writes = node->ctx->counters.unlogged_writes_total;
    out_status->checksums_pending = checksums_pending(node->groups);
    out_status->checksums = node->ctx->counters.checksums_proposed;
    out_status->divergences = node->ctx->counters.divergences;
    out_status->splits = node->ctx->counters.splits;
    out_status->fences = node->ctx->counters.fences_total;
    out_status->key_count_mismatches = node->ctx->counters.key_count_mismatches;
    out_status->expired_keys = changes_expired_count(node->groups);
    out_status->expired_fields = changes_expired_field_count(node->groups);
    const struct waits *waits = node->router->waits;
    if (waits != NULL) {
        out_status->timed_waiters = waits->timed_count;
        out_status->awaited_keys = waits->key_count;
        out_status->awaited_group_keys = waits->group_key_count;
    }
    out_status->snapshots_sent = snapshot_sent_count(node->groups);
    out_status->lua_bytes = scripting_lua_size(node->router->scripting);
    out_status->messages_dropped = broadcasts_dropped(node->links);
    for (size_t place = 0; place < node_group_count(node->groups); place++) {
        out_status->stored_keys += groups_replica(node->groups, node_group_at(node->groups, place))
                                       ->machine.meta.layout.key_count;
    }
    out_status->wal = wal_stats(node->ctx->wal);
    peer_statuses(node, out_status);
    node_clock_status(node, &out_status->clock);
    membership_text(node->control, out_status->waiting_for, sizeof out_status->waiting_for);
    if (node_stop_reason(node->ctx) != NULL) {
        (void)snprintf(out_status->waiting_for, sizeof out_status->waiting_for, "%s",
                       node_stop_reason(node->ctx));
    }
    const struct replica *replica = groups_replica(node->groups, first_group(node->ctx));
    if (replica == NULL) {
        return;
    }
    if (!groups_are_active(node->groups) && out_status->waiting_for[0] == '\0') {
        (void)rollback_driver_text(node->groups, out_status->waiting_for,
                                   sizeof out_status->waiting_for);
    }
    const struct raft *raft = &replica->raft;
    out_status->leader = raft->leader;
    out_status->role = raft->role;
    out_status->term = raft->hard.term;
    out_status->commit_index = raft->commit_index;
    out_status->applied_index = raft->applied_index;
    out_status->last_index = raft->log.last_index;
    out_status->first_index = raft->log.start_index + 1;
    out_status->shard_time = replica->machine.meta.shard_time;
}
