#include "sim/run/focused.h"

#include "base/hash.h"
#include "sim/fault/benign.h"
#include "sim/run/features.h"
#include "sim/workload/sequence/sequencer.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

/* Most such runs write only strings. A write that replaces a CRDT value is a CRDT too, and then
 * hints and the code for plain versions go unused. */
static void draw_causal_clients(struct sim_options *out, struct prng *prng, uint32_t count)
{
    out->rover_count = count;
    out->rover_replication = 3;
    out->rover_strings = prng_chance(prng, 3, 4);
    out->rover_hash = prng_chance(prng, 1, 2);
}

/* Leaderless writes that travel by read repair while a feed watches. Their origin then fails. */
static void draw_repairs(struct sim_options *out, struct prng *prng)
{
    out->node_count = 3;
    out->replication = 3;
    out->operation_count = 800;
    out->duration_us = 18 * SECOND;
    out->request_timeout_ms = (uint32_t)prng_between(prng, 250, 400);
    draw_causal_clients(out, prng, 4);
    out->cache_every_us = 30 * MILLISECOND;
    out->log_keep_bytes = prng_chance(prng, 1, 8) ? 1024 : 65536;
    out->page_keys = (uint32_t)prng_between(prng, 2, 8);
    out->permanent = true;
    out->strands = true;
    out->network.loss_ppm = (uint32_t)draw_log_uniform(prng, 1000, 50000);
}

/* Like draw_repairs, with nodes that forward writes and keep hints. Two databases are then on
 * different nodes, so that a fault can hit only one side of a MOVE. */
static void draw_forwarding(struct sim_options *out, struct prng *prng)
{
    draw_repairs(out, prng);
    out->node_count = 5;
    out->duration_us = 24 * SECOND;
    out->hints = true;
    out->sequencer_count = 2;
    out->sequence_uses = USES_DATABASES | USES_TRANSFERS;
    out->model_client_count = 1;
    out->database = 3;
    out->fault_interval_us[FAULT_KILL] = prng_between(prng, 4000, 8000) * MILLISECOND;
}

/* Silent damage to leaderless replicas, which are compared only while all of them are up. */
static void draw_anti_entropy(struct sim_options *out, struct prng *prng)
{
    out->node_count = 3;
    out->client_count = 2;
    out->operation_count = 40; /* More would overwrite the damage before it is found. */
    out->duration_us = 20 * SECOND;
    draw_causal_clients(out, prng, 2);
    out->checksum_every_ms = (uint32_t)prng_between(prng, 30, 100);
    out->checksum_step = 100000;
    out->fault_interval_us[FAULT_SILENT] = SECOND;
}

/* Multi-key writes that are repeated while shards split and merge. */
static void make_churning(struct sim_options *out, bool upgrades)
{
    out->upgrades = upgrades;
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

/* Replicas that leave their nodes and return, with restarts, between two reads of an archiver. */
static void make_returning(struct sim_options *out)
{
    out->node_count = 3;
    out->replication = 1;
    out->shard_count = 4;
    out->client_count = 2;
    out->operation_count = 400;
    out->value_padding_max = 2000;
    out->duration_us = 40 * SECOND;
    out->steward_every_us = 300 * MILLISECOND;
    out->archiver_every_us = 8 * SECOND;
    out->log_keep_bytes = 1024;
    out->wal_segment_size = 16384;
    out->fault_interval_us[FAULT_KILL] = 3 * SECOND;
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
    features_draw_quiet(out, seed);
}

/* Requests that change nothing, for every other run with reshards or deposed leaders. Slow commits
 * leave entries to be seen too early, and a lost answer makes a node resend its request. */
static void add_no_ops(struct sim_options *out)
{
    out->no_ops = true;
    out->pipeliner_count = PIPELINERS_MAX;
    out->sync_mean_us = 10000;
    out->network.delay_mean_us = 3000;
    out->network.loss_ppm = 30000;
    out->network.duplicate_ppm = 30000;
}

/* SWAPDB needs every node, so it seldom starts in a run with many faults. Here nearly all faults
 * are those that the swapper aims at its swaps. */
static void draw_swaps(struct sim_options *out, struct prng *prng)
{
    out->node_count = prng_chance(prng, 1, 4) ? 5 : 3;
    out->replication = 3;
    out->swapper = true;
    out->switch_percent = 25;
    out->client_count = 2;
    out->operation_count = 400;
    out->duration_us = 20 * SECOND;
    out->network.delay_mean_us = draw_log_uniform(prng, 500, 3000);
    out->fault_interval_us[FAULT_KILL] = 30 * SECOND;
    out->fault_interval_us[FAULT_PARTITION] = prng_chance(prng, 1, 3) ? 30 * SECOND : 0;
}

bool focused_draw(struct sim_options *out)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("focused"), out->seed));
    /* catch_up_is_drawn uses none of these remainders. */
    switch (out->seed % 48) {
    case 19: make_churning(out, false); break;
    case 43: make_churning(out, true); break;
    case 23: make_deposing(out); break;
    case 47: make_overloaded(out); break;
    case 7:
    case 31: make_benign(out, out->seed, BENIGN_LINKS); return true;
    case 11:
    case 35: make_benign(out, out->seed, BENIGN_CHANGES); return true;
    case 34: make_returning(out); return true;
    case 45: make_rewinding(out); return true;
    case 10: draw_repairs(out, &prng); return true;
    case 27: draw_forwarding(out, &prng); return true;
    case 29: draw_anti_entropy(out, &prng); return true;
    case 46: draw_swaps(out, &prng); return true;
    default: return false;
    }
    features_draw_hot_path(out, out->seed);
    features_draw_pipeliners(out, out->seed);
    features_draw_commands(out, out->seed);
    features_draw_cross_shard(out, out->seed);
    if (out->seed % 96 == 19 + 48 || out->seed % 96 == 23 + 48) {
        add_no_ops(out);
    }
    return true;
}

void focused_draw_mixed(struct sim_options *out)
{
    static const enum fault_class FAULTS[] = {
        FAULT_PARTITION, FAULT_LINK, FAULT_CLOG,  FAULT_RESET,     FAULT_KILL,  FAULT_KILL_ALL,
        FAULT_POWER,     FAULT_STOP, FAULT_PAUSE, FAULT_DISK_SLOW, FAULT_RESIGN};
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("mixed focus"), out->seed));
    out->mixed_client_count = MIXED_CLIENTS_MAX;
    out->mixed_bursts = 60;
    out->duration_us = 12 * SECOND;
    out->node_count = prng_chance(&prng, 1, 4) ? 4 : 3;
    out->replication = prng_chance(&prng, 1, 4) ? 1 : 3;
    out->shard_count = prng_chance(&prng, 1, 4) ? 1 : 2;
    out->request_timeout_ms = (uint32_t)draw_log_uniform(&prng, 300, 2000);
    out->sync_mean_us = draw_log_uniform(&prng, 100, 5000);
    out->network.delay_mean_us = draw_log_uniform(&prng, 100, 3000);
    out->turn_delay_us = prng_chance(&prng, 1, 2) ? 300 : 0;
    out->parked_max = prng_chance(&prng, 1, 8) ? 16 : 1000;
    out->steward_every_us = prng_chance(&prng, 1, 4) ? 2 * SECOND : 0;
    for (size_t i = 0; i < sizeof FAULTS / sizeof FAULTS[0]; i++) {
        if (prng_chance(&prng, 1, 4)) {
            out->fault_interval_us[FAULTS[i]] = draw_log_uniform(&prng, 2 * SECOND, 12 * SECOND);
        }
    }
}

bool focused_is_sequence(uint64_t seed)
{
    return seed % 48 == 24 || seed % 48 == 26 || seed % 48 == 32;
}

void focused_draw_sequence(struct sim_options *out)
{
    static const enum fault_class FAULTS[] = {
        FAULT_PARTITION, FAULT_LINK,      FAULT_CLOG,   FAULT_RESET,        FAULT_KILL,
        FAULT_KILL_ALL,  FAULT_POWER,     FAULT_STOP,   FAULT_PAUSE,        FAULT_STARVED,
        FAULT_HALF_OPEN, FAULT_DISK_SLOW, FAULT_RESIGN, FAULT_STALE_LEADER, FAULT_REDELIVER};
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("sequence focus"), out->seed));
    out->sequence_focus = true;
    out->sequencer_count = (uint32_t)prng_between(&prng, 3, 4);
    out->sequence_uses = features_draw_sequence_uses(&prng);
    out->operation_count = 1200;
    out->duration_us = 12 * SECOND;
    out->node_count = prng_chance(&prng, 1, 4) ? 5 : 3;
    out->replication = 3;
    out->shard_count = (uint32_t)prng_between(&prng, 2, 6);
    out->request_timeout_ms = (uint32_t)draw_log_uniform(&prng, 300, 3000);
    out->sync_mean_us = draw_log_uniform(&prng, 100, 5000);
    out->network.delay_mean_us = draw_log_uniform(&prng, 100, 3000);
    out->network.loss_ppm = prng_chance(&prng, 1, 4) ? 5000 : 0;
    out->network.duplicate_ppm = prng_chance(&prng, 1, 4) ? 10000 : 0;
    out->turn_delay_us = prng_chance(&prng, 1, 2) ? 300 : 0;
    out->steward_every_us = prng_chance(&prng, 1, 2) ? SECOND / 2 : 0;
    out->upgrades = out->steward_every_us > 0 && prng_chance(&prng, 1, 3);
    if (out->upgrades) {
        out->steward_every_us = out->duration_us / 50; /* Enough steps to finalize in most runs. */
    }
    for (size_t i = 0; i < sizeof FAULTS / sizeof FAULTS[0]; i++) {
        if (prng_chance(&prng, 1, 6)) {
            out->fault_interval_us[FAULTS[i]] = draw_log_uniform(&prng, 2 * SECOND, 12 * SECOND);
        }
    }
    features_draw_hot_path(out, out->seed);
    features_draw_quiet(out, out->seed);
}

void focused_add_mixed(struct sim_options *out)
{
    const uint64_t remainder = out->seed % 48;
    if (remainder >= 37 && remainder <= 42 && !catch_up_is_drawn(out->seed)) {
        out->mixed_client_count = 3;
    }
}
