#include "sim/operator/profiles.h"

#include "base/check.h"
#include "base/err.h"
#include "sim/world/draw.h"
#include "sim/world/testnet.h"

/* The leaderless keyspace of a dialect, whose shards are dealt out to the founders. */
static void add_own_keyspace(struct prng *prng, size_t founders, struct node_options *options)
{
    struct own_keyspace *own = &options->own;
    own->keyspace = (struct cluster_keyspace){
        .number = CLUSTER_NUMBER_NONE,
        .engine = CLUSTER_ENGINE_LEADERLESS,
        .placement = CLUSTER_PLACEMENT_MOD,
        .level = CLUSTER_LEVEL_CAUSAL,
        .floor = CLUSTER_LEVEL_ONE,
        .shard_count = (uint16_t)prng_between(prng, 1, founders > 1 ? founders / 2 : 1),
        .value_size_max = VALUE_SIZE_DEFAULT};
    const int err = cluster_name_set(&own->keyspace.name, bytes_of_text("dialect"));
    Q_CHECK(err == Q_OK);
    own->has_guests = true;
    for (size_t i = 0; i < founders; i++) {
        struct own_shard *shard = &own->shards[i % own->keyspace.shard_count];
        shard->places[shard->count++] = (uint8_t)i;
    }
}

static void tune_raft_keys(struct node_options *options)
{
    options->replication = 7;
    options->prefer_after_ms = 0;
    options->watch_ms = 250;
}

static void tune_ring(struct node_options *options)
{
    options->resume_alone = true;
    options->founds_anew = true;
    options->rebuilds_map = true;
    options->request_timeout_ms = 2000;
    options->hint_bytes_max = (size_t)64 * 1024 * 1024;
}

static void tune_replicas(struct node_options *options)
{
    options->resume_alone = true;
    options->replaces_stopped = true;
    options->gives_up_lost = true;
    options->moves_max = 64;
    options->dead_after_ms = 3000;
}

static void tune_sharded(struct node_options *options)
{
    options->resume_alone = true;
    options->dead_after_ms = 2000;
    options->joins_formed = true;
    options->goes_on_alone = true;
    options->founds_anew = true;
    options->rebuilds_map = true;
    options->own_replica_ms = 70;
    options->watch_ms = 100;
    options->resume_delay_ms = 2000;
}

static void tune_partitioned(struct node_options *options)
{
    options->resume_alone = true;
    options->dead_after_ms = 3000;
    options->joins_formed = true;
    options->invited_only = true;
    options->gives_up_lost = true;
    options->goes_on_alone = true;
    options->founds_anew = true;
    options->rebuilds_map = true;
}

static const struct {
    const char *name;
    void (*tune)(struct node_options *options);
} PROFILES[] = {
    {"raft-keys", tune_raft_keys},     {"ring", tune_ring},
    {"replicas", tune_replicas},       {"sharded", tune_sharded},
    {"partitioned", tune_partitioned},
};

void profiles_tune(const char *name, struct node_options *options)
{
    for (size_t i = 0; i < sizeof PROFILES / sizeof PROFILES[0]; i++) {
        if (strcmp(PROFILES[i].name, name) == 0) {
            options->boots_by_majority = true;
            PROFILES[i].tune(options);
        }
    }
}

static void set_common_options(const struct prng *prng, struct node_options *out_options)
{
    *out_options = testnet_default_options();
    out_options->removed_wait_ms = draw_removed_wait_ms(prng);
    out_options->rejoin = true;
    out_options->replication = 3;
    out_options->quiet_after_ms = 500;
    out_options->prefer_after_ms = 5000;
    out_options->wal_segment_size = UINT64_C(64) * 1024;
}

void profiles_draw_none(struct prng *prng, struct node_options *out_options)
{
    set_common_options(prng, out_options);
    out_options->shard_count = (uint32_t)prng_between(prng, 1, 3);
    out_options->moves_max = (uint32_t)prng_between(prng, 1, 4);
    out_options->dead_after_ms = prng_chance(prng, 1, 2) ? DEAD_AFTER_MS : 3000;
    out_options->replace_after_ms = prng_chance(prng, 1, 6) ? DEAD_AFTER_MS : 0;
}

const char *profiles_draw(struct prng *prng, size_t founders, struct node_options *out_options)
{
    if (prng_chance(prng, 1, 2)) {
        profiles_draw_none(prng, out_options);
        return "none";
    }
    set_common_options(prng, out_options);
    const size_t which = prng_below(prng, sizeof PROFILES / sizeof PROFILES[0]);
    profiles_tune(PROFILES[which].name, out_options);
    if (out_options->rebuilds_map) {
        add_own_keyspace(prng, founders, out_options);
    }
    return PROFILES[which].name;
}
