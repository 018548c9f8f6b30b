#include "sim/run/features.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "core/raft/configuration.h"
#include "db/machine/memory/meter.h"
#include "sim/workload/commands/swap_db.h"
#include "sim/workload/sequence/sequencer.h"
#include "sim/workload/transactions/bank_client.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

void features_draw_clients(struct sim_options *out, uint64_t seed)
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
        out->teller_count = (uint32_t)prng_between(&prng, 1, BANK_CLIENTS_MAX);
    }
}

void features_draw_causal(struct sim_options *out, uint64_t seed)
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
        /* In a shard with one CRDT value, the code for plain versions goes unused. */
        out->rover_strings = out->contender_count > 0 && prng_chance(&prng, 1, 2);
        out->removed_wait_ms = draw_removed_wait_ms(&prng);
    }
}

void features_draw_extra_clients(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("functions"), seed));
    out->functions = prng_chance(&prng, 1, 6);
    const bool has_sequencers = prng_chance(&prng, 1, 3);
    out->expiry_hold = prng_chance(&prng, 1, 8);
    out->cachers = prng_chance(&prng, 1, 6);
    out->swapper =
        prng_chance(&prng, 2, 3) && out->database != 0 && out->database < SWAP_DB_DATABASE;
    if (prng_chance(&prng, 1, 6)) {
        out->script_slice_steps = (uint32_t)draw_log_uniform(&prng, 200, 2000);
    }
    if (prng_chance(&prng, 1, 4)) {
        out->command_slice_steps = (uint32_t)draw_log_uniform(&prng, 50, 1000);
    }
    if (has_sequencers && (out->shard_count > 1 || out->database != 0)) {
        out->sequencer_count = (uint32_t)prng_between(&prng, 2, 3);
        out->sequence_uses = features_draw_sequence_uses(&prng);
    }
}

/* Order is most at risk where requests are forwarded, and where shards move. */
void features_draw_pipeliners(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("pipeliners"), seed));
    const bool forwards = out->replication > 0 && out->node_count > out->replication;
    const bool is_at_risk = forwards || out->steward_every_us > 0;
    if (prng_chance(&prng, is_at_risk ? 3 : 1, 4)) {
        out->pipeliner_count = (uint32_t)prng_between(&prng, 1, 2);
        out->consumer_count = prng_chance(&prng, 1, 2) ? (uint32_t)prng_between(&prng, 3, 6) : 0;
    }
    out->no_ops = prng_chance(&prng, 1, 3);
    if (out->no_ops && out->pipeliner_count == 0) {
        out->pipeliner_count = 1;
    }
}

uint32_t features_draw_sequence_uses(struct prng *prng)
{
    const uint64_t some = prng_next(prng);
    return (uint32_t)(some | prng_next(prng)) & USES_ALL;
}

void features_draw_commands(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("commands"), seed));
    out->watch_absent = true;
    out->scripts = prng_chance(&prng, 1, 2);
    out->queue_type = (uint32_t)prng_below(&prng, 3);
    out->publisher_count =
        prng_chance(&prng, 1, 4) ? (uint32_t)prng_between(&prng, 1, PUBLISHERS_MAX) : 0;
    out->key_channel = out->publisher_count > 0 && seed % 2 == 1;
    /* Values are most at risk where shards move. */
    const uint64_t of_4 = out->steward_every_us > 0 ? 2 : 1;
    if (prng_chance(&prng, of_4, 4)) {
        out->model_client_count = (uint32_t)prng_between(&prng, 1, MODEL_CLIENTS_MAX);
        out->database = prng_chance(&prng, of_4, 4) ? (uint32_t)prng_between(&prng, 1, 15) : 0;
        if (out->replication == 1 || out->replication == 2) {
            out->database = 0; /* Its keyspace might be placed on a lost machine. */
        }
    }
}

void features_draw_cross_shard(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("crossers"), seed));
    if ((out->shard_count > 1 || out->steward_every_us > 0) && prng_chance(&prng, 2, 3)) {
        out->crosser_count = (uint32_t)prng_between(&prng, 2, CROSSERS_MAX);
    }
}

void features_draw_backup(struct sim_options *out, uint64_t seed)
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

void features_draw_watch(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("onlooker"), seed));
    if (prng_chance(&prng, 1, 2)) {
        out->onlooker_every_us = draw_log_uniform(&prng, SECOND / 50, 5 * SECOND);
        out->changes_size =
            prng_chance(&prng, 1, 4) ? (uint32_t)draw_log_uniform(&prng, 1000, 100000) : 0;
    }
}

void features_draw_quiet(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("quiet"), seed));
    if (prng_chance(&prng, 3, 4)) {
        out->quiet_after_ms = (uint32_t)draw_log_uniform(&prng, 50, 1000);
    }
}

void features_draw_hot_path(struct sim_options *out, uint64_t seed)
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
    /* Slices take time only with cold reads, and only then can writes overtake them. */
    out->preload = out->table_memory > 0 && out->cold_read_ppm > 0 && prng_chance(&prng, 3, 4);
}

void features_draw_budget(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("budget"), seed));
    if (prng_chance(&prng, 1, 6)) {
        out->log_memory_max = draw_log_uniform(&prng, 16384, 131072);
    }
}

bool features_may_lower_work_limit(const struct sim_options *options)
{
    return options->command_slice_steps > 0 && options->model_client_count == 0 &&
           options->parked_max >= 1000;
}

void features_draw_command_memory(struct sim_options *out, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, hash_bytes_seeded(bytes_of_text("command memory"), seed));
    if (prng_chance(&prng, 1, 6)) {
        const uint64_t drawn = prng_between(&prng, 500000, 700000);
        const uint64_t least = (uint64_t)(METER_ENTRY_COPIES + 1) * out->filler_size;
        out->command_memory = drawn > least ? drawn : least;
    } else if (features_may_lower_work_limit(out) && prng_chance(&prng, 3, 4)) {
        out->work_max = (uint32_t)prng_between(&prng, 8000, 16000);
    }
}

/* No pinned seed had one of these remainders when the option was added. */
void features_draw_eviction(struct sim_options *out, uint64_t seed)
{
    out->evicts = seed % 48 == 33 || seed % 48 == 38 || seed % 48 == 41;
    if (out->evicts) {
        /* Writes and changes must be dense, so that they meet evictions in flight. */
        out->duration_us = min_u64(out->duration_us, 30 * SECOND);
        out->steward_every_us = min_nonzero(out->steward_every_us, out->duration_us / 100);
    }
    if (seed % 48 == 41) {
        /* Expired keys stay stored for a while, and become victims. */
        out->purge_max = (uint32_t)min_nonzero(out->purge_max, 2);
    }
}

void features_draw_leases(struct sim_options *out, uint64_t seed)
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
