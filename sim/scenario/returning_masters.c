#include "sim/scenario/returning_masters.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/masters.h"
#include "front/session/session.h"
#include "front/session/turn.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/sentinel_master.h"
#include "node/raft/leadership.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/clock.h"
#include "sim/world/testnet_storage.h"

#include <inttypes.h>

#define CHECKER     "masters"
#define MOST_NODES  5
#define MOST_SHARDS 7
#define REPLICAS    3
#define FAULTS      4
#define FLAPS       12
#define PORT_BASE   7000 /* A node's port is this plus its id. */
#define ASK_MS      100
/* A master whose process has ended is replaced within FAILOVER_MS, and one that is silent within
 * SILENCE_MS. */
#define FAILOVER_MS 20
#define SILENCE_MS  9000
/* Time to notice that a leader has failed, to elect another, and to record it. Sentinel must not
 * need SILENCE_MS. */
#define ELECTION_MS 4000
/* How long a stopping node runs on after it has resigned. */
#define DRAIN_MS 2000
/* Time for an election in group 0 and a proposal or two. */
#define RECORD_MS 5000
/* Time for both ends of a broken link to learn that the others still reach them. */
#define WITNESS_MS 16000
/* Until then each node may change the map this often. */
#define DISPUTES_MAX 8
/* Longer than the wait of a node that has failed once. */
#define REST_MS   (UINT64_C(2) * MASTER_RETURN_MS)
#define SETTLE_MS (MASTER_RETURN_MS_MAX + 30000)

struct masters {
    node_id of_shard[MOST_SHARDS];
};

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct testnet_storage storages[MOST_NODES + 1];
    struct front fronts[MOST_NODES + 1];
    struct testnet testnet;
    node_id node_count;
    uint32_t shard_count;
    bool is_unfinalized; /* The cluster runs at the previous release's version. */
    bool has_ports;      /* If not, the other shards' preferred leaders count as their masters. */
    bool uses_sentinel;
    struct session *subscribers[MOST_NODES + 1]; /* Owned; to +switch-master. */
    unsigned away;  /* A bit for each node that is down, cut off, or lacks the port. */
    node_id former; /* The Sentinel shard's master before the present fault. */
    node_id winner; /* The first other leader of that shard since then. */
    uint64_t change_counts[MOST_NODES + 1]; /* Of each node's Sentinel, at that time. */
    struct masters first;                   /* Before any fault. */
    struct masters named;                   /* The last that all nodes agreed on. */
};

/* ---- nodes ---- */

static uint64_t after_turn(void *context, node_id id)
{
    struct scenario *scenario = context;
    const struct raft *raft = node_raft(scenario->fronts[id].node->groups, CLUSTER_GROUP_FIRST);
    if (scenario->winner == NODE_NONE && id != scenario->former && raft != NULL &&
        raft->role == RAFT_LEADER) {
        scenario->winner = id;
    }
    front_turn(&scenario->fronts[id]);
    return front_deadline(&scenario->fronts[id]);
}

static void before_message(void *context, node_id from, node_id to, struct bytes body)
{
    (void)context;
    (void)from;
    (void)to;
    (void)body;
}

static void ignore_wake(void *context, struct session *session)
{
    (void)context;
    (void)session;
}

/* Sends a command on a new connection, which the caller owns. */
static struct session *send_command(struct scenario *scenario, node_id id, const char *text)
{
    struct front *front = &scenario->fronts[id];
    struct session *session = session_new(front, SESSION_RESP, "10.1.0.1:1", ignore_wake, NULL);
    const struct bytes command = bytes_of_text(text);
    session_set_listener(session, &front->listeners[1]);
    memcpy(session_input_reserve(session, command.size), command.data, command.size);
    session_input_added(session, command.size);
    return session;
}

/* Replaces the node's subscriber, or only closes it. */
static void set_subscriber(struct scenario *scenario, node_id id, bool is_wanted)
{
    if (scenario->subscribers[id] != NULL) {
        session_free(scenario->subscribers[id]);
    }
    scenario->subscribers[id] =
        is_wanted ? send_command(scenario, id, "SUBSCRIBE +switch-master\r\n") : NULL;
}

static void power_on(struct scenario *scenario, node_id id, bool has_port)
{
    struct testnet *testnet = &scenario->testnet;
    testnet_power_on(testnet, id, &scenario->storages[id], &scenario->prng, scenario->violation,
                     CHECKER);
    struct node *node = testnet_node(testnet, id);
    if (node == NULL) {
        return;
    }
    const struct client_address addresses[] = {
        {.name = LISTENER_DEFAULT, .protocol = CLIENT_RESP, .host = "host", .port = PORT_BASE},
        {.name = "apps",
         .protocol = CLIENT_RESP,
         .host = "host",
         .port = (uint16_t)(PORT_BASE + id)}};
    scenario->fronts[id] = (struct front){
        .node = node,
        .env = &testnet->places[id].env,
        .listeners = {{.name = LISTENER_DEFAULT},
                      {.name = "apps",
                       .mode = scenario->has_ports ? LISTENER_REDIS_CLUSTER : LISTENER_STANDALONE}},
        .listener_count = has_port ? 2 : 1};
    front_init(&scenario->fronts[id]);
    node_advertise(node->control, addresses, scenario->fronts[id].listener_count);
    testnet_watch_links(testnet, id);
    scenario->away &= has_port ? ~(1U << id) : ~0U;
    set_subscriber(scenario, id, scenario->uses_sentinel && has_port);
}

static void power_off(struct scenario *scenario, node_id id)
{
    if (testnet_node(&scenario->testnet, id) != NULL) {
        set_subscriber(scenario, id, false);
        front_stop(&scenario->fronts[id]);
        testnet_power_off(&scenario->testnet, id, &scenario->storages[id]);
    }
    /* The testnet refuses a connection only once, so no message may arrive after that. */
    for (node_id to = 1; to <= scenario->node_count; to++) {
        testnet_drop_mail(&scenario->testnet, id, to);
    }
    scenario->away |= 1U << id;
}

static void run_for(struct scenario *scenario, uint64_t duration_ms)
{
    for (uint64_t i = 0; i < duration_ms && !scenario->violation->found; i++) {
        testnet_step(&scenario->testnet);
    }
}

static bool is_away(const struct scenario *scenario, node_id id)
{
    return (scenario->away >> id & 1) != 0;
}

/* The newest map of a node that is not away. */
static const struct cluster_map *newest_map(const struct scenario *scenario)
{
    const struct cluster_map *newest = NULL;
    for (node_id id = 1; id <= scenario->node_count; id++) {
        const struct cluster_map *map =
            is_away(scenario, id) ? NULL : node_map(testnet_node(&scenario->testnet, id)->ctx);
        newest = newest == NULL || (map != NULL && map->version > newest->version) ? map : newest;
    }
    Q_CHECK(newest != NULL);
    return newest;
}

static struct cluster_members replicas_up(const struct scenario *scenario, uint32_t index)
{
    const struct cluster_members *replicas = &newest_map(scenario)->shards[index].replicas;
    struct cluster_members up = {0};
    for (size_t i = 0; i < replicas->count; i++) {
        if (!is_away(scenario, replicas->nodes[i])) {
            up.nodes[up.count++] = replicas->nodes[i];
        }
    }
    return up;
}

/* ---- what clients see ---- */

/* Reads the masters from CLUSTER SLOTS. Each shard has one range, in the order of the shards. */
static bool parse_slots(const struct scenario *scenario, struct bytes reply, struct masters *out)
{
    struct buf joined = {0};
    uint32_t count = 0;
    size_t at = sizeof "*N\r\n" - 1;
    while (at < reply.size && count < scenario->shard_count) {
        struct resp_reply range;
        size_t size = 0;
        const int err =
            resp_read(bytes_of(reply.data + at, reply.size - at), &joined, &range, &size);
        Q_CHECK(err == Q_OK);
        at += size;
        /* The range is "first,last,host,port,...", and a port ends in its node's id. */
        size_t end = 0;
        for (int commas = 0; commas < 4; end++) {
            Q_CHECK(end < range.text.size);
            commas += range.text.data[end] == ',';
        }
        out->of_shard[count++] = (node_id)(range.text.data[end - 2] - '0');
    }
    buf_deinit(&joined);
    return count == scenario->shard_count;
}

static bool ask_port(struct scenario *scenario, node_id id, struct masters *out_masters)
{
    struct session *session = send_command(scenario, id, "CLUSTER SLOTS\r\n");
    const struct bytes reply = buf_bytes(session_output(session));
    const bool has_slots =
        reply.size > 0 && reply.data[0] == '*' && parse_slots(scenario, reply, out_masters);
    session_free(session);
    return has_slots;
}

/* Returns NODE_NONE if the node names no master, or one that lacks the listener. */
static node_id ask_sentinel(struct scenario *scenario, node_id id)
{
    struct session *session =
        send_command(scenario, id, "SENTINEL get-master-addr-by-name mymaster\r\n");
    const struct bytes reply = buf_bytes(session_output(session));
    const node_id master =
        bytes_starts_with(reply, "*2") ? (node_id)(reply.data[reply.size - 3] - '0') : NODE_NONE;
    session_free(session);
    return master;
}

static node_id leader_of(const struct scenario *scenario, uint32_t shard)
{
    for (node_id id = 1; id <= scenario->node_count; id++) {
        const struct raft *raft = is_away(scenario, id)
                                      ? NULL
                                      : node_raft(testnet_node(&scenario->testnet, id)->groups,
                                                  CLUSTER_GROUP_FIRST + shard);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

/* The first choice among the nodes that are not away, or NODE_NONE. */
static node_id preferred_leader_of(const struct scenario *scenario, uint32_t index)
{
    const struct cluster_map *map = newest_map(scenario);
    const struct cluster_members up = replicas_up(scenario, index);
    return cluster_first_master(map, &map->shards[index], map->shards[index].master, &up);
}

/* Returns false if the node shows no masters yet. */
static bool ask(struct scenario *scenario, node_id id, struct masters *out_masters)
{
    *out_masters = (struct masters){0};
    const node_id named = scenario->uses_sentinel ? ask_sentinel(scenario, id) : NODE_NONE;
    if (!scenario->has_ports) {
        out_masters->of_shard[0] = named;
        for (uint32_t i = 1; i < scenario->shard_count; i++) {
            out_masters->of_shard[i] = preferred_leader_of(scenario, i);
        }
        return named != NODE_NONE;
    }
    const bool has_slots = ask_port(scenario, id, out_masters);
    if (has_slots && named != NODE_NONE && named != out_masters->of_shard[0]) {
        violation_report(scenario->violation, CHECKER,
                         "at node %u, Sentinel names node %u and the port names node %u", id, named,
                         out_masters->of_shard[0]);
    }
    return has_slots;
}

/* Whether all nodes that are not away name the same masters, none of which is away. If so, it
 * stores them in `named`. */
static bool all_agree(struct scenario *scenario)
{
    struct masters agreed = {0};
    for (node_id id = 1; id <= scenario->node_count; id++) {
        struct masters masters;
        if (is_away(scenario, id)) {
            continue;
        }
        if (!ask(scenario, id, &masters) ||
            (agreed.of_shard[0] != NODE_NONE && memcmp(&agreed, &masters, sizeof agreed) != 0)) {
            return false;
        }
        agreed = masters;
    }
    for (uint32_t i = 0; i < scenario->shard_count; i++) {
        if (is_away(scenario, agreed.of_shard[i])) {
            return false;
        }
    }
    scenario->named = agreed;
    return true;
}

/* The sum of the squares of the nodes' numbers of shards. */
static unsigned imbalance_of(const struct scenario *scenario, const struct masters *masters)
{
    unsigned sum = 0;
    for (uint32_t i = 0; i < scenario->shard_count; i++) {
        for (uint32_t j = 0; j < scenario->shard_count; j++) {
            sum += masters->of_shard[i] == masters->of_shard[j];
        }
    }
    return sum;
}

/* Whether the nodes agree on masters that are balanced, and that lead their shards. */
static bool is_settled(struct scenario *scenario)
{
    if (!all_agree(scenario) ||
        imbalance_of(scenario, &scenario->named) > imbalance_of(scenario, &scenario->first)) {
        return false;
    }
    for (uint32_t i = 0; i < scenario->shard_count; i++) {
        if (leader_of(scenario, i) != scenario->named.of_shard[i]) {
            return false;
        }
    }
    for (node_id id = 1; id <= scenario->node_count && scenario->uses_sentinel; id++) {
        if (ask_sentinel(scenario, id) == NODE_NONE) {
            return false;
        }
    }
    return true;
}

static void await_condition(struct scenario *scenario,
                            bool (*holds)(struct scenario *scenario),
                            uint64_t within_ms,
                            const char *failure)
{
    for (uint64_t ms = 0; !scenario->violation->found && !holds(scenario); ms += ASK_MS) {
        if (ms >= within_ms) {
            violation_report(scenario->violation, CHECKER, "after %" PRIu64 " ms, %s", ms, failure);
        }
        run_for(scenario, ASK_MS);
    }
}

static void expect_masters(struct scenario *scenario, struct masters expected, const char *when)
{
    for (uint32_t i = 0; i < scenario->shard_count && !scenario->violation->found; i++) {
        if (scenario->named.of_shard[i] != expected.of_shard[i]) {
            violation_report(scenario->violation, CHECKER,
                             "the master of shard %u is node %u instead of node %u %s", i,
                             scenario->named.of_shard[i], expected.of_shard[i], when);
        }
    }
}

/* Waits for the cluster to settle, and checks that it then rests. */
static void settle(struct scenario *scenario)
{
    run_for(scenario, REST_MS);
    await_condition(scenario, is_settled, SETTLE_MS,
                    "the nodes do not name the same, balanced masters that lead");
    if (scenario->violation->found) {
        return;
    }
    const struct masters settled = scenario->named;
    const uint64_t version = newest_map(scenario)->version;
    run_for(scenario, REST_MS);
    if (!all_agree(scenario) || newest_map(scenario)->version != version) {
        violation_report(scenario->violation, CHECKER, "the map or a master changes at rest");
    }
    expect_masters(scenario, settled, "at rest");
}

/* ---- Sentinel's events ---- */

static unsigned count_events(const struct scenario *scenario, node_id id)
{
    const struct bytes output = buf_bytes(session_output(scenario->subscribers[id]));
    unsigned count = 0;
    for (size_t at = 0; at < output.size; at++) {
        count += bytes_starts_with(bytes_of(output.data + at, output.size - at), "mymaster ");
    }
    return count;
}

/* Whether balance may have taken the Sentinel shard from `holder`, because that node has no other
 * shard with a replica on the present master. */
static bool was_given_back(const struct scenario *scenario, node_id holder)
{
    const node_id heir = scenario->named.of_shard[0];
    bool has_other = false;
    for (uint32_t i = 1; i < scenario->shard_count; i++) {
        has_other |= scenario->named.of_shard[i] == holder &&
                     cluster_members_have(&newest_map(scenario)->shards[i].replicas, heir);
    }
    return scenario->shard_count > 1 && heir != holder && !has_other;
}

/* Call it before a fault, with the cluster at rest. */
static void begin_counting(struct scenario *scenario)
{
    scenario->former = scenario->named.of_shard[0];
    scenario->winner = NODE_NONE;
    for (node_id id = 1; id <= scenario->node_count && scenario->uses_sentinel; id++) {
        set_subscriber(scenario, id, true);
        scenario->change_counts[id] = scenario->fronts[id].failover.change_count;
    }
}

/* Changes within a second share an event. A victim that was cut off has closed its subscriber, and
 * one that has restarted has seen no change, unless for balance. */
static void expect_events(struct scenario *scenario, node_id victim)
{
    const bool has_failed = victim == scenario->former;
    const unsigned expected =
        has_failed + was_given_back(scenario, has_failed ? scenario->winner : scenario->former);
    if (has_failed && expected == 1 && scenario->named.of_shard[0] != scenario->winner) {
        violation_report(scenario->violation, CHECKER,
                         "node %u has won the election, but node %u is the new master",
                         scenario->winner, scenario->named.of_shard[0]);
    }
    for (node_id id = 1; id <= scenario->node_count && !scenario->violation->found; id++) {
        const unsigned events = count_events(scenario, id);
        const uint64_t count = scenario->fronts[id].failover.change_count;
        const uint64_t changes = count - scenario->change_counts[id];
        const bool is_right = id == victim ? events <= (count > 0 ? expected : 0)
                                           : changes == expected && events <= expected &&
                                                 (events > 0) == (changes > 0);
        if (!is_right) {
            violation_report(scenario->violation, CHECKER,
                             "node %u names %" PRIu64 " new masters and announces %u instead of %u",
                             id, changes, events, expected);
        }
    }
}

/* ---- faults ---- */

/* Whether no node that is up names the Sentinel shard's former master, if that is away. */
static bool sentinel_has_moved(struct scenario *scenario)
{
    for (node_id id = 1; id <= scenario->node_count; id++) {
        const node_id named = is_away(scenario, id) ? id : ask_sentinel(scenario, id);
        if (named == NODE_NONE || (named != id && is_away(scenario, named))) {
            return false;
        }
    }
    return true;
}

/* Call it when processes have ended. Only the Sentinel shard may wait, for a possible election. */
static void expect_failover(struct scenario *scenario)
{
    run_for(scenario, FAILOVER_MS);
    const bool may_wait = 2 * replicas_up(scenario, 0).count > REPLICAS;
    for (node_id id = 1; id <= scenario->node_count && scenario->has_ports; id++) {
        struct masters masters = {0};
        const bool is_asked = !is_away(scenario, id) && ask(scenario, id, &masters);
        for (uint32_t i = may_wait; i < scenario->shard_count && is_asked; i++) {
            if (is_away(scenario, masters.of_shard[i])) {
                violation_report(scenario->violation, CHECKER,
                                 "node %u names a master whose process has ended", id);
            }
        }
    }
    if (may_wait || scenario->has_ports) {
        await_condition(scenario, all_agree, may_wait ? ELECTION_MS : 0,
                        "a master whose process has ended is not replaced");
    }
}

/* Call when the victim is back. `meanwhile` are the masters while it was away. */
static void expect_no_needless_move(struct scenario *scenario,
                                    node_id victim,
                                    struct masters meanwhile)
{
    settle(scenario);
    if (scenario->uses_sentinel) {
        expect_events(scenario, victim);
    }
    if (scenario->has_ports &&
        imbalance_of(scenario, &meanwhile) == imbalance_of(scenario, &scenario->named)) {
        expect_masters(scenario, meanwhile, "although moving it balances nothing");
    }
}

static void restart(struct scenario *scenario, node_id victim)
{
    power_off(scenario, victim);
    expect_failover(scenario);
    run_for(scenario, RECORD_MS);
    power_on(scenario, victim, true);
    expect_no_needless_move(scenario, victim, scenario->named);
}

/* Stops the victim as SIGTERM does. Sentinel must leave it while it still runs. */
static void stop(struct scenario *scenario, node_id victim)
{
    struct node *node = testnet_node(&scenario->testnet, victim);
    node_prepare_stop(node);
    scenario->away |= 1U << victim;
    if (scenario->uses_sentinel) {
        await_condition(scenario, sentinel_has_moved, DRAIN_MS, "Sentinel names a stopping node");
    }
    run_for(scenario, prng_below(&scenario->prng, DRAIN_MS / 2));
    restart(scenario, victim);
}

/* Hangs the victim, or drops its messages, or makes a firewall refuse its connections. */
static void set_silent(struct scenario *scenario, node_id victim, uint64_t kind, bool is_silent)
{
    struct testnet_place *place = &scenario->testnet.places[victim];
    place->paused_until_ms = kind == 0 && is_silent ? UINT64_MAX : 0;
    place->is_isolated = kind == 1 && is_silent;
    scenario->testnet.has_silent_cuts = kind != 2 || !is_silent;
    for (node_id id = 1; id <= scenario->node_count && kind == 2; id++) {
        if (id != victim) {
            testnet_cut(&scenario->testnet, victim, id, is_silent);
        }
    }
    scenario->away = is_silent ? 1U << victim : 0;
}

static void fall_silent(struct scenario *scenario, node_id victim)
{
    const uint64_t kind = prng_below(&scenario->prng, 3);
    set_silent(scenario, victim, kind, true);
    if (scenario->uses_sentinel) {
        await_condition(scenario, sentinel_has_moved, ELECTION_MS, "Sentinel names a silent node");
    }
    run_for(scenario, SILENCE_MS);
    await_condition(scenario, all_agree, 0, "a silent master is not replaced");
    run_for(scenario, prng_below(&scenario->prng, RECORD_MS) + RECORD_MS);
    set_silent(scenario, victim, kind, false);
    expect_no_needless_move(scenario, victim, scenario->named);
}

/* Stops the victim and another voter of group 0. With three voters, nothing can be recorded. */
static void lose_majority(struct scenario *scenario, node_id victim)
{
    const struct cluster_members voters = newest_map(scenario)->root.replicas;
    const node_id other = voters.nodes[voters.nodes[0] == victim ? 1 : 0];
    power_off(scenario, victim);
    power_off(scenario, other);
    expect_failover(scenario);
    run_for(scenario, prng_below(&scenario->prng, RECORD_MS));
    power_on(scenario, other, true);
    run_for(scenario, prng_below(&scenario->prng, RECORD_MS));
    power_on(scenario, victim, true);
    settle(scenario);
}

static void flap(struct scenario *scenario, node_id victim)
{
    const uint64_t version = newest_map(scenario)->version;
    for (int i = 0; i < FLAPS && !scenario->violation->found; i++) {
        power_off(scenario, victim);
        run_for(scenario, prng_between(&scenario->prng, 1, 1500));
        power_on(scenario, victim, true);
        /* The first returns last long enough to get shards back, unless the wait grows. */
        run_for(scenario, MASTER_RETURN_MS + prng_between(&scenario->prng, 500, 1500));
    }
    /* The others record their shards twice, and give them back once. */
    const uint64_t changes = newest_map(scenario)->version - version;
    if (changes > 3 * (uint64_t)(scenario->node_count - 1)) {
        violation_report(scenario->violation, CHECKER,
                         "%d restarts of node %u change the map %" PRIu64 " times", FLAPS, victim,
                         changes);
    }
    await_condition(scenario, all_agree, RECORD_MS, "the nodes disagree after a node has flapped");
}

/* Breaks the link between a master and its successor. Each takes the other for down, and both still
 * hear a majority. */
static void cut_link(struct scenario *scenario)
{
    const struct cluster_map *map = newest_map(scenario);
    const struct cluster_members order = cluster_master_order(map, &map->shards[0]);
    const uint64_t before = map->version;
    testnet_cut(&scenario->testnet, order.nodes[0], order.nodes[1], true);
    run_for(scenario, WITNESS_MS);
    uint64_t disputed = newest_map(scenario)->version;
    run_for(scenario, WITNESS_MS);
    if (newest_map(scenario)->version != disputed) {
        /* A node that each earlier fault has hit gets its shards back only after this wait. */
        run_for(scenario, (uint64_t)MASTER_RETURN_MS << (FAULTS + 1));
        disputed = newest_map(scenario)->version;
        run_for(scenario, WITNESS_MS);
    }
    const uint64_t later = newest_map(scenario)->version - disputed;
    if (disputed - before > DISPUTES_MAX * (uint64_t)scenario->node_count || later > 0) {
        violation_report(scenario->violation, CHECKER,
                         "a broken link changes the map %" PRIu64 " times, and then %" PRIu64
                         " times more",
                         disputed - before, later);
    }
    testnet_cut(&scenario->testnet, order.nodes[0], order.nodes[1], false);
    settle(scenario);
}

static void drop_port(struct scenario *scenario, node_id victim)
{
    if (!scenario->has_ports) {
        restart(scenario, victim);
        return;
    }
    power_off(scenario, victim);
    power_on(scenario, victim, false);
    run_for(scenario, REST_MS + RECORD_MS);
    await_condition(scenario, all_agree, 0, "a node without the port is not replaced");
    const struct cluster_map *map = newest_map(scenario);
    /* While the Sentinel shard has a record, those of its keyspace need no port. */
    for (size_t i = 0; i < map->shard_count && map->shards[0].master == NODE_NONE; i++) {
        if (map->shards[i].master == victim) {
            violation_report(scenario->violation, CHECKER,
                             "node %u lacks the port, and is still recorded as a master", victim);
        }
    }
    power_off(scenario, victim);
    power_on(scenario, victim, true);
    settle(scenario);
}

/* ---- the run ---- */

static void found_cluster(struct scenario *scenario)
{
    struct node_options options = testnet_default_options();
    options.seed = prng_next(&scenario->prng);
    options.address_count = scenario->node_count;
    options.shard_count = scenario->shard_count;
    options.replication = REPLICAS;
    options.dead_after_ms = 10 * SETTLE_MS;
    options.prefer_after_ms = (uint32_t)prng_between(&scenario->prng, 200, 5000);
    options.quiet_after_ms = 1000;
    options.version_max = scenario->is_unfinalized ? CLUSTER_VERSION_MIN : 0;
    struct testnet *testnet = &scenario->testnet;
    testnet_init(testnet, &options, SIM_WALL_BASE_MS);
    testnet->is_event_driven = true;
    testnet->has_silent_cuts = true; /* Or a node that redials a live peer would be refused. */
    testnet->redial_ms = (uint32_t)prng_between(&scenario->prng, 1, 1000);
    testnet->hooks = (struct testnet_hooks){scenario, after_turn, before_message};
    testnet_list_addresses(testnet);
    for (node_id id = 1; id <= scenario->node_count; id++) {
        testnet->places[id].latency_ms = prng_below(&scenario->prng, 20);
        power_on(scenario, id, true);
    }
    run_for(scenario, REST_MS);
    await_condition(scenario, all_agree, SETTLE_MS, "the new cluster has no masters");
    for (uint32_t i = 0; i < scenario->shard_count; i++) {
        scenario->first.of_shard[i] = newest_map(scenario)->shards[i].replicas.nodes[0];
    }
    await_condition(scenario, is_settled, SETTLE_MS, "the first masters do not lead");
    run_for(scenario, RECORD_MS);
}

void returning_masters_run(uint64_t seed, struct violation *violation)
{
    static void (*const KINDS[])(struct scenario * scenario, node_id victim) = {
        restart, restart, stop, fall_silent, fall_silent, lose_majority, drop_port};
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    struct prng *prng = &scenario->prng;
    scenario->violation = violation;
    prng_init(prng, seed ^ UINT64_C(0x4D41535445520002));
    scenario->node_count = (node_id)prng_between(prng, 3, MOST_NODES);
    scenario->shard_count =
        prng_chance(prng, 1, 2) ? 1 : (uint32_t)prng_between(prng, 2, MOST_SHARDS);
    scenario->is_unfinalized = !prng_chance(prng, 7, 8);
    scenario->uses_sentinel = prng_chance(prng, 2, 3);
    scenario->has_ports = !scenario->uses_sentinel || prng_chance(prng, 1, 2);
    found_cluster(scenario);
    for (int i = 0; i <= FAULTS && !violation->found; i++) {
        const node_id master = scenario->named.of_shard[prng_below(prng, scenario->shard_count)];
        const node_id victim =
            prng_chance(prng, 2, 3) ? master : (node_id)prng_between(prng, 1, scenario->node_count);
        begin_counting(scenario);
        if (i < FAULTS) {
            const uint64_t kind = prng_below(prng, sizeof KINDS / sizeof KINDS[0]);
            log_event(LOG_INFO, "scenario_fault", "kind=%" PRIu64 " node=%u", kind, victim);
            KINDS[kind](scenario, victim);
        } else if (prng_chance(prng, 1, 2)) {
            flap(scenario, victim); /* Last, because the victim then has to wait for minutes. */
        } else {
            cut_link(scenario);
        }
    }
    for (node_id id = 1; id <= scenario->node_count; id++) {
        power_off(scenario, id);
    }
    testnet_tear_down(&scenario->testnet, scenario->storages);
    heap_free(scenario);
}
