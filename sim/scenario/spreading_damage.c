#include "sim/scenario/spreading_damage.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "front/session/session.h"
#include "front/session/turn.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/clock.h"
#include "sim/world/storage/engine.h"
#include "sim/world/testnet_storage.h"

#include <stdio.h>

#define CHECKER     "spreading_damage"
#define NODES       3
#define PATIENCE_MS 30000
#define KEY         "{b}key"
#define STEPS_MAX   8
/* The step at which the version changes. */
#define DAMAGE "damage"
/* These scripts run once and replicate their effects, so the overwrite may remove all damage. */
#define ACROSS_SHARDS    1
#define ACROSS_DATABASES 2

/* The tags {a} and {b} are in different shards. A final REQID is given a new id. It gets the
 * request logged: else a damaged leader would answer alone, and the damage would not spread. */
static const char *const SCRIPTS[][STEPS_MAX] = {
    {"WATCH {b}key", DAMAGE, "MULTI", "SET {b}other 1", "EXEC REQID"},
    [ACROSS_SHARDS] = {"WATCH {b}key {a}key", DAMAGE, "MULTI", "SET {b}other 1", "SET {a}other 1",
                       "EXEC"},
    [ACROSS_DATABASES] = {"SELECT 1", "SET other 1", "SELECT 0", DAMAGE, "MOVE {b}key 1"},
    {DAMAGE, "SET {b}key 2 NX REQID"},
};
#define SCRIPT_COUNT (sizeof SCRIPTS / sizeof SCRIPTS[0])

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct testnet_storage storages[NODES + 1];
    struct testnet testnet;
    struct front front;
    struct session *session; /* Owned; NULL until the cluster has formed. */
    size_t script;
    group_id group; /* The group that holds KEY. */
    node_id victim;
    node_id client_node;
    bool was_fenced;
};

static void note_quarantines(struct scenario *scenario)
{
    for (node_id id = 1; id <= NODES; id++) {
        if (!node_is_quarantined(testnet_node(&scenario->testnet, id)->groups, scenario->group)) {
            continue;
        }
        scenario->was_fenced = true;
        if (id != scenario->victim) {
            violation_report(scenario->violation, CHECKER, "node %u is fenced instead of node %u",
                             id, scenario->victim);
        }
    }
}

static void await_condition(struct scenario *scenario,
                            bool (*is_reached)(const struct scenario *),
                            const char *failure)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (!scenario->violation->found && !is_reached(scenario)) {
        testnet_touch(&scenario->testnet, scenario->client_node);
        testnet_step(&scenario->testnet);
        if (scenario->session != NULL) {
            front_turn(&scenario->front);
            session_resume(scenario->session);
            note_quarantines(scenario);
        }
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "script %zu, damage on node %u: %s",
                             scenario->script, scenario->victim, failure);
        }
    }
}

static bool has_formed(const struct scenario *scenario)
{
    for (node_id id = 1; id <= NODES; id++) {
        for (group_id group = CLUSTER_GROUP_ROOT; group <= CLUSTER_GROUP_FIRST + 1; group++) {
            const struct raft *raft =
                node_raft(testnet_node(&scenario->testnet, id)->groups, group);
            if (raft == NULL || raft->leader == NODE_NONE) {
                return false;
            }
        }
    }
    return true;
}

static bool has_reply(const struct scenario *scenario)
{
    return buf_size(session_output(scenario->session)) > 0;
}

static bool was_fenced(const struct scenario *scenario)
{
    return scenario->was_fenced;
}

static bool states_agree(const struct scenario *scenario)
{
    const uint64_t first =
        node_state_hash(testnet_node(&scenario->testnet, 1)->groups, scenario->group);
    for (node_id id = 2; id <= NODES; id++) {
        if (node_state_hash(testnet_node(&scenario->testnet, id)->groups, scenario->group) !=
            first) {
            return false;
        }
    }
    return first != 0;
}

/* Any reply will do: a damaged leader gives wrong ones. */
static void run_command(struct scenario *scenario, const char *command)
{
    char with_id[96];
    (void)snprintf(with_id, sizeof with_id, "%s %llu-id", command,
                   (unsigned long long)scenario->testnet.wall_ms + scenario->testnet.now_ms);
    struct buf request = {0};
    resp_append_words(&request, strstr(command, "REQID") != NULL ? with_id : command);
    const struct bytes bytes = buf_bytes(&request);
    memcpy(session_input_reserve(scenario->session, bytes.size), bytes.data, bytes.size);
    session_input_added(scenario->session, bytes.size);
    buf_deinit(&request);
    await_condition(scenario, has_reply, "a command gets no reply");
    buf_clear(session_output(scenario->session));
}

static void damage_version(struct scenario *scenario)
{
    await_condition(scenario, states_agree, "the states differ before the damage");
    struct engine *engine = scenario->storages[scenario->victim].engine;
    struct storage_key key;
    struct engine_value right;
    storage_key_of(&key, scenario->group, bytes_of_text(KEY));
    if (engine_get(engine, storage_key_bytes(&key), &right) != Q_OK) {
        violation_report(scenario->violation, CHECKER, "the key was not stored");
        return;
    }
    struct reader r = reader_of(right.bytes);
    struct value_header header;
    value_header_read(&r, &header);
    Q_CHECK(!r.failed);
    header.hlc += UINT64_C(1) << prng_between(&scenario->prng, 32, 48);
    struct buf wrong = {0};
    value_header_append(&wrong, &header);
    buf_append(&wrong, read_bytes(&r, reader_left(&r)));
    engine_value_release(engine, &right);
    sim_engine_corrupt(engine, storage_key_bytes(&key), buf_bytes(&wrong));
    buf_deinit(&wrong);
}

static void ignore_wake(void *context, struct session *session)
{
    (void)context;
    (void)session;
}

static void run_scenario(struct scenario *scenario)
{
    struct testnet_place *place = &scenario->testnet.places[scenario->client_node];
    scenario->group = node_group_of_key(place->node->ctx, KEYSPACE_NONE, bytes_of_text(KEY));
    scenario->front = (struct front){.node = place->node,
                                     .env = &place->env,
                                     .value_size_max = VALUE_SIZE_DEFAULT,
                                     .run_id = "0000000000000000000000000000000000000001",
                                     .data_directory = "/sim"};
    front_init(&scenario->front);
    scenario->session =
        session_new(&scenario->front, SESSION_RESP, "10.1.0.5:1", ignore_wake, NULL);
    run_command(scenario, "SET " KEY " 1");
    for (const char *const *step = SCRIPTS[scenario->script]; *step != NULL; step++) {
        if (strcmp(*step, DAMAGE) == 0) {
            damage_version(scenario);
        } else {
            run_command(scenario, *step);
        }
    }
    run_command(scenario, "SET " KEY " 3");
    if (scenario->script != ACROSS_SHARDS && scenario->script != ACROSS_DATABASES) {
        await_condition(scenario, was_fenced, "the damage is not reported");
    }
    await_condition(scenario, states_agree, "the replica is not rebuilt");
    session_free(scenario->session);
    front_stop(&scenario->front);
}

void spreading_damage_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x5350524541440002));
    scenario->script = seed % SCRIPT_COUNT;
    scenario->victim = (node_id)prng_between(&scenario->prng, 1, NODES);
    scenario->client_node = (node_id)prng_between(&scenario->prng, 1, NODES);
    struct node_options options = testnet_default_options();
    options.address_count = NODES;
    options.shard_count = 2;
    options.request_timeout_ms = 5000;
    options.dead_after_ms = PATIENCE_MS;
    options.checksum_every_ms = (uint32_t)prng_between(&scenario->prng, 20, 1000);
    options.checksum_step_bytes = 100000;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    scenario->testnet.is_event_driven = true;
    testnet_power_on_all(&scenario->testnet, scenario->storages, &scenario->prng, violation,
                         CHECKER);
    await_condition(scenario, has_formed, "the cluster does not form");
    if (!violation->found) {
        run_scenario(scenario);
    }
    testnet_tear_down(&scenario->testnet, scenario->storages);
    heap_free(scenario);
}
