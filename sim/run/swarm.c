/* Implements sim_options_draw: draws the cluster, the network, the faults and the load of a
 * seed. */
#include "base/hash.h"
#include "db/machine/machine.h"
#include "sim/run/features.h"
#include "sim/run/focused.h"
#include "sim/run/options.h"
#include "sim/workload/workload.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

static void draw_network(struct network_options *out, struct prng *prng)
{
    out->delay_min_us = draw_log_uniform(prng, 20, 2000);
    out->delay_mean_us = draw_log_uniform(prng, 50, 10000);
    if (prng_chance(prng, 1, 4)) { /* Distant nodes: many frames are always in flight. */
        out->delay_min_us = prng_between(prng, 10000, 60000);
    }
    out->reorder = prng_chance(prng, 1, 2);
    if (prng_chance(prng, 1, 2)) {
        out->tail_ppm = (uint32_t)draw_log_uniform(prng, 100, 30000);
        out->tail_max_us = draw_log_uniform(prng, 20000, 5 * SECOND);
    }
    if (prng_chance(prng, 1, 2)) {
        out->loss_ppm = (uint32_t)draw_log_uniform(prng, 100, 150000);
    }
    if (prng_chance(prng, 1, 2)) {
        out->duplicate_ppm = (uint32_t)draw_log_uniform(prng, 100, 300000);
    }
    if (prng_chance(prng, 1, 3)) {
        out->replay_ppm = (uint32_t)draw_log_uniform(prng, 100, 100000);
    }
    if (prng_chance(prng, 1, 4)) {
        out->flip_ppm = (uint32_t)draw_log_uniform(prng, 10, 2000);
    }
}

static void switch_faults_off(struct sim_options *out)
{
    for (size_t i = 0; i < FAULT_CLASSES; i++) {
        out->fault_interval_us[i] = 0;
    }
}

/* Uses its own generator, so that it does not change the other draws. */
static void draw_checksums(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("checksums"), seed));
    if (prng_chance(&prng, 1, 2)) {
        /* After the last write, a group checksums all its data once more, one log entry per step,
         * before it can converge. The minimum step keeps that to a few of the 30 s allowed. */
        const uint64_t step_min = 200 + (uint64_t)out->operation_count * 2 +
                                  (uint64_t)out->filler_size * WORKLOAD_FILLER_KEYS / 16;
        out->checksum_every_ms = (uint32_t)draw_log_uniform(&prng, 20, 600);
        out->checksum_step = (uint32_t)draw_log_uniform(&prng, step_min, step_min * 500);
    }
    /* One run in five. There are two draws because the seeds in tests/seeds.txt depend on the
     * first. */
    if (out->checksum_every_ms > 0 && (prng_chance(&prng, 1, 6) || prng_chance(&prng, 1, 25))) {
        /* Silent corruption needs a majority of undamaged machines, so disk damage is switched
         * off. */
        for (size_t i = FAULT_ROT; i <= FAULT_SWAP; i++) {
            out->fault_interval_us[i] = 0;
        }
        out->fault_interval_us[FAULT_SILENT] = draw_log_uniform(&prng, SECOND, 10 * SECOND);
    }
}

static void draw_faults(struct sim_options *out, uint64_t seed, struct prng *prng)
{
    out->permanent = (hash_bytes_seeded(bytes_of_text("permanent"), seed) & 1) != 0;
    for (size_t i = 0; i < FAULT_CLASSES; i++) {
        /* Each class has its own generator, so that a new class changes no other. */
        struct prng own;
        prng_init(&own, hash_bytes_seeded(bytes_of_text(fault_name((enum fault_class)i)), seed));
        /* These classes often find no target: no leader, or no disk that may be damaged. */
        const bool is_seldom =
            i == FAULT_RESIGN || i == FAULT_SILENT || fault_is_damage((enum fault_class)i);
        /* These classes need a leader, or requests that were forwarded. */
        const bool is_staged = i == FAULT_STALE_LEADER || i == FAULT_REDELIVER;
        const uint64_t max_us = (is_seldom ? 5 : is_staged ? 30 : 120) * SECOND;
        /* A damaged last batch stops every node for seconds, which leaves less time for others. */
        const uint64_t damage_of_6 = i == FAULT_LAST_BATCH ? 2 : 6;
        const uint64_t of_6 = fault_is_damage((enum fault_class)i) ? damage_of_6
                              : is_staged                          ? 4
                                                                   : 3;
        out->fault_interval_us[i] =
            prng_chance(&own, of_6, 6) ? draw_log_uniform(&own, SECOND, max_us) : 0;
    }
    if (prng_chance(prng, 1, 16)) { /* An occasional run without faults tests for false alarms. */
        switch_faults_off(out);
    }
}

/* Small batches make a node stop halfway through work that it otherwise does at once. Slow flushes
 * leave an installed snapshot not yet durable. Old request ids are forgotten during the run. */
static void draw_limits(struct sim_options *out, struct prng *prng)
{
    out->log_retain_min = out->seed % 3 == 0 ? 32 * out->wal_segment_size : 0;
    if (prng_chance(prng, 1, 3)) {
        out->append_size_max = (uint32_t)draw_log_uniform(prng, 1, 4096);
    }
    if (prng_chance(prng, 1, 3)) {
        out->apply_size_max = (uint32_t)draw_log_uniform(prng, 1, 4096);
    }
    if (prng_chance(prng, 1, 2)) {
        out->engine_flush_polls = (uint32_t)draw_log_uniform(prng, 1, 1000);
    }
    out->log_keep_differs = prng_chance(prng, 1, 3);
    if (prng_chance(prng, 1, 3)) {
        /* With one small message per round trip, a log would not catch up within the liveness
         * limit. */
        const bool is_small = out->append_size_max > 0 && out->append_size_max < 512;
        out->inflight_max = (uint32_t)prng_between(prng, is_small ? 4 : 1, 16);
    }
    if (prng_chance(prng, 1, 4)) {
        out->id_age_ms = (uint32_t)(ID_KEEP_MS - prng_between(prng, 1000, 60000));
    }
}

static void draw_timing(struct sim_options *out, struct prng *prng)
{
    out->heartbeat_ms = 50;
    out->election_min_ms = 300;
    out->election_max_ms = 600;
    if (prng_chance(prng, 1, 4)) {
        const uint32_t factor = (uint32_t)prng_between(prng, 2, 4);
        out->heartbeat_ms *= factor;
        out->election_min_ms *= factor;
        out->election_max_ms *= factor;
    }
    out->request_timeout_ms = (uint32_t)draw_log_uniform(prng, 500, 5000);
    out->turn_delay_us = prng_chance(prng, 1, 2) ? 0 : draw_log_uniform(prng, 10, 2000);
    out->sync_mean_us = draw_log_uniform(prng, 50, 10000);
    out->drift_ppm_max = prng_chance(prng, 1, 2) ? 0 : (uint32_t)draw_log_uniform(prng, 10, 100000);
    out->wall_offset_ms_max =
        prng_chance(prng, 1, 2) ? 0 : (uint32_t)draw_log_uniform(prng, 10, 40000);
}

/* Many operations on few keys: some anomalies show only to a client that asks at the right moment
 * (a stale read by a deposed leader has a window of about 100 ms). */
static void make_hot(struct sim_options *out, struct prng *prng)
{
    out->operation_count = (uint32_t)prng_between(prng, 3000, 6000);
    out->duration_us = prng_between(prng, 10, 25) * SECOND;
    out->client_count = 16;
    out->pipeline_max = 1;
    out->keys_per_class = 1;
    out->value_padding_max = 0;
    out->patience_us = prng_between(prng, 50, 400) * SECOND / 1000;
    out->switch_percent = 100;
    switch (prng_below(prng, 3)) {
    case 0: /* Followers that hear nothing for seconds while the log, and the window, grow. */
        out->log_keep_bytes = 1048576;
        out->fault_interval_us[FAULT_PARTITION] = prng_between(prng, 2000, 6000) * SECOND / 1000;
        break;
    case 1: /* Repeated elections under load: logs diverge and converge again. */
        out->node_count = 5;
        out->fault_interval_us[FAULT_PARTITION] = prng_between(prng, 300, 1500) * SECOND / 1000;
        out->fault_interval_us[FAULT_RESIGN] = prng_between(prng, 300, 1500) * SECOND / 1000;
        break;
    default: out->fault_interval_us[FAULT_CLOG] = prng_between(prng, 500, 3000) * SECOND / 1000;
    }
}

/* Snapshots all the time, and long ones: a short log, large values, nodes that come and go, and
 * leaders that change in the midst of it. */
static void make_lagging(struct sim_options *out, struct prng *prng)
{
    static const enum fault_class CLASSES[] = {FAULT_PARTITION, FAULT_KILL, FAULT_POWER,
                                               FAULT_RESIGN, FAULT_DISK_FULL};
    if (prng_chance(prng, 3, 4)) {
        switch_faults_off(out); /* With too many faults at once, nothing makes progress. */
    }
    out->node_count = prng_chance(prng, 1, 2) ? 3 : 5;
    out->log_keep_bytes = 1024;
    out->filler_size = (uint32_t)prng_between(prng, 50000, 150000);
    out->duration_us = prng_between(prng, 30, 120) * SECOND;
    out->operation_count = (uint32_t)prng_between(prng, 1000, 2000);
    out->engine_flush_ppm = (uint32_t)draw_log_uniform(prng, 100, 20000);
    out->engine_flush_polls = (uint32_t)draw_log_uniform(prng, 1, 200);
    for (size_t i = 0; i < sizeof CLASSES / sizeof CLASSES[0]; i++) {
        if (prng_chance(prng, 2, 3)) {
            out->fault_interval_us[CLASSES[i]] = prng_between(prng, 1000, 5000) * SECOND / 1000;
        }
    }
}

/* Uses its own generator, so that it does not change runs with one shard. */
static void draw_shards(struct sim_options *out, uint64_t seed)
{
    static const uint32_t SHARDS[] = {1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 4, 4, SIM_SHARDS_MAX};
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("shards"), seed));
    out->shard_count = SHARDS[prng_below(&prng, sizeof SHARDS / sizeof SHARDS[0])];
    const bool has_many = prng_chance(&prng, out->shard_count > 1 ? 3 : 1, 4);
    out->many_percent = has_many ? (uint32_t)draw_log_uniform(&prng, 2, 30) : 0;
    while (out->keys_per_class * (WORKLOAD_CLASSES - 1) < out->shard_count) {
        out->keys_per_class++; /* At least one key per shard. */
    }
    if (out->shard_count > 1 && out->parked_max < 2 * out->shard_count) {
        out->parked_max = 2 * out->shard_count; /* DBSIZE sends a request to each shard. */
    }
    /* Installing a snapshot takes a flush, and a node that was away installs one snapshot per
     * group, in sequence. Limit the flush time so that they fit within the liveness limit. */
    const uint32_t polls_max = 1600 / out->shard_count;
    if (out->shard_count > 1 && out->engine_flush_polls > polls_max) {
        out->engine_flush_polls = polls_max;
    }
    /* A read of several shards asks them in waves of four network trips each, and must be able to
     * finish in time. DBSIZE of many shards takes several, and a transaction that fetches rows
     * takes three, each of which may wait for an earlier round of heartbeats. */
    const struct network_options *network = &out->network;
    const uint64_t wave_ms = 4 * (network->delay_min_us + network->delay_mean_us) / 1000;
    if (out->shard_count > 1 && out->request_timeout_ms < 5 * wave_ms) {
        out->request_timeout_ms = (uint32_t)(5 * wave_ms);
    }
}

/* Often gives the cluster more nodes than a group has replicas, so that requests reach nodes
 * without a replica. */
static void draw_replication(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("replication"), seed));
    if (out->node_count == 5 && prng_chance(&prng, 1, 3)) {
        out->node_count = (uint32_t)prng_between(&prng, 6, 7);
    }
    if (prng_chance(&prng, 1, 3)) {
        return;
    }
    out->replication = 3;
    if (prng_chance(&prng, 1, 4)) {
        out->replication = (uint32_t)prng_between(&prng, 1, out->node_count);
    }
    if (out->replication > out->node_count) {
        out->replication = out->node_count;
    }
}

/* Of the kinds of disk damage, `backup`, `files` and `wipe` take effect least often. In one seed in
 * eight they come early, and five replicas leave room for the other kinds. Seeds below 100 are left
 * as they are, because tests and plants rely on their runs. */
static bool favour_rare_damage(struct sim_options *out)
{
    if (out->seed % 8 != 1 || out->seed < 100) {
        return false;
    }
    out->node_count = out->node_count > 5 ? out->node_count : 5;
    out->replication = 5;
    out->fault_interval_us[FAULT_BACKUP] = SECOND / 4;
    out->fault_interval_us[FAULT_FILES] = SECOND;
    out->fault_interval_us[FAULT_WIPE] = 3 * SECOND / 2;
    return true;
}

/* In another seed in eight, damage to the log and the engine comes early. Seeds below 100 are again
 * left as they are. */
static bool favour_block_damage(struct sim_options *out)
{
    if (out->seed % 8 != 5 || out->seed < 100) {
        return false;
    }
    out->node_count = out->node_count > 5 ? out->node_count : 5;
    out->replication = 5;
    out->fault_interval_us[FAULT_ROT] = SECOND;
    out->fault_interval_us[FAULT_LOST] = SECOND;
    out->fault_interval_us[FAULT_MISDIRECT] = SECOND;
    out->fault_interval_us[FAULT_ENGINE_ROT] = SECOND;
    out->fault_interval_us[FAULT_LAST_BATCH] = 2 * SECOND;
    return true;
}

/* A disk is damaged only where a majority of every shard remains, and while nothing moves. One seed
 * in eight is made to meet these conditions, so that disk damage has the share that coverage.h
 * requires, and so are the seeds that favour a kind. Returns whether this is such a seed. */
static bool allow_disk_damage(struct sim_options *out)
{
    if (out->fault_interval_us[FAULT_ROT] == 0 ||
        (out->seed % 8 != 4 && !favour_rare_damage(out) && !favour_block_damage(out))) {
        return false;
    }
    out->node_count = out->node_count > 3 ? out->node_count : 3;
    out->replication = out->replication == 0 || out->replication > 3 ? out->replication : 3;
    return true;
}

/* Draws the admin client, which changes members and placement during the run. */
static void draw_admin_client(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("steward"), seed));
    if (allow_disk_damage(out) || prng_chance(&prng, 3, 5)) {
        return;
    }
    const uint64_t max_us = out->duration_us / 4 > 2 * SECOND ? out->duration_us / 4 : 2 * SECOND;
    out->steward_every_us = draw_log_uniform(&prng, SECOND / 2, max_us);
    if (prng_chance(&prng, 1, 2)) {
        out->joiner_count = (uint32_t)prng_between(&prng, 1, 2);
        out->has_cells = prng_chance(&prng, 1, 3);
    }
    out->user_percent = prng_chance(&prng, 1, 5) ? 30 : 0;
    out->upgrades = prng_chance(&prng, 1, 3);
    if (out->upgrades && out->steward_every_us > out->duration_us / 50) {
        out->steward_every_us = out->duration_us / 50; /* Enough steps to finalize in most runs. */
    }
    if (prng_chance(&prng, 1, 3) && !out->permanent && !out->has_cells) {
        out->zone_count = (uint32_t)prng_between(&prng, 2, 3);
        out->prefer_after_ms = (uint32_t)prng_below(&prng, 3) * 1000;
    }
}

/* Keys expire while few clients write, clocks are wrong and leaders change. This exposes keys that
 * are gone for one reader and back for the next. */
static void make_fading(struct sim_options *out, struct prng *prng)
{
    static const enum fault_class CLASSES[] = {FAULT_CLOCK,  FAULT_CLOCK_JITTER, FAULT_CLOCK_FREEZE,
                                               FAULT_RESIGN, FAULT_KILL,         FAULT_PARTITION};
    if (prng_chance(prng, 3, 4)) {
        switch_faults_off(out);
    }
    out->fading = true;
    out->node_count = 3;
    out->keys_per_class = (uint32_t)prng_between(prng, 1, 2);
    out->ttl_max_ms = (uint32_t)draw_log_uniform(prng, 200, 4000);
    out->operation_count = (uint32_t)prng_between(prng, 1000, 3000);
    out->duration_us = prng_between(prng, 15, 60) * SECOND;
    out->filler_size = 0;
    for (size_t i = 0; i < sizeof CLASSES / sizeof CLASSES[0]; i++) {
        if (prng_chance(prng, 1, 2)) {
            out->fault_interval_us[CLASSES[i]] = prng_between(prng, 500, 4000) * SECOND / 1000;
        }
    }
}

/* Uses its own generator, so that it does not change the other draws. */
static void draw_expiring(struct sim_options *out, uint64_t seed, bool may_fade)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("expiring"), seed));
    if (prng_chance(&prng, 1, 2)) {
        return;
    }
    out->ttl_max_ms = (uint32_t)draw_log_uniform(&prng, 200, 30000);
    out->purge_max = prng_chance(&prng, 1, 2) ? (uint32_t)prng_between(&prng, 1, 2) : 0;
    if (out->purge_max > 0 && out->filler_size == 0) {
        out->filler_size = 16; /* Fillers add more keys that expire. */
    }
    if (may_fade && prng_chance(&prng, 1, 4)) {
        make_fading(out, &prng);
    }
}

/* Scenarios and short runs leave many classes of faults near the share of seeds that coverage.h
 * requires. So one seed in eight has every class except disk damage, and from 100 on another
 * in 32. */
static void add_missing_faults(struct sim_options *out)
{
    if (out->seed % 8 != 6 && (out->seed % 32 != 2 || out->seed < 100)) {
        return;
    }
    const uint64_t interval_us = out->duration_us / 3;
    for (size_t i = 0; i < FAULT_ROT; i++) {
        if (out->fault_interval_us[i] == 0 || out->fault_interval_us[i] > interval_us) {
            out->fault_interval_us[i] = interval_us;
        }
    }
}

/* A feed keeps one request for each shard waiting all the time. */
static void make_room_for_feeds(struct sim_options *out)
{
    if (out->parked_max < 1000) {
        out->parked_max += out->onlooker_every_us > 0 ? out->shard_count : 0;
        out->parked_max += out->cache_every_us > 0 ? out->shard_count : 0;
    }
}

void sim_options_draw(struct sim_options *out, uint64_t seed)
{
    static const uint32_t NODE_COUNTS[] = {1, 2, 3, 3, 3, 3, 3, 4, 5, 5};
    static const uint64_t SEGMENTS[] = {16384, 65536, 262144};
    static const uint64_t KEEPS[] = {1024, 8192, 65536, 1048576};
    static const uint32_t SWITCHES[] = {5, 25, 100};
    static const uint32_t PADDINGS[] = {0, 0, 200, 2000};
    struct prng prng;
    prng_init(&prng, seed);
    sim_options_plain(out, seed);
    out->firewalls = (hash_bytes_seeded(bytes_of_text("firewalls"), seed) & 1) != 0;
    if (focused_draw(out)) {
        return;
    }
    out->node_count = NODE_COUNTS[prng_below(&prng, sizeof NODE_COUNTS / sizeof NODE_COUNTS[0])];
    out->client_count = (uint32_t)prng_between(&prng, 2, 16);
    out->operation_count = (uint32_t)draw_log_uniform(&prng, 200, 3000);
    out->duration_us = draw_log_uniform(&prng, 15 * SECOND, 300 * SECOND);
    out->pipeline_max = prng_chance(&prng, 1, 2) ? 1 : (uint32_t)prng_between(&prng, 2, 8);
    out->patience_us = draw_log_uniform(&prng, SECOND / 5, 8 * SECOND);
    out->switch_percent = SWITCHES[prng_below(&prng, 3)];
    out->wal_segment_size = SEGMENTS[prng_below(&prng, 3)];
    out->log_keep_bytes = KEEPS[prng_below(&prng, 4)];
    out->parked_max = prng_chance(&prng, 1, 8) ? 8 : 1000;
    out->value_padding_max = PADDINGS[prng_below(&prng, 4)];
    out->keys_per_class = (uint32_t)prng_between(&prng, 1, 5);
    out->engine_flush_ppm = (uint32_t)draw_log_uniform(&prng, 100, 200000);
    draw_limits(out, &prng);
    draw_timing(out, &prng);
    draw_network(&out->network, &prng);
    draw_faults(out, seed, &prng);
    features_draw_clients(out, seed);
    out->filler_size = prng_chance(&prng, 1, 4) ? (uint32_t)prng_between(&prng, 20000, 100000) : 0;
    draw_checksums(out, seed);
    out->odd_percent = prng_chance(&prng, 1, 2) ? 5 : 0;
    out->ids_lag = prng_chance(&prng, 1, 4);
    const uint64_t kind = prng_below(&prng, 8);
    if (kind == 0) {
        make_hot(out, &prng);
    } else if (kind == 1) {
        make_lagging(out, &prng);
    }
    draw_expiring(out, seed, kind > 1);
    draw_shards(out, seed);
    draw_replication(out, seed);
    features_draw_quiet(out, seed);
    features_draw_hot_path(out, seed);
    features_draw_budget(out, seed);
    draw_admin_client(out, seed);
    features_draw_backup(out, seed);
    features_draw_watch(out, seed);
    out->odd_more = true;
    out->watch_deletes = true;
    features_draw_causal(out, seed);
    features_draw_leases(out, seed);
    features_draw_pipeliners(out, seed);
    features_draw_commands(out, seed);
    features_draw_extra_clients(out, seed);
    features_draw_cross_shard(out, seed);
    features_draw_command_memory(out, seed);
    features_draw_eviction(out, seed);
    add_missing_faults(out);
    make_room_for_feeds(out);
    /* With reordering, nearly all of hundreds of appends in flight are refused, and each refusal
     * causes as many again (seed 6300676). Real connections keep the order, so a reordering network
     * gets a small window. */
    if (out->network.reorder && out->inflight_max == 0) {
        out->inflight_max = 32;
    }
}
