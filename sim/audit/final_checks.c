/* The checks at the end of a run: the cluster has converged, and the replies to its clients were
 * correct. "The core" is the majority of nodes that are healthy at the end; the others may stay
 * broken. */
#include "core/hlc/hlc.h"
#include "db/machine/keys.h"
#include "node/groups/groups.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/raft/replica.h"
#include "sim/audit/live_bytes.h"
#include "sim/fault/budget.h"
#include "sim/workload/admin/archiver.h"
#include "sim/workload/admin/leader_moves.h"
#include "sim/workload/sequence/sequencer.h"
#include "sim/world/world.h"

#define STEPS_MAX           500000 /* Linearizability search steps per key: about 0.5 s. */
#define EXPIRED_PATIENCE_MS 2000

/* Whether the host is running and leads the group in `term`. The leader may be outside the core: a
 * node with flapping links or little CPU time may lead for as long as no follower times out. */
static bool leads(const struct host *host, group_id group, raft_term term)
{
    const bool is_here = !host_is_paused(host) || host->starved_until_us > host->world->now_us;
    const struct raft *raft = is_here ? host_raft(host, group) : NULL;
    return raft != NULL && raft->role == RAFT_LEADER && raft->hard.term == term;
}

bool final_group_has_converged(struct world *world, group_id group)
{
    node_id leader = NODE_NONE;
    raft_term term = 0;
    raft_index last = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (!budget_is_in_core(world, id) ||
            !raft_configuration_has_member(&world->oracles[group].configuration, id)) {
            continue;
        }
        const struct host *host = &world->hosts[id];
        const struct raft *raft = host_is_paused(host) ? NULL : host_raft(host, group);
        if (raft == NULL || raft->leader == NODE_NONE) {
            return false;
        }
        if (leader == NODE_NONE) {
            leader = raft->leader;
            term = raft->hard.term;
            last = raft->log.last_index;
        }
        if (raft->leader != leader || raft->hard.term != term || raft->log.last_index != last ||
            raft->applied_index != last) {
            return false;
        }
    }
    return leads(&world->hosts[leader], group, term);
}

/* Whether every node of the core has the newest cluster map. */
static bool all_have_the_map(const struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        const struct cluster_map *map = host_has_booted(host) ? node_map(host->node->ctx) : NULL;
        if (budget_is_in_core(world, id) &&
            (map == NULL || map->version != world->maps.map->version)) {
            return false;
        }
    }
    return true;
}

static bool all_in_core(const struct world *world, const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        if (!budget_is_in_core(world, members->nodes[i])) {
            return false;
        }
    }
    return true;
}

static bool none_in_core(const struct world *world, const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        if (budget_is_in_core(world, members->nodes[i])) {
            return false;
        }
    }
    return true;
}

/* Whether the shard's replicas are exactly on the nodes that the map targets. Also true if a
 * replica or target is outside the core, since nothing can move to or from a node that stays
 * broken. */
static bool is_placed(const struct world *world, const struct cluster_shard *shard)
{
    if (!all_in_core(world, &shard->replicas) || !all_in_core(world, &shard->target)) {
        return true;
    }
    if (!cluster_members_same(&shard->replicas, &shard->target) ||
        !none_in_core(world, &shard->abandoned)) {
        return false;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const bool is_here = host_has_replica(&world->hosts[id], shard->group);
        if (budget_is_in_core(world, id) && is_here != cluster_members_have(&shard->replicas, id)) {
            return false;
        }
    }
    return true;
}

uint64_t final_times_apart_us(const struct world *world)
{
    uint64_t first_ms = UINT64_MAX;
    uint64_t last_ms = 0;
    if (world->maps.map->cluster_version >= CLUSTER_VERSION_8) {
        return 0; /* Nodes follow each other's timestamps, so no spread excuses a delay. */
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct node *node = world->hosts[id].node;
        for (size_t i = 0; node != NULL && i < node_leaderless_count(node->leaderless); i++) {
            struct leaderless_status status;
            node_leaderless_status(node->leaderless, i, &status);
            const uint64_t ms = hlc_to_ms(vector_time(&status.applied, id));
            first_ms = ms > 0 && ms < first_ms ? ms : first_ms;
            last_ms = ms > last_ms ? ms : last_ms;
        }
    }
    return last_ms > first_ms ? (last_ms - first_ms) * MILLISECOND : 0;
}

/* Whether a leaderless replica wrote with a clock that was an hour ahead, before it learned the
 * other nodes' time. Its peers accept those writes only an hour later, and no run is that long
 * (seed 4260357). */
static bool waits_for_an_hour(const struct world *world)
{
    return final_times_apart_us(world) > (uint64_t)1800 * SECOND;
}

/* Whether every node of the core is a full member: no join or removal is under way. */
static bool all_have_come_and_gone(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct cluster_node *node = cluster_map_node(map, id);
        const bool is_normal = node != NULL && (node->state == CLUSTER_NODE_NORMAL ||
                                                node->state == CLUSTER_NODE_DRAINING);
        if (map->version > 0 && budget_is_in_core(world, id) && !is_normal) {
            return false;
        }
    }
    return true;
}

bool final_is_placed(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    if (!all_have_come_and_gone(world)) {
        return false;
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].next_count > 0) {
            return false; /* A slot migration is under way. */
        }
    }
    const bool waits = waits_for_an_hour(world);
    for (size_t i = 0; i < map->shard_count; i++) {
        const bool may_wait = waits && world_is_leaderless(world, map->shards[i].group);
        if (!may_wait && !is_placed(world, &map->shards[i])) {
            return false;
        }
    }
    return map->version == 0 || is_placed(world, &map->root);
}

bool final_copies_agree(const struct world *world, const struct cluster_shard *shard)
{
    uint64_t first = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        struct leaderless_status status;
        if (!budget_is_in_core(world, id) || !cluster_members_have(&shard->replicas, id)) {
            continue;
        }
        if (host_is_paused(host) || !host_copy(host, shard->group, &status) || !status.is_whole ||
            status.unapplied > 0) {
            return false;
        }
        const uint64_t hash = node_leaderless_hash(host->node->leaderless, shard->group);
        if (first != 0 && hash != first) {
            return false;
        }
        first = hash;
    }
    return true;
}

static bool all_copies_agree(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    for (size_t i = 0; i < map->shard_count && !waits_for_an_hour(world); i++) {
        if (world_is_leaderless(world, map->shards[i].group) &&
            !final_copies_agree(world, &map->shards[i])) {
            return false;
        }
    }
    return true;
}

bool final_has_converged(struct world *world)
{
    if (corruption_is_anywhere(world) && budget_is_in_core(world, world->silent.node)) {
        return false; /* The corruption must be detected first. */
    }
    if (!all_have_the_map(world) || !final_is_placed(world) || !all_copies_agree(world)) {
        return false;
    }
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        if (world_has_group(world, group) && !final_group_has_converged(world, group)) {
            return false;
        }
    }
    return leader_moves_are_done(world) && live_bytes_unsettled(world) == NULL;
}

static void check_states(struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        for (size_t i = 0; i < host_group_count(host); i++) {
            const group_id group = node_group_at(host->node->groups, i);
            const uint64_t hash = node_state_hash(host->node->groups, group);
            if (corruption_is_on(world, host, group)) {
                continue; /* The node is outside the core, so its corruption may go undetected. */
            }
            if (hash != 0 || budget_is_in_core(world, id)) {
                check_state_hash(&world->oracles[group], id, host_raft(host, group)->applied_index,
                                 hash);
            }
        }
    }
}

static void check_history(struct world *world)
{
    const struct verdict verdicts[] = {history_check_failures(world->history),
                                       history_check_lists(world->history),
                                       history_check_linearizable(world->history, STEPS_MAX)};
    static const char *const NAMES[] = {"failures", "lists", "linearizable"};
    for (size_t i = 0; i < sizeof verdicts / sizeof verdicts[0]; i++) {
        if (!verdicts[i].ok) {
            violation_report(&world->violation, NAMES[i], "%s", verdicts[i].reason);
        } else if (verdicts[i].undecided > 0) {
            world->undecided += verdicts[i].undecided;
            world_trace(world, "%s: undecided: %s", NAMES[i], verdicts[i].reason);
        }
    }
}

static void check_local_reads(struct world *world)
{
    for (size_t i = 0; i < world->local_read_count; i++) {
        const struct local_read *read = &world->local_reads[i];
        const struct bytes seen = bytes_of(read->data, read->size);
        const struct bytes closing =
            buf_bytes(&world->closings[workload_key(&world->workload, read->key)]);
        if (read->absent) {
            continue; /* Every key was absent once. */
        }
        if (read->key[0] == 'r' || read->key[0] == 't') {
            check_local_register(&world->violation, read->key, seen,
                                 workload_wrote(&world->workload, read->key, seen));
        } else if (read->key[0] == 'c') {
            check_local_counter(&world->violation, read->key, seen, closing);
        } else {
            check_local_growing(&world->violation, read->key, seen, closing);
        }
    }
}

/* Checks that nodes of the core have removed the keys that expired a while ago by their leader's
 * clock. Skips leaders outside the core, whose clock may be corrected long after the others (seed
 * 6321244). */
static void check_expired_keys(struct world *world, group_id group, struct violation *violation)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        const struct raft *raft = budget_is_in_core(world, id) ? host_raft(host, group) : NULL;
        if (raft == NULL || raft->leader == NODE_NONE || !budget_is_in_core(world, raft->leader) ||
            !leads(&world->hosts[raft->leader], group, raft->hard.term)) {
            continue;
        }
        check_expired(violation, id, node_next_expiry(host->node->groups, group),
                      node_clock_ms(world->hosts[raft->leader].node, group), EXPIRED_PATIENCE_MS);
    }
}

bool final_has_purge_backlog(struct world *world)
{
    if (world->options.purge_max == 0) {
        return false;
    }
    struct violation overdue = {.found = false};
    for (group_id group = GROUP_FIRST; group < world->group_end; group++) {
        check_expired_keys(world, group, &overdue);
    }
    return overdue.found;
}

static uint64_t count_pages(struct engine *engine, group_id group)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_PAGE);
    storage_key_space(&to, group, SPACE_WORK);
    struct engine_iterator *iterator =
        engine->ops->iterator_new(engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    uint64_t count = 0;
    while (engine->ops->iterator_next(iterator)) {
        count++;
    }
    engine->ops->iterator_free(iterator);
    return count;
}

uint64_t final_pages_in_sweep(const struct world *world)
{
    uint64_t sum = 0;
    for (group_id group = GROUP_FIRST; group < world->group_end; group++) {
        const struct machine *newest = NULL;
        for (node_id id = 1; id <= world->options.node_count; id++) {
            const struct host *host = &world->hosts[id];
            if (!budget_is_in_core(world, id) || host_raft(host, group) == NULL) {
                continue;
            }
            const struct machine *machine = &groups_replica(host->node->groups, group)->machine;
            if (newest == NULL || machine->meta.applied_index > newest->meta.applied_index) {
                newest = machine;
            }
        }
        if (newest != NULL && newest->meta.layout.garbage_rows > 0) {
            sum += count_pages(newest->engine, group);
        }
    }
    return sum;
}

void final_check_run(struct world *world)
{
    if (!world->violation.found) {
        for (group_id group = GROUP_FIRST; group < world->group_end; group++) {
            check_expired_keys(world, group, &world->violation);
        }
        timekeeping_final_check(world);
        check_maps_committed(&world->maps);
        check_states(world);
        check_history(world);
        contenders_check(world);
        sequencers_check(world->sequencers);
        check_local_reads(world);
        watch_client_check(&world->watcher);
        archiver_check(world->archiver);
        solo_restart_check(world);
    }
    if (!world->violation.found) {
        majority_loss_check(world);
    }
}
