/* core/cluster/boot with more listed nodes than a group has voters. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/map.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <stdio.h>

#define LIMIT_MS 60000

/* A node says hello to all at most once a step, and every hello arrives in that step. */
struct crowd {
    size_t count;
    struct boot boots[CLUSTER_NODES_MAX];
    uint64_t start_at_ms[CLUSTER_NODES_MAX];
    bool speaks[CLUSTER_NODES_MAX];
    bool is_outside[CLUSTER_NODES_MAX];
    struct boot_config config;
    uint8_t hello[BOOT_HELLO_SIZE_MAX];
};

static void carry_out(struct crowd *crowd, size_t i, const struct boot_effects *effects)
{
    if (effects->store_map) {
        boot_map_stored(&crowd->boots[i]);
    }
    crowd->speaks[i] = crowd->speaks[i] || effects->send_count > 0 || effects->reply;
    crowd->is_outside[i] = crowd->is_outside[i] || effects->lost_disk;
}

static void step(struct crowd *crowd, size_t i, uint64_t now_ms)
{
    struct boot_effects effects;
    boot_tick(&crowd->boots[i], now_ms, &effects);
    carry_out(crowd, i, &effects);
    if (!crowd->speaks[i]) {
        return;
    }
    crowd->speaks[i] = false;
    struct writer w = writer_of(crowd->hello, sizeof crowd->hello);
    boot_write_hello(&crowd->boots[i], !boot_is_done(&crowd->boots[i]), &w);
    REQUIRE(!w.failed);
    for (size_t to = 0; to < crowd->count; to++) {
        if (to != i && now_ms >= crowd->start_at_ms[to]) {
            const struct bytes hello = bytes_of(crowd->hello, writer_size(&w));
            REQUIRE(boot_receive(&crowd->boots[to], now_ms, hello, &effects) == Q_OK);
            carry_out(crowd, to, &effects);
        }
    }
}

static void init(struct crowd *crowd, struct prng *prng, uint64_t spread_ms)
{
    struct boot_config *config = &crowd->config;
    config->by_majority = true;
    config->voter_count = cluster_voters_wanted(crowd->count);
    config->list.count = crowd->count;
    for (size_t i = 0; i < crowd->count; i++) {
        (void)snprintf(config->list.addresses[i].text, CLUSTER_ADDRESS_SIZE_MAX, "h:%zu", i + 1);
    }
    for (size_t i = 0; i < crowd->count; i++) {
        char error[256];
        crowd->start_at_ms[i] = prng_below(prng, spread_ms);
        config->self = config->list.addresses[i];
        config->run = prng_next(prng);
        config->nonce = cluster_nonce_new(prng_next(prng), CLUSTER_VERSION_2);
        REQUIRE(boot_init(&crowd->boots[i], config, 0, error, sizeof error) == Q_OK);
    }
}

/* Every node is a founder of the one cluster, or has been told of its vacant seat there. */
static void found(uint64_t seed, size_t count, uint64_t spread_ms)
{
    struct prng prng;
    struct crowd *crowd = heap_alloc(sizeof *crowd);
    prng_init(&prng, seed);
    crowd->count = count;
    init(crowd, &prng, spread_ms);
    size_t settled = 0;
    const struct cluster_genesis *map = NULL;
    for (uint64_t now_ms = 0; settled < count; now_ms += BOOT_HELLO_EVERY_MS) {
        REQUIRE(now_ms < LIMIT_MS);
        settled = 0;
        for (size_t i = 0; i < count; i++) {
            if (now_ms >= crowd->start_at_ms[i]) {
                step(crowd, i, now_ms);
            }
            settled += boot_is_done(&crowd->boots[i]) || crowd->is_outside[i];
            map = boot_is_done(&crowd->boots[i]) ? &crowd->boots[i].map : map;
        }
    }
    REQUIRE(map != NULL);
    size_t voters_there = 0;
    for (size_t i = 0; i < count; i++) {
        const struct boot *boot = &crowd->boots[i];
        REQUIRE(boot_is_done(boot) ? boot->map.cluster_id == map->cluster_id
                                   : map->nonces[i] == cluster_vacant_nonce((node_id)(i + 1)));
        voters_there += i < crowd->config.voter_count && boot_is_done(boot);
    }
    REQUIRE(2 * voters_there > crowd->config.voter_count);
    heap_free(crowd);
}

TEST(eight_to_sixteen_nodes_found_one_cluster_in_any_start_order)
{
    (void)state_;
    for (uint64_t seed = 1; seed <= seeds_count(9, 100); seed++) {
        found(seed, 8 + seed % 9, 4000);
    }
}

TEST(so_do_24_nodes_and_in_the_long_run_128)
{
    (void)state_;
    found(1, (size_t)seeds_count(24, CLUSTER_NODES_MAX), 2000);
}
