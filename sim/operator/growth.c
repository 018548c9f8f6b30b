#include "sim/operator/growth.h"

#include "base/os/heap.h"
#include "core/cluster/replication.h"
#include "node/links/upgrade.h"
#include "sim/operator/keyspace_commands.h"
#include "sim/operator/profiles.h"
#include "sim/operator/session.h"

#define CHECKER     "growth"
#define FOUNDING_MS 3000
#define TRIES_MAX   40
#define DISKS_LOST  2
/* Ids, in the order of creation: `default`, the single copy, and then the others. */
#define SINGLE_COPY ((keyspace_id)2)

static void create(struct session *session, enum cluster_engine engine, uint8_t wanted)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    const struct cluster_map *map = fleet->map;
    struct cluster_command command;
    keyspace_draw_create(&fleet->prng, map, engine, (uint16_t)prng_between(&fleet->prng, 1, 2),
                         &command);
    command.keyspace.replication = 0;
    replication_ask(map, &command.keyspace, wanted);
    fleet_trace(fleet, "operator: create %s --rf %u", command.keyspace.name.text, wanted);
    if (!command_send(session, via, &command)) {
        violation_report(fleet->violation, CHECKER, "a keyspace is refused: %s",
                         session->change.text);
    }
    session_wait(session, 100);
}

static void add_node(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    if (prng_chance(&fleet->prng, 1, 2)) {
        command_join(session, fleet_free_place(fleet));
    } else {
        (void)command_invite(session, fleet_free_place(fleet), NODE_NONE);
    }
}

static void reshard(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    const struct cluster_keyspace *keyspace =
        &fleet->map->keyspaces[prng_below(&fleet->prng, fleet->map->keyspace_count)];
    struct cluster_command command;
    keyspace_draw_reshard(&fleet->prng, keyspace, 3, &command);
    if (via != NODE_NONE) {
        fleet_trace(fleet, "operator: reshard %s", keyspace->name.text);
        (void)command_send(session, via, &command);
    }
}

static void restart_upgraded(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    fleet->options.version_max = CLUSTER_VERSION_MAX;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (testnet_node(&fleet->testnet, place) != NULL) {
            fleet_stop(fleet, place);
            fleet_start(fleet, place);
            session_wait(session, 200);
        }
    }
}

static void finalize(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    struct cluster_command command;
    struct buf why = {0};
    if (via != NODE_NONE &&
        node_finalize_command(testnet_node(&fleet->testnet, via)->links, &command, &why)) {
        fleet_trace(fleet, "operator: finalize");
        command.kept = (struct cluster_keyspace_ids){.count = 1, .ids = {SINGLE_COPY}};
        (void)command_send(session, via, &command);
    }
    buf_deinit(&why);
}

/* Adds nodes and finalizes, in any order, while machines lose power or are isolated. Returns
 * whether the cluster is whole afterwards. */
static bool grow(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const size_t size = prng_between(&fleet->prng, CLUSTER_RF_DEFAULT, 5);
    session->spares_disks = true;
    for (size_t tries = 0; tries < TRIES_MAX && !session_is_over(session); tries++) {
        const bool is_small = fleet->map->node_count < size;
        const bool is_old = fleet->map->cluster_version < CLUSTER_VERSION_MAX;
        if (!is_small && !is_old) {
            if (!runbook_repair(session) || cluster_map_normal_count(fleet->map) >= size) {
                return !session_is_over(session);
            }
            continue;
        }
        session->is_repairing = false;
        failures_plan(session);
        probe_keys_write(session);
        if (prng_chance(&fleet->prng, 1, 4)) {
            reshard(session);
        }
        if (!is_old || (is_small && prng_chance(&fleet->prng, 1, 2))) {
            add_node(session);
        } else if (fleet->options.version_max < CLUSTER_VERSION_MAX) {
            restart_upgraded(session);
        } else {
            finalize(session);
        }
        probe_keys_write(session);
        session_wait(session, prng_below(&fleet->prng, 1500));
        if (prng_chance(&fleet->prng, 1, 2) && !runbook_repair(session)) {
            return false;
        }
    }
    return false;
}

static void drop_single_copy(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const struct cluster_keyspace *single = cluster_map_keyspace(fleet->map, SINGLE_COPY);
    if (single->replication != 1) {
        violation_report(fleet->violation, CHECKER, "a keyspace that is to have one replica has %u",
                         single->replication);
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_DROP, .made_for = single->changed, .keyspace = *single};
    (void)command_send(session, fleet_draw_reachable(fleet), &command);
}

/* The repair may resort to `recover`, which admits a loss. Nothing excuses one here. */
static bool lose_disk(struct session *session, node_id place)
{
    probe_keys_write(session);
    session_wait(session, 200);
    session->spares_disks = false;
    (void)failures_lose_disk(session, place); /* Other members have theirs. */
    if (!runbook_repair(session)) {
        return false;
    }
    for (size_t i = 0; i < session->key_count; i++) {
        session->keys[i].may_be_lost = false;
    }
    probe_keys_verify(session);
    return !session_is_over(session);
}

static void run(uint64_t seed, bool is_verbose, struct violation *violation)
{
    struct session *session = heap_alloc(sizeof *session);
    struct fleet *fleet = &session->fleet;
    fleet_prepare(fleet, seed ^ UINT64_C(0x47524F5754480002), is_verbose, violation);
    fleet->founder_count = prng_chance(&fleet->prng, 3, 4) ? 1 : 2;
    profiles_draw_none(&fleet->prng, &fleet->options);
    fleet->options.version_max =
        prng_chance(&fleet->prng, 1, 2) ? CLUSTER_VERSION_MIN : CLUSTER_VERSION_MAX;
    fleet_found(fleet);
    session_wait(session, FOUNDING_MS);
    bool is_whole = runbook_repair(session);
    if (is_whole) {
        create(session,
               prng_chance(&fleet->prng, 1, 2) ? CLUSTER_ENGINE_RAFT : CLUSTER_ENGINE_LEADERLESS,
               1);
        create(session, CLUSTER_ENGINE_LEADERLESS, CLUSTER_RF_DEFAULT);
        create(session, CLUSTER_ENGINE_RAFT,
               (uint8_t)prng_between(&fleet->prng, CLUSTER_RF_DEFAULT, 5));
        is_whole = runbook_repair(session) && grow(session);
    }
    if (is_whole) {
        drop_single_copy(session);
    }
    for (size_t i = 0; i < DISKS_LOST && is_whole; i++) {
        /* The oldest member has been the only replica of everything. */
        is_whole = lose_disk(session, fleet_place_of(fleet, fleet->map->nodes[0].id));
    }
    if (!is_whole && !session_is_over(session)) {
        violation_report(violation, CHECKER, "the cluster was not founded, or has not grown");
    }
    fleet_deinit(fleet);
    heap_free(session);
}

void growth_run(uint64_t seed, struct violation *violation)
{
    run(seed, false, violation);
}

void growth_trace(uint64_t seed, struct violation *violation)
{
    run(seed, true, violation);
}
