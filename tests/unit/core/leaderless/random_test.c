/* core/leaderless as a whole, under faults: some nodes, clients that go from node to node, and a
 * network that loses, doubles, delays and reorders; links are cut, nodes crash and lose what was
 * not synced, clocks are wrong and jump. equals_judge.c says what must hold meanwhile, and after a
 * calm.
 *
 * LEADERLESS_SEED=<n> replays one run; LEADERLESS_RUNS=<n> makes it a campaign.
 */
#include "harness/equals.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define RUNS_DEFAULT 500
#define STEPS        3000
#define CALM_MS      15000

static struct equals equals_memory;

/* Each run has its own mixture, so that rare combinations get long stretches. In percent. */
struct weights {
    uint64_t drop;
    uint64_t duplicate;
    uint64_t sync;
    uint64_t fault;
    uint64_t heal; /* Of faults. */
    uint64_t client;
    uint64_t skew_ms;
};

static struct weights draw_weights(struct prng *prng)
{
    return (struct weights){
        .drop = prng_chance(prng, 1, 3) ? 0 : prng_below(prng, 30),
        .duplicate = prng_chance(prng, 1, 3) ? 0 : prng_below(prng, 30),
        .sync = prng_between(prng, 5, 90),
        .fault = prng_chance(prng, 1, 4) ? 0 : prng_below(prng, 12),
        .heal = prng_between(prng, 5, 40),
        .client = prng_between(prng, 5, 60),
        .skew_ms = prng_between(prng, 1, ORIGIN_CLOCK_DRIFT_MS),
    };
}

static int64_t draw_skew(struct equals *equals, const struct weights *weights)
{
    return (int64_t)prng_below(&equals->prng, weights->skew_ms * 2) - (int64_t)weights->skew_ms;
}

static node_id random_node_of(struct equals *equals)
{
    return (node_id)(1 + prng_below(&equals->prng, equals->node_count));
}

static void network_step(struct equals *equals, const struct weights *weights)
{
    struct prng *prng = &equals->prng;
    for (size_t i = 0; i < 40 && equals->packet_count > 0; i++) {
        const size_t place = (size_t)prng_below(prng, equals->packet_count);
        if (equals->packets[place].due_at_ms > equals->now_ms) {
            continue;
        }
        if (prng_chance(prng, weights->duplicate, 100)) {
            equals_duplicate(equals, place);
        }
        if (prng_chance(prng, weights->drop, 100)) {
            equals_drop(equals, place);
        } else {
            equals_deliver(equals, place);
        }
    }
}

/* Links of two sides, or of one direction. */
static void cut_step(struct equals *equals)
{
    const node_id a = random_node_of(equals);
    const node_id b = random_node_of(equals);
    if (prng_chance(&equals->prng, 1, 3)) {
        equals->cut[a][b] = a != b;
        return;
    }
    const uint64_t side = prng_next(&equals->prng);
    for (node_id i = 1; i <= equals->node_count; i++) {
        for (node_id k = 1; k <= equals->node_count; k++) {
            equals->cut[i][k] = (side >> i & 1) != (side >> k & 1);
        }
    }
}

static void fault_step(struct equals *equals, const struct weights *weights)
{
    struct prng *prng = &equals->prng;
    const node_id node = random_node_of(equals);
    if (prng_chance(prng, weights->heal, 100)) {
        memset(equals->cut, 0, sizeof equals->cut);
        return;
    }
    if (prng_chance(prng, 1, 2)) {
        cut_step(equals);
        return;
    }
    const bool was_up = equals->nodes[node].is_up;
    if (was_up) {
        equals_crash(equals, node);
    }
    if (!was_up || prng_chance(prng, 1, 2)) {
        equals->nodes[node].skew_ms = draw_skew(equals, weights);
        equals_restart(equals, node);
    }
}

static void step(struct equals *equals, const struct weights *weights)
{
    struct prng *prng = &equals->prng;
    const node_id node = random_node_of(equals);
    if (prng_chance(prng, weights->sync, 100) && equals->nodes[node].is_up) {
        equals_sync(equals, node, equals->nodes[node].record_count);
    }
    if (prng_chance(prng, weights->client, 100)) {
        equals_client_begin(equals);
    }
    if (prng_chance(prng, weights->fault, 400)) {
        fault_step(equals, weights);
    }
    network_step(equals, weights);
    for (int i = 0; i < 4; i++) {
        equals_turn(equals, random_node_of(equals));
    }
    equals->now_ms += prng_below(prng, 6);
}

/* Everybody runs, every link works, clocks are nearly right. */
static void calm_down(struct equals *equals)
{
    memset(equals->cut, 0, sizeof equals->cut);
    for (node_id node = 1; node <= equals->node_count; node++) {
        equals->nodes[node].skew_ms = (int64_t)node * 10;
        if (!equals->nodes[node].is_up) {
            equals_restart(equals, node);
        }
    }
    const uint64_t end = equals->now_ms + CALM_MS;
    const char *left = "";
    while (left != NULL && equals->now_ms < end) {
        for (int i = 0; i < 50; i++) {
            equals->now_ms += 10;
            for (size_t k = equals->packet_count; k > 0; k--) {
                equals_deliver(equals, k - 1);
            }
            for (node_id node = 1; node <= equals->node_count; node++) {
                equals_sync(equals, node, equals->nodes[node].record_count);
                equals_turn(equals, node);
            }
        }
        left = equals_judge_calm(equals);
    }
    EQUALS_CHECK(equals, left == NULL, left);
}

static void run(struct equals *equals, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed ^ UINT64_C(0x1ead1e55));
    equals_init(equals, (size_t)prng_between(&prng, EQUALS_COPIES, EQUALS_NODES_MAX), seed);
    const struct weights weights = draw_weights(&prng);
    equals->delay_max_ms = prng_between(&prng, 1, prng_chance(&prng, 1, 4) ? 200 : 20);
    equals->key_count =
        prng_chance(&prng, 1, 2) ? EQUALS_KEYS : (size_t)prng_between(&prng, 1, EQUALS_KEYS);
    for (node_id node = 1; node <= equals->node_count; node++) {
        equals->nodes[node].skew_ms = draw_skew(equals, &weights);
    }
    for (int i = 0; i < STEPS; i++) {
        step(equals, &weights);
    }
    calm_down(equals);
}

TEST(what_clients_depend_on_is_there_deletions_stay_and_replicas_converge)
{
    const struct seeds seeds = seeds_of("LEADERLESS", RUNS_DEFAULT);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        run(&equals_memory, seed);
    }
    const struct equals_tally *tally = &equals_memory.tally;
    (void)fprintf(stderr,
                  "# %llu runs: %llu writes and %llu reads answered, "
                  "%llu unsatisfied, %llu unknown, %llu purged, %llu crashes, %llu folded\n",
                  (unsigned long long)seeds.count, (unsigned long long)tally->writes,
                  (unsigned long long)tally->reads, (unsigned long long)tally->unsatisfied,
                  (unsigned long long)tally->unknown, (unsigned long long)tally->purges,
                  (unsigned long long)tally->crashes, (unsigned long long)tally->folded);
    /* Otherwise the faults left nothing to check. */
    EXPECT(tally->writes > seeds.count * 10 && tally->reads > seeds.count * 10);
}
