#include "sim/run/options.h"

#include "base/check.h"
#include "base/hash.h"
#include "core/raft/configuration.h"
#include "db/machine/machine.h"
#include "db/machine/meter.h"
#include "sim/fault/benign.h"
#include "sim/fault/catch_up.h"
#include "sim/run/focused.h"
#include "sim/run/partitions.h"
#include "sim/workload/swapper.h"
#include "sim/workload/teller.h"
#include "sim/workload/workload.h"
#include "sim/world/draw.h"

#define SECOND UINT64_C(1000000)

const char *fault_name(enum fault_class class)
{
    static const char *const NAMES[] = {
#define X(name, text) text,
        FAULT_MAP(X)
#undef X
    };
    return NAMES[class];
}

/* ---- plain ---- */

void sim_options_plain(struct sim_options *out, uint64_t seed)
{
    *out = (struct sim_options){
        .seed = seed,
        .verbose = out->verbose,
#define X(type, field, name, min, max, plain, text) .field = (plain),
        OPTION_MAP(X)
#undef X
            .network =
            {
#define X(type, field, name, min, max, plain, text) .field = (plain),
                NETWORK_OPTION_MAP(X)
#undef X
            },
    };
}

/* ---- drawn ---- */

static void draw_network(struct network_options *out, struct prng *prng)
{
    out->delay_min_us = draw_log_uniform(prng, 20, 2000);
    out->delay_mean_us = draw_log_uniform(prng, 50, 10000);
    if (prng_chance(prng, 1, 4)) { /* Far apart: much is always in flight. */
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

bool fault_is_damage(enum fault_class class)
{
    return class >= FAULT_ROT && class <= FAULT_SWAP;
}

static void switch_faults_off(struct sim_options *out)
{
    for (size_t i = 0; i < FAULT_CLASSES; i++) {
        out->fault_interval_us[i] = 0;
    }
}

/* What goes wrong at clients; from a source of its own, as each class of fault. */
static void draw_clients(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("clients"), seed));
    if (prng_chance(&prng, 1, 2)) {
        out->client_cut_ppm = (uint32_t)draw_log_uniform(&prng, 1000, 100000);
    }
    if (prng_chance(&prng, 1, 2)) {
        out->client_slow_ppm = (uint32_t)draw_log_uniform(&prng, 1000, 100000);
    }
    if (prng_chance(&prng, 1, 2)) {
        out->client_bytes_ppm = (uint32_t)draw_log_uniform(&prng, 1000, 100000);
    }
    if (prng_chance(&prng, 1, 2)) {
        out->idle_connections = (uint32_t)prng_between(&prng, 1, IDLE_MAX);
    }
    if (prng_chance(&prng, 1, 2)) {
        out->teller_count = (uint32_t)prng_between(&prng, 1, TELLERS_MAX);
    }
}

/* From a source of its own, too. */
static void draw_rovers(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("rovers"), seed));
    if (prng_chance(&prng, 1, 2)) {
        out->rover_count = (uint32_t)prng_between(&prng, 1, 4);
        out->rover_hash = prng_chance(&prng, 1, 2);
        if (prng_chance(&prng, 1, 2)) {
            out->cache_every_us = draw_log_uniform(&prng, SECOND / 50, 2 * SECOND);
        }
        out->hints = prng_chance(&prng, 1, 2);
        if (prng_chance(&prng, 2, 3)) {
            out->contender_count = (uint32_t)prng_between(&prng, 3, CONTENDERS_MAX);
        }
        out->page_keys = prng_chance(&prng, 1, 2) ? (uint32_t)prng_between(&prng, 2, 8) : 0;
    }
}

static void draw_functions_and_mover(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("functions"), seed));
    out->functions = prng_chance(&prng, 1, 6);
    out->mover = prng_chance(&prng, 1, 3);
    out->expiry_hold = prng_chance(&prng, 1, 8);
    out->cachers = prng_chance(&prng, 1, 6);
    out->swapper =
        prng_chance(&prng, 2, 3) && out->database != 0 && out->database < SWAPPER_DATABASE;
    if (prng_chance(&prng, 1, 6)) {
        out->script_slice_steps = (uint32_t)draw_log_uniform(&prng, 200, 2000);
    }
}

/* Order is most at risk where requests are forwarded, and where shards move. */
static void draw_pipeliners(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("pipeliners"), seed));
    const bool forwards = out->replication > 0 && out->node_count > out->replication;
    const bool is_at_risk = forwards || out->steward_every_us > 0;
    if (prng_chance(&prng, is_at_risk ? 3 : 1, 4)) {
        out->pipeliner_count = (uint32_t)prng_between(&prng, 1, 2);
        out->consumer_count = prng_chance(&prng, 1, 2) ? (uint32_t)prng_between(&prng, 3, 6) : 0;
    }
}

/* What cluster version 2 has added to the Redis commands. */
static void draw_commands(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("commands"), seed));
    out->watch_absent = true;
    out->scripts = prng_chance(&prng, 1, 2);
    out->queue_type = (uint32_t)prng_below(&prng, 3);
    out->publisher_count =
        prng_chance(&prng, 1, 4) ? (uint32_t)prng_between(&prng, 1, PUBLISHERS_MAX) : 0;
    out->key_channel = out->publisher_count > 0 && seed % 2 == 1;
    /* Values are most at risk where they move. */
    const uint64_t of_4 = out->steward_every_us > 0 ? 2 : 1;
    if (prng_chance(&prng, of_4, 4)) {
        out->model_client_count = (uint32_t)prng_between(&prng, 1, MODEL_CLIENTS_MAX);
        out->database = prng_chance(&prng, of_4, 4) ? (uint32_t)prng_between(&prng, 1, 15) : 0;
        if (out->replication == 1 || out->replication == 2) {
            out->database = 0; /* Its keyspace might be placed on a machine that is lost already. */
        }
    }
}

static void draw_crossers(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("crossers"), seed));
    if ((out->shard_count > 1 || out->steward_every_us > 0) && prng_chance(&prng, 2, 3)) {
        out->crosser_count = (uint32_t)prng_between(&prng, 2, CROSSERS_MAX);
    }
}

/* From a source of its own: nothing else of a run is drawn otherwise because of it. */
static void draw_checksums(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("checksums"), seed));
    if (prng_chance(&prng, 1, 2)) {
        /* After the last write a group compares all that it holds once more, entry by entry, and
         * only then nothing changes any more: some seconds, of the 30 there are. */
        const uint64_t step_min = 200 + (uint64_t)out->operation_count * 2 +
                                  (uint64_t)out->filler_size * WORKLOAD_FILLER_KEYS / 16;
        out->checksum_every_ms = (uint32_t)draw_log_uniform(&prng, 20, 600);
        out->checksum_step = (uint32_t)draw_log_uniform(&prng, step_min, step_min * 500);
    }
    /* One in five, in two draws: the first is the one that kept seeds were found with. */
    if (out->checksum_every_ms > 0 && (prng_chance(&prng, 1, 6) || prng_chance(&prng, 1, 25))) {
        /* A value that changes silently needs a majority of sound machines: they are spared. */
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
        /* Each from a source of its own, so that a new class changes no other. */
        struct prng own;
        prng_init(&own, hash_bytes_seeded(bytes_of_text(fault_name((enum fault_class)i)), seed));
        /* These often find nothing: no leader, or no disk that may be damaged. */
        const bool is_seldom =
            i == FAULT_RESIGN || i == FAULT_SILENT || fault_is_damage((enum fault_class)i);
        /* These need a leader, or requests that were forwarded. */
        const bool is_staged = i == FAULT_STALE_LEADER || i == FAULT_REDELIVER;
        const uint64_t max_us = (is_seldom ? 5 : is_staged ? 30 : 120) * SECOND;
        const uint64_t of_6 = fault_is_damage((enum fault_class)i) ? 6 : is_staged ? 4 : 3;
        out->fault_interval_us[i] =
            prng_chance(&own, of_6, 6) ? draw_log_uniform(&own, SECOND, max_us) : 0;
    }
    if (prng_chance(prng, 1, 16)) { /* A calm run now and then: the checkers must be quiet. */
        switch_faults_off(out);
    }
}

/* Small batches stop a node half way where it otherwise never stops; slow flushes leave an
 * installed snapshot in doubt; old request ids are forgotten during the run. */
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
        /* One small message a round trip would not bring a log back within the bound of liveness.
         */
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
    case 1: /* One election after another under load: logs that part and meet again. */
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
        switch_faults_off(out); /* Too many at once, and nobody gets anywhere. */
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

/* From a source of its own, so that runs with one shard stay what they were. */
static void draw_shards(struct sim_options *out, uint64_t seed)
{
    static const uint32_t SHARDS[] = {1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 4, 4, SIM_SHARDS_MAX};
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("shards"), seed));
    out->shard_count = SHARDS[prng_below(&prng, sizeof SHARDS / sizeof SHARDS[0])];
    const bool has_many = prng_chance(&prng, out->shard_count > 1 ? 3 : 1, 4);
    out->many_percent = has_many ? (uint32_t)draw_log_uniform(&prng, 2, 30) : 0;
    while (out->keys_per_class * (WORKLOAD_CLASSES - 1) < out->shard_count) {
        out->keys_per_class++; /* Each has at least one key. */
    }
    if (out->shard_count > 1 && out->parked_max < 2 * out->shard_count) {
        out->parked_max = 2 * out->shard_count; /* A DBSIZE asks each of them. */
    }
    /* A snapshot is installed by a flush, and a node that was away needs one of each group, one
     * after the other: else they alone would take longer than the bound of liveness. */
    const uint32_t polls_max = 1600 / out->shard_count;
    if (out->shard_count > 1 && out->engine_flush_polls > polls_max) {
        out->engine_flush_polls = polls_max;
    }
    /* A DBSIZE asks many shards in waves, each of four journeys: it must be able to end in time. */
    const struct network_options *network = &out->network;
    const uint64_t wave_ms = 4 * (network->delay_min_us + network->delay_mean_us) / 1000;
    if (out->shard_count > 8 && out->request_timeout_ms < 5 * wave_ms) {
        out->request_timeout_ms = (uint32_t)(5 * wave_ms);
    }
}

/* More nodes than a group has replicas, so that requests come to nodes that have none. */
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

/* From a source of its own, too: in most runs groups go quiet, sooner or later. */
static void draw_quiet(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("quiet"), seed));
    if (prng_chance(&prng, 3, 4)) {
        out->quiet_after_ms = (uint32_t)draw_log_uniform(&prng, 100, 2000);
    }
}

/* As the server runs, with a table so small that it flushes and evicts all the time. */
static void draw_hot_path(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("hot path"), seed));
    if (prng_chance(&prng, 1, 2)) {
        out->linger_ms = (uint32_t)prng_between(&prng, 1, 5);
        out->table_memory = (uint32_t)draw_log_uniform(&prng, 16384, 262144);
        out->background_rate = (uint32_t)draw_log_uniform(&prng, 16 << 20, 128 << 20);
    }
    if (prng_chance(&prng, 1, 4)) {
        out->cold_read_ppm = (uint32_t)draw_log_uniform(&prng, 50000, 600000);
    }
    if (prng_chance(&prng, 1, 2)) {
        out->snapshot_chunk = (uint32_t)draw_log_uniform(&prng, 128, 4096);
        out->staged_rot = prng_chance(&prng, 1, 2);
    }
}

/* A memory budget, so small that recovery compacts the log while it reads it. */
static void draw_budget(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("budget"), seed));
    if (prng_chance(&prng, 1, 6)) {
        out->log_memory_max = draw_log_uniform(&prng, 16384, 131072);
    }
}

/* Unequal limits for one command. The lowest has room for the copies of a filler. */
static void draw_command_memory(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("command memory"), seed));
    if (prng_chance(&prng, 1, 6)) {
        const uint64_t drawn = prng_between(&prng, 500000, 700000);
        const uint64_t least = (uint64_t)(METER_ENTRY_COPIES + 1) * out->filler_size;
        out->command_memory = drawn > least ? drawn : least;
    }
}

/* A disk is damaged only where a majority of every shard remains, and while nothing moves. One seed
 * in eight meets these conditions, so that disk damage has the share that coverage.h requires.
 * Returns whether this is such a seed. */
static bool allow_disk_damage(struct sim_options *out)
{
    if (out->seed % 8 != 4 || out->fault_interval_us[FAULT_ROT] == 0) {
        return false;
    }
    out->node_count = out->node_count > 3 ? out->node_count : 3;
    out->replication = out->replication == 0 || out->replication > 3 ? out->replication : 3;
    return true;
}

/* Who is where changes, too. */
static void draw_steward(struct sim_options *out, uint64_t seed)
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
    out->upgrades_from = (uint32_t)prng_between(&prng, 1, 4);
    if (out->upgrades && out->steward_every_us > out->duration_us / 50) {
        out->steward_every_us = out->duration_us / 50; /* Enough steps to finalize in most runs. */
    }
    if (prng_chance(&prng, 1, 3) && !out->permanent && !out->has_cells) {
        out->zone_count = (uint32_t)prng_between(&prng, 2, 3);
        out->prefer_after_ms = (uint32_t)prng_below(&prng, 3) * 1000;
    }
}

/* Backups are taken, too. */
static void draw_copier(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("copier"), seed));
    if (prng_chance(&prng, 1, 2)) {
        out->copier_every_us = draw_log_uniform(&prng, SECOND / 20, 3 * SECOND);
    }
    if (seed % 5 == 4) {
        out->archiver_every_us = draw_log_uniform(&prng, SECOND / 10, 2 * SECOND);
    }
}

/* Somebody watches keys, too; some nodes remember little of what has changed. */
static void draw_onlooker(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("onlooker"), seed));
    if (prng_chance(&prng, 1, 2)) {
        out->onlooker_every_us = draw_log_uniform(&prng, SECOND / 50, 5 * SECOND);
        out->changes_size =
            prng_chance(&prng, 1, 4) ? (uint32_t)draw_log_uniform(&prng, 1000, 100000) : 0;
    }
}

/* Keys whose time comes while hardly anybody writes, clocks that are wrong, leaders that change:
 * what is gone for one reader and not for the next. */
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

/* From a source of its own, too. */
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
        out->filler_size = 16; /* For the number of keys that expire. */
    }
    if (may_fade && prng_chance(&prng, 1, 4)) {
        make_fading(out, &prng);
    }
}

/* Leases, mostly longer than an election takes: only then a new leader has to wait. */
static void draw_leases(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("leases"), seed));
    if (!prng_chance(&prng, 1, 8)) {
        return;
    }
    out->lease_ms = (uint32_t)prng_between(&prng, out->election_min_ms, RAFT_LEASE_MS_MAX);
    out->lease_differs = prng_chance(&prng, 1, 2);
    out->fault_interval_us[FAULT_SUSPEND] = draw_log_uniform(&prng, SECOND / 2, 4 * SECOND);
}

/* Writes of several keys that are repeated while shards split and merge. They can be done in part
 * only before cluster version 3, so some of these runs begin at version 2. */
static void make_churning(struct sim_options *out, bool upgrades)
{
    out->upgrades = upgrades;
    out->upgrades_from = 2;
    out->node_count = 3;
    out->replication = 3;
    out->shard_count = 4;
    out->keys_per_class = 4;
    out->client_count = 12;
    out->operation_count = 1500;
    out->duration_us = 20 * SECOND;
    out->many_percent = 80;
    out->steward_every_us = SECOND / 20;
    out->request_timeout_ms = 300;
    out->patience_us = 2 * SECOND / 5;
    out->fault_interval_us[FAULT_KILL] = SECOND;
    /* Keys move between leaders whose clocks differ, by too little to be outvoted. */
    out->wall_offset_ms_max = 120;
}

/* Clocks that step ahead and back while the keys that the step has expired are purged slowly. */
static void make_rewinding(struct sim_options *out)
{
    out->node_count = 3;
    out->shard_count = 2;
    out->keys_per_class = 8;
    out->client_count = 8;
    out->operation_count = 1500;
    out->duration_us = 20 * SECOND;
    out->ttl_max_ms = 20000;
    out->purge_max = 1;
    out->filler_size = 16;
    out->rover_count = 2;
    out->sync_mean_us = 10000;
    out->fault_interval_us[FAULT_CLOCK] = SECOND;
    out->fault_interval_us[FAULT_DISK_SLOW] = 15 * SECOND;
}

/* Many reads and writes of few keys at leaders that are replaced without knowing it. With other
 * faults there is seldom a leader for long enough. */
static void make_deposing(struct sim_options *out)
{
    out->node_count = 3;
    out->client_count = 16;
    out->operation_count = 4000;
    out->duration_us = 16 * SECOND;
    out->patience_us = SECOND / 5;
    out->switch_percent = 100;
    out->fault_interval_us[FAULT_STALE_LEADER] = 2 * SECOND;
}

/* Full queues while connections break: a write in doubt is refused when it is tried again, and a
 * write to several shards is refused by some of them. */
static void make_overloaded(struct sim_options *out)
{
    out->node_count = 5;
    out->replication = 3;
    out->shard_count = 2;
    out->keys_per_class = 2;
    out->client_count = 16;
    out->pipeline_max = 2;
    out->operation_count = 3000;
    out->duration_us = 8 * SECOND;
    out->switch_percent = 100;
    out->many_percent = 20;
    out->id_percent = 75;
    out->parked_max = 8;
    out->sync_mean_us = 10000;
    out->fault_interval_us[FAULT_RESET] = SECOND / 50;
}

/* Only faults and changes that no client should notice (sim/fault/benign.h). */
static void make_benign(struct sim_options *out, uint64_t seed, enum benign_mode mode)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("benign"), seed));
    out->benign = mode;
    out->node_count = (uint32_t)prng_between(&prng, 3, 5);
    out->replication = 3;
    out->shard_count = (uint32_t)prng_between(&prng, 1, 3);
    out->operation_count = 100;
    out->request_timeout_ms = 3000;
    out->duration_us = (mode == BENIGN_LINKS ? 90 : 12) * SECOND;
    out->steward_every_us = mode == BENIGN_CHANGES ? SECOND / 3 : 0;
    out->joiner_count = mode == BENIGN_CHANGES ? (uint32_t)prng_below(&prng, 2) : 0;
    out->network.delay_mean_us = draw_log_uniform(&prng, 200, 4000);
    draw_quiet(out, seed);
}

/* False for most seeds: they draw all their options. */
static bool make_scenario(struct sim_options *out, uint64_t seed)
{
    switch (seed % 48) {
    case 19: make_churning(out, false); break;
    case 43: make_churning(out, true); break;
    case 7:
    case 31: make_benign(out, seed, BENIGN_LINKS); return true;
    case 11:
    case 35: make_benign(out, seed, BENIGN_CHANGES); return true;
    case 45: make_rewinding(out); return true;
    case 23: make_deposing(out); break;
    case 47: make_overloaded(out); break;
    default: return false;
    }
    draw_hot_path(out, seed);
    draw_pipeliners(out, seed);
    draw_commands(out, seed);
    draw_crossers(out, seed);
    return true;
}

/* Scenarios and short runs leave many classes of faults near the share of seeds that coverage.h
 * requires. So one seed in eight has every class except disk damage. */
static void add_missing_faults(struct sim_options *out)
{
    if (out->seed % 8 != 6) {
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
    if (make_scenario(out, seed) || focused_draw(out)) {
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
    draw_clients(out, seed);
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
    draw_quiet(out, seed);
    draw_hot_path(out, seed);
    draw_budget(out, seed);
    draw_steward(out, seed);
    draw_copier(out, seed);
    draw_onlooker(out, seed);
    out->odd_more = true;
    out->watch_deletes = true;
    draw_rovers(out, seed);
    draw_leases(out, seed);
    draw_pipeliners(out, seed);
    draw_commands(out, seed);
    draw_functions_and_mover(out, seed);
    draw_crossers(out, seed);
    draw_command_memory(out, seed);
    add_missing_faults(out);
    make_room_for_feeds(out);
    /* Of hundreds of appends that overtake each other nearly all are refused, and each refusal
     * brings as many again (seed 6300676). Connections keep the order; who has none, has few under
     * way. */
    if (out->network.reorder && out->inflight_max == 0) {
        out->inflight_max = 32;
    }
}

/* ---- what goes together ---- */

static bool partition_fits(const struct sim_options *options)
{
    const uint32_t nodes = options->partition_nodes;
    return nodes == 0 || (partitions_nodes_are_enumerated(nodes) && options->node_count == nodes &&
                          options->partition_pattern < partitions_pattern_count(nodes) &&
                          options->partition_leader >= 1 && options->partition_leader <= nodes);
}

bool sim_options_fit(const struct sim_options *options, const char **out_error)
{
    *out_error = "";
    if (options->election_min_ms > options->election_max_ms) {
        *out_error = "election_min_ms must be at most election_max_ms";
    } else if (options->heartbeat_ms >= options->election_min_ms) {
        *out_error = "heartbeat_ms must be below election_min_ms";
    } else if (options->node_count + options->joiner_count > SIM_NODES_MAX) {
        *out_error = "nodes and joiners together are too many";
    } else if (options->benign != BENIGN_OFF && options->node_count < 3) {
        *out_error = "benign needs at least 3 nodes";
    } else if (catch_up_misfit(options) != NULL) {
        *out_error = catch_up_misfit(options);
    } else if (!partition_fits(options)) {
        *out_error = "partition_nodes must be 0, 3 or 5 and equal to nodes, with a pattern and a "
                     "leader of these";
    }
    return **out_error == '\0';
}

/* ---- sets of faults ---- */

bool fault_set_has(const struct fault_set *set, enum fault_class class, uint64_t number)
{
    Q_CHECK(number > 0);
    if (!set->is_limited) {
        return true;
    }
    const uint64_t bit = number - 1;
    return number <= FAULTS_NAMED_MAX && (set->bits[class][bit / 64] >> bit % 64 & 1) != 0;
}

void fault_set_add(struct fault_set *set, enum fault_class class, uint64_t number)
{
    Q_CHECK(number > 0 && number <= FAULTS_NAMED_MAX);
    const uint64_t bit = number - 1;
    set->is_limited = true;
    set->bits[class][bit / 64] |= UINT64_C(1) << bit % 64;
}
