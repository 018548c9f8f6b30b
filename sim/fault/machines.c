/* Faults of processes and machines: they crash, pause, or get almost no CPU time. */
#include "sim/fault/kinds.h"
#include "sim/world/draw.h"
#include "sim/world/host/process.h"

#define PAUSE_MAX_US (60 * SECOND)

/* ---- crashes ---- */

void fault_kill(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host != NULL) {
        sim_crash_process(host, false, fault_draw_length(world));
    }
}

void fault_power(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host != NULL) {
        sim_crash_process(host, true, fault_draw_length(world));
    }
}

static void crash_all(struct world *world, bool power)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        host_crash(&world->hosts[id], power, prng_between(&world->prng, 1, 3000) * MILLISECOND);
    }
}

void fault_power_all(struct world *world)
{
    crash_all(world, true);
}

void fault_kill_all(struct world *world)
{
    crash_all(world, false);
}

/* ---- pauses ---- */

static uint64_t draw_pause(struct world *world)
{
    return draw_log_uniform(&world->prng, 10 * MILLISECOND, PAUSE_MAX_US);
}

void fault_pause(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host != NULL) {
        host_pause(host, draw_pause(world));
    }
}

static bool holds_lease(const struct host *host)
{
    const uint64_t now_ms = sim_clock_monotonic_ms(&host->clock, host->world->now_us);
    for (size_t i = 0; i < host_group_count(host); i++) {
        raft_index index = 0;
        if (raft_lease_read(node_raft(host->node->groups, node_group_at(host->node->groups, i)),
                            now_ms, &index)) {
            return true;
        }
    }
    return false;
}

/* Leases assume that no clock stops, so this is the worst case that they allow: a lease holder with
 * the slowest permitted clock pauses until it may be replaced, while all other nodes have the
 * fastest clock. */
static void suspend_lease_holder(struct world *world)
{
    struct host *holder = fault_pick_host(world);
    if (holder == NULL || !holds_lease(holder)) {
        fault_found_nothing(world);
        return;
    }
    const int32_t drift_ppm = RAFT_LEASE_DRIFT_PERCENT * 10000;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        if (host->node != NULL && !host_is_paused(host)) {
            sim_clock_set_drift(&host->clock, world->now_us,
                                host == holder ? -drift_ppm : drift_ppm);
            host_touch(host);
        }
    }
    const uint64_t takes_ms = world->options.election_max_ms +
                              prng_below(&world->prng, (uint64_t)2 * world->options.lease_ms);
    world_trace(world, "node %u stands still for %llu ms with a lease and the slowest clock",
                holder->id, (unsigned long long)takes_ms);
    host_pause(holder, takes_ms * MILLISECOND);
}

void fault_suspend(struct world *world)
{
    if (world->options.lease_ms > 0) {
        suspend_lease_holder(world);
        return;
    }
    struct host *host = fault_pick_host(world);
    if (host == NULL) {
        return;
    }
    const uint64_t takes_us = draw_pause(world);
    world_trace(world, "node %u: its monotonic clock stands still, too", host->id);
    host_pause(host, takes_us);
    sim_clock_suspend(&host->clock, world->now_us, world->now_us + takes_us);
}

/* ---- starving ---- */

void fault_starved(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host == NULL) {
        return;
    }
    const uint64_t takes_us = draw_log_uniform(&world->prng, SECOND / 5, 20 * SECOND);
    host->starved_until_us = world->now_us + takes_us;
    world_trace(world, "node %u hardly gets to run for %llu ms", host->id,
                (unsigned long long)(takes_us / MILLISECOND));
    fault_ends_after(world, FAULT_STARVED, takes_us, host->id);
}

void fault_starved_end(struct world *world, uint64_t node)
{
    if (world->now_us >= world->hosts[node].starved_until_us) {
        world_trace(world, "node %u gets to run", (node_id)node);
    }
}

/* Asks a leader to resign: the first one found from a random machine on. */
void fault_resign(struct world *world)
{
    const node_id count = world->options.node_count;
    const node_id first = (node_id)prng_between(&world->prng, 1, count);
    for (node_id i = 0; i < count && count > 1; i++) {
        struct host *host = &world->hosts[(first - 1 + i) % count + 1];
        if (host_leads(host) && !host_is_paused(host)) {
            world_trace(world, "node %u is asked to give its leadership away", host->id);
            node_resign(host->node->groups);
            host_touch(host);
            return;
        }
    }
    fault_found_nothing(world);
}
