/* Checks disaster recovery: after a majority of the disks is lost for good, the survivors must form
 * a cluster that has what the recovery plan promises.
 *
 * The check runs after a run has ended without a violation. It repeats that run up to a random
 * moment, so that the original run is unaffected. Then all machines crash, most of their disks are
 * lost, and the rest go through node/control/disaster/recover.h, sometimes with a power failure in
 * the middle.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/leaderless/clock/origin_clock.h"
#include "node/control/disaster/recover.h"
#include "node/offline/recover/proof.h"
#include "sim/fault/silent_corruption.h"
#include "sim/world/draw.h"
#include "sim/world/testnet.h"
#include "sim/world/world.h"

#include <stdio.h>

#define ONE_SEED_IN  4
#define TRIALS       6 /* Sets of survivors tried for one crash. */
#define RECOVERS_MS  60000
#define INTERRUPTED  4 /* The power fails in one of this many plan applications. */
#define MOMENT_FIRST (5 * SECOND)

/* The survivors of one trial. Their disks are copies, so that the next trial can choose other
 * survivors. */
struct rest {
    struct world *world; /* Borrowed: the run up to the crash. */
    struct violation *violation;
    struct prng prng;
    struct disk *disks[SIM_NODES_MAX + 1]; /* Owned, as are the engines. By host; NULL = lost. */
    struct engine *engines[SIM_NODES_MAX + 1];
    struct recover_survey surveys[SIM_NODES_MAX];
    node_id places[SIM_NODES_MAX]; /* The surveyed hosts, in the order surveyed. */
    size_t count;
    struct recover_plan plan;
    struct recover_proof proof;
    struct testnet testnet;
};

static void report_violation(const struct rest *rest,
                             const char *what,
                             group_id group,
                             uint64_t entry)
{
    violation_report(rest->violation, "rescue",
                     "%s: group %u, entry %llu (a majority lost at %llu us, %zu of %u nodes left)",
                     what, group, (unsigned long long)entry,
                     (unsigned long long)rest->world->now_us, rest->count,
                     rest->world->options.node_count);
}

/* ---- the end of the old cluster ---- */

static bool is_sound(const struct host *host)
{
    return host->has_formed && !host->is_damaged && !host->is_condemned && !host->is_absent &&
           host->damage.next == DAMAGE_NONE && host->damage.done == DAMAGE_NONE;
}

static void stop_all(struct world *world, struct prng *prng)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        host_crash(host, prng_chance(prng, 1, 2), FOREVER);
        disk_boot(host->disk);
        sim_engine_power_on(host->engine);
    }
}

static struct recover_disk disk_of(const struct rest *rest, node_id id)
{
    return (struct recover_disk){.files = disk_files(rest->disks[id]),
                                 .engine = rest->engines[id],
                                 .wal_segment_size = rest->world->options.wal_segment_size};
}

static void survey_disk(struct rest *rest, node_id id)
{
    char error[512] = "";
    const struct host *host = &rest->world->hosts[id];
    rest->disks[id] = disk_copy(host->disk);
    rest->engines[id] = sim_engine_copy(host->engine);
    disk_boot(rest->disks[id]);
    sim_engine_power_on(rest->engines[id]);
    struct recover_disk disk = disk_of(rest, id);
    disk.engine = sim_engine_copy(disk.engine);
    sim_engine_power_on(disk.engine);
    const int err = recover_survey_take(&disk, &rest->surveys[rest->count], error, sizeof error);
    if (err == Q_OK && rest->surveys[rest->count].is_removed) {
        recover_survey_deinit(&rest->surveys[rest->count]);
    } else if (err == Q_OK) {
        rest->places[rest->count++] = id;
    } else if (err != Q_ENOTFOUND && err != Q_EGONE) {
        violation_report(rest->violation, "rescue", "the disk of node %u cannot be surveyed: %s",
                         id, error);
    }
    sim_engine_free(disk.engine);
}

/* Chooses and surveys the survivors, mostly fewer than half of the nodes. */
static void choose_survivors(struct rest *rest)
{
    const node_id count = rest->world->options.node_count;
    const uint64_t wanted = prng_between(&rest->prng, 1, (count + 1) / 2);
    node_id id = (node_id)prng_between(&rest->prng, 1, count);
    for (node_id i = 0; i < count && rest->count < wanted; i++) {
        /* An operator would not use the disk of a node that has left the cluster. */
        if (is_sound(&rest->world->hosts[id]) &&
            cluster_map_node(rest->world->maps.map, id) != NULL) {
            survey_disk(rest, id);
        }
        id = id % count + 1;
    }
}

/* ---- the new cluster ---- */

/* Applies the plan with a power failure at a random disk operation, unless the plan finishes
 * first. */
static void interrupt(struct rest *rest, node_id id)
{
    struct disk *platter = rest->disks[id];
    char error[512] = "";
    disk_die_after(platter, prng_between(&rest->prng, 1, 60));
    const struct recover_disk disk = disk_of(rest, id);
    (void)recover_apply(&disk, &rest->plan, error, sizeof error);
    const bool has_died = disk_is_down(platter);
    disk_die_after(platter, 0);
    if (has_died) {
        sim_engine_power_off(rest->engines[id]);
        disk_power_loss(platter);
        disk_boot(platter);
        sim_engine_power_on(rest->engines[id]);
    }
}

static void apply(struct rest *rest, node_id id)
{
    char error[512] = "";
    if (prng_chance(&rest->prng, 1, INTERRUPTED)) {
        interrupt(rest, id);
    }
    const struct recover_disk disk = disk_of(rest, id);
    if (recover_apply(&disk, &rest->plan, error, sizeof error) != Q_OK) {
        violation_report(rest->violation, "rescue", "the plan cannot be applied at node %u: %s", id,
                         error);
    }
}

static struct node_options ward_options(const struct rest *rest)
{
    const struct sim_options *options = &rest->world->options;
    struct node_options out = testnet_default_options();
    out.log_keep_bytes = options->log_keep_bytes;
    out.wal_segment_size = options->wal_segment_size;
    out.purge_max = options->purge_max;
    out.work_max = options->work_max;
    out.seed = options->seed;
    return out;
}

static void start_node(struct rest *rest, node_id id)
{
    char error[512] = "";
    const struct recover_disk disk = disk_of(rest, id);
    if (testnet_start(&rest->testnet, id, disk.files, disk.engine, error, sizeof error) != Q_OK) {
        violation_report(rest->violation, "rescue", "node %u does not start: %s", id, error);
    }
}

static const struct raft *raft_of(const struct rest *rest, node_id place, group_id group)
{
    const struct node *node = rest->testnet.places[place].node;
    for (size_t i = 0; i < node_group_count(node->groups); i++) {
        if (node_group_at(node->groups, i) == group) {
            return node_raft(node->groups, group);
        }
    }
    return NULL;
}

/* ---- checks ---- */

/* Whether the shard is gone because a reshard that was under way has finished since. */
static bool has_gone(const struct rest *rest, group_id group)
{
    for (size_t i = 0; i < rest->count; i++) {
        const struct cluster_map *map = node_map(rest->testnet.places[rest->places[i]].node->ctx);
        if (map == NULL || !cluster_map_is_gone(map, CLUSTER_GONE_SHARD, group)) {
            return false;
        }
    }
    return true;
}

static bool keeps_all_commits(const struct rest *rest, const struct recover_group *group)
{
    return group->fate == RECOVER_WHOLE ||
           rest->proof.risks[group - rest->plan.groups] == RECOVER_SAFE;
}

/* Checks that the entries which the plan calls safe are there, and that every entry was once in
 * some node's log. */
static void check_log(const struct rest *rest, const struct recover_group *group, node_id place)
{
    struct oracle *oracle = &rest->world->oracles[group->group];
    const struct raft *raft = raft_of(rest, place, group->group);
    const struct recover_row *row = NULL;
    for (size_t i = 0; i < rest->count; i++) {
        if (rest->surveys[i].self == group->source) {
            row = recover_survey_row(&rest->surveys[i], group->group);
        }
    }
    const raft_index safe =
        keeps_all_commits(rest, group) ? oracle->committed_last : group->certain_index;
    if (raft == NULL || row == NULL || raft->log.last_index < safe) {
        report_violation(rest, "what is called safe is not there", group->group, safe);
        return;
    }
    for (raft_index i = raft->log.start_index + 1; i <= row->last_index; i++) {
        const struct index_record *record = oracle_index(oracle, i);
        const raft_term term = raft_log_at(&raft->log, i)->term;
        bool is_known = false;
        for (size_t s = 0; record != NULL && s < record->count; s++) {
            is_known = is_known || record->seen[s].term == term;
        }
        if (!is_known) {
            report_violation(rest, "an entry appears that nobody has written", group->group, i);
            return;
        }
        if (i <= safe && record->committed.term != 0 && record->committed.term != term) {
            report_violation(rest, "another entry is where a safe one was", group->group, i);
            return;
        }
    }
}

static node_id place_of(const struct rest *rest, node_id node)
{
    for (size_t i = 0; i < rest->count; i++) {
        if (node_self(rest->testnet.places[rest->places[i]].node->ctx) == node) {
            return rest->places[i];
        }
    }
    return NODE_NONE;
}

static void check_logs(const struct rest *rest)
{
    for (size_t i = 0; i < rest->plan.group_count && !rest->violation->found; i++) {
        const struct recover_group *group = &rest->plan.groups[i];
        if (group->group == CLUSTER_GROUP_ROOT || group->is_leaderless ||
            has_gone(rest, group->group)) {
            continue;
        }
        const raft_index committed = rest->world->oracles[group->group].committed_last;
        if (group->fate != RECOVER_EMPTY) {
            check_log(rest, group, place_of(rest, group->source));
        } else if (keeps_all_commits(rest, group) && committed > 0) {
            report_violation(rest, "a group that is called safe begins empty", group->group,
                             committed);
        }
    }
}

/* If the plan says that group 0 is safe, checks that no committed cluster map is lost. */
static void check_recovered_map(const struct rest *rest)
{
    const struct cluster_map *committed = rest->world->maps.map;
    if (keeps_all_commits(rest, &rest->plan.groups[0]) &&
        rest->plan.old_map->version < committed->version) {
        report_violation(rest, "a committed cluster map is not there", CLUSTER_GROUP_ROOT,
                         committed->version);
    }
}

static bool is_leaderless(const struct rest *rest, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(rest->plan.old_map, group);
    return shard != NULL && cluster_shard_is_leaderless(rest->plan.old_map, shard);
}

/* Whether every replica that the map names for a leaderless shard is complete, and all are
 * equal. */
static bool copies_agree(const struct rest *rest, group_id group)
{
    uint64_t hash = 0;
    bool has_any = false;
    for (size_t i = 0; i < rest->count; i++) {
        struct node *node = rest->testnet.places[rest->places[i]].node;
        const struct cluster_shard *shard = cluster_map_shard(node_map(node->ctx), group);
        if (shard == NULL || !cluster_members_have(&shard->replicas, node_self(node->ctx))) {
            continue;
        }
        const uint64_t here = node_leaderless_hash(node->leaderless, group);
        if (here == 0 || (has_any && here != hash)) {
            return false;
        }
        has_any = true;
        hash = here;
    }
    return has_any;
}

/* Whether the group's replicas have the same state and, for a Raft group, a leader. */
static bool has_settled(const struct rest *rest, group_id group)
{
    const struct raft *leader = NULL;
    uint64_t hash = 0;
    if (has_gone(rest, group)) {
        return true;
    }
    if (is_leaderless(rest, group)) {
        return copies_agree(rest, group);
    }
    for (size_t i = 0; i < rest->count; i++) {
        const struct raft *raft = raft_of(rest, rest->places[i], group);
        leader = raft != NULL && raft->role == RAFT_LEADER ? raft : leader;
    }
    for (size_t i = 0; i < rest->count && leader != NULL; i++) {
        const struct raft *raft = raft_of(rest, rest->places[i], group);
        if (raft == NULL) {
            continue;
        }
        const uint64_t here =
            node_state_hash(rest->testnet.places[rest->places[i]].node->groups, group);
        if (raft->applied_index != leader->log.last_index || here == 0 ||
            (hash != 0 && hash != here)) {
            return false;
        }
        hash = here;
    }
    return leader != NULL && leader->commit_index >= leader->term_start_index;
}

static void report_unsettled(const struct rest *rest, group_id group)
{
    struct buf text = {0};
    for (size_t i = 0; i < rest->count; i++) {
        struct node *node = rest->testnet.places[rest->places[i]].node;
        trace_copies_of(node, &text);
        trace_moves(node_map(node->ctx), &text);
    }
    violation_report(
        rest->violation, "rescue",
        "after a minute the replicas of group %u have no leader, or differ (a majority "
        "lost at %llu us, %zu of %u nodes left)%.*s",
        group, (unsigned long long)rest->world->now_us, rest->count,
        rest->world->options.node_count, (int)buf_size(&text), (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
}

/* Returns how far the leaderless time of one survivor is ahead of another's. That is the clock that
 * timestamps leaderless writes. The clock that is ahead stands still until the others have caught
 * up, and the other nodes accept that node's writes only then (seed 94004806). */
static uint64_t times_apart_ms(const struct rest *rest)
{
    uint64_t first_ms = UINT64_MAX;
    uint64_t last_ms = 0;
    for (size_t i = 0; i < rest->count; i++) {
        struct node_clock_status clock;
        node_clock_status(rest->testnet.places[rest->places[i]].node, &clock);
        if (clock.has_leaderless) {
            const uint64_t ms =
                clock.now_ms + (uint64_t)clock.leaderless_ahead_ms + clock.leaderless_lead_ms;
            first_ms = ms < first_ms ? ms : first_ms;
            last_ms = ms > last_ms ? ms : last_ms;
        }
    }
    return last_ms > first_ms ? last_ms - first_ms : 0;
}

static void run_until_settled(struct rest *rest)
{
    uint64_t until_ms = rest->testnet.now_ms + RECOVERS_MS;
    bool is_extended = false;
    size_t settled = 0;
    while (settled < rest->plan.group_count && !rest->violation->found) {
        for (int i = 0; i < 100; i++) {
            testnet_step(&rest->testnet);
        }
        for (size_t i = 0; i < rest->count; i++) {
            const char *error = "";
            if (node_health(rest->testnet.places[rest->places[i]].node->ctx, &error) != Q_OK) {
                violation_report(rest->violation, "rescue", "node %u stops: %s", rest->places[i],
                                 error);
            }
        }
        settled = 0;
        while (settled < rest->plan.group_count &&
               has_settled(rest, rest->plan.groups[settled].group)) {
            settled++;
        }
        if (settled == rest->plan.group_count || rest->testnet.now_ms < until_ms) {
            continue;
        }
        const group_id group = rest->plan.groups[settled].group;
        const uint64_t apart_ms = times_apart_ms(rest);
        if (!is_extended && is_leaderless(rest, group) && apart_ms > ORIGIN_CLOCK_DRIFT_MS) {
            is_extended = true;
            until_ms += apart_ms + RECOVERS_MS / 2;
        } else {
            report_unsettled(rest, group);
        }
    }
}

/* The entry that removes a node may be in a survivor's log before any replica has applied it.
 * Recovery then rightly refuses that node's directory, although the checkers' map still has the
 * node. */
static bool is_refused_as_leaving(const struct rest *rest, const char *error)
{
    for (size_t i = 0; i < rest->count; i++) {
        const struct cluster_node *node = cluster_map_node(rest->world->maps.map, rest->places[i]);
        char text[80];
        (void)snprintf(text, sizeof text, "node %u is that of a node that has left", node->id);
        if ((node->state == CLUSTER_NODE_DRAINING || node->state == CLUSTER_NODE_REMOVING) &&
            strstr(error, text) != NULL) {
            return true;
        }
    }
    return false;
}

static void recover(struct rest *rest)
{
    char error[512] = "";
    if (recover_plan_make(rest->surveys, rest->count, &rest->plan, error, sizeof error) != Q_OK) {
        if (!is_refused_as_leaving(rest, error)) {
            violation_report(rest->violation, "rescue", "there is no plan: %s", error);
        }
        return;
    }
    recover_proof_make(&rest->plan, &(struct node_set){0}, &rest->proof);
    const struct node_options options = ward_options(rest);
    testnet_init(&rest->testnet, &options, SIM_WALL_BASE_MS + rest->world->now_us / MILLISECOND);
    for (size_t i = 0; i < rest->count && !rest->violation->found; i++) {
        apply(rest, rest->places[i]);
    }
    for (size_t i = 0; i < rest->count && !rest->violation->found; i++) {
        start_node(rest, rest->places[i]);
    }
    if (!rest->violation->found) {
        check_recovered_map(rest);
        check_logs(rest);
        run_until_settled(rest);
    }
    testnet_deinit(&rest->testnet);
    recover_plan_deinit(&rest->plan);
}

/* Runs one trial with a random set of survivors. */
static void try_once(struct world *world, struct violation *violation, uint64_t seed)
{
    struct rest *rest = heap_alloc(sizeof *rest);
    rest->world = world;
    rest->violation = violation;
    prng_init(&rest->prng, seed);
    choose_survivors(rest);
    if (rest->count > 0 && !violation->found) {
        recover(rest);
    }
    for (size_t i = 0; i < rest->count; i++) {
        recover_survey_deinit(&rest->surveys[i]);
    }
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        if (rest->disks[id] != NULL) {
            disk_kill(rest->disks[id]);
            disk_free(rest->disks[id]);
        }
        sim_engine_free(rest->engines[id]);
    }
    heap_free(rest);
}

void majority_loss_check(struct world *world)
{
    struct prng prng;
    prng_init(&prng, world->options.seed ^ UINT64_C(0x5245534355450001));
    const uint64_t last_us = world->now_us > MOMENT_FIRST ? world->now_us : MOMENT_FIRST;
    const uint64_t moment_us = prng_between(&prng, MOMENT_FIRST, last_us);
    if (!prng_chance(&prng, 1, ONE_SEED_IN) || world->options.catch_up != CATCH_UP_OFF) {
        return;
    }
    struct sim_options options = world->options;
    options.node_count = world->founder_count; /* world_new adds the nodes that join later. */
    options.verbose = false;
    struct world *again = world_new(&options);
    world_run_until(again, moment_us);
    if (!corruption_is_anywhere(again)) {
        stop_all(again, &prng);
        for (int i = 0; i < TRIALS && !world->violation.found; i++) {
            try_once(again, &world->violation, prng_next(&prng));
        }
    }
    world_free(again);
}
