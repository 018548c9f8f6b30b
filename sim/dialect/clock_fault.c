#include "sim/dialect/clock_fault.h"

#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/time/clock_driver.h"
#include "sim/dialect/driver.h"
#include "sim/dialect/hosts.h"
#include "sim/world/draw.h"

#include <inttypes.h>

#define YEAR_MS (UINT64_C(365) * 24 * 3600 * 1000)
/* Long enough for a restarted node to stop waiting for its peers, and to take writes. */
#define START_MS 3500
/* The older systems' bound on replication. */
#define ARRIVES_WITHIN_MS 5000
#define POLL_MS           100
/* What the hosts' ordinary clock errors and the unit of a lead add up to. */
#define AHEAD_MS_MAX 1000

static void start_hosts(struct testbed *bed, uint32_t hosts)
{
    for (; hosts != 0; hosts &= hosts - 1) {
        hosts_start(bed, (node_id)__builtin_ctz(hosts));
    }
}

static void change_clock(struct testbed *bed, node_id place)
{
    const uint64_t size_ms = draw_log_uniform(&bed->prng, 10000, YEAR_MS);
    const bool is_fast = prng_chance(&bed->prng, 3, 4);
    bed->testnet.places[place].wall_ahead_ms += is_fast ? size_ms : 0 - size_ms;
    bed->had_fast_clock |= is_fast;
    testbed_trace(bed, "the wall clock of host %u goes %s by %" PRIu64 " ms", place,
                  is_fast ? "forward" : "back", size_ms);
}

/* Writes a key that the host has a replica of, if there is one. */
static void write_at(struct testbed *bed, struct dialect_client *client, node_id place)
{
    uint32_t key = (uint32_t)prng_below(&bed->prng, ROUND_KEYS);
    for (size_t i = 0; i < ROUND_KEYS && (bed->losses.holders[key] & host_bit(place)) == 0; i++) {
        key = (key + 1) % ROUND_KEYS;
    }
    (void)dialect_client_send(bed, client, ORDER_PUT, key, place); /* Failure is allowed. */
}

static bool replicas_agree(const struct testbed *bed, const struct cluster_map *map)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        uint64_t first = 0;
        for (size_t k = 0; k < shard->replicas.count && cluster_shard_is_leaderless(map, shard);
             k++) {
            const node_id place = hosts_place_of(cluster_map_node(map, shard->replicas.nodes[k]));
            const uint64_t hash =
                node_leaderless_hash(testnet_node(&bed->testnet, place)->leaderless, shard->group);
            if (k > 0 && hash != first) {
                return false;
            }
            first = hash;
        }
    }
    return true;
}

static void await_replication(struct testbed *bed, node_id wrong)
{
    const uint64_t until_ms = testbed_now(bed) + ARRIVES_WITHIN_MS;
    while (!testbed_has_failed(bed) && !replicas_agree(bed, hosts_map(bed, wrong))) {
        if (testbed_now(bed) >= until_ms) {
            violation_report(&bed->violation, "time",
                             "writes have not arrived after 5 s, beside the wrong clock of host %u",
                             wrong);
        }
        testbed_sleep(bed, POLL_MS);
    }
}

/* One of two clocks cannot be outvoted. */
static void check_expiry_times(struct testbed *bed, node_id wrong)
{
    const uint64_t right_ms = bed->testnet.wall_ms + testbed_now(bed);
    for (uint32_t left = bed->members; left != 0 && hosts_count(bed->members) > 2;
         left &= left - 1) {
        const node_id place = (node_id)__builtin_ctz(left);
        const struct leaderless_shards *shards = testnet_node(&bed->testnet, place)->leaderless;
        if (leaderless_clock_is_set(shards) &&
            leaderless_clock_peek_expiry_ms(shards) > right_ms + AHEAD_MS_MAX) {
            violation_report(&bed->violation, "time",
                             "host %u expires keys %" PRIu64 " ms early, by the clock of host %u",
                             place, leaderless_clock_peek_expiry_ms(shards) - right_ms, wrong);
        }
    }
}

void clock_fault_run(struct testbed *bed, struct dialect_clients *clients)
{
    const node_id wrong = testbed_pick(bed, bed->members);
    const uint64_t usual_ms = bed->testnet.places[wrong].wall_ahead_ms;
    bed->faults++;
    bed->round.impaired |= bed->members;
    bed->round.faulty |= bed->members;
    for (uint32_t left = bed->members; left != 0; left &= left - 1) {
        hosts_crash(bed, (node_id)__builtin_ctz(left), prng_chance(&bed->prng, 1, 2));
    }
    change_clock(bed, wrong);
    testbed_sleep(bed, prng_between(&bed->prng, 10, 2000));
    hosts_start(bed, wrong);
    testbed_sleep(bed, START_MS);
    write_at(bed, &clients->each[0], wrong);
    /* A second node may take its time from the first, before a majority can tell it better. */
    start_hosts(bed, host_bit(testbed_pick(bed, bed->members)));
    testbed_sleep(bed, prng_below(&bed->prng, START_MS));
    start_hosts(bed, bed->members);
    testbed_sleep(bed, START_MS);
    write_at(bed, &clients->each[0], wrong);
    write_at(bed, &clients->each[0], testbed_pick(bed, bed->members));
    await_replication(bed, wrong);
    testbed_sleep(bed, START_MS);
    if (!testbed_has_failed(bed)) {
        check_expiry_times(bed, wrong);
    }
    if (prng_chance(&bed->prng, 1, 2)) {
        testbed_trace(bed, "the wall clock of host %u is corrected", wrong);
        bed->testnet.places[wrong].wall_ahead_ms = usual_ms;
    }
}
