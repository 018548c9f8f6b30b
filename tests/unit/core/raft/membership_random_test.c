/* core/raft while its members change, under the faults of random_test.c: replicas come, are
 * promoted, demoted and removed, lose their logs and come back, whole sets of voters are exchanged,
 * while packets are lost, links cut, saves late, and replicas crash and get snapshots. Each run
 * ends with a calm in which what was begun must be finished, and one more change must go through.
 *
 * RAFT_SEED=<n> replays one run; RAFT_RUNS=<n> makes it a campaign.
 */
#include "base/err.h"
#include "harness/raft_random.h"
#include "harness/test.h"

#define RUNS_DEFAULT 1500
#define STEPS        2500

static struct cluster cluster_memory;

/* Any voters and learners; often close to what is in force, as changes are in life. */
static struct raft_configuration draw_target(struct cluster *cluster,
                                             const struct raft_configuration *now)
{
    struct prng *prng = &cluster->prng;
    struct raft_configuration target = {0};
    const bool near = prng_chance(prng, 2, 3);
    for (node_id id = 1; id <= cluster->node_count; id++) {
        bool votes = raft_configuration_keeps_voter(now, id);
        bool learns = !votes && raft_configuration_has_member(now, id);
        if (!near || prng_chance(prng, 1, 4)) {
            const uint64_t part = prng_below(prng, 4);
            votes = part < 2;
            learns = part == 2;
        }
        if (votes && target.voter_count < VOTERS_MAX &&
            (raft_configuration_has_member(now, id) || prng_chance(prng, 1, 20))) {
            target.voters[target.voter_count++] = id;
        } else if (votes || learns) {
            target.learners[target.learner_count++] = id;
        }
    }
    return target;
}

static void change_step(struct cluster *cluster)
{
    struct prng *prng = &cluster->prng;
    node_id node = random_node(cluster);
    for (size_t i = 1; i <= cluster->node_count; i++) {
        const struct cluster_node *one = &cluster->nodes[i];
        if (one->alive && one->raft.role == RAFT_LEADER && prng_chance(prng, 1, 2)) {
            node = one->id; /* Whoever believes to lead. */
        }
    }
    raft_index index = 0;
    const struct raft_configuration target =
        draw_target(cluster, &cluster_raft(cluster, node)->configuration);
    (void)cluster_propose_members(cluster, node, &target, &index);
    if (prng_chance(prng, 1, 2)) {
        cluster_collect(cluster, node);
    }
}

/* Whether neither the committed configuration nor that of any live leader has the node. */
static bool is_out(const struct cluster *cluster, node_id id)
{
    const struct raft_configuration *agreed = cluster_members_at(cluster, cluster->committed_to);
    bool is_in = raft_configuration_has_member(agreed, id);
    for (size_t i = 1; i <= cluster->node_count; i++) {
        const struct cluster_node *one = &cluster->nodes[i];
        is_in = is_in || (one->alive && one->raft.role == RAFT_LEADER &&
                          raft_configuration_has_member(&one->raft.configuration, id));
    }
    return !is_in;
}

/* Whoever was removed loses its log, and may be added again. */
static void wipe_step(struct cluster *cluster, size_t *wipes)
{
    node_id id = random_node(cluster);
    for (size_t i = 0; i < cluster->node_count; i++) {
        if (is_out(cluster, id) && cluster_node_of(cluster, id)->disk.last_index > 0) {
            break;
        }
        id = (node_id)(id % cluster->node_count + 1);
    }
    if (!is_out(cluster, id) || cluster_node_of(cluster, id)->disk.last_index == 0) {
        return;
    }
    if (cluster_node_of(cluster, id)->alive) {
        cluster_crash(cluster, id);
    }
    cluster_wipe(cluster, id);
    cluster_restart(cluster, id);
    (*wipes)++;
}

/* The members agree, none is half done, and nobody else leads. */
static void check_agreement(struct cluster *cluster, node_id leader, raft_index index)
{
    const struct raft *leads = cluster_raft(cluster, leader);
    const struct raft_configuration *members = &leads->configuration;
    CLUSTER_CHECK(cluster, !raft_configuration_is_joint(members));
    CLUSTER_CHECK(cluster, raft_configuration_keeps_voter(members, leader));
    for (node_id id = 1; id <= cluster->node_count; id++) {
        const struct raft *raft = cluster_raft(cluster, id);
        if (!raft_configuration_has_member(members, id)) {
            CLUSTER_CHECK(cluster, raft->role != RAFT_LEADER);
            continue;
        }
        CLUSTER_CHECK(cluster, raft->applied_index >= index);
        CLUSTER_CHECK(cluster, raft->log.last_index == leads->log.last_index);
        CLUSTER_CHECK(cluster, raft->leader == leader);
        CLUSTER_CHECK(cluster, raft_configuration_equal(&raft->configuration, members));
    }
    cluster_check_logs(cluster);
}

/* Nothing more happens: if the group may, it goes quiet, and replicas that were removed and do not
 * know it, or were never added, do not wake it. */
static void check_quiet(struct cluster *cluster, node_id leader)
{
    if (cluster->config.quiet_after_ms == 0) {
        return;
    }
    cluster_run(cluster, 2000);
    const struct raft_configuration *members = &cluster_raft(cluster, leader)->configuration;
    for (node_id id = 1; id <= cluster->node_count; id++) {
        const struct raft *raft = cluster_raft(cluster, id);
        if (raft_configuration_has_member(members, id)) {
            CLUSTER_CHECK(cluster, raft->quiet && raft_next_deadline(raft) == UINT64_MAX);
        }
    }
    cluster_crash(cluster, leader);
    cluster_restart(cluster, leader);
    cluster_run(cluster, 3000);
    raft_index index = 0;
    const node_id next = cluster_leader(cluster);
    CLUSTER_CHECK(cluster, next != NODE_NONE);
    CLUSTER_CHECK(cluster, cluster_propose(cluster, next, &index) == Q_OK);
    cluster_run(cluster, 500);
    check_agreement(cluster, next, index);
}

static void calm_down(struct cluster *cluster)
{
    random_heal(cluster);
    cluster_run(cluster, 6000);
    raft_index index = 0;
    node_id leader = cluster_leader(cluster);
    CLUSTER_CHECK(cluster, leader != NODE_NONE);
    const raft_term term = cluster_raft(cluster, leader)->hard.term;
    CLUSTER_CHECK(cluster, cluster_propose(cluster, leader, &index) == Q_OK);
    cluster_run(cluster, 500);
    check_agreement(cluster, leader, index);
    /* Removed replicas that do not know it, and those that were never added, disturb nobody. */
    CLUSTER_CHECK(cluster, cluster_raft(cluster, leader)->hard.term == term);
    const struct raft_configuration target =
        draw_target(cluster, &cluster_raft(cluster, leader)->configuration);
    const int err = cluster_propose_members(cluster, leader, &target, &index);
    CLUSTER_CHECK(cluster, err == Q_OK || err == Q_EEXIST || err == Q_EINVAL || err == Q_ELAGGING);
    cluster_run(cluster, 4000);
    leader = cluster_leader(cluster);
    CLUSTER_CHECK(cluster, leader != NODE_NONE);
    CLUSTER_CHECK(cluster, cluster_propose(cluster, leader, &index) == Q_OK);
    const size_t served = cluster->nodes[leader].reads_served;
    CLUSTER_CHECK(cluster, cluster_read(cluster, leader) == Q_OK);
    cluster_run(cluster, 500);
    CLUSTER_CHECK(cluster, cluster->nodes[leader].reads_served > served);
    check_agreement(cluster, leader, index);
    CLUSTER_CHECK(cluster,
                  err != Q_OK || raft_configuration_equal(
                                     &target, &cluster_raft(cluster, leader)->configuration));
    check_quiet(cluster, leader);
}

static void run(struct cluster *cluster, uint64_t seed, size_t *changes, size_t *wipes)
{
    static const size_t sizes[] = {2, 3, 4, 5, 5, 6, 6, 7, 8, 9};
    struct prng prng;
    prng_init(&prng, seed);
    const size_t nodes = sizes[prng_below(&prng, sizeof sizes / sizeof sizes[0])];
    const size_t voters = prng_between(&prng, 1, nodes < 5 ? nodes : 5);
    struct raft_config config = cluster_config();
    config.append_bytes_max = prng_chance(&prng, 1, 2) ? 1 : 400;
    config.window.messages_max = prng_between(&prng, 1, prng_chance(&prng, 1, 3) ? 40 : 4);
    config.quiet_after_ms = prng_chance(&prng, 1, 3) ? 200 : 0;
    cluster_init_config(cluster, config, nodes, voters, seed);
    const struct random_weights weights = random_weights_draw(&prng);
    const uint64_t restless = prng_between(&prng, 2, 12);
    const uint64_t forgetful = prng_chance(&prng, 1, 3) ? 0 : prng_between(&prng, 1, 10);
    for (int step = 0; step < STEPS; step++) {
        if (prng_chance(&cluster->prng, restless, 100)) {
            change_step(cluster);
        } else if (prng_chance(&cluster->prng, forgetful, 100)) {
            wipe_step(cluster, wipes);
        } else {
            random_step(cluster, &weights);
        }
        if (step % 100 == 99) {
            cluster_check_logs(cluster);
        }
    }
    calm_down(cluster);
    *changes += cluster->change_count - 1;
    cluster_deinit(cluster);
}

TEST(changes_of_members_under_faults_never_break_safety_and_calm_completes_them)
{
    (void)state_;
    const struct seeds range = seeds_of("RAFT", RUNS_DEFAULT);
    size_t changes = 0;
    size_t wipes = 0;
    for (uint64_t seed = range.first; seed < range.first + range.count; seed++) {
        seeds_announce(seed);
        run(&cluster_memory, seed, &changes, &wipes);
    }
    (void)fprintf(stderr, "# %llu runs, %zu configurations committed, %zu logs lost\n",
                  (unsigned long long)range.count, changes, wipes);
    EXPECT(changes > range.count * 2); /* Otherwise the faults left nothing to check. */
    EXPECT(wipes > range.count / 10);
}
