/* Carries out the simulated operator's commands: cluster changes as the HTTP front end sends them,
 * and `recover` as the server runs it. */
#include "base/err.h"
#include "front/dead_nodes.h"
#include "node/control/disaster/recover.h"
#include "node/control/health/local_status.h"
#include "sim/operator/session.h"
#include "sim/world/storage/engine.h"

#include <stdio.h>
#include <string.h>

/* ---- changes of the map ---- */

static void on_changed(struct map_change *change)
{
    ((struct session *)change->owner)->is_answered = true;
}

static void on_invited(struct node_invitation *invitation)
{
    ((struct session *)invitation->owner)->is_answered = true;
}

/* Waits for the command's answer. Stopping the node also answers its pending commands. */
static void await_answer(struct session *session, node_id via)
{
    testnet_touch(&session->fleet.testnet, via);
    while (!session->is_answered && !session_is_over(session)) {
        session_wait(session, 1);
    }
}

bool command_send(struct session *session, node_id via, struct cluster_command *command)
{
    struct node *node = testnet_node(&session->fleet.testnet, via);
    if (!node_sees_majority(node->control)) {
        node_ask_silent(node->control);
        fleet_trace(&session->fleet, "  no majority");
        return false;
    }
    if (command->kind == CLUSTER_COMMAND_CREATE || command->kind == CLUSTER_COMMAND_RESHARD) {
        dead_nodes_name(node->control, node_map(node->ctx), command);
    }
    session->is_answered = false;
    session->change = (struct map_change){.done = on_changed, .owner = session};
    router_change_map(node->router, &session->change, command, 0);
    await_answer(session, via);
    fleet_trace(&session->fleet, "  %s %s", err_text(session->change.result), session->change.text);
    return session->is_answered && session->change.result == Q_OK;
}

bool command_set_state(struct session *session, node_id number, enum cluster_node_state state)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    if (via == NODE_NONE) {
        return false;
    }
    fleet_trace(fleet, "operator: node %u is to be %s", number, cluster_node_state_text(state));
    const struct cluster_map *map = node_map(testnet_node(&fleet->testnet, via)->ctx);
    const struct cluster_node *node = cluster_map_node(map, number);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_STATE,
                                      .made_for = node != NULL ? node->changed : map->version,
                                      .node = {.id = number, .state = state}};
    return command_send(session, via, &command);
}

/* ---- new machines ---- */

static void set_up(
    struct session *session, node_id place, enum machine_command command, node_id via, node_id old)
{
    struct fleet *fleet = &session->fleet;
    fleet_wipe(fleet, place);
    fleet->machines[place].zone =
        (char)(fleet->zones != NULL ? zone_for_new_machine(session, old) : '\0');
    fleet->machines[place].command = command;
    fleet->machines[place].contact = via;
    session->mend_at_ms[place] = 0;
    session->newest_place = place;
    fleet_start(fleet, place);
}

bool command_invite(struct session *session, node_id place, node_id old)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    if (via == NODE_NONE || place == NODE_NONE || place == via ||
        !node_sees_majority(testnet_node(&fleet->testnet, via)->control)) {
        return false;
    }
    fleet_trace(fleet, "operator: machine %u is invited, to replace node %u", place, old);
    set_up(session, place, MACHINE_AWAITS, NODE_NONE, old);
    session->is_answered = false;
    session->invitation =
        (struct node_invitation){.replaces = old, .done = on_invited, .owner = session};
    node_invite(testnet_node(&fleet->testnet, via)->control, &session->invitation,
                fleet->testnet.places[place].address);
    await_answer(session, via);
    fleet_trace(fleet, "  %s %s", err_text(session->invitation.result), session->invitation.text);
    return session->is_answered && session->invitation.result == Q_OK;
}

void command_join(struct session *session, node_id place)
{
    const node_id via = fleet_draw_reachable(&session->fleet);
    if (via != NODE_NONE && place != NODE_NONE) {
        fleet_trace(&session->fleet, "operator: machine %u joins through machine %u", place, via);
        set_up(session, place, MACHINE_JOINS, via, NODE_NONE);
    }
}

/* ---- recover ---- */

struct survivors {
    size_t count;
    node_id places[SIM_NODES_MAX];
    struct recover_survey surveys[SIM_NODES_MAX];
};

static struct recover_disk open_disk(struct fleet *fleet, node_id place)
{
    const struct testnet_storage *storage = &fleet->machines[place].storage;
    disk_boot(storage->disk);
    sim_engine_power_on(storage->engine);
    return fleet_disk(fleet, place);
}

static void close_disk(struct fleet *fleet, node_id place)
{
    disk_power_loss(fleet->machines[place].storage.disk);
    sim_engine_power_off(fleet->machines[place].storage.engine);
}

int command_survey(struct fleet *fleet,
                   node_id place,
                   struct recover_survey *out_survey,
                   char *error,
                   size_t error_size)
{
    struct recover_disk disk = open_disk(fleet, place);
    disk.engine = sim_engine_copy(disk.engine);
    sim_engine_power_on(disk.engine);
    const int err = recover_survey_take(&disk, out_survey, error, error_size);
    sim_engine_free(disk.engine);
    close_disk(fleet, place);
    return err;
}

static void survey_disk(struct fleet *fleet, node_id place, struct survivors *survivors)
{
    char error[512] = "";
    if (command_survey(fleet, place, &survivors->surveys[survivors->count], error, sizeof error) ==
        Q_OK) {
        survivors->places[survivors->count++] = place;
    } else {
        violation_report(fleet->violation, FLEET_CHECKER, "machine %u cannot be surveyed: %s",
                         place, error);
    }
}

void command_read_claim(const struct recover_plan *plan,
                        const struct recover_proof *proof,
                        struct recovery_claim *out_claim)
{
    const bool is_lossless = proof->is_lossless;
    out_claim->is_lossless = is_lossless;
    /* A risk for the cluster map, which comes first, is one for all keyspaces. */
    memset(out_claim->is_at_risk, !is_lossless && proof->risks[0] != RECOVER_SAFE,
           sizeof out_claim->is_at_risk);
    for (size_t i = 1; i < plan->group_count && !is_lossless; i++) {
        const struct cluster_shard *shard = cluster_map_shard(plan->old_map, plan->groups[i].group);
        out_claim->is_at_risk[shard->keyspace] |= proof->risks[i] != RECOVER_SAFE;
    }
}

void command_adopt(struct session *session,
                   const struct cluster_map *map,
                   const struct recovery_claim *claim)
{
    struct fleet *fleet = &session->fleet;
    if (fleet->load != NULL && claim->is_at_risk[map->keyspaces[0].id]) {
        load_excuse(fleet->load);
    } else if (fleet->load != NULL) {
        load_note_failover(fleet->load, fleet->map->cluster_id, map);
    }
    for (size_t i = 0; i < session->key_count; i++) {
        session->keys[i].may_be_lost |= claim->is_at_risk[session->keys[i].keyspace];
    }
    fleet_adopt(fleet, map);
}

static void apply(struct session *session,
                  const struct survivors *survivors,
                  const struct recover_plan *plan)
{
    struct fleet *fleet = &session->fleet;
    for (size_t i = 0; i < survivors->count; i++) {
        char error[512] = "";
        const struct recover_disk disk = open_disk(fleet, survivors->places[i]);
        if (recover_apply(&disk, plan, error, sizeof error) != Q_OK) {
            violation_report(fleet->violation, FLEET_CHECKER, "recover fails on machine %u: %s",
                             survivors->places[i], error);
        }
        close_disk(fleet, survivors->places[i]);
    }
    struct recover_proof proof;
    struct recovery_claim claim;
    recover_proof_make(plan, &(struct node_set){0}, &proof);
    command_read_claim(plan, &proof, &claim);
    command_adopt(session, plan->map, &claim);
}

void command_recover(struct session *session, node_id abandoned)
{
    struct fleet *fleet = &session->fleet;
    struct survivors survivors = {0};
    fleet_trace(fleet, "operator: recover, without machine %u", abandoned);
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (fleet_is_member(fleet, place)) {
            fleet_stop(fleet, place);
            session->mend_at_ms[place] = fleet->testnet.now_ms + 1;
            if (place != abandoned) {
                survey_disk(fleet, place, &survivors);
            }
        }
    }
    char error[512] = "";
    struct recover_plan plan;
    if (survivors.count > 0 &&
        recover_plan_make(survivors.surveys, survivors.count, &plan, error, sizeof error) == Q_OK) {
        apply(session, &survivors, &plan);
        recover_plan_deinit(&plan);
    } else {
        fleet_trace(fleet, "  refused: %s", error);
    }
    for (size_t i = 0; i < survivors.count; i++) {
        char text[80];
        (void)snprintf(text, sizeof text, "node %u is that of a node that has left",
                       fleet->machines[survivors.places[i]].number);
        if (strstr(error, text) != NULL) {
            (void)failures_lose_disk(session, survivors.places[i]); /* Leave it out next time. */
        }
        recover_survey_deinit(&survivors.surveys[i]);
    }
}
