#include "sim/audit/footprint.h"

#include "base/min_max.h"
#include "sim/check/archive.h"
#include "sim/world/world.h"

#define MEGABYTE UINT64_C(1000000)
/* Allowance for five cluster maps of 2 MB each: the node's current and previous map, group 0's
 * state, one being merged and one encoded. The checkers hold as many. */
#define MAPS_MB 10
/* A batch of the write-ahead log begins at a multiple of this size, and may hold a single entry
 * (docs/formats/wal.md). */
#define BATCH_ALIGN 512
/* A model client's value at its largest, and a copy of it. */
#define MODEL_VALUES_SIZE UINT64_C(100000)
/* Size of the large-command lists, in multiples of `command_memory`: a list and its copy, each up
 * to twice that limit, for three rounds. */
#define LARGE_LISTS 12

/* Returns the bytes of log entries that may be pending: all requests that clients have in flight or
 * have given up on, plus those that arrive during an engine flush, which is polled every 100 ms. */
static uint64_t waiting(const struct sim_options *options,
                        const struct footprint_load *load,
                        uint64_t batch)
{
    const uint64_t operations = load->operations;
    const uint64_t flush_us = (uint64_t)options->engine_flush_polls * 150000;
    const uint64_t meanwhile = flush_us >= options->duration_us
                                   ? operations
                                   : operations * flush_us / options->duration_us;
    const uint64_t asked = (uint64_t)options->client_count * options->pipeline_max * batch;
    const uint64_t held = load->uncommitted_bytes + load->uncommitted_count * BATCH_ALIGN;
    return (asked > held ? asked : held) + meanwhile * batch;
}

/* Returns how many extra copies of a machine's disk and state the fault injector may keep: one from
 * before damage, and an old one to restore later. */
static uint64_t copies(const struct sim_options *options)
{
    static const enum fault_class DAMAGE[] = {FAULT_ROT,        FAULT_LOST, FAULT_MISDIRECT,
                                              FAULT_FILES,      FAULT_WIPE, FAULT_BACKUP,
                                              FAULT_ENGINE_ROT, FAULT_SWAP, FAULT_LAST_BATCH};
    for (size_t i = 0; i < sizeof DAMAGE / sizeof DAMAGE[0]; i++) {
        if (options->fault_interval_us[DAMAGE[i]] > 0) {
            return 2;
        }
    }
    return 0;
}

void footprint_of(const struct sim_options *options,
                  const struct footprint_load *load,
                  struct footprint *out)
{
    const uint64_t entry = load->filler_size / 8 + options->value_padding_max + 64; /* Mean. */
    /* The contents of a snapshot: filler keys, registers, and collections that only grow. */
    const uint64_t data = options->data_size + (uint64_t)load->filler_size * load->filler_keys +
                          (uint64_t)options->keys_per_class * 4 * options->value_padding_max +
                          load->operations * 24 + options->model_client_count * MODEL_VALUES_SIZE +
                          load->model_row_max + LARGE_LISTS * options->command_memory +
                          (options->evicts ? CACHE_DATA_SIZE : 0);
    /* The log that is kept for all groups together. */
    const uint64_t keep = options->log_keep_bytes << (options->log_keep_differs ? 4 : 0);
    const uint64_t batch = (entry / BATCH_ALIGN + 1) * BATCH_ALIGN;
    /* A reshard sends data through the logs of the receiving shards, and the next reshard sends it
     * back. */
    const uint64_t moved = options->steward_every_us > 0 ? 16 * data : 0;
    /* The logs of leaderless shards are trimmed independently, which takes another segment. */
    const uint64_t segments = options->rover_count > 0 ? 4 : 3;
    const uint64_t log =
        moved + 3 * keep + segments * options->wal_segment_size + waiting(options, load, batch) +
        load->filler_size + load->operations * 16 +
        2 * load->terms * BATCH_ALIGN; /* One batch for the term, one for the vote. */
    out->disk_max = 2 * log + 2 * max_u64(data, load->unpurged_size);
    if (options->disk_size > 0) {
        out->disk_max = options->disk_size; /* The log may use the space that is free. */
    }
    /* The admin client reshards to as many as 8 shards (seed 92000403). */
    const uint64_t shards =
        (uint64_t)options->shard_count + (options->steward_every_us > 0 ? 8 : 0);
    const uint64_t files = out->disk_max + (options->disk_size > 0 ? 0 : load->log_retained);
    /* Each file is held twice, as cached and as durable. Data is also held in unflushed engine
     * states. */
    const uint64_t machine = (2 + MAPS_MB + shards) * MEGABYTE + 3 * files + 6 * data + 3 * log +
                             copies(options) * (2 * files + 2 * data);
    /* Each client keeps a buffer of up to twice its largest request, and its session keeps
     * another. */
    const uint64_t clients = (uint64_t)options->client_count * 3 * load->request_size_max;
    /* The checker of leaderless keyspaces, and the nodes' buffers for leaderless messages. */
    const uint64_t causal_clients =
        options->rover_count > 0 ? (5 + 2 * (uint64_t)options->node_count) * MEGABYTE : 0;
    out->heap_max =
        (10 + MAPS_MB) * MEGABYTE + options->node_count * machine + clients + causal_clients;
    if (options->archiver_every_us > 0) {
        /* The archive's log, one machine's state for a restore, and the arguments of one entry. */
        out->heap_max +=
            4 * ARCHIVE_LOG_SIZE_MAX + machine + REQUEST_ARGS_MAX * sizeof(struct bytes);
    }
}

static raft_term newest_term(const struct oracle *oracle)
{
    raft_term newest = 0;
    for (size_t i = 1; i <= oracle->node_count; i++) {
        const raft_term term = oracle->mirrors[i].durable_term;
        newest = term > newest ? term : newest;
    }
    return newest;
}

void footprint_of_world(const struct world *world, struct footprint *out)
{
    /* Runs of enumerated partitions write for their whole duration, so they may exceed the planned
     * count. */
    const uint32_t planned = world->options.operation_count;
    struct footprint_load load = {
        .operations = world->operations_done > planned ? world->operations_done : planned,
        .filler_size = world->workload.filler_size,
        .log_retained = world->log_retained,
        .filler_keys = WORKLOAD_FILLER_KEYS,
        .model_row_max = world->model_row_max,
        .request_size_max = world->request_size_max};
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        load.uncommitted_count += world->uncommitted[group].count;
        load.uncommitted_bytes += world->uncommitted[group].bytes;
        load.terms += newest_term(&world->oracles[group]);
    }
    for (node_id id = 1; id <= world->options.node_count && world->options.purge_max > 0; id++) {
        load.unpurged_size = max_u64(load.unpurged_size, sim_engine_size(world->hosts[id].engine));
    }
    footprint_of(&world->options, &load, out);
}

void footprint_check_disk(struct violation *violation,
                          const struct footprint *footprint,
                          node_id node,
                          uint64_t used)
{
    if (used > footprint->disk_max) {
        violation_report(violation, "footprint", "the files of node %u have %llu bytes, limit %llu",
                         node, (unsigned long long)used, (unsigned long long)footprint->disk_max);
    }
}

void footprint_check_heap(struct violation *violation,
                          const struct footprint *footprint,
                          uint64_t peak)
{
    if (peak > footprint->heap_max) {
        violation_report(violation, "footprint", "the heap had %llu bytes, limit %llu",
                         (unsigned long long)peak, (unsigned long long)footprint->heap_max);
    }
}
