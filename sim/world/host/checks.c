/* Runs the checkers on a simulated node: after each start, after each event-loop turn, and at each
 * periodic sample of its state. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "db/cross_shard/locks.h"
#include "db/machine/memory/long_entry.h"
#include "node/control/rebalance/resharding.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/lifecycle.h"
#include "node/router/request/requests.h"
#include "sim/audit/digest.h"
#include "sim/audit/live_bytes.h"
#include "sim/audit/local_probe.h"
#include "sim/world/host/process.h"
#include "sim/world/world.h"

static struct mirror *mirror_of(const struct host *host, group_id group)
{
    return &host->world->oracles[group].mirrors[host->id];
}

static void note_left(struct host *host, group_id group)
{
    mirror_left(mirror_of(host, group));
    mirror_of(host, group)->persisted_index = sim_engine_persisted_index(host->engine, group);
}

/* ---- after a start ---- */

static void check_startup(struct host *host, group_id group)
{
    const struct raft *raft = host_raft(host, group);
    struct world *world = host->world;
    struct oracle *oracle = &world->oracles[group];
    struct mirror *mirror = mirror_of(host, group);
    const bool is_clean = disk_is_clean(host->disk, "wal");
    world_trace(world, "node %u%s recovered entries (%llu, %llu] in term %llu, disk %s", host->id,
                world->group_names[group], (unsigned long long)raft->log.start_index,
                (unsigned long long)raft->log.last_index, (unsigned long long)raft->hard.term,
                is_clean ? "clean" : "not clean");
    check_recovered(oracle, mirror, raft);
    mirror_recovered(oracle, mirror, raft, is_clean);
    check_log_matching(oracle, mirror);
    check_durable_vote(oracle, mirror);
}

/* Whether the node's map says that the group was removed. Storing that map may have been the last
 * action of the previous process. */
static bool has_heard_it_is_gone(const struct host *host, group_id group)
{
    const struct cluster_map *map = node_map(host->node->ctx);
    return map != NULL && cluster_map_is_gone(map, CLUSTER_GONE_SHARD, group);
}

void host_check_startup(struct host *host)
{
    struct world *world = host->world;
    host->has_raft = true;
    host->has_formed = true;
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        if (damage_is_checked_here(host, group)) {
            continue;
        }
        if (host_raft(host, group) != NULL) {
            check_startup(host, group);
        } else if (has_heard_it_is_gone(host, group)) {
            note_left(host, group);
        } else if (mirror_of(host, group)->durable_term > 0 &&
                   !mirror_of(host, group)->may_be_retired) {
            oracle_report(&world->oracles[group], "recovered",
                          "node %u had synced term %llu and came back without the group", host->id,
                          (unsigned long long)mirror_of(host, group)->durable_term);
        }
    }
}

/* ---- after a turn ---- */

/* Facts about a node at the end of a turn, shared by the checks of all its groups. */
struct turn_end {
    bool is_healthy;
    uint32_t connected; /* Bit set of the peers that the node is connected to. */
    uint32_t heard;     /* Peers heard within the longest election timeout. */
    uint64_t now_ms;    /* The node's monotonic clock. */
};

static uint32_t connected_peers(const struct host *host)
{
    const struct world *world = host->world;
    uint32_t peers = 0;
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        peers |= world->network.links[host->id][peer].is_connected ? node_bit(peer) : 0;
    }
    return peers & ~node_bit(host->id);
}

/* Returns the bit set of peers from which a frame arrived within `timeouts` times the longest
 * election timeout. */
static uint32_t heard_by(const struct host *host, uint64_t timeouts)
{
    const struct world *world = host->world;
    const uint64_t patience_us = timeouts * MILLISECOND * world->options.election_max_ms;
    uint32_t heard = 0;
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        const uint64_t at_us = host->heard_at_us[peer];
        if (peer != host->id && at_us != HEARD_NEVER && at_us + patience_us >= world->now_us) {
            heard |= node_bit(peer);
        }
    }
    return heard;
}

/* Checks that the nodes of a quiesced group's leader and followers keep sending each other
 * messages, of any kind. */
static void check_quiet_group(struct host *host,
                              group_id group,
                              const struct raft *raft,
                              uint32_t connected)
{
    struct world *world = host->world;
    struct host_group *of = &host->groups[group];
    if (!raft->quiet || !of->is_quiet) {
        of->is_quiet = raft->quiet;
        of->quiet_since_us = world->now_us;
        return;
    }
    const uint32_t owed = raft->role == RAFT_LEADER ? of->members : node_bit(raft->leader);
    for (uint32_t left = owed & connected; left != 0; left &= left - 1) {
        const node_id peer = first_node(left);
        uint64_t since_us = host->said_at_us[peer];
        since_us = since_us < of->quiet_since_us ? of->quiet_since_us : since_us;
        since_us = since_us < host->clock.origin_us ? host->clock.origin_us : since_us;
        check_liveness(&world->oracles[group], mirror_of(host, group), peer,
                       (world->now_us - since_us) / MILLISECOND, world->options.election_min_ms);
    }
}

/* Checks that a leader sends heartbeats to its followers. */
static void check_signs_of_life(struct host *host,
                                group_id group,
                                const struct raft *raft,
                                uint32_t connected)
{
    struct world *world = host->world;
    struct host_group *of = &host->groups[group];
    const struct mirror *mirror = mirror_of(host, group);
    check_quiet_group(host, group, raft, connected);
    if (raft->quiet || mirror->role != RAFT_LEADER || mirror->role_before != RAFT_LEADER) {
        of->leader_since_us = world->now_us;
    }
    if (raft->quiet || mirror->role != RAFT_LEADER) {
        return;
    }
    for (node_id peer = 1; peer <= world->options.node_count; peer++) {
        if ((of->members & node_bit(peer)) == 0) {
            of->sent_at_us[peer] = world->now_us; /* Time counts from when it is a member. */
            continue;
        }
        if ((connected & node_bit(peer)) == 0) {
            continue;
        }
        uint64_t since_us = of->sent_at_us[peer];
        since_us = since_us < of->leader_since_us ? of->leader_since_us : since_us;
        /* The time that the machine was suspended does not count. */
        since_us = since_us < host->clock.origin_us ? host->clock.origin_us : since_us;
        check_heartbeats(&world->oracles[group], mirror, peer,
                         (world->now_us - since_us) / MILLISECOND, world->options.heartbeat_ms);
    }
}

/* Checks that a leader does not stay in office while its log writes hang. */
static void check_device(struct host *host, group_id group)
{
    const struct world *world = host->world;
    struct mirror *mirror = mirror_of(host, group);
    /* The write counts only if the Raft log has entries that are not durable yet. Nothing waits for
     * a write whose entries were compacted away meanwhile. */
    const bool owes = mirror->durable_last < mirror->last_index;
    uint64_t busy_us = 0;
    if (owes && host->log_is_busy && host->log_looked_us >= host->log_started_us) {
        /* Add 1, because 0 means that no write is in progress. */
        busy_us = world->now_us - host->log_looked_us + 1;
    }
    const uint64_t step_max_us = 2 * MILLISECOND * world->options.heartbeat_ms;
    check_leader_disk(&host->world->oracles[group], mirror,
                      busy_us < step_max_us ? busy_us : step_max_us,
                      world->options.election_max_ms);
}

static void trace_role(const struct host *host, group_id group)
{
    static const char *const ROLES[] = {"follower", "pre-candidate", "candidate", "leader"};
    const struct world *world = host->world;
    const struct mirror *mirror = mirror_of(host, group);
    world_trace(world, "node %u%s: %s in term %llu -> %s in term %llu, commit %llu of %llu",
                host->id, world->group_names[group], ROLES[mirror->role_before],
                (unsigned long long)mirror->term_before, ROLES[mirror->role],
                (unsigned long long)mirror->term, (unsigned long long)mirror->commit_index,
                (unsigned long long)mirror->last_index);
}

/* Records the largest uncommitted log for the memory bound (footprint.h). Only a leader tracks that
 * size. */
static void note_uncommitted(struct world *world, group_id group, const struct raft *raft)
{
    struct uncommitted *most = &world->uncommitted[group];
    const uint64_t count = raft->log.last_index - raft->commit_index;
    if (raft->role == RAFT_LEADER && raft->uncommitted_bytes > most->bytes) {
        most->bytes = raft->uncommitted_bytes;
    }
    if (raft->role == RAFT_LEADER && count > most->count) {
        most->count = count;
    }
}

/* Whether this replica is the only voter, so that no other node need have what it commits. */
static bool decides_alone(const struct raft *raft)
{
    const struct raft_configuration *now = &raft->configuration;
    return now->voter_count == 1 && now->old_voter_count == 0 &&
           now->voters[0] == raft->config.self;
}

/* Checks the leases of all nodes, including paused ones, because a client might ask any of them
 * now. */
static void check_leases(struct world *world, group_id group)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        const struct raft *raft = host_raft(host, group);
        if (raft != NULL && !damage_is_checked_here(host, group)) {
            check_lease(&world->oracles[group], raft,
                        sim_clock_monotonic_ms(&host->clock, world->now_us));
        }
    }
}

/* A node ticks each replica that had work in a turn, so a replica that was not ticked should be
 * unchanged and its checks are skipped. As a safeguard, they still run at this interval. */
#define RECHECK_US (250 * MILLISECOND)

static bool may_have_changed(const struct host *host,
                             const struct replica *replica,
                             const struct turn_end *turn)
{
    const struct raft *raft = &replica->raft;
    const struct mirror *mirror = mirror_of(host, replica->group);
    return raft->now_ms >= turn->now_ms || !turn->is_healthy || !mirror->is_up ||
           raft->now_ms != mirror->looked_at_ms || raft->role != mirror->role ||
           raft->role != mirror->role_before || raft->hard.term != mirror->term ||
           raft->hard.term != mirror->term_before || raft->hard.vote != mirror->vote ||
           raft->leader != mirror->leader || raft->commit_index != mirror->commit_index ||
           raft->applied_index != mirror->applied_index ||
           raft->log.start_index != mirror->start_index ||
           raft->log.last_index != mirror->last_index ||
           host->world->now_us >= host->groups[replica->group].checked_at_us + RECHECK_US;
}

/* Checks the invariants that only a change of the replica's state can violate. */
static void check_state(struct host *host, group_id group, const struct raft *raft)
{
    struct world *world = host->world;
    struct oracle *oracle = &world->oracles[group];
    struct mirror *mirror = mirror_of(host, group);
    struct host_group *of = &host->groups[group];
    if (!mirror->is_up) {
        check_startup(host, group);
    }
    of->checked_at_us = world->now_us;
    of->members = members_of(&raft->configuration);
    mirror_update(oracle, mirror, raft);
    raft_check(raft);
    check_election_safety(oracle, mirror);
    check_monotone(oracle, mirror);
    check_log_matching(oracle, mirror);
    check_leader_append_only(oracle, mirror);
    if (mirror->commit_index != mirror->commit_before) {
        check_committed_is_durable(oracle, mirror);
        check_committed(oracle, mirror);
    }
    check_configuration(oracle, mirror, raft);
    check_voters_apart(world, group, raft);
    check_leader_completeness(oracle, mirror);
    check_leader_quorum(oracle, mirror, raft);
    check_match(oracle, mirror, raft);
    check_slot_migration(oracle, mirror, raft);
    world->cross_clients.deadlines.has_rewound |=
        groups_replica(host->node->groups, group)->machine.time.rewound_by_ms != 0;
    /* A key may get its time to live and expire within one turn. */
    const uint64_t expiring_before = of->expiring_keys;
    of->expiring_keys = node_expiring_keys(host->node->groups, group);
    check_ticks(oracle, mirror, raft, expiring_before + of->expiring_keys);
    /* A stopping node begins no new election, but still counts the votes of its last one. */
    if (raft->role == RAFT_CANDIDATE && !raft->forced_election && host->stop.stage == STOP_NONE) {
        check_candidate_contact(oracle, mirror, heard_by(host, 3));
    }
    check_bounds(oracle, mirror, raft);
    note_uncommitted(world, group, raft);
    if (raft->last_hlc > world->watcher.newest_stamp) {
        world->watcher.newest_stamp = raft->last_hlc;
    }
    if (mirror->role != mirror->role_before || mirror->term != mirror->term_before) {
        trace_role(host, group);
        world_note(world, mirror->term, (uint64_t)mirror->role);
    }
}

static void check_group(struct host *host,
                        const struct replica *replica,
                        const struct turn_end *turn)
{
    struct world *world = host->world;
    const group_id group = replica->group;
    const struct raft *raft = &replica->raft;
    struct oracle *oracle = &world->oracles[group];
    struct mirror *mirror = mirror_of(host, group);
    if (may_have_changed(host, replica, turn)) {
        check_state(host, group, raft);
    }
    if (world->options.lease_ms > 0) {
        check_leases(world, group);
    }
    if (group == CLUSTER_GROUP_ROOT) {
        map_book_follow(&world->maps, raft, decides_alone(raft) ? node_map(host->node->ctx) : NULL);
        check_copies_apart(world);
    }
    check_quiet(oracle, mirror, raft, turn->heard, turn->now_ms);
    if (raft->role == RAFT_LEADER) {
        check_reads(oracle, mirror, raft->read_round_context,
                    router_reads_waiting(host->node->router, group, mirror->round_sent),
                    router_reads_waiting(host->node->router, group, raft->read_round_context));
    }
    if (turn->is_healthy) { /* A node that has failed owes no heartbeats. */
        check_signs_of_life(host, group, raft, turn->connected);
        check_device(host, group);
    }
    corruption_check_quarantine(host, replica);
    if (turn->is_healthy) {
        local_probe_check_installing(host, replica);
    }
    world_note(world, mirror->commit_index, mirror->applied_index << 32 | mirror->last_index);
}

size_t host_waiting_bytes_max(const struct sim_options *options)
{
    return options->parked_max < 1000 ? (size_t)256 * 1024 : WAITING_BYTES_MAX;
}

/* A long log entry can be suspended while it is applied, after it has written some pages of a new
 * collection to the storage engine. Returns the digest of those pages, which are not yet part of
 * the replica's state; 0 if there are none. */
static uint64_t spilled_digest(struct host *host, group_id group)
{
    const struct replica *replica = groups_replica(host->node->groups, group);
    if (replica == NULL) {
        return 0;
    }
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    const struct page_range pages = long_entry_pages(&replica->machine, rooms);
    return pages.to.size > 0 ? digest_of_range(host->engine, pages.from, pages.to) : 0;
}

static void compare_digest(struct host *host, group_id group)
{
    struct host_group *of = &host->groups[group];
    const raft_index applied = mirror_of(host, group)->applied_index;
    const uint64_t digest = sim_engine_digest(host->engine, group) - spilled_digest(host, group);
    if (applied == 0 || applied != of->digest_index || digest != of->digest) {
        check_digest(&host->world->oracles[group], host->id, applied, digest);
        of->digest_index = applied;
        of->digest = digest;
    }
}

/* Returns an upper bound on the requests that the node's shards have in flight for slot migrations.
 *
 * A shard sends its rows to each target shard in parts, one request per part, and limits the
 * unanswered bytes to a window of up to RESHARDING_WINDOW_PARTS_MAX full parts (copy_sender.h). The
 * bound is four times that count: parts may be only half full, and the window doubles once writes
 * to the migrating slots are frozen. Each target may have one more, smaller part. Up to
 * RESHARDING_CLEANERS_MAX further requests delete the migrated rows, even after the migration is
 * done.
 */
static size_t reshard_requests_max(const struct host *host)
{
    size_t count = 0;
    for (size_t i = 0; i < host_group_count(host); i++) {
        const struct slot_ownership *ownership =
            &groups_replica_at(host->node->groups, i)->machine.ownership;
        if (ownership->tables == NULL) {
            continue;
        }
        count += RESHARDING_CLEANERS_MAX;
        if (!migration_is_done(ownership)) {
            count += 4 * RESHARDING_WINDOW_PARTS_MAX + ownership->tables->after.shard_count;
        }
    }
    return count;
}

/* The members of a group count toward the limit on transactions instead of that on requests. Those
 * that it gives back were admitted before, and may find their room taken. */
static size_t returned_requests_max(struct host *host)
{
    struct host_limits *limits = &host->limits;
    const struct request_load load = requests_load(host->node->router);
    limits->returned_max =
        min_u64(limits->returned_max + load.returned_total - limits->returned_total, load.count);
    limits->returned_total = load.returned_total;
    return limits->returned_max;
}

static void check_node(struct host *host, bool is_healthy)
{
    struct world *world = host->world;
    /* `own` counts the requests that a node makes itself: for the map, for each group that moves
     * and for the planner. The byte limit allows each of them a megabyte. A real slot migration
     * may have more bytes in flight, but the simulator's shards are small. */
    const size_t own = host_group_count(host) + 4;
    struct load_limits limits = {
        .requests = world->options.parked_max + own + RELEASES_RESERVE +
                    reshard_requests_max(host) + returned_requests_max(host),
        .request_bytes = host_waiting_bytes_max(&world->options) + own * 1024 * 1024,
        .groups = host_group_count(host)};
    struct node_load load;
    node_load(host->node, &load);
    /* Long polls and one large request have their own allowances in the node, so they are
     * subtracted from the load. */
    load.request_bytes -= requests_load(host->node->router).large_bytes;
    const size_t polls = requests_load(host->node->router).poll_count;
    load.requests -= polls < world->options.parked_max ? polls : world->options.parked_max;
    for (size_t i = 0; i < limits.groups; i++) {
        const struct replica *replica = groups_replica_at(host->node->groups, i);
        const group_id group = replica->group;
        const struct raft_log *log = &replica->raft.log;
        limits.entries += log->last_index - log->start_index;
        /* A failed node may have stopped between two entries of a batch. */
        if (!damage_is_checked_here(host, group) && !load.is_installing && is_healthy &&
            !corruption_is_on(world, host, group)) {
            compare_digest(host, group);
        }
    }
    timekeeping_check(host);
    check_load(&world->violation, host->id, &limits, &load);
}

#define OWNERS_LOOKED_AT 64

/* Returns a hash of the shards that own some sample keys, according to this node. Returns 0 during
 * a reshard, when a node may know more than its map says. */
static uint64_t owners_by(const struct host *host)
{
    const struct cluster_map *map = node_map(host->node->ctx);
    uint64_t hash = 0;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].next_count > 0) {
            return hash;
        }
    }
    for (uint32_t i = 0; i < OWNERS_LOOKED_AT; i++) {
        const group_id owner = host_group_of_key(host, bytes_of(&i, sizeof i));
        hash = hash_bytes_seeded(bytes_of(&owner, sizeof owner), hash);
    }
    return hash;
}

static void check_host_map(struct host *host)
{
    struct world *world = host->world;
    const struct cluster_map *map = node_map(host->node->ctx);
    if (map == NULL || map->version == host->map_version) {
        return;
    }
    if (world->options.verbose) {
        struct buf moves = {0};
        trace_moves(map, &moves);
        world_trace(world, "node %u: map version %llu%.*s", host->id,
                    (unsigned long long)map->version, (int)buf_size(&moves),
                    (const char *)buf_bytes(&moves).data);
        buf_deinit(&moves);
    }
    world_note(world, map->version, host->id);
    host->map_version = map->version;
    world_meet_groups(world, map->next_group);
    if (node_self(host->node->ctx) != host->id) {
        violation_report(&world->violation, "map", "the node at place %u has number %u", host->id,
                         node_self(host->node->ctx));
    }
    if (map->cluster_version < CLUSTER_VERSION_MIN) {
        violation_report(&world->violation, "map", "node %u has a map at cluster version %u",
                         host->id, (unsigned)map->cluster_version);
    }
    check_map(&world->maps, host->id, map, owners_by(host), &host->map_least);
}

/* Tells the checkers about replicas that the node no longer has. */
static void note_removed_replicas(struct host *host, size_t count)
{
    uint64_t present = 0;
    for (size_t i = 0; i < count; i++) {
        const group_id group = groups_replica_at(host->node->groups, i)->group;
        present |= group < SIM_GROUPS_MAX ? UINT64_C(1) << group : 0;
    }
    for (group_id group = CLUSTER_GROUP_ROOT; group < host->world->group_end; group++) {
        struct mirror *mirror = mirror_of(host, group);
        if ((present >> group & 1) == 0 && mirror->is_up) {
            world_trace(host->world, "node %u%s: its replica has gone", host->id,
                        host->world->group_names[group]);
            note_left(host, group);
            host->groups[group].hashed_at = 0;
        }
    }
}

/* Records how many entries each leaderless replica has applied, all of which must be durable, and
 * checks the replicas for silent corruption. */
static void check_copies(struct host *host)
{
    for (size_t i = 0; i < node_leaderless_count(host->node->leaderless); i++) {
        group_id group = 0;
        const uint64_t applied = node_leaderless_applied(host->node->leaderless, i, &group);
        if (group < host->world->group_end) {
            host->copy_applied[group] = applied;
        }
    }
    corruption_check_copies(host);
}

void host_check_turn(struct host *host)
{
    const char *error = NULL;
    const size_t count = host_group_count(host);
    if (!host_has_booted(host)) {
        return;
    }
    if (!host->has_raft) {
        host_check_startup(host);
    }
    const bool is_healthy = node_health(host->node->ctx, &error) == Q_OK;
    check_cluster(&host->world->violation, &host->world->cluster_id, host->id,
                  node_cluster_id(host->node->ctx));
    corruption_observe(host);
    if (is_healthy) { /* A failed node may hold state that it could not store. */
        requests_check(host->node->router);
        leaderless_shards_check(host->node->leaderless);
        check_host_map(host);
    }
    note_removed_replicas(host, count);
    check_copies(host);
    const struct turn_end turn = {.is_healthy = is_healthy,
                                  .connected = connected_peers(host),
                                  .heard = heard_by(host, 1),
                                  .now_ms =
                                      sim_clock_monotonic_ms(&host->clock, host->world->now_us)};
    for (size_t i = 0; i < count; i++) {
        const struct replica *replica = groups_replica_at(host->node->groups, i);
        const group_id group = replica->group;
        if (group >= host->world->group_end) {
            violation_report(&host->world->violation, "runaway", "node %u has group %u", host->id,
                             group);
            return;
        }
        if (is_healthy && !replica_is_installing(replica)) {
            locks_check(&replica->machine);
            check_frozen_locks(&replica->machine, &host->world->violation);
            check_lock_entries(&host->world->lock_entries, &replica->machine,
                               &host->world->violation);
        }
        if (!damage_is_checked_here(host, group)) {
            check_group(host, replica, &turn);
        }
    }
    if (is_healthy) {
        host->log_looked_us = host->world->now_us;
    }
    check_node(host, is_healthy);
}

/* ---- samples ---- */

static void sample_group(struct host *host, group_id group)
{
    struct world *world = host->world;
    const raft_index applied = host_raft(host, group)->applied_index;
    if (damage_is_checked_here(host, group) || applied == host->groups[group].hashed_at ||
        corruption_is_on(world, host, group)) {
        return;
    }
    const uint64_t hash = node_state_hash(host->node->groups, group);
    if (hash == 0) {
        return; /* A snapshot is being installed. */
    }
    host->groups[group].hashed_at = applied;
    world_note(world, applied, hash);
    world_trace(world, "node %u%s: state %016llx after entry %llu", host->id,
                world->group_names[group], (unsigned long long)hash, (unsigned long long)applied);
    check_state_hash(&world->oracles[group], host->id, applied, hash);
    live_bytes_audit(host, group);
}

void host_sample(struct host *host)
{
    /* Bulk data is too large to hash this often. Digests still compare it after each turn. */
    if (host->node == NULL || !host->has_raft || host_is_paused(host) ||
        host->world->catch_up.bulk.rate > 0) {
        return;
    }
    for (size_t i = 0; i < host_group_count(host); i++) {
        sample_group(host, node_group_at(host->node->groups, i));
    }
}
