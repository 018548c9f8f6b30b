#include "sim/operator/operator.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "core/cluster/zones.h"
#include "core/leaderless/vector.h"
#include "sim/operator/keyspace_commands.h"
#include "sim/operator/session.h"

#define ROUNDS        3
#define FAILOVERS     3
#define COMMANDS_MAX  4 /* Per round. */
#define MEMBERS_MAX   7
#define KEYSPACES_MAX 4
#define SHARDS_MOST   4
#define SETTLE_MS     6000
#define CHURN_ONE_IN  8 /* One run in this many ends with churn(). */

void session_wait(struct session *session, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !session_is_over(session); i++) {
        fleet_step(&session->fleet);
        failures_step(session);
        outage_step(session);
        if (session->keys_checked_at != session->fleet.map_changes) {
            probe_keys_excuse(session);
        }
    }
}

/* Waits as a command without --no-wait does, until the operator interrupts it after `most_ms`. */
static void wait_until_whole(struct session *session, uint64_t most_ms)
{
    const uint64_t until_ms = session->fleet.testnet.now_ms + most_ms;
    do {
        session_wait(session, 100);
    } while (!runbook_is_whole(session) && session->fleet.testnet.now_ms < until_ms &&
             !session_is_over(session));
}

/* ---- commands about members ---- */

/* Draws a member: often the newest or one that is down, which an operator is most likely to act
 * on. */
static const struct cluster_node *draw_member(struct fleet *fleet)
{
    const struct cluster_map *map = fleet->map;
    const uint64_t kind = prng_below(&fleet->prng, 4);
    for (size_t i = map->node_count; i > 0 && kind < 2; i--) {
        if (kind == 0 || !fleet_is_reachable(fleet, map->nodes[i - 1].id)) {
            return &map->nodes[i - 1];
        }
    }
    return &map->nodes[prng_below(&fleet->prng, map->node_count)];
}

static void add(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    if (fleet->map->node_count >= MEMBERS_MAX - 1) {
        return;
    }
    if (!fleet->options.invited_only && prng_chance(&fleet->prng, 1, 2)) {
        command_join(session, fleet_free_place(fleet));
    } else {
        (void)command_invite(session, fleet_free_place(fleet), NODE_NONE);
    }
}

static void replace(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    if (fleet->map->node_count < MEMBERS_MAX) {
        (void)command_invite(session, fleet_free_place(fleet), draw_member(fleet)->id);
    }
}

/* Returns the node to the normal state. That must not be refused for a member that still has its
 * disk. */
static void undo_for(struct session *session, node_id number)
{
    const struct cluster_map *map = session->fleet.map;
    session->change.result = Q_OK;
    (void)command_set_state(session, number, CLUSTER_NODE_NORMAL);
    if (session->change.result == Q_EINVAL &&
        fleet_place_of(&session->fleet, number) != NODE_NONE &&
        cluster_map_node(map, number)->state != CLUSTER_NODE_JOINING) {
        violation_report(session->fleet.violation, "repair", "a change cannot be cancelled: %s",
                         session->change.text);
    }
}

/* Takes back a drain, a removal or a replacement. */
static void undo(struct session *session)
{
    const struct cluster_map *map = session->fleet.map;
    const size_t first = prng_below(&session->fleet.prng, map->node_count);
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[(first + i) % map->node_count];
        if (node->state != CLUSTER_NODE_NORMAL) {
            undo_for(session, node->id);
            return;
        }
    }
}

static void restart_empty(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id place = fleet_address_of(fleet, draw_member(fleet));
    if (failures_lose_disk(session, place)) {
        fleet_trace(fleet, "operator: machine %u restarts with its original command", place);
        session->newest_place = place;
        fleet_start(fleet, place);
    }
}

/* Restarts all founders on empty disks. Only members that joined later can tell them that their
 * cluster exists. */
static void restart_founders_empty(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    bool is_wiped[SIM_NODES_MAX + 1] = {false};
    for (node_id place = 1; place <= fleet->founder_count; place++) {
        is_wiped[place] =
            fleet->machines[place].command == MACHINE_LISTED && failures_lose_disk(session, place);
    }
    fleet_trace(fleet, "operator: the founders restart with their original command");
    for (node_id place = 1; place <= fleet->founder_count; place++) {
        if (is_wiped[place]) {
            fleet_start(fleet, place);
        }
    }
}

/* ---- commands about keyspaces ---- */

static void create(struct session *session, node_id via, enum cluster_engine engine)
{
    struct fleet *fleet = &session->fleet;
    const struct cluster_map *map = node_map(testnet_node(&fleet->testnet, via)->ctx);
    struct cluster_command command;
    keyspace_draw_create(&fleet->prng, map, engine, (uint16_t)prng_between(&fleet->prng, 1, 3),
                         &command);
    if (map->node_count >= 3 && prng_chance(&fleet->prng, 2, 3)) {
        command.keyspace.replication = 3;
    }
    if (fleet->zones != NULL && engine == CLUSTER_ENGINE_RAFT) {
        command.keyspace.must_span_zones = true;
        command.keyspace.replication = 4;
    }
    if (fleet->load != NULL && engine != CLUSTER_ENGINE_RAFT && prng_chance(&fleet->prng, 1, 2)) {
        command.keyspace.floor = CLUSTER_LEVEL_QUORUM;
        command.keyspace.replication = 4;
    }
    if (map->keyspace_count < KEYSPACES_MAX) {
        fleet_trace(fleet, "operator: create %s", command.keyspace.name.text);
        (void)command_send(session, via, &command);
    }
}

static void change_keyspace(struct session *session, node_id via)
{
    struct fleet *fleet = &session->fleet;
    struct prng *prng = &fleet->prng;
    const struct cluster_map *map = node_map(testnet_node(&fleet->testnet, via)->ctx);
    struct cluster_command command;
    const uint64_t kind = prng_below(prng, 10);
    if (kind == 0) {
        create(session, via,
               prng_chance(prng, 1, 2) ? CLUSTER_ENGINE_RAFT : CLUSTER_ENGINE_LEADERLESS);
        return;
    }
    if (kind == 1 && keyspace_draw_drop(prng, map, &command)) {
        fleet_trace(fleet, "operator: drop %s", command.keyspace.name.text);
    } else if (kind < 6) {
        keyspace_draw_alter(prng, map, &command);
        if (prng_chance(prng, 1, 5)) {
            command.keyspace.replication = CLUSTER_RF_ALL;
        }
        fleet_trace(fleet, "operator: alter %s --rf %u", command.keyspace.name.text,
                    command.keyspace.replication);
    } else {
        keyspace_draw_reshard(prng, &map->keyspaces[prng_below(prng, map->keyspace_count)],
                              SHARDS_MOST, &command);
        fleet_trace(fleet, "operator: reshard %s --shards %u", command.keyspace.name.text,
                    command.keyspace.shard_count);
    }
    (void)command_send(session, via, &command);
}

/* ---- churn ---- */

/* A leaderless shard; NULL when there is none, or some group would not survive a lost disk. */
static const struct cluster_shard *find_churn_shard(const struct cluster_map *map)
{
    const struct cluster_shard *found = NULL;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].replicas.count < 3) {
            return NULL;
        }
        found = cluster_shard_is_leaderless(map, &map->shards[i]) ? &map->shards[i] : found;
    }
    return map->root.replicas.count >= 3 ? found : NULL;
}

/* Whether no group is moving or still has a replica on node `old`. */
static bool is_replaced(const struct cluster_map *map, node_id old)
{
    bool is = true;
    for (size_t i = 0; i <= map->shard_count && is; i++) {
        const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        is = !cluster_shard_is_moving(shard) && !cluster_members_have(&shard->replicas, old);
    }
    return is;
}

static bool await_replacement(struct session *session, node_id old)
{
    const struct cluster_map *map = session->fleet.map;
    for (int i = 0; i < 5 * SETTLE_MS && !is_replaced(map, old); i++) {
        session_wait(session, 1);
    }
    return is_replaced(map, old) && !session_is_over(session);
}

/* Replaces more replicas of a leaderless shard than a version vector has entries. Each replica
 * loses its disk as soon as the previous one is replaced, so the shard's stable time cannot
 * advance. */
static void churn(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    for (size_t i = 0; i < VECTOR_MAX + 4; i++) {
        const struct cluster_shard *shard = find_churn_shard(fleet->map);
        if (shard == NULL) {
            return;
        }
        const node_id old = shard->replicas.nodes[prng_below(&fleet->prng, shard->replicas.count)];
        if (!failures_lose_disk(session, fleet_place_of(fleet, old))) {
            return;
        }
        session_wait(session, 1000); /* For elections. */
        probe_keys_write(session);
        if (!command_invite(session, fleet_free_place(fleet), old) ||
            !await_replacement(session, old)) {
            return;
        }
    }
}

/* ---- a run ---- */

static void issue_command(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    const uint64_t kind = prng_below(&fleet->prng, fleet->zones != NULL ? 48 : 33);
    if (kind >= 33) {
        zone_issue_command(session);
    } else if (kind < 9) {
        replace(session);
    } else if (kind < 12) {
        add(session);
    } else if (kind < 15) {
        (void)command_set_state(session, draw_member(fleet)->id, CLUSTER_NODE_DRAINING);
    } else if (kind < 18) {
        (void)command_set_state(session, draw_member(fleet)->id, CLUSTER_NODE_REMOVING);
    } else if (kind < 21) {
        undo(session);
    } else if (kind < 24) {
        restart_empty(session);
    } else if (kind == 24) {
        command_recover(session, fleet_address_of(fleet, draw_member(fleet)));
    } else if (kind == 25) {
        restart_founders_empty(session);
    } else if (via != NODE_NONE) {
        change_keyspace(session, via);
    }
}

static void play_command(struct session *session)
{
    struct prng *prng = &session->fleet.prng;
    session->is_repairing = false;
    if (prng_chance(prng, 1, 4)) {
        failures_strike(session);
        session_wait(session, prng_below(prng, 2500));
    }
    probe_keys_write(session);
    failures_plan(session);
    issue_command(session);
    probe_keys_write(session);
    if (prng_chance(prng, 1, 3)) {
        wait_until_whole(session, SETTLE_MS);
    } else {
        session_wait(session, prng_below(prng, prng_chance(prng, 1, 2) ? 200 : 2000));
    }
}

/* Grows the cluster without failures: adds nodes and a leaderless keyspace, and usually gives
 * `default` three replicas. With zones it gets four, and --span-zones. */
static bool grow(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    wait_until_whole(session, UINT64_C(5) * SETTLE_MS);
    if (fleet->map->version == 0) {
        violation_report(fleet->violation, FLEET_CHECKER, "the founders form no cluster");
        return false;
    }
    const uint64_t size = prng_between(&fleet->prng, 3, 5);
    for (size_t i = fleet->founder_count; i < size && !session_is_over(session); i++) {
        add(session);
        wait_until_whole(session, SETTLE_MS);
    }
    /* Most leaderless keyspaces keep a failover from claiming that nothing is lost. */
    if (fleet->load == NULL || prng_chance(&fleet->prng, 1, 4)) {
        create(session, fleet_draw_reachable(fleet), CLUSTER_ENGINE_LEADERLESS);
    }
    const struct cluster_keyspace *first = &fleet->map->keyspaces[0];
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = first->changed, .keyspace = *first};
    command.keyspace.replication = 3;
    command.keyspace.replication_goal = 0;
    if (fleet->zones != NULL) {
        probe_keys_write(session);
        zone_alter_rule(session, true, 4);
    } else if (first->replication < 3 && prng_chance(&fleet->prng, 4, 5)) {
        (void)command_send(session, fleet_draw_reachable(fleet), &command);
    }
    return runbook_repair(session);
}

/* ---- failovers ---- */

/* Starts a change during which a zone is to be lost. Returns false if it has drawn none. */
static bool start_change(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    const struct cluster_node *member = draw_member(fleet);
    struct cluster_command command;
    switch (prng_below(&fleet->prng, 10)) {
    case 0:
        /* A rollback must remain the survivors' only fault, or nobody could notice it. */
        if (session->outage.fault != SURVIVOR_IS_ROLLED_BACK) {
            (void)failures_lose_disk(session, fleet_address_of(fleet, member));
        }
        (void)command_invite(session, fleet_free_place(fleet), member->id);
        return true;
    case 1: replace(session); return true;
    case 2:
    case 3: (void)command_set_state(session, member->id, CLUSTER_NODE_DRAINING); return true;
    case 4:
    case 5:
        keyspace_draw_reshard(&fleet->prng, &fleet->map->keyspaces[0], SHARDS_MOST, &command);
        fleet_trace(fleet, "operator: reshard default --shards %u", command.keyspace.shard_count);
        (void)command_send(session, via, &command);
        return true;
    case 6: change_keyspace(session, via); return true;
    case 7: {
        const bool is_required = prng_chance(&fleet->prng, 2, 3);
        zone_alter_rule(session, is_required, (uint8_t)(2 * prng_between(&fleet->prng, 1, 3)));
        return true;
    }
    default: return false;
    }
}

static void close_history(struct session *session)
{
    struct load *load = session->fleet.load;
    load_close(load);
    for (int i = 0; i < 5 * SETTLE_MS && !load_is_closed(load); i++) {
        session_wait(session, 1);
    }
    if (!load_is_closed(load)) {
        violation_report(session->fleet.violation, FAILOVER_CHECKER,
                         "the cluster is whole, and its lists or functions cannot be read");
    }
}

/* Undoes what earlier changes and losses have done to the zones, and mostly to the rule. */
static bool restore_layout(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    bool is_whole = true;
    struct zone_sizes sizes;
    for (int i = 0; i < MEMBERS_MAX && is_whole; i++) {
        zone_sizes_count_staying(fleet->map, &sizes);
        if (!zone_sizes_fit(&sizes, 4)) {
            (void)command_invite(session, fleet_free_place(fleet), NODE_NONE);
            is_whole = runbook_repair(session);
        }
    }
    const struct cluster_keyspace *first = &fleet->map->keyspaces[0];
    if (is_whole && (!first->must_span_zones || first->replication < 4) &&
        prng_chance(&fleet->prng, 3, 4)) {
        zone_alter_rule(session, true, 4);
        is_whole = runbook_repair(session);
    }
    return is_whole;
}

/* Loses a zone under load, fails over and back, and checks what the clients saw. Returns whether
 * the cluster is whole again. */
static bool play_failover(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    load_open(fleet->load);
    load_set_pause(fleet->load, LOAD_SLOW_MS);
    outage_draw(session);
    if (prng_chance(&fleet->prng, 1, 4)) {
        failover_expect_refusal(session);
    }
    load_set_pause(fleet->load, LOAD_BUSY_MS);
    session_wait(session, 200);
    probe_keys_write(session);
    const bool has_failures =
        session->outage.fault != SURVIVOR_IS_ROLLED_BACK && prng_chance(&fleet->prng, 1, 5);
    if (has_failures) {
        failures_plan(session);
    }
    outage_plan(session);
    const bool is_changing = !session_is_over(session) && start_change(session);
    probe_keys_write(session);
    failover_and_back(session, !has_failures && !is_changing);
    if (!runbook_repair(session)) {
        return false;
    }
    close_history(session);
    return true;
}

/* ---- sessions ---- */

static struct operator_result end_session(struct session *session, bool is_whole, uint64_t commands)
{
    struct fleet *fleet = &session->fleet;
    if (is_whole) {
        probe_keys_verify(session);
    }
    const struct operator_result result = {
        .simulated_ms = fleet->testnet.now_ms,
        .commands = commands,
        .operations = fleet->load != NULL ? load_success_count(fleet->load) : 0,
        .failures = session->failure_count,
        .hash = prng_next(&fleet->prng) ^ fleet->map_changes << 32 ^ fleet->testnet.now_ms};
    testnet_storage_deinit(&session->outage.copy);
    fleet_deinit(fleet);
    heap_free(session);
    return result;
}

/* Runs a session whose fleet has been started, and frees it. */
static struct operator_result run_session(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    uint64_t commands = 0;
    bool is_whole = grow(session);
    for (size_t round = 0; round < ROUNDS && is_whole; round++) {
        const uint64_t count = prng_between(&fleet->prng, 1, COMMANDS_MAX);
        for (uint64_t i = 0; i < count && !session_is_over(session); i++) {
            play_command(session);
            commands++;
        }
        is_whole = runbook_repair(session);
    }
    if (is_whole && fleet->zones == NULL && prng_chance(&fleet->prng, 1, CHURN_ONE_IN)) {
        churn(session);
        is_whole = runbook_repair(session);
    }
    return end_session(session, is_whole, commands);
}

struct operator_result operator_run(uint64_t seed, bool is_verbose, struct violation *violation)
{
    struct session *session = heap_alloc(sizeof *session);
    fleet_init(&session->fleet, seed ^ UINT64_C(0x4F50455241544F52), is_verbose, violation);
    return run_session(session);
}

struct operator_result operator_run_in_zones(uint64_t seed,
                                             bool is_verbose,
                                             struct violation *violation)
{
    struct session *session = heap_alloc(sizeof *session);
    fleet_init_in_zones(&session->fleet, seed ^ UINT64_C(0x5350414E00000002), is_verbose,
                        violation);
    return run_session(session);
}

struct operator_result operator_run_failovers(uint64_t seed,
                                              bool is_verbose,
                                              struct violation *violation)
{
    struct session *session = heap_alloc(sizeof *session);
    fleet_init_for_failovers(&session->fleet, seed ^ UINT64_C(0x4641494C4F564552), is_verbose,
                             violation);
    bool is_whole = grow(session);
    uint64_t count = 0;
    for (; count < FAILOVERS && is_whole && !session_is_over(session); count++) {
        is_whole = restore_layout(session) && play_failover(session);
    }
    return end_session(session, is_whole, count);
}
