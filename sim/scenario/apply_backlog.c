#include "sim/scenario/apply_backlog.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/control/health/local_status.h"
#include "node/control/health/tolerance.h"
#include "node/raft/leadership.h"
#include "node/router/map/map_change.h"
#include "sim/world/clock.h"
#include "sim/world/testnet_storage.h"

#define CHECKER     "ready"
#define NODES       4
#define GROUP       CLUSTER_GROUP_FIRST
#define WRITERS     16
#define KEY_SUFFIX  "costly"
#define PATIENCE_MS 30000
/* Applying takes a third of a node's time, so an absence leaves a backlog of a third of its
 * length. */
#define LOAD_DIVISOR   3
#define ABSENCE_MS     8000
#define BACKLOG_MS_MAX 200

/* A machine on which reading a writer's key takes time. */
struct slow_machine {
    struct engine_ops ops; /* First, so that an engine's `ops` leads here. */
    const struct engine_ops *plain_ops;
    struct testnet_place *place;
    struct testnet_storage storage;
    uint64_t cost_ms;
};

struct writer_slot {
    struct node_request request;
    struct router *router;
    struct violation *violation;
    bool is_busy;
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct slow_machine machines[NODES + 1];
    struct writer_slot writers[WRITERS];
    struct testnet testnet;
    uint64_t cost_ms;
    raft_index applied_max; /* The highest applied index of any replica so far. */
    node_id preferred;      /* The shard's preferred leader. */
    node_id gateway;        /* The node that takes the writes; at first it has no replica. */
    node_id returned;       /* The node under test, which was away; or NODE_NONE. */
    bool is_loaded;
};

/* ---- time that passes within a turn ---- */

static uint64_t busy_monotonic_ms(void *context)
{
    const struct testnet_place *place = context;
    const uint64_t now_ms = place->testnet->now_ms;
    return place->paused_until_ms > now_ms ? place->paused_until_ms : now_ms;
}

static uint64_t busy_wall_ms(void *context)
{
    return SIM_WALL_BASE_MS + busy_monotonic_ms(context);
}

static int costly_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    const struct slow_machine *machine = (const void *)engine->ops;
    const size_t size = sizeof KEY_SUFFIX - 1;
    if (key.size > size && memcmp(key.data + key.size - size, KEY_SUFFIX, size) == 0) {
        machine->place->paused_until_ms = busy_monotonic_ms(machine->place) + machine->cost_ms;
    }
    return machine->plain_ops->get(engine, key, out_value);
}

static void power_on(struct scenario *scenario, node_id id)
{
    struct slow_machine *machine = &scenario->machines[id];
    machine->place = &scenario->testnet.places[id];
    machine->cost_ms = 0;
    testnet_power_on(&scenario->testnet, id, &machine->storage, &scenario->prng,
                     scenario->violation, CHECKER);
    if (machine->plain_ops == NULL) {
        machine->plain_ops = machine->storage.engine->ops;
        machine->ops = *machine->plain_ops;
        machine->ops.get = costly_get;
        machine->storage.engine->ops = &machine->ops;
    }
    machine->cost_ms = scenario->cost_ms;
    machine->place->env.monotonic_ms = busy_monotonic_ms;
    machine->place->env.wall_ms = busy_wall_ms;
    if (machine->place->node != NULL) {
        testnet_watch_links(&scenario->testnet, id);
    }
}

/* ---- the load and the checks ---- */

static const struct raft *raft_at(const struct scenario *scenario, node_id id)
{
    const struct node *node = testnet_node(&scenario->testnet, id);
    return node != NULL ? node_raft(node->groups, GROUP) : NULL;
}

static const struct cluster_shard *shard_at(const struct scenario *scenario, node_id id)
{
    return cluster_map_shard(node_map(testnet_node(&scenario->testnet, id)->ctx), GROUP);
}

/* Returns NODE_NONE during an election. */
static node_id find_leader(const struct scenario *scenario)
{
    for (node_id id = 1; id <= NODES; id++) {
        if (raft_at(scenario, id) != NULL && raft_at(scenario, id)->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

static uint64_t backlog_ms(const struct scenario *scenario)
{
    const struct raft *raft = raft_at(scenario, scenario->returned);
    return raft != NULL ? (scenario->applied_max - raft->applied_index) * scenario->cost_ms : 0;
}

static void on_written(struct node_request *request, struct bytes reply)
{
    struct writer_slot *writer = request->owner;
    const struct bytes error = reply_error_text(reply);
    writer->is_busy = false;
    if (error.size > 0) {
        violation_report(writer->violation, CHECKER, "a write has failed: %.*s", (int)error.size,
                         (const char *)error.data);
    }
}

static void submit_write(struct scenario *scenario, size_t number)
{
    const struct node *node = testnet_node(&scenario->testnet, scenario->gateway);
    struct writer_slot *writer = &scenario->writers[number];
    if (writer->is_busy) {
        return;
    }
    char key[] = "?" KEY_SUFFIX;
    key[0] = (char)('a' + number);
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("x")};
    *writer = (struct writer_slot){
        .router = node->router, .violation = scenario->violation, .is_busy = true};
    writer->request =
        (struct node_request){.request = {.op = OP_APPEND,
                                          .keyspace = node_map(node->ctx)->keyspaces[0].id,
                                          .args = args,
                                          .arg_count = 2},
                              .done = on_written,
                              .owner = writer};
    router_submit(node->router, &writer->request);
    testnet_touch(&scenario->testnet, scenario->gateway);
}

static void step_scenario(struct scenario *scenario)
{
    const uint64_t period_ms = LOAD_DIVISOR * scenario->cost_ms;
    if (scenario->is_loaded && scenario->testnet.now_ms % period_ms == 0) {
        submit_write(scenario, scenario->testnet.now_ms / period_ms % WRITERS);
    }
    testnet_step(&scenario->testnet);
    for (node_id id = 1; id <= NODES; id++) {
        const struct raft *raft = raft_at(scenario, id);
        if (raft != NULL && raft->applied_index > scenario->applied_max) {
            scenario->applied_max = raft->applied_index;
        }
    }
    if (backlog_ms(scenario) > BACKLOG_MS_MAX && find_leader(scenario) == scenario->returned) {
        violation_report(scenario->violation, CHECKER, "node %u leads with %llu ms left to apply",
                         scenario->returned, (unsigned long long)backlog_ms(scenario));
    }
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !scenario->violation->found; i++) {
        step_scenario(scenario);
    }
}

/* Steps until `holds` is true. Returns false after any violation. */
static bool await_condition(struct scenario *scenario,
                            bool (*holds)(const struct scenario *scenario),
                            const char *failure)
{
    for (unsigned i = 0; !scenario->violation->found && !holds(scenario); i++) {
        step_scenario(scenario);
        if (i == PATIENCE_MS) {
            violation_report(scenario->violation, CHECKER, "after %u ms, %s", i, failure);
        }
    }
    return !scenario->violation->found;
}

static void expect_caught_up(struct scenario *scenario, const char *what)
{
    if (backlog_ms(scenario) > BACKLOG_MS_MAX) {
        violation_report(scenario->violation, CHECKER, "node %u %s with %llu ms left to apply",
                         scenario->returned, what, (unsigned long long)backlog_ms(scenario));
    }
}

static bool preferred_leads(const struct scenario *scenario)
{
    return find_leader(scenario) == scenario->preferred;
}

static bool another_leads(const struct scenario *scenario)
{
    return find_leader(scenario) != NODE_NONE && !preferred_leads(scenario);
}

static bool has_only_the_log(const struct scenario *scenario)
{
    const struct raft *raft = raft_at(scenario, scenario->returned);
    return raft != NULL && raft->stable_index >= scenario->applied_max &&
           backlog_ms(scenario) > BACKLOG_MS_MAX;
}

static bool is_current(const struct scenario *scenario)
{
    return node_replica_is_current(testnet_node(&scenario->testnet, scenario->gateway)->control,
                                   shard_at(scenario, scenario->gateway), scenario->returned);
}

static bool has_state(const struct scenario *scenario)
{
    const struct raft *raft = raft_at(scenario, scenario->returned);
    return raft != NULL && raft->applied_index > 0;
}

static bool is_voter(const struct scenario *scenario)
{
    const struct raft *raft = raft_at(scenario, scenario->preferred);
    return raft_configuration_has_voter(&raft->configuration, scenario->returned);
}

static void check_shown_lag(struct scenario *scenario)
{
    const struct node *leader = testnet_node(&scenario->testnet, find_leader(scenario));
    uint64_t lag = 0;
    if (leader != NULL &&
        node_group_lag(leader->control, node_group_count(leader->groups) - 1, scenario->returned,
                       &lag) &&
        lag * scenario->cost_ms < backlog_ms(scenario) / 2) {
        expect_caught_up(scenario, "shows too little lag");
    }
}

/* ---- stages ---- */

/* Keeps a follower away by a power cut or a pause, and returns once it has the log again. */
static bool leave_behind(struct scenario *scenario, node_id id, bool loses_power)
{
    scenario->returned = id;
    if (loses_power) {
        testnet_power_off(&scenario->testnet, id, &scenario->machines[id].storage);
    } else {
        scenario->testnet.places[id].paused_until_ms = scenario->testnet.now_ms + ABSENCE_MS;
    }
    run_for(scenario, ABSENCE_MS);
    if (loses_power) {
        power_on(scenario, id);
    }
    return await_condition(scenario, has_only_the_log, "the absence has left no backlog");
}

static void resign(struct scenario *scenario)
{
    node_resign(testnet_node(&scenario->testnet, scenario->preferred)->groups);
    testnet_touch(&scenario->testnet, scenario->preferred);
}

static void restart_leader(struct scenario *scenario)
{
    resign(scenario);
    (void)await_condition(scenario, another_leads, "the stopping leader still leads");
    run_for(scenario, 200); /* As in the server, the old leader still answers forwarded requests. */
    if (!leave_behind(scenario, scenario->preferred, true)) {
        return;
    }
    scenario->is_loaded = prng_chance(&scenario->prng, 1, 2); /* An idle group may quiesce. */
    run_for(scenario, 300);
    check_shown_lag(scenario);
    (void)await_condition(scenario, is_current, "the restarted replica is not current");
    expect_caught_up(scenario, "counts as current");
}

static void force_hand_over(struct scenario *scenario)
{
    const struct cluster_members *replicas = &shard_at(scenario, scenario->gateway)->replicas;
    const node_id follower = replicas->nodes[prng_between(&scenario->prng, 1, 2)];
    if (!leave_behind(scenario, follower, prng_chance(&scenario->prng, 1, 2))) {
        return;
    }
    run_for(scenario, 300);
    if (prng_chance(&scenario->prng, 1, 2)) {
        resign(scenario);
    } else {
        scenario->testnet.places[scenario->preferred].sync_ms = PATIENCE_MS;
    }
    (void)await_condition(scenario, another_leads, "the leader has not handed over");
    scenario->testnet.places[scenario->preferred].sync_ms = 1;
    (void)await_condition(scenario, is_current, "the follower is not current");
}

static void on_changed(struct map_change *change)
{
    if (change->result != Q_OK) {
        violation_report(change->owner, CHECKER, "the move was refused: %s", change->text);
    }
}

static void move_replica(struct scenario *scenario)
{
    scenario->is_loaded = false;
    run_for(scenario, 1000); /* The writers leave the node that is about to be paused. */
    scenario->returned = scenario->gateway;
    scenario->gateway = scenario->preferred;
    scenario->is_loaded = true;
    const struct cluster_shard *shard = shard_at(scenario, scenario->preferred);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                      .made_for = shard->changed,
                                      .epoch = shard->epoch,
                                      .group = GROUP,
                                      .members = shard->target};
    command.members.nodes[2] = scenario->returned;
    struct router *router = testnet_node(&scenario->testnet, scenario->preferred)->router;
    struct map_change change = {.done = on_changed, .owner = scenario->violation};
    router_change_map(router, &change, &command, 0);
    if (await_condition(scenario, has_state, "the new replica has no snapshot") &&
        leave_behind(scenario, scenario->returned, false) &&
        await_condition(scenario, is_voter, "the new replica is no voter")) {
        expect_caught_up(scenario, "replaces a voter");
    }
    router_change_map_cancel(router, &change);
}

static void form_cluster(struct scenario *scenario)
{
    struct node_options options = testnet_default_options();
    options.address_count = NODES;
    options.replication = 3;
    options.request_timeout_ms = 5000;
    options.dead_after_ms = 10 * PATIENCE_MS;
    options.log_keep_bytes = UINT64_C(16) << 20;
    options.prefer_after_ms = (uint32_t)prng_between(&scenario->prng, 1000, 3000);
    options.quiet_after_ms = prng_chance(&scenario->prng, 1, 2) ? 300 : 0;
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    testnet_list_addresses(&scenario->testnet);
    scenario->testnet.is_event_driven = true;
    scenario->testnet.redial_ms = 50;
    const uint64_t latency_ms = prng_below(&scenario->prng, 20);
    for (node_id id = 1; id <= NODES; id++) {
        scenario->testnet.places[id].latency_ms = latency_ms;
    }
    for (node_id id = 1; id <= NODES; id++) {
        power_on(scenario, id);
    }
    if (await_condition(scenario, another_leads, "the shard has no leader")) {
        const struct cluster_members *replicas =
            &shard_at(scenario, find_leader(scenario))->replicas;
        scenario->preferred = replicas->nodes[0];
        do {
            scenario->gateway++;
        } while (cluster_members_have(replicas, scenario->gateway));
        run_for(scenario, 2000);
    }
}

void apply_backlog_run(uint64_t seed, struct violation *violation)
{
    static void (*const STAGES[])(struct scenario * scenario) = {restart_leader, force_hand_over,
                                                                 move_replica};
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x5245414459000002));
    scenario->cost_ms = prng_between(&scenario->prng, 6, 20);
    form_cluster(scenario);
    for (size_t i = 0; i < sizeof STAGES / sizeof STAGES[0]; i++) {
        (void)await_condition(scenario, preferred_leads, "the preferred node does not lead");
        scenario->is_loaded = true;
        run_for(scenario, prng_between(&scenario->prng, 500, 1500));
        if (!violation->found) {
            STAGES[i](scenario);
        }
    }
    for (size_t i = 0; i < WRITERS; i++) {
        if (scenario->writers[i].is_busy) {
            router_cancel(scenario->writers[i].router, &scenario->writers[i].request);
        }
    }
    for (node_id id = 1; id <= NODES; id++) {
        testnet_power_off(&scenario->testnet, id, &scenario->machines[id].storage);
        testnet_storage_deinit(&scenario->machines[id].storage);
    }
    testnet_deinit(&scenario->testnet);
    heap_free(scenario);
}
