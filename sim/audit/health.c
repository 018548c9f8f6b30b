#include "sim/audit/health.h"

#include "node/control/health/reachability.h"
#include "sim/run/partitions.h"
#include "sim/world/world.h"

static void send_back(void *context, node_id to, struct bytes body)
{
    struct host *host = context;
    struct world *world = host->world;
    to = host_place_of(host, to);
    if (host->node == NULL || to == NODE_NONE) {
        return;
    }
    const struct frame frame = {.from = node_self(host->node->ctx),
                                .to = to,
                                .cluster_id = node_cluster_id(host->node->ctx),
                                .body = body};
    const struct network_way way = {
        .from = host->id, .to = to, .frame = &frame, .is_sent_back = true};
    network_carry(&world->network, world->now_us, &way);
}

/* A one-way cut is a proxy that discards one direction, or a firewall. The proxy accepts a new
 * connection, so dialling again changes nothing. The firewall blocks its handshake. */
static bool is_behind_proxy(const struct world *world, node_id a, node_id b)
{
    const struct network *network = &world->network;
    return !world->options.firewalls &&
           (network->links[a][b].blocks == 0) != (network->links[b][a].blocks == 0);
}

static void reset_link(void *context, node_id to)
{
    struct host *host = context;
    const node_id place = host_place_of(host, to);
    if (place != NODE_NONE && !is_behind_proxy(host->world, host->id, place)) {
        world_trace(host->world, "node %u dials node %u again", host->id, place);
        if (network_has_returned_frames(&host->world->network, host->id, place)) {
            faults_break(host->world, place, host->id);
        }
        faults_break(host->world, host->id, place);
    }
}

/* The link watcher's probes make silent peers send messages, which could hide bugs in protocols
 * that must work without that traffic. So half of the random runs do not watch links. */
void health_watch(struct host *host)
{
    const struct sim_options *options = &host->world->options;
    if (options->partition_nodes > 0 || options->benign != BENIGN_OFF ||
        options->catch_up != CATCH_UP_OFF || options->seed % 2 == 0) {
        node_watch_links(host->node->control, send_back, reset_link);
    }
}

static uint32_t counted_by(const struct world *world, node_id asked)
{
    uint32_t up = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        up |= node_is_up(world->hosts[asked].node->control, id) ? node_bit(id) : 0;
    }
    return up;
}

static void check_linked(struct world *world, const struct link_map *links, node_id asked)
{
    const uint32_t up = counted_by(world, asked);
    for (node_id from = 1; from <= world->options.node_count; from++) {
        for (node_id to = 1; to <= world->options.node_count; to++) {
            const uint32_t both = node_bit(from) | node_bit(to);
            if (from != to && !links->up[from][to] && (up & both) == both) {
                violation_report(&world->violation, "health",
                                 "node %u counts %u and %u as up, but the link %u->%u is cut",
                                 asked, from, to, from, to);
            }
        }
    }
}

void health_check(struct world *world, const struct link_map *links)
{
    const node_id count = world->options.node_count;
    bool are_all_informed = true;
    uint32_t faultless = 0;
    for (node_id a = 1; a <= count; a++) {
        check_linked(world, links, a);
        faultless |= node_bit(a);
        for (node_id b = 1; b <= count; b++) {
            const bool is_whole = a == b || (links->up[a][b] && links->up[b][a]);
            /* After a reset, or a redial through a firewall, no connection is made again. */
            const bool is_half = !world->options.partition_resets && !world->options.firewalls &&
                                 (links->up[a][b] || links->up[b][a]);
            are_all_informed = are_all_informed && (is_whole || is_half);
            faultless &= is_whole ? UINT32_MAX : ~node_bit(a);
        }
    }
    const uint32_t first = counted_by(world, 1);
    for (node_id id = 1; id <= count; id++) {
        const uint32_t up = counted_by(world, id);
        if (up == 0 || (up & faultless) != faultless || (are_all_informed && up != first)) {
            violation_report(&world->violation, "health",
                             "node %u counts the nodes %#x as up, node 1 %#x; %#x have all links",
                             id, up, first, faultless);
        }
    }
}
