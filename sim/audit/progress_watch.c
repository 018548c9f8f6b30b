/* Samples the state of nodes, links and groups during the fault phase, for the progress checker
 * (check/progress.h). */
#include "sim/audit/progress_watch.h"

#include "sim/world/world.h"

/* Above this rate of message loss, no progress is required. */
#define LOSS_PPM_MAX 50000

/* SETTLE_TIMEOUTS is the time allowed from the last disturbance until there is a leader, in
 * election timeouts; runs of enumerated partitions also allow 10. CLOCK_TENTHS allows for a clock
 * that runs 10 % slow. */
#define SETTLE_TIMEOUTS 10
#define ANSWER_TIMEOUTS 3
#define CLOCK_TENTHS    11

uint64_t watch_round_trip_us(const struct sim_options *options)
{
    const struct network_options *network = &options->network;
    return 2 * (network->delay_min_us + 4 * network->delay_mean_us + options->turn_delay_us) +
           4 * options->sync_mean_us;
}

static uint64_t node_state(const struct host *host)
{
    const struct world *world = host->world;
    const bool is_up = host->node != NULL && host->has_raft && host->stop.stage == STOP_NONE;
    const bool runs = !host_is_paused(host) && host->starved_until_us <= world->now_us;
    const bool has_disk = host->slow_until_us <= world->now_us && !host->disk_hangs &&
                          host->hung_until_us <= world->now_us &&
                          !disk_faults_are_on(disk_faults(host->disk));
    if (!is_up || !runs || !has_disk) {
        return 0;
    }
    struct node_load load;
    node_load(host->node, &load);
    if (load.is_installing) {
        return 0;
    }
    /* A resign fault counts as a disturbance: a leader that transfers leadership may pause. */
    return 1 + host->incarnation + (world->faults_by_class[FAULT_RESIGN] << 32);
}

static uint64_t link_state(const struct world *world, node_id from, node_id to)
{
    const struct network_link *link = &world->network.links[from][to];
    const uint64_t soon_us = world->now_us + world->options.election_min_ms * MILLISECOND / 2;
    const bool is_fine = link->is_connected && !link->is_half_open && link->blocks == 0 &&
                         link->clogged_until_us <= world->now_us && link->bytes_per_second == 0 &&
                         network_last_arrival(&world->network, from, to) <= soon_us;
    return is_fine ? 1 + link->epoch : 0;
}

void watch_asked(struct world *world, node_id id, const struct operation *operation)
{
    const struct host *host = &world->hosts[id];
    /* A write that changes nothing, or has a request id, may be answered without a new log
     * entry. */
    if (!operation_always_changes(operation) || operation->request_id[0] != '\0') {
        return;
    }
    for (size_t i = 0; i < operation->many.count; i++) {
        const struct bytes key = bytes_of_text(operation->many.parts[i].key);
        world->writes_asked[host_group_of_key(host, key)][id]++;
    }
    if (operation->many.count == 0) {
        world->writes_asked[host_group_of_key(host, bytes_of_text(operation->key))][id]++;
    }
}

/* Whether a membership change is under way, so that some replica may need other voters than those
 * of the newest committed configuration. */
static bool is_changing(const struct oracle *oracle)
{
    bool found = raft_configuration_is_joint(&oracle->configuration);
    for (node_id id = 1; id <= oracle->node_count; id++) {
        const struct mirror *mirror = &oracle->mirrors[id];
        found = found || mirror->configuration_index > oracle->configuration_index;
    }
    return found;
}

/* Whether a replica with a cut log may be waiting for a voter that is not healthy. */
static bool awaits_voter(const struct world *world,
                         group_id group,
                         const struct progress_sample *look)
{
    const uint32_t voters = voters_of(&world->oracles[group].configuration);
    bool is_cut = false;
    bool is_whole = true;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = host_raft(&world->hosts[id], group);
        is_cut |= raft != NULL && raft->cut.is_up;
        for (node_id to = 1; to <= world->options.node_count && (voters & node_bit(id)) != 0;
             to++) {
            is_whole &=
                look->nodes[id] != 0 && (look->links[id][to] != 0 || (voters & node_bit(to)) == 0);
        }
    }
    return is_cut && !is_whole;
}

static void check_group(const struct world *world, group_id group, struct progress_group *out)
{
    const struct oracle *oracle = &world->oracles[group];
    out->committed = oracle->committed_last;
    out->voters = is_changing(oracle) ? 0 : voters_of(&oracle->configuration);
    for (node_id id = 1; id <= world->options.node_count; id++) {
        out->last_index[id] = oracle->mirrors[id].last_index;
        out->writes[id] = world->writes_asked[group][id];
    }
}

void watch_progress(struct world *world)
{
    const struct sim_options *options = &world->options;
    if (options->network.loss_ppm > LOSS_PPM_MAX) {
        return;
    }
    const uint64_t timeout_us = options->election_max_ms * MILLISECOND * CLOCK_TENTHS / 10;
    const uint64_t round_us = watch_round_trip_us(options);
    const struct progress_limits limits = {
        .settle_us = SETTLE_TIMEOUTS * timeout_us + 40 * round_us,
        .answer_us = ANSWER_TIMEOUTS * timeout_us + 20 * round_us};
    struct progress_sample look = {.now_us = world->now_us,
                                   .node_count = options->node_count,
                                   .group_first = CLUSTER_GROUP_ROOT,
                                   .group_end = world->group_end};
    for (node_id id = 1; id <= options->node_count; id++) {
        look.nodes[id] = node_state(&world->hosts[id]);
        for (node_id to = 1; to <= options->node_count; to++) {
            look.links[id][to] = id == to ? 1 : link_state(world, id, to);
        }
    }
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        check_group(world, group, &look.groups[group]);
        if (awaits_voter(world, group, &look)) {
            look.groups[group].voters = 0;
        }
    }
    progress_sample(&world->progress, &look, &limits, &world->violation);
}
