/* core/raft under random faults: packets lost, doubled and out of order, links cut, saves late,
 * replicas crashing with all that was not saved, snapshots, transfers, compaction, and pre-vote
 * switched off and on; the oracle of the fixture looks after each step. Each run ends with a calm
 * in which the cluster must agree.
 *
 * RAFT_SEED=<n> replays one run; RAFT_RUNS=<n> makes it a campaign; QUORATE_PLANT=<name> turns a
 * planted bug on in builds that have them.
 */
#include "base/err.h"
#include "core/raft/timer.h"
#include "harness/raft_random.h"
#include "harness/test.h"

#define RUNS_DEFAULT 2000
#define STEPS        2000

static struct cluster cluster_memory;
static void calm_down(struct cluster *cluster)
{
    random_heal(cluster);
    cluster_run(cluster, 4000);
    const node_id leader = cluster_leader(cluster);
    CLUSTER_CHECK(cluster, leader != NODE_NONE);
    raft_index index = 0;
    CLUSTER_CHECK(cluster, cluster_propose(cluster, leader, &index) == Q_OK);
    const size_t served = cluster->nodes[leader].reads_served;
    CLUSTER_CHECK(cluster, cluster_read(cluster, leader) == Q_OK);
    cluster_run(cluster, 200);
    CLUSTER_CHECK(cluster, cluster->nodes[leader].reads_served > served);
    for (size_t i = 1; i <= cluster->node_count; i++) {
        const struct raft *raft = &cluster->nodes[i].raft;
        CLUSTER_CHECK(cluster, raft->applied_index >= index);
        CLUSTER_CHECK(cluster,
                      raft->log.last_index == cluster_raft(cluster, leader)->log.last_index);
        CLUSTER_CHECK(cluster, raft->leader == leader);
    }
    cluster_check_logs(cluster);
}

static void run(struct cluster *cluster, uint64_t seed, raft_index *committed)
{
    static const size_t sizes[] = {1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 7};
    struct prng prng;
    prng_init(&prng, seed);
    const size_t nodes = sizes[prng_below(&prng, sizeof sizes / sizeof sizes[0])];
    struct raft_config config = cluster_config();
    config.append_bytes_max = prng_chance(&prng, 1, 2) ? 1 : 400;
    config.window.messages_max = prng_between(&prng, 1, 4);
    config.quiet_after_ms = prng_chance(&prng, 1, 3) ? 200 : 0;
    cluster_init_config(cluster, config, nodes, nodes, seed);
    const struct random_weights weights = random_weights_draw(&prng);
    const bool switches_pre_vote = prng_chance(&prng, 1, 3);
    for (int step = 0; step < STEPS; step++) {
        if (switches_pre_vote && step % 20 == 0) {
            const node_id id = (node_id)prng_between(&prng, 1, nodes);
            raft_skip_pre_vote(&cluster->nodes[id].raft, prng_chance(&prng, 3, 4));
        }
        random_step(cluster, &weights);
        if (step % 100 == 99) {
            cluster_check_logs(cluster);
        }
    }
    calm_down(cluster);
    *committed += cluster->committed_to;
    cluster_deinit(cluster);
}

TEST(random_faults_never_break_safety_and_calm_brings_agreement)
{
    (void)state_;
    const struct seeds range = seeds_of("RAFT", RUNS_DEFAULT);
    raft_index committed = 0;
    for (uint64_t seed = range.first; seed < range.first + range.count; seed++) {
        seeds_announce(seed);
        run(&cluster_memory, seed, &committed);
    }
    (void)fprintf(stderr, "# %llu runs, %llu entries committed\n", (unsigned long long)range.count,
                  (unsigned long long)committed);
    EXPECT(committed > range.count * 5); /* Otherwise the faults left nothing to check. */
}
