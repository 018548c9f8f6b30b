/* Clock faults: wall clocks jump, stop and jitter, and monotonic clocks change their rate. */
#include "sim/fault/kinds.h"
#include "sim/world/draw.h"

#define HOUR_MS       INT64_C(3600000)
#define DRIFT_PPM_MAX 100000

static void set_wrong(struct host *host, int64_t wrong_ms)
{
    host->clock.wall_hour_ms = wrong_ms;
    if (wrong_ms > 0) {
        timekeeping_set_ahead(host->world, host->id);
    }
}

/* Steps all wall clocks, as if their common time server were wrong for a while. A brief step goes
 * forward, and ends while the keys that it has expired are still being purged. */
static void step_all(struct world *world, bool is_brief)
{
    struct prng *prng = &world->prng;
    const int64_t size_ms = (int64_t)draw_log_uniform(prng, 2000, HOUR_MS);
    const int64_t wrong_ms = is_brief || prng_chance(prng, 2, 3) ? size_ms : -size_ms;
    const uint64_t takes_us =
        is_brief ? prng_between(prng, 20, 200) * MILLISECOND : fault_draw_length(world);
    world_trace(world, "all wall clocks are %lld ms ahead for %llu ms", (long long)wrong_ms,
                (unsigned long long)(takes_us / MILLISECOND));
    for (node_id id = 1; id <= world->options.node_count; id++) {
        world->hosts[id].clock.wall_offset_ms = 0;
        set_wrong(&world->hosts[id], wrong_ms);
        fault_ends_after(world, FAULT_CLOCK, takes_us, id);
    }
}

/* Most steps are small and permanent. A step of an hour, as from a wrong time zone, is corrected
 * later. The host may be down, so that its node cannot tell the step from its downtime. */
void fault_clock(struct world *world)
{
    struct host *host = &world->hosts[fault_pick_node(world)];
    struct sim_clock *clock = &host->clock;
    const int64_t step_ms =
        (int64_t)prng_below(&world->prng, 80000) - 40000 - clock->wall_offset_ms / 2;
    if (prng_chance(&world->prng, 1, 8)) {
        set_wrong(host, prng_chance(&world->prng, 1, 2) ? HOUR_MS : -HOUR_MS);
        fault_ends_after(world, FAULT_CLOCK, fault_draw_length(world), host->id);
    } else if (prng_chance(&world->prng, 1, 6)) {
        step_all(world, false);
    } else if (world->options.purge_max > 0 && prng_chance(&world->prng, 1, 3)) {
        step_all(world, true);
    } else {
        clock->wall_offset_ms += step_ms;
    }
    canaries_note_clock_step(world);
}

void fault_clock_end(struct world *world, uint64_t node)
{
    world->hosts[node].clock.wall_hour_ms = 0;
    world->timekeeping.corrected_at_us = world->now_us;
}

void fault_clock_freeze(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host == NULL || host->clock.wall_stands_ms > 0) {
        return;
    }
    host->clock.wall_stands_ms = sim_clock_wall_ms(&host->clock, &world->prng, world->now_us);
    const uint64_t takes_us = fault_draw_length(world);
    world_trace(world, "the wall clock of node %u stands still for %llu ms", host->id,
                (unsigned long long)(takes_us / MILLISECOND));
    fault_ends_after(world, FAULT_CLOCK_FREEZE, takes_us, host->id);
}

void fault_clock_freeze_end(struct world *world, uint64_t node)
{
    world->hosts[node].clock.wall_stands_ms = 0;
    world_trace(world, "the wall clock of node %u goes again", (node_id)node);
}

/* Makes successive readings of a wall clock jump back and forth. */
void fault_clock_jitter(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host == NULL) {
        return;
    }
    host->clock.wall_jitter_ms = (uint32_t)draw_log_uniform(&world->prng, 1, 5000);
    const uint64_t takes_us = fault_draw_length(world);
    world_trace(world, "the wall clock of node %u wavers by %u ms for %llu ms", host->id,
                host->clock.wall_jitter_ms, (unsigned long long)(takes_us / MILLISECOND));
    fault_ends_after(world, FAULT_CLOCK_JITTER, takes_us, host->id);
}

void fault_clock_jitter_end(struct world *world, uint64_t node)
{
    world->hosts[node].clock.wall_jitter_ms = 0;
    world_trace(world, "the wall clock of node %u is steady", (node_id)node);
}

void fault_clock_drift(struct world *world)
{
    struct host *host = fault_pick_host(world);
    if (host == NULL) {
        return;
    }
    const int32_t drift = (int32_t)prng_below(&world->prng, 2 * DRIFT_PPM_MAX + 1) - DRIFT_PPM_MAX;
    world_trace(world, "the monotonic clock of node %u drifts by %d ppm, before by %d", host->id,
                drift, host->clock.drift_ppm);
    sim_clock_set_drift(&host->clock, world->now_us, drift);
    host_touch(host);
}
