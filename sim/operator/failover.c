/* Runs `quorate recover zone` as the command line does, with a slow and unlucky operator, and
 * brings the lost zone back. The checker `failover` holds the command to what it claims. */
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/cluster/zones.h"
#include "db/map_buf.h"
#include "node/offline/failover/coordinator.h"
#include "node/offline/failover/survivor.h"
#include "sim/operator/session.h"

#define ATTEMPTS_MAX      8
#define TROUBLED_ATTEMPTS 3 /* Only so many are interrupted, or meet further failures. */
#define ROUND_MS          50
#define RETRY_MS          2000
#define SERVES_MS         15000
#define FAILBACK_MS       60000
#define DISK_STEPS_MAX    40

enum ending { ENDS_DONE, ENDS_AT_RISK, ENDS_REFUSED, ENDS_INTERRUPTED };

/* All runs of the command for one outage. */
struct recovery {
    struct session *session; /* Borrowed. */
    uint64_t delay_ms;       /* The longest pause before an order. */
    bool is_troubled;        /* The present attempt may be interrupted, or meet failures. */
    bool zone_returns;       /* It does so soon after the first order. */
    bool has_ordered;
    char refusal[FAILOVER_TEXT_SIZE];
    /* What the last plan that was sent says. */
    struct cluster_map *new_map; /* Owned. */
    struct recovery_claim claim;
    bool must_rejoin[SIM_NODES_MAX + 1]; /* By place. */
    bool has_taken_effect;
};

/* ---- what the command claims ---- */

static void note_plan(struct recovery *recovery, const struct zone_failover *command)
{
    const struct fleet *fleet = &recovery->session->fleet;
    const struct recover_plan *plan = &command->plan;
    cluster_map_copy(recovery->new_map, plan->map);
    command_read_claim(plan, &command->proof, &recovery->claim);
    memset(recovery->must_rejoin, false, sizeof recovery->must_rejoin);
    for (size_t i = 0; i < plan->old_map->node_count && recovery->claim.is_lossless; i++) {
        const struct cluster_node *node = &plan->old_map->nodes[i];
        recovery->must_rejoin[fleet_place_of(fleet, node->id)] =
            node->state == CLUSTER_NODE_NORMAL && cluster_map_node(plan->map, node->id) == NULL;
    }
}

static void take_effect(struct recovery *recovery)
{
    struct session *session = recovery->session;
    struct fleet *fleet = &session->fleet;
    fleet_trace(fleet, "the failover takes effect; %s",
                recovery->claim.is_lossless ? "no acknowledged write is lost"
                                            : "writes are at risk");
    Q_MARK_IF(FAILOVER_LOSSLESS, recovery->claim.is_lossless);
    Q_MARK_IF(FAILOVER_FORCED, !recovery->claim.is_lossless);
    recovery->has_taken_effect = true;
    command_adopt(session, recovery->new_map, &recovery->claim);
}

/* Like session_wait. The failover takes effect when the first node runs in the new cluster. */
static void pass_time(struct recovery *recovery, uint64_t ms)
{
    const struct testnet *testnet = &recovery->session->fleet.testnet;
    for (uint64_t i = 0; i < ms; i++) {
        session_wait(recovery->session, 1);
        for (node_id place = 1; place <= SIM_NODES_MAX && !recovery->has_taken_effect; place++) {
            const struct node *node = testnet_node(testnet, place);
            if (node != NULL && recovery->new_map->version > 0 &&
                node_cluster_id(node->ctx) == recovery->new_map->cluster_id) {
                take_effect(recovery);
            }
        }
    }
}

/* ---- one run of the command ---- */

/* Returns the node at that place if the command can reach it, or NULL. */
static struct node *reach(struct session *session, node_id place)
{
    const struct testnet_place *process = &session->fleet.testnet.places[place];
    if (process->node == NULL || process->is_isolated || outage_covers(session, place)) {
        return NULL;
    }
    testnet_touch(&session->fleet.testnet, place);
    return process->node;
}

static void collect_reports(struct session *session, struct zone_failover *command)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        struct node *node = reach(session, place);
        struct buf report = {0};
        if (node != NULL) {
            failover_report(node, &report);
        }
        if (buf_size(&report) > 0 && !failover_add_report(command, buf_bytes(&report), "")) {
            violation_report(session->fleet.violation, FAILOVER_CHECKER,
                             "the report of machine %u is malformed", place);
        }
        buf_deinit(&report);
    }
}

/* Returns whether the node at that place confirms the order. */
static bool give_order(struct recovery *recovery,
                       const struct zone_failover *command,
                       node_id place)
{
    struct session *session = recovery->session;
    struct fleet *fleet = &session->fleet;
    struct fleet_machine *machine = &fleet->machines[place];
    /* The witness of a rollback must not forget it. */
    const bool loses_power = recovery->is_troubled &&
                             session->outage.fault != SURVIVOR_IS_ROLLED_BACK &&
                             prng_chance(&fleet->prng, 1, 8);
    char error[512] = "";
    disk_die_after(machine->storage.disk, loses_power ? prng_between(&fleet->prng, 1, 8) : 0);
    const int err = failover_obey(testnet_node(&fleet->testnet, place), buf_bytes(&command->order),
                                  error, sizeof error);
    const bool has_died = disk_is_down(machine->storage.disk);
    disk_die_after(machine->storage.disk, 0);
    fleet_trace(fleet, "  order in phase %d for machine %u: %s %s", (int)command->phase, place,
                has_died ? "it loses power" : err_text(err), error);
    if (has_died) {
        fleet_stop(fleet, place);
        session->mend_at_ms[place] = fleet->testnet.now_ms + prng_between(&fleet->prng, 1, 300);
    } else if (recovery->is_troubled && command->phase == FAILOVER_APPLYING &&
               prng_chance(&fleet->prng, 1, 3)) {
        machine->dies_after = prng_between(&fleet->prng, 1, DISK_STEPS_MAX);
    }
    if (recovery->zone_returns && !recovery->has_ordered) {
        session->outage.ends_at_ms =
            fleet->testnet.now_ms + 1 + prng_below(&fleet->prng, recovery->delay_ms);
    }
    recovery->has_ordered = true;
    return err == Q_OK && !has_died;
}

static node_id find_recipient(struct session *session, node_id id)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (session->fleet.machines[place].number == id && reach(session, place) != NULL) {
            return place;
        }
    }
    return NODE_NONE;
}

/* Returns false if the operator interrupts the command. */
static bool send_orders(struct recovery *recovery, const struct zone_failover *command)
{
    struct session *session = recovery->session;
    struct prng *prng = &session->fleet.prng;
    for (size_t i = 0; i < command->recipient_count; i++) {
        pass_time(recovery, prng_below(prng, recovery->delay_ms));
        if (command->phase == FAILOVER_APPLYING && !recovery->has_taken_effect) {
            note_plan(recovery, command);
            Q_MARK_IF(FAILOVER_LINK_HEALS, !session->outage.is_cut);
        }
        const node_id place = find_recipient(session, command->recipients[i]);
        if (place == NODE_NONE || !give_order(recovery, command, place)) {
            return true;
        }
        if (recovery->is_troubled && prng_chance(prng, 1, 6)) {
            Q_MARK(FAILOVER_INTERRUPTED);
            return false;
        }
        if (recovery->is_troubled && session->outage.fault == SURVIVORS_RESTART &&
            prng_chance(prng, 1, 4)) {
            outage_restart_survivor(session);
        }
    }
    return true;
}

static enum ending run_command(struct recovery *recovery, bool allows_loss, bool cancels)
{
    struct session *session = recovery->session;
    struct fleet *fleet = &session->fleet;
    const struct failover_options options = {.zone.text = {session->outage.zone},
                                             .attempt = prng_next(&fleet->prng) | 1,
                                             .allows_loss = allows_loss,
                                             .cancels = cancels};
    fleet_trace(fleet, "operator: recover zone %s%s%s", options.zone.text,
                allows_loss ? " --allow-loss" : "", cancels ? " --cancel" : "");
    struct zone_failover *command = failover_new(&options);
    enum ending ending = ENDS_INTERRUPTED;
    while (!session_is_over(session)) {
        collect_reports(session, command);
        const enum failover_step step = failover_decide(command, fleet->testnet.now_ms);
        if (step == FAILOVER_DONE || step == FAILOVER_REFUSED) {
            ending = step == FAILOVER_DONE ? ENDS_DONE
                     : command->is_at_risk ? ENDS_AT_RISK
                                           : ENDS_REFUSED;
            break;
        }
        if (step == FAILOVER_SEND && !send_orders(recovery, command)) {
            break;
        }
        pass_time(recovery, ROUND_MS);
    }
    Q_MARK_IF(FAILOVER_RESUMED, ending == ENDS_DONE && command->was_planned);
    Q_MARK_IF(FAILOVER_CANCELLED, ending == ENDS_DONE && cancels && command->released_count > 0);
    Q_MARK_IF(FAILOVER_AT_RISK, ending == ENDS_AT_RISK);
    memcpy(recovery->refusal, command->text, sizeof recovery->refusal);
    fleet_trace(fleet, "  %s",
                ending == ENDS_DONE          ? "done"
                : ending == ENDS_INTERRUPTED ? "interrupted"
                                             : command->text);
    failover_free(command);
    pass_time(recovery, 1);
    return ending;
}

/* ---- the failover ---- */

static struct recovery begin_recovery(struct session *session)
{
    return (struct recovery){.session = session,
                             .delay_ms = prng_chance(&session->fleet.prng, 1, 2) ? 20 : 1500,
                             .new_map = map_new()};
}

void failover_expect_refusal(struct session *session)
{
    struct recovery recovery = begin_recovery(session);
    if (run_command(&recovery, true, false) != ENDS_REFUSED || recovery.has_ordered) {
        violation_report(session->fleet.violation, FAILOVER_CHECKER,
                         "the command stops nodes of a cluster that is whole");
    }
    Q_MARK(FAILOVER_HAS_MAJORITY);
    heap_free(recovery.new_map);
}

/* Starts every machine that has a disk, and then leaves no survivor stopped. A node that still does
 * not answer will never run again. */
static void give_up(struct recovery *recovery)
{
    recovery->is_troubled = false;
    failures_end(recovery->session);
    pass_time(recovery, 1);
    const bool cancels = !recovery->has_taken_effect;
    if (run_command(recovery, false, cancels) == ENDS_REFUSED) {
        (void)run_command(recovery, true, cancels);
    }
}

/* Repeats the command as its messages advise. Returns whether the survivors are to serve alone. */
static bool fail_over(struct recovery *recovery, bool must_be_lossless)
{
    struct session *session = recovery->session;
    struct prng *prng = &session->fleet.prng;
    const bool has_troubles = prng_chance(prng, 2, 3);
    bool allows_loss = false;
    for (int attempt = 0; attempt < ATTEMPTS_MAX && !session_is_over(session); attempt++) {
        recovery->is_troubled = has_troubles && attempt < TROUBLED_ATTEMPTS;
        const enum ending ending = run_command(recovery, allows_loss, false);
        if (ending == ENDS_DONE) {
            return true;
        }
        if (ending == ENDS_INTERRUPTED) {
            pass_time(recovery, prng_below(prng, RETRY_MS));
            if (prng_chance(prng, 1, 3)) {
                (void)run_command(recovery, false, true);
            }
            continue;
        }
        if (!recovery->has_taken_effect && !must_be_lossless &&
            (!session->outage.is_cut || prng_chance(prng, 1, 4))) {
            break;
        }
        allows_loss = ending == ENDS_AT_RISK && !must_be_lossless;
        pass_time(recovery, RETRY_MS);
    }
    if (must_be_lossless) {
        violation_report(session->fleet.violation, FAILOVER_CHECKER,
                         "the rule was in force and all survivors are sound, but the command says: "
                         "%s",
                         recovery->refusal);
    }
    give_up(recovery);
    return recovery->has_taken_effect;
}

/* ---- the way back ---- */

static bool are_all_reachable(const struct fleet *fleet)
{
    bool are = true;
    for (size_t i = 0; i < fleet->map->node_count; i++) {
        are = are && fleet_is_reachable(fleet, fleet->map->nodes[i].id);
    }
    return are;
}

static bool have_all_their_disks(const struct fleet *fleet)
{
    bool have = true;
    for (size_t i = 0; i < fleet->map->node_count; i++) {
        const struct cluster_node *node = &fleet->map->nodes[i];
        have = have && (node->state == CLUSTER_NODE_JOINING ||
                        fleet_place_of(fleet, node->id) != NODE_NONE);
    }
    return have;
}

static void serve_alone(struct recovery *recovery)
{
    struct session *session = recovery->session;
    struct fleet *fleet = &session->fleet;
    const uint64_t wanted = load_success_count(fleet->load) + 5;
    load_set_pause(fleet->load, LOAD_BUSY_MS);
    for (int i = 0; load_success_count(fleet->load) < wanted && are_all_reachable(fleet) &&
                    !session_is_over(session);
         i++) {
        if (i == SERVES_MS) {
            violation_report(fleet->violation, FAILOVER_CHECKER, "the survivors do not serve");
        }
        session_wait(session, 1);
    }
    probe_keys_write(session);
    session_wait(session, prng_below(&fleet->prng, 500));
}

/* Returns a machine that the failover has left behind and that is no member yet, or NODE_NONE. */
static node_id find_absent(const struct recovery *recovery)
{
    const struct fleet *fleet = &recovery->session->fleet;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        const struct fleet_machine *machine = &fleet->machines[place];
        if (recovery->must_rejoin[place] && machine->storage.disk != NULL &&
            !fleet_is_member(fleet, place)) {
            return place;
        }
    }
    return NODE_NONE;
}

static bool awaits_rule(const struct fleet *fleet)
{
    const struct cluster_keyspace *keyspace = &fleet->map->keyspaces[0];
    return keyspace->must_span_zones && !zones_rule_is_in_force(fleet->map, keyspace) &&
           zone_find_cramped_keyspace(fleet->map) == NULL;
}

/* Without any command, the old nodes must rejoin, and the rule must return if there is room. */
static void await_failback(struct recovery *recovery)
{
    struct session *session = recovery->session;
    struct fleet *fleet = &session->fleet;
    const uint64_t until_ms = fleet->testnet.now_ms + FAILBACK_MS;
    while ((find_absent(recovery) != NODE_NONE || awaits_rule(fleet)) &&
           have_all_their_disks(fleet) && !session_is_over(session)) {
        if (fleet->testnet.now_ms >= until_ms) {
            violation_report(fleet->violation, FAILOVER_CHECKER,
                             "a minute after the zone's return, %s (machine %u is absent)",
                             awaits_rule(fleet) ? "the rule is not in force"
                                                : "the zone is not whole",
                             find_absent(recovery));
        }
        session_wait(session, ROUND_MS);
    }
    Q_MARK_IF(FAILBACK_RULE_RETURNS,
              zones_rule_is_in_force(fleet->map, &fleet->map->keyspaces[0]) &&
                  fleet->map->keyspaces[0].must_span_zones);
}

static void destroy_zone(struct session *session)
{
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (outage_covers(session, place) && !fleet_is_member(&session->fleet, place)) {
            fleet_wipe(&session->fleet, place);
            session->mend_at_ms[place] = 0;
        }
    }
}

/* With two replicas, a survivor that restarts may have no witness, and then proves nothing. */
static bool is_rule_in_force_everywhere(const struct cluster_map *map)
{
    bool is = true;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        is = is && map->keyspaces[i].must_span_zones && map->keyspaces[i].replication >= 4 &&
             zones_rule_is_in_force(map, &map->keyspaces[i]);
    }
    return is;
}

void failover_and_back(struct session *session, bool is_calm)
{
    struct fleet *fleet = &session->fleet;
    struct outage *outage = &session->outage;
    while (!session_is_over(session) &&
           (outage->lost_at_ms == 0 || fleet->testnet.now_ms < outage->lost_at_ms)) {
        session_wait(session, 1);
    }
    session->failure_count++;
    struct recovery recovery = begin_recovery(session);
    recovery.zone_returns = prng_chance(&fleet->prng, 1, 3);
    load_set_pause(fleet->load, (uint64_t)4 * LOAD_BUSY_MS);
    session_wait(session, prng_below(&fleet->prng, 2500));
    outage_harm_survivors(session);
    session_wait(session, prng_below(&fleet->prng, prng_chance(&fleet->prng, 1, 4) ? 20 : 1500));
    const bool must_be_lossless = is_calm && !recovery.zone_returns &&
                                  outage->fault <= SURVIVORS_RESTART &&
                                  is_rule_in_force_everywhere(fleet->map);
    const bool has_failed_over = fail_over(&recovery, must_be_lossless);
    if (has_failed_over) {
        serve_alone(&recovery);
    }
    if (has_failed_over && outage->is_cut && prng_chance(&fleet->prng, 1, 6)) {
        destroy_zone(session);
    }
    outage_end(session);
    session_wait(session, 500);
    failures_end(session);
    load_set_pause(fleet->load, LOAD_SLOW_MS);
    if (has_failed_over) {
        await_failback(&recovery);
    }
    heap_free(recovery.new_map);
}
