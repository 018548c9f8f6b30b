/* The loss of a zone in the operator's runs, and what else may happen to its survivors. */
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "sim/operator/session.h"
#include "sim/world/storage/engine.h"

#include <stdio.h>

#define CHANGES_MAX  8
#define DELAY_MS     1000
#define STAGGER_MS   300
#define RETRY_MS_MAX 5000
#define PATH_SIZE    128

bool outage_covers(const struct session *session, node_id place)
{
    return session->fleet.machines[place].zone == session->outage.zone;
}

/* Returns a running member outside the lost zone, or NODE_NONE. */
static node_id draw_survivor(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const uint64_t first = prng_below(&fleet->prng, SIM_NODES_MAX);
    for (uint64_t i = 0; i < SIM_NODES_MAX; i++) {
        const node_id place = (node_id)((first + i) % SIM_NODES_MAX + 1);
        if (!outage_covers(session, place) && fleet_is_member(fleet, place) &&
            testnet_node(&fleet->testnet, place) != NULL) {
            return place;
        }
    }
    return NODE_NONE;
}

/* ---- the zone ---- */

/* A rollback can be noticed only by a node that has seen a later start (decision 0013). */
static void copy_disk(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    struct outage *outage = &session->outage;
    outage->copied = draw_survivor(session);
    const struct testnet_storage *storage = &fleet->machines[outage->copied].storage;
    fleet_trace(fleet, "the disk of machine %u is copied", outage->copied);
    fleet_stop(fleet, outage->copied);
    outage->copy.disk = disk_copy(storage->disk);
    outage->copy.engine = sim_engine_copy(storage->engine);
    fleet_start(fleet, outage->copied);
    session_wait(session, 1500);
}

void outage_draw(struct session *session)
{
    static const enum survivor_fault FAULTS[] = {
        SURVIVORS_SOUND,     SURVIVORS_SOUND,         SURVIVORS_SOUND,
        SURVIVORS_RESTART,   SURVIVORS_RESTART,       SURVIVOR_IS_DOWN,
        SURVIVOR_IS_EMPTIED, SURVIVOR_IS_ROLLED_BACK, SURVIVOR_IS_DAMAGED};
    struct prng *prng = &session->fleet.prng;
    struct outage *outage = &session->outage;
    *outage = (struct outage){.zone = prng_chance(prng, 1, 2) ? 'a' : 'b'};
    outage->loses_power = prng_chance(prng, 1, 2);
    outage->fault = FAULTS[prng_below(prng, sizeof FAULTS / sizeof FAULTS[0])];
    session->fleet.testnet.has_silent_cuts = prng_chance(prng, 1, 2);
    if (outage->fault == SURVIVOR_IS_ROLLED_BACK) {
        copy_disk(session);
    }
}

void outage_plan(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    struct failure *start = &session->outage.start;
    start->is_pending = true;
    start->after_changes = fleet->map_changes + prng_between(&fleet->prng, 1, CHANGES_MAX);
    start->latest_ms = fleet->testnet.now_ms + prng_below(&fleet->prng, DELAY_MS);
}

static bool has_joint_configuration(const struct fleet *fleet)
{
    bool has = false;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        const struct node *node = testnet_node(&fleet->testnet, place);
        for (size_t i = 0; node != NULL && i < node_group_count(node->groups); i++) {
            const struct raft *raft = node_raft(node->groups, node_group_at(node->groups, i));
            has = has || raft_configuration_is_joint(&raft->configuration);
        }
    }
    return has;
}

static void mark_moment(const struct fleet *fleet)
{
    const struct cluster_map *map = fleet->map;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        Q_MARK_IF(ZONE_LOST_IN_REPAIR, node->state == CLUSTER_NODE_REMOVING);
        Q_MARK_IF(ZONE_LOST_IN_DRAIN,
                  node->state == CLUSTER_NODE_DRAINING && cluster_map_node_load(map, node->id) > 0);
    }
    Q_MARK_IF(ZONE_LOST_IN_RESHARD, map->keyspaces[0].next_count > 0);
    Q_MARK_IF(ZONE_LOST_IN_JOINT, has_joint_configuration(fleet));
    Q_MARK_IF(ZONE_LOST_IN_TRANSACTION, load_is_crossing_shards(fleet->load));
}

/* The survivors often lose the zone at different times, so that only one has the last writes. */
static void begin_outage(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    struct outage *outage = &session->outage;
    const uint64_t stagger_ms = prng_chance(&fleet->prng, 1, 2) ? STAGGER_MS : 3;
    fleet_trace(fleet, "zone %c is being lost", outage->zone);
    outage->start.is_pending = false;
    outage->is_cut = true;
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        outage->cut_at_ms[place] = fleet->testnet.now_ms + prng_below(&fleet->prng, stagger_ms);
        outage->cut_at_ms[place] += place == outage->copied ? STAGGER_MS : 0;
        if (!outage_covers(session, place) && fleet_is_member(fleet, place)) {
            outage->lost_at_ms = max_u64(outage->lost_at_ms, outage->cut_at_ms[place]);
        }
    }
    outage->lost_at_ms = max_u64(outage->lost_at_ms, fleet->testnet.now_ms);
}

/* Follows machines that are set up in either zone meanwhile. */
static void set_cuts(struct session *session)
{
    struct testnet *testnet = &session->fleet.testnet;
    const struct outage *outage = &session->outage;
    for (node_id a = 1; a <= SIM_NODES_MAX; a++) {
        for (node_id b = a + 1; b <= SIM_NODES_MAX; b++) {
            const node_id survivor = outage_covers(session, a) ? b : a;
            const bool is_cut = outage->is_cut &&
                                outage_covers(session, a) != outage_covers(session, b) &&
                                testnet->now_ms >= outage->cut_at_ms[survivor];
            if (is_cut != testnet->places[a].is_cut[b]) {
                testnet_cut(testnet, a, b, is_cut);
            }
        }
    }
}

static void complete_outage(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const struct outage *outage = &session->outage;
    fleet_trace(fleet, "zone %c %s", outage->zone, outage->loses_power ? "is dead" : "is cut off");
    mark_moment(fleet);
    Q_MARK_IF(ZONE_DIES, outage->loses_power);
    Q_MARK_IF(ZONE_CUT_OFF, !outage->loses_power);
    for (node_id place = 1; place <= SIM_NODES_MAX && outage->loses_power; place++) {
        if (outage_covers(session, place) && testnet_node(&fleet->testnet, place) != NULL) {
            fleet_stop(fleet, place);
            session->mend_at_ms[place] = UINT64_MAX;
        }
    }
}

void outage_step(struct session *session)
{
    const struct fleet *fleet = &session->fleet;
    struct outage *outage = &session->outage;
    if (failure_is_due(fleet, &outage->start)) {
        begin_outage(session);
    }
    if (outage->is_cut) {
        set_cuts(session);
    }
    if (fleet->testnet.now_ms == outage->lost_at_ms) {
        complete_outage(session);
    }
    if (fleet->testnet.now_ms == outage->ends_at_ms) {
        outage_end(session);
    }
}

void outage_end(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    fleet_trace(fleet, "zone %c is back", session->outage.zone);
    session->outage.is_cut = false;
    session->outage.ends_at_ms = 0;
    testnet_storage_deinit(&session->outage.copy);
    set_cuts(session);
    for (node_id place = 1; place <= SIM_NODES_MAX; place++) {
        fleet->machines[place].retry_ms = 0;
        if (outage_covers(session, place) && session->mend_at_ms[place] != 0) {
            session->mend_at_ms[place] = fleet->testnet.now_ms + prng_below(&fleet->prng, 200);
        }
    }
}

/* ---- the survivors ---- */

struct file_choice {
    struct prng *prng;
    uint64_t count;
    char path[PATH_SIZE];
};

static void consider_file(void *context, const char *path)
{
    struct file_choice *choice = context;
    if (prng_below(choice->prng, ++choice->count) == 0) {
        (void)snprintf(choice->path, sizeof choice->path, "%s", path);
    }
}

/* Appends what a start would find on the machine's disk, or nothing if it would refuse the disk. */
static void encode_survey(struct fleet *fleet, node_id place, struct buf *out)
{
    char error[512];
    struct recover_survey found;
    if (command_survey(fleet, place, &found, error, sizeof error) == Q_OK) {
        recover_survey_write(&found, out);
        recover_survey_deinit(&found);
    }
}

/* Damage to the log's last batch looks like a torn write, and only the leader may know better
 * (decision 0013). Such damage is undone. */
static void flip_bit(struct fleet *fleet, node_id place)
{
    struct fleet_machine *machine = &fleet->machines[place];
    struct disk *spare = disk_copy(machine->storage.disk);
    struct file_choice choice = {.prng = &fleet->prng};
    struct buf before = {0};
    struct buf after = {0};
    encode_survey(fleet, place, &before);
    disk_visit(machine->storage.disk, consider_file, &choice);
    machine->is_damaged = disk_rot(machine->storage.disk, choice.path, &fleet->prng);
    encode_survey(fleet, place, &after);
    const bool is_unnoticed =
        buf_size(&after) > 0 && !bytes_equal(buf_bytes(&before), buf_bytes(&after));
    if (is_unnoticed) {
        struct disk *damaged = machine->storage.disk;
        machine->storage.disk = spare;
        machine->is_damaged = false;
        spare = damaged;
    }
    fleet_trace(fleet, "a bit flips in %s of machine %u%s", choice.path, place,
                is_unnoticed ? ", which nobody could notice: it is undone" : "");
    Q_MARK_IF(SURVIVOR_DAMAGED, buf_size(&after) == 0);
    disk_free(spare);
    buf_deinit(&before);
    buf_deinit(&after);
}

static void roll_back(struct session *session, node_id place)
{
    struct fleet_machine *machine = &session->fleet.machines[place];
    fleet_trace(&session->fleet, "machine %u gets the old copy of its disk", place);
    Q_MARK(SURVIVOR_ROLLED_BACK);
    testnet_storage_deinit(&machine->storage);
    machine->storage = session->outage.copy;
    machine->is_damaged = true;
    if (prng_chance(&session->fleet.prng, 2, 3)) {
        machine->retry_ms = prng_between(&session->fleet.prng, 100, RETRY_MS_MAX);
    }
    session->outage.copy = (struct testnet_storage){0};
}

void outage_restart_survivor(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id place = draw_survivor(session);
    if (place != NODE_NONE) {
        fleet_trace(fleet, "machine %u loses power", place);
        Q_MARK(SURVIVOR_RESTARTED);
        fleet_stop(fleet, place);
        session->mend_at_ms[place] = fleet->testnet.now_ms + prng_between(&fleet->prng, 1, 300);
    }
}

void outage_harm_survivors(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const struct outage *outage = &session->outage;
    const node_id place = outage->copied != NODE_NONE ? outage->copied : draw_survivor(session);
    if (outage->fault == SURVIVORS_SOUND || !fleet_is_member(fleet, place)) {
        return;
    }
    if (outage->fault == SURVIVORS_RESTART) {
        for (uint64_t left = prng_between(&fleet->prng, 1, 3); left > 0; left--) {
            outage_restart_survivor(session);
        }
        return;
    }
    fleet_trace(fleet, "machine %u stops", place);
    fleet_stop(fleet, place);
    session->mend_at_ms[place] = outage->fault == SURVIVOR_IS_DOWN ? UINT64_MAX : 0;
    if (outage->fault == SURVIVOR_IS_EMPTIED && failures_lose_disk(session, place)) {
        Q_MARK(SURVIVOR_EMPTIED);
    } else if (outage->fault == SURVIVOR_IS_ROLLED_BACK) {
        roll_back(session, place);
    } else if (outage->fault == SURVIVOR_IS_DAMAGED) {
        flip_bit(fleet, place);
    }
    if (outage->fault != SURVIVOR_IS_DOWN) {
        fleet_start(fleet, place);
    }
}
