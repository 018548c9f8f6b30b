#include "node/node_status.h"

#include "base/check.h"
#include "node/context/context.h"
#include "node/control/membership/joining.h"
#include "node/control/membership/map_rebuild.h"
#include "node/control/membership/membership.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/copy_time.h"
#include "node/links/broadcast.h"
#include "node/links/cluster_clock.h"
#include "node/links/peers.h"
#include "node/raft/groups.h"
#include "node/raft/resume_driver.h"
#include "node/router/requests.h"

#include <stdio.h>

size_t node_group_count(const struct node *node)
{
    return node_replica_count(node);
}

group_id node_group_at(const struct node *node, size_t place)
{
    Q_CHECK(place < node_replica_count(node));
    return node_replica_at(node, place)->group;
}

void node_clock_status(const struct node *node, struct node_clock_status *out_status)
{
    const uint64_t now_ms = cluster_clock_peek(node);
    const bool has_leaderless = copies_know_time(node);
    const uint64_t leaderless_ms = copies_time_ms(node) - copy_time_lead_ms(node);
    *out_status = (struct node_clock_status){
        .now_ms = now_ms,
        .sample_count = cluster_clock_sample_count(node),
        .is_settled = cluster_clock_is_settled(node),
        .is_confirmed = cluster_clock_is_confirmed(node, 0),
        .has_leaderless = has_leaderless,
        .leaderless_ahead_ms = has_leaderless ? (int64_t)(leaderless_ms - now_ms) : 0,
        .leaderless_lead_ms = copy_time_lead_ms(node),
    };
}

/* Ids of a client that is ahead by what it may be are evicted early under load: those don't count.
 */
static struct id_range refused_ids(const struct machine *machine, uint64_t now_ms)
{
    const struct id_range all = {0, machine->meta.id_evicted_ms};
    const struct id_range *next =
        machine->time.is_stored ? id_ranges_next(&machine->time.evicted, now_ms) : &all;
    if (next == NULL || all.to_ms <= now_ms + ID_AHEAD_MS) {
        return (struct id_range){0};
    }
    return (struct id_range){next->from_ms > now_ms ? next->from_ms : now_ms, next->to_ms};
}

void node_group_status(const struct node *node, size_t place, struct node_group_status *out_status)
{
    Q_CHECK(place < node_replica_count(node));
    const struct replica *replica = node_replica_at(node, place);
    const struct raft *raft = &replica->raft;
    const struct id_range refused = refused_ids(&replica->machine, cluster_clock_peek(node));
    *out_status = (struct node_group_status){
        .group = replica->group,
        .leader = raft->leader,
        .role = raft->role,
        .term = raft->hard.term,
        .commit_index = raft->commit_index,
        .applied_index = raft->applied_index,
        .last_index = raft->log.last_index,
        .first_index = raft->log.start_index + 1,
        .shard_time = replica->machine.meta.shard_time,
        .time_ms = machine_ms(&replica->machine),
        .rewound_by_ms = replica->machine.time.rewound_by_ms,
        .rewound_to_ms = replica->machine.time.rewound_to_ms,
        .ids_refused_from_ms = refused.from_ms,
        .ids_refused_to_ms = refused.to_ms,
        .takes_part = replica->resume.is_done,
        .is_installing = snapshot_is_installing(replica),
        .holds_expiry = replica->machine.meta.layout.expiry_held_ms != 0,
        .is_converting = maintenance_is_converting(replica),
    };
}

const struct raft *node_raft(const struct node *node, group_id group)
{
    static const struct raft nothing = {.role = RAFT_FOLLOWER};
    const struct replica *replica = node_replica(node, group);
    return replica != NULL ? &replica->raft : &nothing;
}

bool node_is_fenced(const struct node *node, group_id group)
{
    const struct replica *replica = node_replica(node, group);
    return replica != NULL && replica->fence.is_up;
}

uint64_t node_state_hash(struct node *node, group_id group)
{
    struct replica *replica = node_replica(node, group);
    const bool is_whole =
        replica != NULL && !snapshot_is_installing(replica) && !replica->fence.is_up;
    return is_whole ? machine_hash(&replica->machine) : 0;
}

uint64_t node_shard_ms(const struct node *node, group_id group)
{
    const struct replica *replica = node_replica(node, group);
    return replica != NULL ? machine_ms(&replica->machine) : 0;
}

uint64_t node_expiring_keys(const struct node *node, group_id group)
{
    const struct replica *replica = node_replica(node, group);
    return replica != NULL ? replica->machine.meta.expiring_count : 0;
}

uint64_t node_next_expiry(struct node *node, group_id group)
{
    struct replica *replica = node_replica(node, group);
    uint64_t ms = UINT64_MAX;
    if (replica != NULL && !snapshot_is_installing(replica)) {
        node_judge_read(node, machine_next_expiry(&replica->machine, &ms));
    }
    return ms;
}

uint64_t node_clock_ms(const struct node *node, group_id group)
{
    const struct replica *replica = node_replica(node, group);
    return replica != NULL ? expiring_clock_ms(replica) : 0;
}

void node_load(const struct node *node, struct node_load *out_load)
{
    *out_load = (struct node_load){.requests = requests_load(node).count,
                                   .request_bytes = requests_load(node).bytes,
                                   .is_installing = snapshot_installs_any(node)};
    for (size_t i = 0; i < node_replica_count(node); i++) {
        const struct replica *replica = node_replica_at(node, i);
        out_load->gated_messages += replica->gated_count;
        out_load->gated_bytes += replica->gated_bytes;
        out_load->payloads += (size_t)(replica->payload_last + 1 - replica->payload_first);
        out_load->id_rows += replica->machine.meta.id_rows;
        out_load->id_bytes += replica->machine.meta.id_bytes;
        out_load->expiring_keys += machine_expiring_keys(&replica->machine);
    }
}

/* That of the first keyspace's first shard. A rebuilt map may have given it a new one. */
static group_id first_group(const struct node *node)
{
    const struct cluster_map *map = node->view.map;
    const keyspace_id first = cluster_map_keyspace_by_number(map, 0)->id;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == first) {
            return map->shards[i].group;
        }
    }
    return GROUP_FIRST;
}

/* `peer` NULL: of this node itself. */
static void peer_status(const struct node *node,
                        const struct peer *peer,
                        struct node_peer_status *out)
{
    out->id = peer != NULL ? peer->id : node->self;
    (void)snprintf(out->address, sizeof out->address, "%s", node_address(node, out->id));
    out->connected = peer == NULL || peer->connected;
    out->heard = peer == NULL || (peer->heard_at_ms != 0 && node->now_ms - peer->heard_at_ms <=
                                                                node->options.election_max_ms);
    const struct raft *raft = node_raft(node, first_group(node));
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
    bool is_self_there = node->self == NODE_NONE;
    for (size_t i = 0; i <= node_peer_count(node); i++) {
        const struct peer *peer = i < node_peer_count(node) ? node_peer_at(node, i) : NULL;
        if (!is_self_there && (peer == NULL || peer->id > node->self)) {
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
    out_status->self = node->self;
    out_status->booted = node->booted;
    out_status->cluster_id = node_cluster_id(node);
    out_status->waiting = requests_load(node).count;
    out_status->forwarded = node->counters.forwarded_total;
    out_status->elections = node->counters.elections_total;
    out_status->lease_reads = node->counters.lease_reads_total;
    out_status->read_index_reads = node->counters.read_index_reads_total;
    out_status->checksums_pending = checksums_pending(node);
    out_status->checksums = node->counters.checksums_proposed;
    out_status->divergences = node->counters.divergences;
    out_status->splits = node->counters.splits;
    out_status->fences = node->counters.fences_total;
    out_status->expired_keys = changes_expired_count(node);
    out_status->messages_dropped = broadcasts_dropped(node);
    for (size_t place = 0; place < node_group_count(node); place++) {
        out_status->stored_keys +=
            node_replica(node, node_group_at(node, place))->machine.meta.layout.key_count;
    }
    out_status->wal = wal_stats(node->wal);
    peer_statuses(node, out_status);
    node_clock_status(node, &out_status->clock);
    membership_text(node, out_status->waiting_for, sizeof out_status->waiting_for);
    const struct replica *replica = node_replica(node, first_group(node));
    if (replica == NULL) {
        return;
    }
    if (!groups_take_part(node) && out_status->waiting_for[0] == '\0') {
        (void)resume_driver_text(node, out_status->waiting_for, sizeof out_status->waiting_for);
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
