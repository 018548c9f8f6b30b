#include "sim/scenario/double_bootstrap.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/control/disaster/recover.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/split_brain.h"
#include "node/groups/groups.h"
#include "sim/check/one_cluster.h"
#include "sim/scenario/awaited_call.h"
#include "sim/world/clock.h"
#include "sim/world/draw.h"
#include "sim/world/storage/engine.h"
#include "sim/world/testnet_storage.h"

#include <stdio.h>

#define CHECKER     "refounding"
#define KEYSPACE    "dialect"
#define ONE_SEED_IN 4
#define PATIENCE_MS 30000
#define REDIAL_MS   100
/* Longer than a founding takes, and than the checker waits for a split brain to be noticed. */
#define OBSERVE_MS 3500

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct node_options options; /* A founder's options. */
    node_id founders;            /* Nodes 1 to `founders` found the cluster. */
    node_id count;               /* The size of the first cluster. */
    bool auto_joins;             /* All nodes have the founders' list, and --auto-join. */
    /* The node's last process stopped or failed to start with Q_EGONE. */
    bool is_gone[SIM_NODES_MAX + 1];
    struct testnet_storage storage[SIM_NODES_MAX + 1];
    struct one_cluster checker;
    struct testnet testnet;
};

typedef bool (*condition_fn)(const struct scenario *scenario, node_id id);

static bool has_failed(const struct scenario *scenario)
{
    return scenario->violation->found;
}

static struct node *node_at(const struct scenario *scenario, node_id id)
{
    return testnet_node(&scenario->testnet, id);
}

/* ---- machines ---- */

static void power_off(struct scenario *scenario, node_id id)
{
    testnet_power_off(&scenario->testnet, id, &scenario->storage[id]);
}

static void wipe(struct scenario *scenario, node_id id)
{
    power_off(scenario, id);
    testnet_storage_deinit(&scenario->storage[id]);
}

/* Starts the node with the founders' list or, if `contact` is a node, as one that joins. */
static void start_node(struct scenario *scenario, node_id id, node_id contact)
{
    struct testnet *testnet = &scenario->testnet;
    struct testnet_storage *storage = &scenario->storage[id];
    testnet->options = scenario->options;
    testnet->options.seed = prng_next(&scenario->prng);
    if (contact != NODE_NONE && scenario->auto_joins) {
        testnet->options.address_count = 0;
        testnet->options.contact_count = scenario->founders;
        for (node_id listed = 1; listed <= scenario->founders; listed++) {
            testnet_address(testnet, listed, testnet->options.contacts[listed - 1]);
        }
    } else if (contact != NODE_NONE) {
        testnet->options.address_count = 0;
        testnet->options.contact_count = 1;
        testnet_address(testnet, contact, testnet->options.contacts[0]);
    }
    if (storage->disk == NULL) {
        testnet_storage_init(storage, &scenario->prng);
    }
    disk_boot(storage->disk);
    sim_engine_power_on(storage->engine);
    char error[1024] = "";
    const int err =
        testnet_start(testnet, id, disk_files(storage->disk), storage->engine, error, sizeof error);
    scenario->is_gone[id] = err == Q_EGONE;
    if (err == Q_EGONE) {
        disk_kill(storage->disk);
        sim_engine_power_off(storage->engine);
    } else if (err != Q_OK) {
        violation_report(scenario->violation, CHECKER, "node %u does not start: %s", id, error);
    }
}

/* Restarts the node with its original options. */
static void restart(struct scenario *scenario, node_id id)
{
    power_off(scenario, id);
    start_node(scenario, id, id <= scenario->founders ? NODE_NONE : 1);
}

static void run_for(struct scenario *scenario, uint64_t ms)
{
    for (uint64_t i = 0; i < ms && !has_failed(scenario); i++) {
        testnet_step(&scenario->testnet);
        one_cluster_check(&scenario->checker, &scenario->testnet, scenario->violation);
        for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
            const char *error = "";
            const struct node *node = node_at(scenario, id);
            const int health = node != NULL ? node_health(node->ctx, &error) : Q_OK;
            if (health == Q_EGONE) {
                scenario->is_gone[id] = true;
                power_off(scenario, id);
            } else if (health != Q_OK) {
                violation_report(scenario->violation, CHECKER, "node %u stops: %s", id, error);
            }
        }
    }
}

static void run_until(struct scenario *scenario, node_id id, condition_fn holds, const char *what)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (!has_failed(scenario) && !holds(scenario, id)) {
        run_for(scenario, 20);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "the node at %u never %s", id, what);
        }
    }
}

static bool is_member(const struct scenario *scenario, node_id id)
{
    const struct node *node = node_at(scenario, id);
    return node != NULL && node_is_active(node->groups) &&
           cluster_map_node(node_map(node->ctx), node_self(node->ctx))->state ==
               CLUSTER_NODE_NORMAL;
}

static bool is_gone(const struct scenario *scenario, node_id id)
{
    return scenario->is_gone[id];
}

/* Whether the node is back in its cluster, or reports that it cannot return. */
static bool knows_cluster(const struct scenario *scenario, node_id id)
{
    const struct node *node = node_at(scenario, id);
    return node != NULL && (node_cluster_id(node->ctx) != 0 || node_is_outside(node->control));
}

/* ---- keys ---- */

/* SET or GET of the one key, in the profile's own keyspace if it has one. */
static enum reply_kind run_request(struct scenario *scenario, node_id id, enum op op)
{
    struct node *node = node_at(scenario, id);
    const bool is_leaderless = scenario->options.own.keyspace.shard_count > 0;
    const struct cluster_keyspace *keyspace =
        node == NULL
            ? NULL
            : cluster_map_keyspace_by_name(node_map(node->ctx),
                                           bytes_of_text(is_leaderless ? KEYSPACE : "default"));
    if (keyspace == NULL) {
        return REPLY_ERROR;
    }
    const struct bytes args[] = {bytes_of_text("key"), bytes_of_text("value")};
    struct awaited_call call = {.kind = REPLY_ERROR,
                                .request = {.done = awaited_call_answered, .owner = &call}};
    call.request.request =
        (struct request){.op = op,
                         .level = is_leaderless ? LEVEL_QUORUM : LEVEL_LINEARIZABLE,
                         .keyspace = keyspace->id,
                         .args = args,
                         .arg_count = op == OP_SET ? 2 : 1};
    router_submit(node->router, &call.request);
    testnet_touch(&scenario->testnet, id);
    while (!call.is_done && !has_failed(scenario)) {
        run_for(scenario, 1);
    }
    if (!call.is_done) {
        router_cancel(node->router, &call.request);
    }
    return call.kind;
}

static void expect_reply(struct scenario *scenario, node_id id, enum op op, enum reply_kind wanted)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (!has_failed(scenario) && run_request(scenario, id, op) != wanted) {
        run_for(scenario, 50);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "the node at %u %s", id,
                             op == OP_SET ? "takes no writes" : "has lost the key");
        }
    }
}

/* ---- clusters ---- */

static void found(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->founders; id++) {
        restart(scenario, id);
    }
    for (node_id id = 1; id <= scenario->founders; id++) {
        run_until(scenario, id, is_member, "founds a cluster");
    }
    expect_reply(scenario, 1, OP_SET, REPLY_STATUS);
}

static void on_invited(struct node_invitation *invitation)
{
    (void)invitation;
}

static void add_node(struct scenario *scenario, node_id id, node_id contact)
{
    struct node_invitation invitation = {.done = on_invited};
    start_node(scenario, id, contact);
    if (scenario->options.invited_only && !has_failed(scenario)) {
        char address[NODE_ADDRESS_SIZE_MAX];
        testnet_address(&scenario->testnet, id, address);
        node_invite(node_at(scenario, contact)->control, &invitation, address);
        testnet_touch(&scenario->testnet, contact);
    }
    run_until(scenario, id, is_member, "joins");
    node_invite_cancel(&invitation);
}

/* Separates the nodes that joined the first cluster from all others, or ends that separation. */
static void isolate_joiners(struct scenario *scenario, bool by_power, bool is_isolated)
{
    for (node_id id = scenario->founders + 1; id <= scenario->count; id++) {
        if (by_power && is_isolated) {
            power_off(scenario, id);
        } else if (by_power) {
            restart(scenario, id);
        }
        for (node_id other = 1; other <= SIM_NODES_MAX && !by_power; other++) {
            if (other <= scenario->founders || other > scenario->count) {
                testnet_cut(&scenario->testnet, id, other, is_isolated);
            }
        }
    }
}

static void wipe_founders(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->founders; id++) {
        wipe(scenario, id);
    }
    run_for(scenario, prng_below(&scenario->prng, 1000));
}

/* ---- plots ---- */

static void play_restart(struct scenario *scenario)
{
    const uint64_t gap_ms = draw_below_or_zero(&scenario->prng, 400);
    wipe_founders(scenario);
    for (node_id id = 1; id <= scenario->founders; id++) {
        restart(scenario, id);
        run_for(scenario, gap_ms);
    }
    run_for(scenario, OBSERVE_MS);
    for (node_id id = 1; id <= scenario->founders; id++) {
        run_until(scenario, id, knows_cluster, "hears of its cluster");
    }
}

static void play_never(struct scenario *scenario)
{
    isolate_joiners(scenario, true, true);
    wipe_founders(scenario);
    scenario->options.never_founds = true;
    for (node_id id = 1; id <= scenario->founders; id++) {
        restart(scenario, id);
    }
    run_for(scenario, OBSERVE_MS);
    if (!has_failed(scenario) && scenario->checker.cluster_count > 1) {
        violation_report(scenario->violation, CHECKER, "a cluster was founded, which is forbidden");
    }
    isolate_joiners(scenario, true, false);
    for (node_id id = 1; id <= scenario->founders; id++) {
        run_until(scenario, id, knows_cluster, "hears of its cluster");
    }
}

static void expect_read_only(struct scenario *scenario, const node_id *places, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        expect_reply(scenario, places[i], OP_GET, REPLY_BULK);
        if (!has_failed(scenario) && run_request(scenario, places[i], OP_SET) != REPLY_ERROR) {
            violation_report(scenario->violation, CHECKER,
                             "the newer cluster has acknowledged a write at %u", places[i]);
        }
    }
}

/* The operator chooses which cluster to keep. One node may be down meanwhile. */
static void resolve(struct scenario *scenario, const node_id *places, size_t count, uint64_t older)
{
    struct prng *prng = &scenario->prng;
    const node_id asked = places[prng_below(prng, count)];
    const node_id other = places[prng_below(prng, count)];
    const uint64_t newer = node_cluster_id(node_at(scenario, asked)->ctx);
    const bool keeps_newer = prng_chance(prng, 1, 2);
    char error[512] = "";
    if (keeps_newer && other != asked) {
        power_off(scenario, other);
    }
    one_cluster_resolved(&scenario->checker, newer);
    if (node_keep_cluster(node_at(scenario, asked)->control, keeps_newer ? newer : older, error,
                          sizeof error) != Q_OK) {
        violation_report(scenario->violation, CHECKER, "the operator is refused: %s", error);
    }
    testnet_touch(&scenario->testnet, asked);
    run_for(scenario, prng_below(prng, 100));
    restart(scenario, other);
    for (size_t i = 0; i < count; i++) {
        if (keeps_newer) {
            expect_reply(scenario, places[i], OP_SET, REPLY_STATUS);
        } else {
            run_until(scenario, places[i], is_gone, "stops");
            restart(scenario, places[i]);
        }
    }
    run_for(scenario, 10);
}

static void play_meeting(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    const uint64_t older = scenario->checker.clusters[0].id;
    const bool by_power = prng_chance(prng, 1, 2);
    node_id places[SIM_NODES_MAX];
    size_t count = 0;
    isolate_joiners(scenario, by_power, true);
    wipe_founders(scenario);
    found(scenario);
    for (node_id id = 1; id <= scenario->founders; id++) {
        places[count++] = id;
    }
    if (prng_chance(prng, 1, 2)) {
        places[count++] = SIM_NODES_MAX; /* The older cluster has never had this address. */
        add_node(scenario, SIM_NODES_MAX, 1);
    }
    isolate_joiners(scenario, by_power, false);
    run_for(scenario, OBSERVE_MS);
    expect_read_only(scenario, places, count);
    if (prng_chance(prng, 1, 2)) {
        isolate_joiners(scenario, true, true);
        for (size_t i = 0; i < count; i++) {
            power_off(scenario, places[i]);
        }
        for (size_t i = 0; i < count; i++) {
            restart(scenario, places[i]);
        }
        expect_read_only(scenario, places, count);
    }
    if (!has_failed(scenario)) {
        resolve(scenario, places, count, older);
    }
}

static void recover(struct scenario *scenario, node_id id)
{
    struct testnet_storage *storage = &scenario->storage[id];
    disk_boot(storage->disk);
    struct recover_disk disk = {disk_files(storage->disk), sim_engine_copy(storage->engine),
                                scenario->options.wal_segment_size};
    struct recover_survey survey;
    struct recover_plan plan;
    char error[512] = "";
    sim_engine_power_on(disk.engine);
    int err = recover_survey_take(&disk, &survey, error, sizeof error);
    sim_engine_free(disk.engine);
    disk.engine = storage->engine;
    sim_engine_power_on(disk.engine);
    if (err == Q_OK) {
        err = recover_plan_make(&survey, 1, &plan, error, sizeof error);
        if (err == Q_OK) {
            err = recover_apply(&disk, &plan, error, sizeof error);
            recover_plan_deinit(&plan);
        }
        recover_survey_deinit(&survey);
    }
    if (err != Q_OK) {
        violation_report(scenario->violation, CHECKER, "the recovery fails: %s", error);
    }
}

static void play_recover(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    const node_id survivor = (node_id)prng_between(prng, 1, scenario->founders);
    const node_id successor =
        scenario->count > 2 && prng_chance(prng, 1, 2) ? survivor % scenario->count + 1 : survivor;
    run_for(scenario, 200); /* Until all nodes know the last joiner. */
    for (node_id id = 1; id <= scenario->count; id++) {
        power_off(scenario, id);
    }
    recover(scenario, survivor);
    restart(scenario, survivor);
    expect_reply(scenario, survivor, OP_SET, REPLY_STATUS);
    if (successor != survivor) {
        /* A new member at an abandoned address is then the only one to meet the others. */
        wipe(scenario, successor);
        add_node(scenario, successor, survivor);
        run_for(scenario, 200);
        power_off(scenario, survivor);
    }
    for (int round = 0; round < 2; round++) {
        for (node_id id = 1; id <= scenario->count; id++) {
            if (id != survivor && id != successor) {
                restart(scenario, id);
                run_until(scenario, id, is_gone, "learns that it was abandoned");
            }
        }
        power_off(scenario, successor);
    }
    restart(scenario, survivor);
    restart(scenario, successor);
    expect_reply(scenario, survivor, OP_SET, REPLY_STATUS);
}

static void expect_one_cluster(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->founders; id++) {
        run_until(scenario, id, is_member, "gets a cluster after all nodes were emptied");
    }
    for (node_id id = 1; id <= scenario->founders; id++) {
        expect_reply(scenario, id, OP_SET, REPLY_STATUS);
    }
    for (node_id id = 2; id <= scenario->count && !has_failed(scenario); id++) {
        if (is_member(scenario, id) && node_cluster_id(node_at(scenario, id)->ctx) !=
                                           node_cluster_id(node_at(scenario, 1)->ctx)) {
            violation_report(scenario->violation, CHECKER,
                             "the nodes at 1 and %u have ended in different clusters", id);
        }
    }
}

static void play_recreate(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    const uint64_t first = prng_below(prng, scenario->count);
    const uint64_t gap_max_ms = UINT64_C(25) << prng_below(prng, 6);
    for (node_id i = 0; i < scenario->count; i++) {
        const node_id id = (node_id)((first + i) % scenario->count + 1);
        wipe(scenario, id);
        run_for(scenario, prng_below(prng, gap_max_ms));
        restart(scenario, id);
        run_for(scenario, prng_below(prng, gap_max_ms));
    }
    if (scenario->options.rebuilds_map) {
        expect_one_cluster(scenario);
    }
}

/* Checks that no second cluster exists, and that every founder but `absent` reports `advice`. */
static void expect_blocked(struct scenario *scenario, node_id absent, const char *advice)
{
    if (!has_failed(scenario) && scenario->checker.cluster_count > 1) {
        violation_report(
            scenario->violation, CHECKER,
            "nodes that knew of a cluster founded another, without proof that it is gone");
    }
    for (node_id id = 1; id <= scenario->founders && !has_failed(scenario); id++) {
        char text[1024];
        if (id == absent) {
            continue;
        }
        membership_text(node_at(scenario, id)->control, text, sizeof text);
        if (strstr(text, advice) == NULL) {
            violation_report(scenario->violation, CHECKER, "the node at %u names no remedy: %s", id,
                             text);
        }
    }
}

static void play_absent(struct scenario *scenario)
{
    struct prng *prng = &scenario->prng;
    if (scenario->count == 2) {
        add_node(scenario, ++scenario->count, 1); /* Else the survivor would readmit node 1. */
    }
    const node_id absent = (node_id)prng_between(prng, 2, scenario->count);
    run_for(scenario, 1000); /* Until all nodes know the last joiner. */
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != absent) {
            wipe(scenario, id);
        }
    }
    restart(scenario, 1);
    run_until(scenario, 1, knows_cluster, "hears of its cluster");
    for (node_id id = 1; id <= scenario->count; id++) {
        testnet_cut(&scenario->testnet, absent, id, id != absent);
    }
    if (prng_chance(prng, 1, 2)) {
        power_off(scenario, absent);
    }
    for (node_id id = (node_id)prng_between(prng, 1, 2); id <= scenario->count; id++) {
        if (id != absent) {
            restart(scenario, id);
        }
    }
    scenario->testnet.loss_percent = (uint32_t)prng_below(prng, 20);
    run_for(scenario, OBSERVE_MS);
    const bool may_refound = scenario->options.founds_anew;
    expect_blocked(scenario, absent,
                   may_refound ? "with or without their data" : "quorate recover");
    wipe(scenario, absent);
    for (node_id id = 1; id <= scenario->count; id++) {
        testnet_cut(&scenario->testnet, absent, id, false);
    }
    restart(scenario, absent);
    run_for(scenario, prng_below(prng, 1000));
    restart(scenario, (node_id)prng_between(prng, 1, scenario->count));
    scenario->testnet.loss_percent = 0;
    if (may_refound) {
        expect_one_cluster(scenario);
    } else {
        run_for(scenario, OBSERVE_MS);
        expect_blocked(scenario, NODE_NONE, "quorate recover");
    }
}

static void start_stopped(struct scenario *scenario, node_id except)
{
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != except && node_at(scenario, id) == NULL) {
            restart(scenario, id);
        }
    }
}

static void await_listed(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->founders; id++) {
        run_until(scenario, id, knows_cluster, "hears of its cluster");
    }
}

/* The emptied nodes may hear of the old cluster before its recovery, and may keep running. */
static void lose_all_but(struct scenario *scenario, node_id survivor)
{
    struct prng *prng = &scenario->prng;
    for (node_id id = 1; id <= scenario->count; id++) {
        if (id != survivor) {
            wipe(scenario, id);
        }
    }
    if (prng_chance(prng, 1, 2)) {
        start_stopped(scenario, survivor);
        await_listed(scenario);
    }
    power_off(scenario, survivor);
    run_for(scenario, 10);
    for (node_id id = 1; id <= scenario->count; id++) {
        const struct node *node = node_at(scenario, id);
        if (node != NULL && node_cluster_id(node->ctx) != 0) {
            wipe(scenario, id); /* The survivor was group 0's majority, and readmitted it. */
        } else if (node != NULL && prng_chance(prng, 1, 2)) {
            power_off(scenario, id);
        }
    }
    if (survivor <= scenario->founders && !scenario->options.boots_by_majority) {
        start_stopped(scenario, survivor); /* The others must wait for the silent survivor. */
    }
    run_for(scenario, prng_below(prng, 1500));
}

static void disturb_joining(struct scenario *scenario, node_id survivor)
{
    struct prng *prng = &scenario->prng;
    for (uint64_t left = prng_below(prng, 8); left > 0 && !has_failed(scenario); left--) {
        const node_id id = (node_id)prng_between(prng, 1, scenario->count);
        run_for(scenario, prng_below(prng, UINT64_C(4) << prng_below(prng, 8)));
        if (id != survivor) {
            restart(scenario, id);
        }
    }
    await_listed(scenario);
    scenario->testnet.loss_percent = (uint32_t)prng_below(prng, 20);
    scenario->testnet.places[survivor].paused_until_ms =
        scenario->testnet.now_ms + draw_below_or_zero(prng, 1500);
    run_for(scenario, prng_below(prng, 1000));
    restart(scenario, (node_id)prng_between(prng, 1, scenario->count));
    run_for(scenario, prng_below(prng, 500));
    scenario->testnet.loss_percent = 0;
}

static void play_return(struct scenario *scenario)
{
    const node_id survivor = (node_id)prng_between(&scenario->prng, 1, scenario->count);
    run_for(scenario, 1000); /* Until all nodes know the last joiner. */
    lose_all_but(scenario, survivor);
    recover(scenario, survivor);
    restart(scenario, survivor);
    expect_reply(scenario, survivor, OP_SET, REPLY_STATUS);
    start_stopped(scenario, survivor);
    disturb_joining(scenario, survivor);
    if (!has_failed(scenario) && scenario->checker.cluster_count > 2) {
        violation_report(scenario->violation, CHECKER,
                         "empty nodes founded a cluster beside the recovered one");
    }
    for (node_id id = 1; id <= scenario->count && !has_failed(scenario); id++) {
        run_until(scenario, id, is_member, "joins the recovered cluster");
        expect_reply(scenario, id, OP_GET, REPLY_BULK);
        if (!has_failed(scenario) && id != survivor &&
            node_self(node_at(scenario, id)->ctx) <= scenario->count) {
            violation_report(scenario->violation, CHECKER, "the node at %u reuses a number", id);
        }
    }
}

/* ---- a run ---- */

static void set_keyspace(struct node_options *out)
{
    out->own.has_guests = true;
    out->own.keyspace = (struct cluster_keyspace){.number = CLUSTER_NUMBER_NONE,
                                                  .engine = CLUSTER_ENGINE_LEADERLESS,
                                                  .placement = CLUSTER_PLACEMENT_MOD,
                                                  .level = CLUSTER_LEVEL_CAUSAL,
                                                  .floor = CLUSTER_LEVEL_ONE,
                                                  .shard_count = 1,
                                                  .value_size_max = VALUE_SIZE_DEFAULT};
    const int err = cluster_name_set(&out->own.keyspace.name, bytes_of_text(KEYSPACE));
    Q_CHECK(err == Q_OK);
    for (size_t i = 0; i < out->address_count; i++) {
        out->own.shards[0].places[out->own.shards[0].count++] = (uint8_t)i;
    }
}

static void set_options(struct scenario *scenario, enum double_bootstrap_profile profile)
{
    struct node_options *out = &scenario->options;
    const bool has_view =
        profile == DOUBLE_BOOTSTRAP_SHARDED || profile == DOUBLE_BOOTSTRAP_PARTITIONED;
    *out = testnet_default_options();
    out->removed_wait_ms = draw_removed_wait_ms(&scenario->prng);
    out->seed = prng_next(&scenario->prng);
    out->address_count = scenario->founders;
    for (node_id id = 1; id <= scenario->founders; id++) {
        (void)snprintf(out->addresses[id - 1], NODE_ADDRESS_SIZE_MAX, "10.0.0.%u:7482", id);
    }
    out->rejoin = true;
    out->boots_by_majority = profile != DOUBLE_BOOTSTRAP_PLAIN;
    out->watch_ms = profile == DOUBLE_BOOTSTRAP_SHARDED     ? 100
                    : profile == DOUBLE_BOOTSTRAP_RAFT_KEYS ? 250
                                                            : 0;
    out->joins_formed = has_view || scenario->auto_joins;
    out->goes_on_alone = has_view;
    out->dead_after_ms = has_view ? 2000 : 0;
    out->invited_only = profile == DOUBLE_BOOTSTRAP_PARTITIONED;
    out->gives_up_lost = profile == DOUBLE_BOOTSTRAP_PARTITIONED;
    if (has_view || profile == DOUBLE_BOOTSTRAP_RING) {
        out->founds_anew = true;
        out->rebuilds_map = true;
        out->resume_alone = true;
        set_keyspace(out);
    }
}

void double_bootstrap_run(uint64_t seed,
                          enum double_bootstrap_plot plot,
                          enum double_bootstrap_profile profile,
                          struct violation *violation)
{
    static void (*const PLOTS[DOUBLE_BOOTSTRAP_PLOTS])(struct scenario *) = {
        play_restart,  play_meeting, play_never, play_recover,
        play_recreate, play_absent,  play_return};
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x5245464F554E4402));
    scenario->founders = (node_id)prng_between(&scenario->prng, 1, 5);
    scenario->count = scenario->founders + (node_id)prng_between(&scenario->prng, 1, 3);
    scenario->auto_joins = plot == DOUBLE_BOOTSTRAP_RETURN;
    if (scenario->auto_joins && profile != DOUBLE_BOOTSTRAP_RAFT_KEYS) {
        profile = DOUBLE_BOOTSTRAP_PLAIN; /* The leaderless profiles join by their own rules. */
    }
    set_options(scenario, profile);
    testnet_init(&scenario->testnet, &scenario->options, SIM_WALL_BASE_MS);
    scenario->testnet.redial_ms = REDIAL_MS;
    scenario->testnet.is_event_driven = true;
    found(scenario);
    for (node_id id = scenario->founders + 1; id <= scenario->count; id++) {
        add_node(scenario, id, 1);
    }
    run_for(scenario, prng_below(&scenario->prng, 1000));
    if (!has_failed(scenario)) {
        PLOTS[plot](scenario);
    }
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        wipe(scenario, id);
    }
    testnet_deinit(&scenario->testnet);
    heap_free(scenario);
}

void double_bootstrap_check(uint64_t seed, struct violation *violation)
{
    struct prng prng;
    prng_init(&prng, seed ^ UINT64_C(0x5245464F554E4401));
    enum double_bootstrap_plot plot = DOUBLE_BOOTSTRAP_PLOTS;
    if (prng_chance(&prng, 1, ONE_SEED_IN)) {
        plot = (enum double_bootstrap_plot)prng_below(&prng, DOUBLE_BOOTSTRAP_RECREATE);
    } else if (prng_chance(&prng, 1, 2 * (uint64_t)ONE_SEED_IN)) {
        plot = prng_chance(&prng, 1, 2) ? DOUBLE_BOOTSTRAP_RECREATE : DOUBLE_BOOTSTRAP_ABSENT;
    } else if (prng_chance(&prng, 1, 2 * (uint64_t)ONE_SEED_IN)) {
        plot = DOUBLE_BOOTSTRAP_RETURN;
    } else {
        return;
    }
    double_bootstrap_run(
        seed, plot, (enum double_bootstrap_profile)prng_below(&prng, DOUBLE_BOOTSTRAP_PROFILES),
        violation);
}
