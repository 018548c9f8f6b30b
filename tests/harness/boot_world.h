/* Hosts that run core/cluster/boot over a faulty network, for one test program at a time. */
#ifndef Q_TESTS_HARNESS_BOOT_WORLD_H
#define Q_TESTS_HARNESS_BOOT_WORLD_H

#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/boot/boot.h"
#include "harness/test.h"

#include <stdio.h>

#define FLIGHTS_MAX 512

struct flight {
    uint64_t at_ms;
    size_t from;
    size_t to;
    size_t size;
    uint8_t body[1024]; /* NODES_MAX short addresses. */
};

struct host {
    bool runs;
    bool agreed; /* This disk once said that it knows all nonces: a map may exist with its own. */
    uint16_t version_min;
    uint64_t start_at_ms;
    uint64_t nonce;             /* On disk, as is the map. */
    struct cluster_genesis map; /* version 0 = none. */
    struct founding_vote vote;
    struct known_cluster existing;
    uint64_t paused_until_ms; /* It accepts connections, and does nothing. */
    struct boot boot;
};

/* A few nodes and a network that delays, loses, doubles and reorders. */
struct world {
    struct prng prng;
    uint64_t now_ms;
    size_t count;
    uint64_t loss_percent;
    bool crash_before_storing; /* Now and then. */
    bool by_majority;
    size_t voter_count;
    struct cluster_list list;
    struct host hosts[NODES_MAX];
    struct flight flights[FLIGHTS_MAX];
    size_t flight_count;
    uint64_t cluster_id; /* Of the first map anybody wrote. */
    bool split;          /* Two maps: the one thing that must never happen. */
};

static inline void world_init(struct world *world, uint64_t seed, size_t count)
{
    memset(world, 0, sizeof *world);
    prng_init(&world->prng, seed);
    world->count = count;
    world->list.count = count;
    for (size_t i = 0; i < count; i++) {
        char text[32];
        (void)snprintf(text, sizeof text, "127.0.0.1:%u", 7482 + 10 * (unsigned)i);
        REQUIRE(cluster_address_set(&world->list.addresses[i], bytes_of_text(text)) == Q_OK);
        world->hosts[i].nonce = prng_next(&world->prng) | 1;
    }
    REQUIRE(cluster_list_sort(&world->list) == Q_OK);
}

static inline void host_start(struct world *world, size_t i)
{
    struct host *host = &world->hosts[i];
    struct boot_config config = {.self = world->list.addresses[i],
                                 .list = world->list,
                                 .run = prng_next(&world->prng),
                                 .nonce = host->nonce,
                                 .map = host->map,
                                 .version_min = host->version_min,
                                 .by_majority = world->by_majority,
                                 .voter_count = world->voter_count,
                                 .vote = host->vote,
                                 .existing = host->existing};
    char error[256];
    REQUIRE(boot_init(&host->boot, &config, world->now_ms, error, sizeof error) == Q_OK);
    host->runs = true;
}

static inline void host_stop(struct world *world, size_t i, uint64_t down_ms)
{
    world->hosts[i].runs = false;
    world->hosts[i].start_at_ms = world->now_ms + down_ms;
}

enum kind { ASK, REPLY, NOTICE };

static inline void fly_one(struct world *world, size_t from, size_t to, enum kind kind)
{
    const size_t copies = prng_chance(&world->prng, 1, 10) ? 2 : 1;
    for (size_t copy = 0; copy < copies; copy++) {
        if (world->flight_count == FLIGHTS_MAX ||
            prng_below(&world->prng, 100) < world->loss_percent) {
            continue;
        }
        struct flight *flight = &world->flights[world->flight_count++];
        struct writer w = writer_of(flight->body, sizeof flight->body);
        if (kind == NOTICE) {
            boot_write_notice(&world->hosts[from].boot, &w);
        } else {
            boot_write_hello(&world->hosts[from].boot, kind == ASK, &w);
        }
        REQUIRE(!w.failed);
        flight->size = writer_size(&w);
        flight->from = from;
        flight->to = to;
        flight->at_ms = world->now_ms + prng_between(&world->prng, 1, 300);
    }
}

static inline void fly(struct world *world, size_t from, size_t to, bool asks)
{
    if (boot_has_notice(&world->hosts[from].boot, world->now_ms)) {
        fly_one(world, from, to, NOTICE);
    }
    fly_one(world, from, to, asks ? ASK : REPLY);
}

static inline void tell_connections(struct world *world, size_t i)
{
    for (size_t other = 0; other < world->count; other++) {
        boot_set_connected(&world->hosts[i].boot, world->now_ms, (node_id)(other + 1),
                           world->hosts[other].runs);
    }
}

static inline bool boot_knows_all(const struct boot *boot)
{
    for (size_t i = 0; i < boot->config.list.count; i++) {
        if (boot->known[i] == 0) {
            return false;
        }
    }
    return true;
}

static inline void carry_out(struct world *world,
                             size_t i,
                             const struct boot_effects *effects,
                             size_t from)
{
    struct host *host = &world->hosts[i];
    host->agreed = host->agreed || boot_knows_all(&host->boot);
    if (effects->store_existing) {
        host->existing = host->boot.existing;
    }
    if (effects->store_vote) {
        if (world->crash_before_storing && prng_chance(&world->prng, 1, 10)) {
            host_stop(world, i, prng_below(&world->prng, 500));
            return;
        }
        host->vote = *founding_own(&host->boot.founding);
    }
    for (size_t k = 0; k < effects->send_count; k++) {
        fly(world, i, effects->send[k] - 1, true);
    }
    if (effects->reply) {
        fly(world, i, from, false);
    }
    if (!effects->store_map) {
        return;
    }
    if (world->crash_before_storing && prng_chance(&world->prng, 1, 3)) {
        host_stop(world, i, prng_below(&world->prng, 500));
        return;
    }
    host->map = host->boot.map;
    if (world->cluster_id == 0) {
        world->cluster_id = host->map.cluster_id;
    }
    world->split = world->split || world->cluster_id != host->map.cluster_id;
    boot_map_stored(&host->boot);
}

static inline void world_step(struct world *world)
{
    struct boot_effects effects;
    world->now_ms++;
    for (size_t i = 0; i < world->count; i++) {
        struct host *host = &world->hosts[i];
        if (!host->runs && host->start_at_ms <= world->now_ms) {
            host_start(world, i);
        }
        if (host->runs && host->paused_until_ms <= world->now_ms &&
            boot_next_deadline(&host->boot) <= world->now_ms) {
            tell_connections(world, i);
            boot_tick(&host->boot, world->now_ms, &effects);
            carry_out(world, i, &effects, i);
        }
    }
    for (size_t k = 0; k < world->flight_count;) {
        if (world->flights[k].at_ms > world->now_ms) {
            k++;
            continue;
        }
        const struct flight flight = world->flights[k];
        world->flights[k] = world->flights[--world->flight_count];
        struct host *host = &world->hosts[flight.to];
        if (host->runs && host->paused_until_ms <= world->now_ms) {
            tell_connections(world, flight.to);
            REQUIRE(boot_receive(&host->boot, world->now_ms, bytes_of(flight.body, flight.size),
                                 &effects) == Q_OK);
            carry_out(world, flight.to, &effects, flight.from);
        }
    }
}

static inline void world_run_for(struct world *world, uint64_t ms)
{
    for (const uint64_t end = world->now_ms + ms; world->now_ms < end;) {
        world_step(world);
    }
}

static inline bool all_done(const struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        if (!world->hosts[i].runs || !boot_is_done(&world->hosts[i].boot)) {
            return false;
        }
    }
    return true;
}

static inline bool world_run_until_done(struct world *world, uint64_t limit_ms)
{
    for (const uint64_t end = world->now_ms + limit_ms; world->now_ms < end;) {
        world_step(world);
        if (all_done(world)) {
            return true;
        }
    }
    return false;
}

static struct world world;

static inline const char *text_of_host(size_t i)
{
    static char text[BOOT_TEXT_SIZE_MAX];
    (void)boot_text(&world.hosts[i].boot, world.now_ms, text, sizeof text);
    return text;
}

#endif
