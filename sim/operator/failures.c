/* Failures in the operator's runs: power cuts, isolation and lost disks, timed by the changes of
 * the cluster map so that they hit each step of a command. */
#include "sim/operator/session.h"

#define CHANGES_MAX 6
#define DELAY_MS    1500

void failures_plan(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const size_t count = prng_below(&fleet->prng, FAILURES_MAX + 1);
    for (size_t i = 0; i < FAILURES_MAX; i++) {
        session->failures[i] = (struct failure){
            .is_pending = i < count,
            .after_changes = fleet->map_changes + prng_between(&fleet->prng, 1, CHANGES_MAX)};
        session->failures[i].latest_ms = fleet->testnet.now_ms + prng_below(&fleet->prng, DELAY_MS);
    }
}

bool failures_lose_disk(struct session *session, node_id place)
{
    struct fleet *fleet = &session->fleet;
    bool has_other = false;
    for (node_id other = 1; other <= SIM_NODES_MAX && !session->spares_disks; other++) {
        has_other = has_other || (other != place && fleet_is_member(fleet, other));
    }
    if (has_other) {
        fleet_trace(fleet, "machine %u loses its disk", place);
        fleet_wipe(fleet, place);
        session->mend_at_ms[place] = 0;
        probe_keys_excuse(session);
    }
    return has_other;
}

/* Draws when a failure is repaired: soon, around the time after which a node counts as dead, or
 * only when all failures end. */
static uint64_t draw_repair_time(struct fleet *fleet)
{
    static const uint64_t LONGEST_MS[] = {500, 4000, 15000, 1000000};
    const uint64_t longest_ms = LONGEST_MS[prng_below(&fleet->prng, 4)];
    return fleet->testnet.now_ms + prng_between(&fleet->prng, 1, longest_ms);
}

void failures_strike(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const bool hits_newest = prng_chance(&fleet->prng, 2, 5);
    const node_id place = hits_newest ? session->newest_place : fleet_draw_reachable(fleet);
    if (testnet_node(&fleet->testnet, place) == NULL) {
        return;
    }
    session->failure_count++;
    switch (prng_below(&fleet->prng, 6)) {
    case 0:
    case 1:
        fleet_trace(fleet, "machine %u loses power", place);
        fleet_stop(fleet, place);
        break;
    case 2:
        fleet_trace(fleet, "machine %u is isolated", place);
        fleet->testnet.places[place].is_isolated = true;
        break;
    case 3:
        if (!failures_lose_disk(session, place)) {
            return;
        }
        break; /* The machine restarts empty. */
    default: (void)failures_lose_disk(session, place); return;
    }
    session->mend_at_ms[place] = draw_repair_time(fleet);
}

static void restart_machine(struct session *session, node_id place)
{
    struct fleet *fleet = &session->fleet;
    fleet_trace(fleet, "machine %u is back%s", place,
                fleet->machines[place].storage.disk == NULL ? ", empty" : "");
    session->mend_at_ms[place] = 0;
    fleet->testnet.places[place].is_isolated = false;
    fleet_start(fleet, place);
}

void failures_step(struct session *session)
{
    const struct fleet *fleet = &session->fleet;
    for (size_t i = 0; i < FAILURES_MAX; i++) {
        struct failure *failure = &session->failures[i];
        if (failure_is_due(fleet, failure)) {
            failure->is_pending = false;
            failures_strike(session);
        }
    }
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (session->mend_at_ms[place] != 0 &&
            fleet->testnet.now_ms >= session->mend_at_ms[place]) {
            restart_machine(session, place);
        }
    }
}

void failures_end(struct session *session)
{
    for (size_t i = 0; i < FAILURES_MAX; i++) {
        session->failures[i].is_pending = false;
    }
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        if (session->mend_at_ms[place] != 0) {
            restart_machine(session, place);
        }
    }
}
